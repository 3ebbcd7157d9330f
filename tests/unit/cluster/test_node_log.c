/* test_node_log.c: the memberships in a node's log when a new leader replaces its newest frames. */
#include "format/frame.h"
#include "replicate/storage/node_log.h"
#include "tests/unit/store_fixture.h"

#define TERM 2u /* of a bootstrapped store */

static const unsigned char store_id[16] = {1};

static struct rd_log *open_log(const char *path, struct rep_start *start) {
    struct esdb_error err = {0};
    struct rd_log *l = NULL;
    assert_done(rd_log_open(path, store_id, &l, &err), &err);
    assert_done(rd_log_start(l, TEST_SMALL_SEGMENT, start, &err), &err);
    return l;
}

static void append(struct rd_log *l, struct rep_entry entry) {
    struct esdb_error err = {0};
    uint64_t synced;
    entry.index = rd_log_about(l).last + 1;
    assert_done(rd_log_append(l, &entry, 1, &err), &err);
    assert_done(rd_log_sync(l, &synced, &err), &err);
}

static void add_member(struct rd_log *l, const char *name) {
    struct rep_server members[REP_SERVERS_MAX];
    unsigned char bytes[REP_CONFIGURATION_MAX];
    size_t count = rd_log_members(l, members);
    members[count] = (struct rep_server){count, name, REP_VOTER};
    size_t len = rep_configuration_encode(members, count + 1, bytes);
    append(l, (struct rep_entry){.term = TERM, .kind = FMT_FRAME_CONFIGURATION, .payload = bytes, .payload_len = len});
}

static void test_membership_that_was_cut_off_is_never_saved(void **state) {
    struct rep_server members[REP_SERVERS_MAX];
    struct esdb_error err = {0};
    struct rep_start start;
    char path[TEST_PATH];
    (void)state;
    test_make_dir(path);
    assert_done(rd_log_bootstrap(path, store_id, "a", 0, &err), &err);
    struct rd_log *l = open_log(path, &start);
    add_member(l, "b");
    const uint64_t kept = rd_log_about(l).last;
    add_member(l, "c");
    add_member(l, "d");

    assert_done(rd_log_save(l, TERM + 1, 0, &err), &err);
    assert_done(rd_log_cut(l, kept + 1, &err), &err);
    append(l, (struct rep_entry){.term = TERM + 1, .kind = FMT_FRAME_BARRIER});
    assert_done(rd_log_publish(l, kept + 1, &err), &err);
    rd_log_close(l);

    l = open_log(path, &start);
    assert_int_equal(rd_log_about(l).last, kept + 1);
    assert_int_equal(start.committed_term, TERM + 1);
    assert_int_equal(start.configuration_index, kept);
    assert_int_equal(rd_log_members(l, members), 2);
    assert_string_equal(members[1].address, "b");
    rd_log_close(l);
    test_remove_dir(path);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_membership_that_was_cut_off_is_never_saved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
