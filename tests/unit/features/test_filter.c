/* Query filters: the table below lists every member of struct esdb_query, so that a new filter cannot be added
 * without updating esdb_query_has_filter. */
#include "tests/unit/store_fixture.h"

#include "libcore/filter/filter.h"

enum purpose {
    FILTERS, /* some events of a stream do not pass */
    BOUNDS,  /* events at an end of the stream are not looked at */
    OTHER,   /* whole streams, how the query runs, or what a snapshot respects (to_version, as_of) */
};

struct member {
    const char *name;
    size_t at, end;
    enum purpose purpose;
};

#define END(member) (offsetof(struct esdb_query, member) + sizeof((struct esdb_query *)0)->member)
#define MEMBER(member, purpose) {#member, offsetof(struct esdb_query, member), END(member), purpose}
#define LIST(list, count, purpose) {#list, offsetof(struct esdb_query, list), END(count), purpose}

static const struct member members[] = {
    MEMBER(flags, OTHER),
    LIST(streams, stream_count, OTHER),
    LIST(types, type_count, FILTERS),
    MEMBER(from_position, BOUNDS),
    MEMBER(to_position, BOUNDS),
    MEMBER(from_version, BOUNDS),
    MEMBER(to_version, OTHER),
    MEMBER(limit, BOUNDS),
    MEMBER(since_us, BOUNDS),
    MEMBER(until_us, BOUNDS),
    MEMBER(as_of, OTHER),
    MEMBER(partition, OTHER),
    MEMBER(partitions, OTHER),
    LIST(ids, id_count, FILTERS),
    LIST(where, where_count, FILTERS),
    LIST(tags, tag_count, FILTERS),
    MEMBER(match, FILTERS),
    MEMBER(select, FILTERS),
    MEMBER(select_timeout_ms, OTHER),
    MEMBER(step_max, OTHER),
};
#define MEMBERS (sizeof members / sizeof *members)

static void the_table_has_every_member_of_a_query(void **state) {
    (void)state;
    for (size_t i = 0; i < MEMBERS; i++) {
        size_t next = i + 1 < MEMBERS ? members[i + 1].at : sizeof(struct esdb_query);
        if (next < members[i].end || next - members[i].end >= sizeof(uint64_t))
            fail_msg("struct esdb_query has a member after %s that is not in the table", members[i].name);
    }
}

static void each_filter_is_known(void **state) {
    (void)state;
    struct esdb_query all;
    esdb_query_init(&all);
    assert_false(esdb_query_has_filter(&all));
    assert_true(es_query_takes_all(&all));
    for (size_t i = 0; i < MEMBERS; i++) {
        const struct member *m = &members[i];
        struct esdb_query q = all;
        if (m->at == 0) /* ESDB_INVERT has a test of its own */
            continue;
        memset((char *)&q + m->at, 1, m->end - m->at);
        if (esdb_query_has_filter(&q) != (m->purpose == FILTERS))
            fail_msg("esdb_query_has_filter is wrong about %s", m->name);
        if (es_query_takes_all(&q) != (m->purpose == OTHER))
            fail_msg("es_query_takes_all is wrong about %s", m->name);
    }
}

static void an_inverted_query_does_not_take_all_events(void **state) {
    (void)state;
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_INVERT;
    assert_false(esdb_query_has_filter(&q));
    assert_false(es_query_takes_all(&q));
    q.flags = ESDB_ALL | ESDB_REVERSE;
    assert_true(es_query_takes_all(&q));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table_has_every_member_of_a_query),
        cmocka_unit_test(each_filter_is_known),
        cmocka_unit_test(an_inverted_query_does_not_take_all_events),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
