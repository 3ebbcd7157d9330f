/* The log of a node whose segments another process rewrites, or whose sync lock it holds. */
#include <errno.h>
#include <pthread.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libcore/log/lock.h"
#include "libcore/log/poison.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"
#include "libcore/replica/replica_internal.h"
#include "tests/unit/store_fixture.h"

#define KEPT 3u /* frames before the removed ones, and after them in the same segment */

struct node {
    struct test_store s;
    struct es_replica *r;
    uint64_t last_removed;
};

static void append_frames(struct node *n, uint64_t count, const char *stream, size_t len) {
    for (uint64_t i = 0; i < count; i++)
        test_append(&n->s, stream, test_data(len));
}

/* Opens a node with one event per frame. Compaction replaces `removed` frames by a hole. */
static void node_open(struct node *n, uint64_t removed, uint64_t segment_size) {
    struct esdb_error err = {0};
    struct es_raft_state raft = {.node = 7, .term = 1};
    struct esdb_retention rules;
    struct esdb_text stream = test_text("old");
    esdb_plan *plan;
    test_store_open(&n->s, segment_size);
    append_frames(n, KEPT, "kept", 10);
    append_frames(n, removed + KEPT, "old", 10);
    append_frames(n, 3, "kept", segment_size / 2);
    n->last_removed = KEPT + removed;
    esdb_retention_init(&rules);
    rules.streams = &stream;
    rules.stream_count = 1;
    rules.before_version = removed;
    rules.without_snapshot = true;
    assert_done(esdb_plan_make(n->s.db, &rules, &plan, &err), &err);
    assert_done(esdb_plan_apply(n->s.db, plan, &err), &err);
    esdb_plan_close(plan);
    esdb_close(n->s.db);
    n->s.db = NULL;
    assert_done(es_replica_convert(n->s.path, 5, &raft, &err), &err);
    assert_done(es_replica_open(n->s.path, &n->r, &err), &err);
    assert_done(es_replica_publish(n->r, es_replica_last(n->r), &err), &err);
}

static void node_close(struct node *n) {
    es_replica_close(n->r);
    test_store_close(&n->s);
}

static void scavenge(struct node *n, int (*how)(esdb *, struct esdb_compaction *, struct esdb_error *)) {
    struct esdb_error err = {0};
    struct esdb_compaction done;
    esdb *db = test_open(n->s.path, ESDB_APPEND);
    assert_done(how(db, &done, &err), &err);
    assert_true(done.segments > 0);
    esdb_close(db);
}

static void add_barriers(struct node *n, uint64_t count) {
    struct esdb_error err = {0};
    for (uint64_t i = 0; i < count; i++)
        assert_done(es_replica_append_made(n->r, FMT_FRAME_BARRIER, 0, 1, NULL, 0, &err), &err);
}

static void close_replaced(struct node *n, uint64_t needed) {
    for (unsigned turn = 0; turn < ES_REPLACED_TURNS; turn++)
        es_replica_close_replaced(n->r, turn, needed);
}

/* Returns whether the frame can be sent; then it must be the one that the node knows. */
static bool can_send(struct node *n, uint64_t index) {
    struct esdb_error err = {0};
    struct es_buffer bytes = {0};
    struct es_replica_frame known;
    struct fmt_frame f;
    uint32_t got;
    assert_done(es_replica_read(n->r, index, 1, SIZE_MAX, &bytes, &got, &err), &err);
    if (got) {
        assert_null(fmt_frame_decode(bytes.at, bytes.len, &f));
        assert_true(es_replica_look(n->r, index, &known));
        assert_int_equal(f.index, index);
        assert_int_equal(f.checksum, known.mark.checksum);
    }
    es_buffer_release(&bytes);
    return got == 1;
}

static void check_compacted(struct node *n) {
    assert_false(can_send(n, 1));
    for (uint64_t index = 2; index <= n->last_removed + KEPT; index++)
        assert_int_equal(can_send(n, index), index <= KEPT || index > n->last_removed);
    assert_true(es_replica_compacted(n->r) >= n->last_removed);
    assert_true(can_send(n, es_replica_last(n->r)));
}

