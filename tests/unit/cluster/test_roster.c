/* The roster and the addresses of the book. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "replicate/membership/roster.h"
#include "replicate/net/book.h"

#include <cmocka.h>

static struct rd_roster roster, parsed;
static struct es_buffer text, again;

static struct esdb_text print(const struct rd_roster *r, struct es_buffer *out) {
    es_buffer_clear(out);
    es_put_object(out, NULL);
    rd_roster_put(r, out);
    return es_buffer_text(out);
}

/* Every field is set, and as long as it can be. */
static struct rd_record largest(unsigned n, bool removed) {
    struct rd_record r = {.has_key = true,
                          .address = {.port = 65535},
                          .removed = removed,
                          .replica = true,
                          .joined = true,
                          .invitation = RD_INVITATION_REVOKED,
                          .expires_us = INT64_MAX};
    snprintf(r.name, sizeof r.name, "%063u", n);
    memset(r.replaces, 'r', RD_NAME_MAX);
    memset(r.address.host, 'h', RD_HOST_MAX);
    memset(r.public_key, (int)n, RD_KEY_SIZE);
    memset(r.invitation_key, 255, RD_KEY_SIZE);
    return r;
}

static void test_full_roster_keeps_members_and_fits(void **state) {
    (void)state;
    roster = (struct rd_roster){.incarnation = 7, .version = 9, .supersedes = 5, .recovered_by = "a"};
    for (unsigned n = 0; n < 200; n++) {
        const struct rd_record r = largest(n, n >= REP_SERVERS_MAX);
        rd_roster_set(&roster, &r);
    }
    assert_int_equal(roster.count, RD_ROSTER_MAX);
    for (unsigned n = 0; n < 200; n++) {
        const struct rd_record r = largest(n, false);
        assert_int_equal(rd_roster_find(&roster, r.name) != NULL, n < REP_SERVERS_MAX || n >= 200 - 64);
    }
    static char room[RD_ROSTER_TEXT_MAX];
    assert_true(rd_roster_parse(rd_json_object(print(&roster, &text), room), &parsed));
    assert_true(text.len + 1000 < RD_ROSTER_TEXT_MAX); /* an invitation adds a few members */
    assert_true(fmt_text_equal(print(&parsed, &again), es_buffer_text(&text)));
}

static void test_invalid_event_changes_nothing(void **state) {
    static const char *const wrong[] = {
        "{\"position\":1}",
        "{\"nodes\":{}}",
        "{\"nodes\":[{\"name\":\"a\"},7]}",
        "{\"nodes\":[{\"name\":\"a\"},{\"name\":\"b\\\"\"}]}",
        "{\"nodes\":[{\"name\":\"a\",\"public_key\":\"AAAA\",\"address\":\"h:1\"}]}",
        "{\"nodes\":[{\"name\":\"a\",\"replaces\":\"\"}]}",
        "{\"nodes\":[{\"name\":\"a\",\"invitation\":\"open\"}]}",
    };
    (void)state;
    roster = (struct rd_roster){0};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(rd_roster_apply(&roster, (struct esdb_text){wrong[i], strlen(wrong[i])}));
    assert_int_equal(roster.count, 0);
    assert_false(roster.finalized);
}

static void test_removal_ends_invitation_and_replacement(void **state) {
    (void)state;
    roster = (struct rd_roster){0};
    rd_roster_set(&roster, &(struct rd_record){.name = "b", .replaces = "a", .invitation = RD_INVITATION_OPEN});
    rd_roster_set_removed(&roster, "a", true);
    assert_string_equal(rd_roster_find(&roster, "b")->replaces, "");
    assert_int_equal(rd_roster_find(&roster, "b")->invitation, RD_INVITATION_OPEN);
    rd_roster_set_removed(&roster, "b", true);
    assert_int_equal(rd_roster_find(&roster, "b")->invitation, RD_INVITATION_REVOKED);
}

static void test_hints_never_displace_the_best_address(void **state) {
    struct rd_node node = {.address = {"h", 100}};
    (void)state;
    for (uint16_t port = 1; port <= 20; port++)
        assert_true(rd_node_add_address(&node, &(struct rd_address){"h", port}));
    assert_false(rd_node_add_address(&node, &(struct rd_address){"h", 18}));
    assert_true(rd_node_prefer_address(&node, &node.hints[2]));
    static const uint16_t order[] = {18, 100, 20, 19, 17, 16, 15, 14, 18};
    for (size_t i = 0; i < sizeof order / sizeof *order; i++)
        assert_int_equal(rd_node_address(&node, i)->port, order[i]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_full_roster_keeps_members_and_fits),
        cmocka_unit_test(test_invalid_event_changes_nothing),
        cmocka_unit_test(test_removal_ends_invitation_and_replacement),
        cmocka_unit_test(test_hints_never_displace_the_best_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