static void after_compaction_and_truncation_frames_are_found_where_they_are_now(void **state) {
    (void)state;
    for (int compress = 0; compress < 2; compress++) {
        struct node n;
        node_open(&n, 10, TEST_SMALL_SEGMENT);
        scavenge(&n, compress ? esdb_compress : esdb_compact);
        add_barriers(&n, 1);
        assert_int_equal(es_replica_cut(n.r, es_replica_last(n.r), NULL), 0);
        check_compacted(&n);
        node_close(&n);
    }
}

static void removed_frames_are_not_sent_once_replaced_files_are_closed(void **state) {
    (void)state;
    struct node n;
    node_open(&n, 10, TEST_SMALL_SEGMENT);
    close_replaced(&n, UINT64_MAX);
    assert_true(can_send(&n, n.last_removed));
    scavenge(&n, esdb_compact);
    close_replaced(&n, n.last_removed);
    assert_true(can_send(&n, n.last_removed));
    close_replaced(&n, UINT64_MAX);
    check_compacted(&n);
    node_close(&n);
}

static void a_node_opens_when_its_oldest_remembered_frame_is_inside_a_hole(void **state) {
    (void)state;
    struct node n;
    struct esdb_error err = {0};
    struct es_replica_frame before, after;
    node_open(&n, 10, 4u << 20);
    assert_true(es_replica_look(n.r, n.last_removed, &before));
    scavenge(&n, esdb_compact);
    add_barriers(&n, n.last_removed - 5 + ES_REPLICA_RING - es_replica_last(n.r));
    es_replica_close(n.r);
    assert_done(es_replica_open(n.s.path, &n.r, &err), &err);
    assert_false(es_replica_look(n.r, n.last_removed - 1, &after));
    assert_true(es_replica_look(n.r, n.last_removed, &after));
    assert_int_equal(after.mark.checksum, before.mark.checksum);
    assert_int_equal(after.term, before.term);
    check_compacted(&n);
    node_close(&n);
}

/* Leaves the log as after a crash while fetched segments are installed: with only the first one. */
static void keep_first_segment(struct node *n) {
    uint64_t names[16];
    char path[TEST_PATH];
    for (size_t i = test_segments(&n->s, names, 16); i > 1; i--) {
        test_segment_file(path, &n->s, names[i - 1], "log");
        assert_int_equal(unlink(path), 0);
    }
    test_path(path, &n->s, "head");
    assert_int_equal(unlink(path), 0);
    test_segment_file(path, &n->s, 1, "log");
    assert_int_equal(chmod(path, 0644), 0);
}

static void a_segment_with_a_hole_is_committed_even_if_that_was_not_saved(void **state) {
    (void)state;
    struct node n;
    struct esdb_error err = {0};
    struct es_replica_frame f;
    node_open(&n, 400, TEST_SMALL_SEGMENT);
    scavenge(&n, esdb_compact);
    es_replica_close(n.r);
    keep_first_segment(&n);
    assert_done(es_replica_open(n.s.path, &n.r, &err), &err);
    assert_int_equal(es_replica_committed(n.r), es_replica_last(n.r));
    assert_true(es_replica_look(n.r, es_replica_committed(n.r), &f));
    assert_int_equal(f.kind, FMT_FRAME_HOLE);
    node_close(&n);
}

/* Opens a node whose last frame ends a segment, and whose waits for a lock time out at once. Returns another handle, which
 * holds the sync lock. */
static esdb *node_open_during_sync(struct node *n) {
    node_open(n, 10, TEST_SMALL_SEGMENT);
    assert_int_equal(es_replica_append_made(n->r, FMT_FRAME_BARRIER, FMT_FRAME_ROLLS, 1, NULL, 0, NULL), 0);
    esdb_set_lock_timeout(es_replica_db(n->r), 0);
    n->s.db = test_open(n->s.path, ESDB_APPEND);
    assert_int_equal(es_try_lock_sync(n->s.db), 0);
    return n->s.db;
}

static void space_is_refused_during_a_slow_sync_and_granted_after_it(void **state) {
    (void)state;
    struct node n;
    esdb *syncing = node_open_during_sync(&n);
    assert_int_equal(es_replica_reserve(n.r, 100, NULL), -EAGAIN);
    assert_int_equal(es_check_poison(syncing, NULL), 0);
    es_unlock_sync(syncing);
    assert_int_equal(es_replica_reserve(n.r, 100, NULL), 0);
    node_close(&n);
}

static void *end_slow_sync(void *db) {
    es_sleep_ms(200); /* sleep: the duration of the sync */
    es_unlock_sync(db);
    return NULL;
}

static void appending_and_truncating_wait_for_a_slow_sync(void **state) {
    (void)state;
    for (int truncates = 0; truncates < 2; truncates++) {
        struct node n;
        pthread_t thread;
        assert_int_equal(pthread_create(&thread, NULL, end_slow_sync, node_open_during_sync(&n)), 0);
        const uint64_t last = es_replica_last(n.r);
        const int rc = truncates ? es_replica_cut(n.r, last, NULL)
                                 : es_replica_append_made(n.r, FMT_FRAME_BARRIER, 0, 1, NULL, 0, NULL);
        pthread_join(thread, NULL);
        assert_int_equal(rc, 0);
        assert_int_equal(es_replica_last(n.r), truncates ? last - 1 : last + 1);
        node_close(&n);
    }
}

static void an_io_error_poisons_but_a_refusal_does_not(void **state) {
    (void)state;
    static const int refusals[] = {ESDB_EUNAVAILABLE, ESDB_EUSAGE, ESDB_EDENIED, -EAGAIN, -ENOLCK, -ENOENT, -EISDIR};
    struct node n;
    node_open(&n, 10, TEST_SMALL_SEGMENT);
    esdb *db = es_replica_db(n.r);
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
        assert_int_equal(es_write_failed(db, "writing", refusals[i], NULL), refusals[i]);
    assert_int_equal(es_check_poison(db, NULL), 0);
    assert_int_equal(es_write_failed(db, "writing", -EIO, NULL), ESDB_EPOISONED);
    assert_int_equal(es_check_poison(db, NULL), ESDB_EPOISONED);
    node_close(&n);
}

/* Appends an event with an expectation on "$meta:new", as the leader or as a follower, and does not commit it. Returns the
 * position before which the head page says that all tombstones are. */
static uint64_t tombstones_end_after(struct node *n, const char *stream, bool is_leader) {
    const struct esdb_new_event e = {.stream_id = test_text(stream), .event_type = test_text("t"), .system = true};
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    struct es_buffer received = {0};
    const unsigned char *frame;
    size_t len;
    uint64_t end = 0;
    esdb_batch_clear(n->s.batch);
    assert_done(esdb_batch_expect(n->s.batch, test_text("$meta:new"), ESDB_NO_STREAM, &err), &err);
    assert_done(esdb_batch_add(n->s.batch, &e, &err), &err);
    assert_done(es_replica_prepare(n->r, n->s.batch, 0, 1, &frame, &len, &receipt, &err), &err);
    assert_int_equal(es_buffer_add(&received, frame, len), 0);
    assert_done(es_replica_append(n->r, is_leader ? frame : received.at, len, &err), &err);
    es_buffer_release(&received);
    assert_true(es_head_tombstones(es_replica_db(n->r), 0, &end));
    return end;
}

static void tombstones_are_announced_before_they_are_committed_but_expectations_are_not(void **state) {
    (void)state;
    for (int is_leader = 0; is_leader < 2; is_leader++) {
        struct node n;
        node_open(&n, 10, TEST_SMALL_SEGMENT);
        const uint64_t end = tombstones_end_after(&n, "$meta:kept", is_leader);
        assert_int_equal(end, n.r->tail.mark.end_position);
        assert_int_equal(tombstones_end_after(&n, "kept", is_leader), end);
        node_close(&n);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(after_compaction_and_truncation_frames_are_found_where_they_are_now),
        cmocka_unit_test(removed_frames_are_not_sent_once_replaced_files_are_closed),
        cmocka_unit_test(a_node_opens_when_its_oldest_remembered_frame_is_inside_a_hole),
        cmocka_unit_test(a_segment_with_a_hole_is_committed_even_if_that_was_not_saved),
        cmocka_unit_test(space_is_refused_during_a_slow_sync_and_granted_after_it),
        cmocka_unit_test(appending_and_truncating_wait_for_a_slow_sync),
        cmocka_unit_test(an_io_error_poisons_but_a_refusal_does_not),
        cmocka_unit_test(tombstones_are_announced_before_they_are_committed_but_expectations_are_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
