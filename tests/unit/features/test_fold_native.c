/* A reducer gives the same states, errors and skipped events whether the native evaluator or libjq runs it.
 * SEED=N sets the seed; REDUCERS=N sets the number of random programs. */
#include <inttypes.h>

#include "tests/unit/predicate_gen.h"
#include "tests/unit/store_fixture.h"

#include "libcore/fold/fold.h"

#define DEFAULT_REDUCERS 40u
#define EVENTS_MAX 12u
#define ROUNDS 8 /* with other events, for each program: libjq takes long to compile one */

static struct gen_event events[EVENTS_MAX];

struct counts {
    unsigned folds, native; /* the second: those that have not started libjq */
};

static esdb_fold *open_fold(const char *program, const char *init, unsigned flags) {
    struct esdb_fold_options o = {
        .kind = ESDB_FOLD_REDUCE, .program = test_text(program), .init = test_text(init), .flags = flags};
    struct esdb_error err = {0};
    esdb_fold *f;

    assert_done(esdb_fold_open(&o, &f, &err), &err);
    return f;
}

/* Folds the first events into two states, and returns all that a caller can see of that. The caller frees it. */
static char *outcome(esdb_fold *f, size_t count) {
    struct esdb_error err = {0};
    struct esdb_fold_skipped skipped;
    struct es_buffer out = {0};
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = es_fold_event(f, es_fold_state_of(f, test_text(i % 3 == 2 ? "b" : "a")), &events[i].event, &err);
    if (rc == 0)
        rc = es_fold_finish(f, &err);
    esdb_fold_get_skipped(f, &skipped);
    es_buffer_printf(&out, "%d %s\n%" PRIu64 " skipped: %s\n", rc, err.text, skipped.count, skipped.text);
    for (size_t i = 0; rc == 0 && i < f->count; i++)
        es_buffer_printf(&out, "%.*s\n", (int)f->state[i].json.len, f->state[i].json.chars);
    return es_buffer_take(&out);
}

static void compare(const char *program, const char *init, unsigned flags, size_t count, struct counts *counts) {
    struct gen_text with_comment = {0};

    gen_add(&with_comment, program);
    gen_add(&with_comment, " # a comment leaves a program to libjq");

    esdb_fold *native = open_fold(program, init, flags), *plain = open_fold(with_comment.at, init, flags);

    assert_null(plain->native.reducer.program);

    char *got = outcome(native, count), *expected = outcome(plain, count);

    if (strcmp(got, expected) != 0)
        fail_msg("%s\nfrom %s gives\n%s\nbut with libjq\n%s", program, init, got, expected);
    counts->folds++;
    counts->native += !native->jq.jq;
    free(got);
    free(expected);
    esdb_fold_close(native);
    esdb_fold_close(plain);
}

static void set_event(size_t n, const char *type, const char *data) {
    events[n].event = (struct esdb_event){.position = n,
                                          .version = n,
                                          .stream_id = test_text("s"),
                                          .event_id = test_text("id"),
                                          .event_type = test_text(type),
                                          .data = test_text(data)};
}

/* Odd events soon end the native evaluation, so most rounds have plain ones, which differ in their numbers. */
static void make_events(bool are_odd) {
    static const char *const amounts[] = {
        "1", "2", "-3", "0", "7", "0.1", "0.2", "1.10", "12.50", "-0", "4503599627370497"};
    static const char *const names[] = {"a", "b", "total", "\xc3\xa4", "say \\\"x\\\""};

    for (size_t i = 0; i < EVENTS_MAX; i++) {
        struct gen_text *data = &events[i].data;

        gen_event(&events[i]);
        if (are_odd && test_below(3) == 0)
            continue;
        snprintf(data->at, sizeof data->at, "{\"total\":%s,\"name\":\"%s\",\"items\":[%u]}",
                 amounts[test_below(test_below(2) ? 5 : sizeof amounts / sizeof *amounts)],
                 names[test_below(sizeof names / sizeof *names)], test_below(3));
        set_event(i, test_below(2) ? "OrderPlaced" : "a", data->at);
    }
}

static bool has_native_form(const char *program) {
    struct gen_text wrapped = {0};
    struct es_predicate *p = NULL;

    gen_add(&wrapped, ".data as $event | . as $state | ");
    gen_add(&wrapped, program);

    int rc = es_predicate_compile(test_text(wrapped.at), &p, NULL);

    es_predicate_close(p);
    return rc == 0;
}

static void random_reducers_agree_with_libjq(void **state) {
    skip_if_quick();
    static const char *const inits[] = {NULL, NULL, "{}", "{\"total\":0.10,\"items\":[],\"a\":{\"b\":1}}", "0"};
    const char *given = getenv("REDUCERS");
    unsigned left = given ? (unsigned)strtoul(given, NULL, 10) : DEFAULT_REDUCERS;
    struct counts counts = {0};
    struct gen_text program;

    (void)state;
    while (left > 0) {
        gen_reducer(&program);
        if (!has_native_form(program.at))
            continue;
        left--;
        for (int round = 0; round < ROUNDS; round++) {
            make_events(round % 4 == 3);
            compare(program.at, inits[test_below(sizeof inits / sizeof *inits)],
                    test_below(2) ? ESDB_FOLD_SKIP_INVALID : 0, 1 + test_below(EVENTS_MAX), &counts);
        }
    }
    print_message("%u folds, %u of them without libjq\n", counts.folds, counts.native);
    assert_true(counts.native > counts.folds / 5);
    assert_true(counts.native < counts.folds);
}

static void usual_reducers_start_no_libjq(void **state) {
    static const char *const programs[] = {
        ". + $event.data.total",
        "$state + 1",
        ".balance += (if $event.event_type == \"Paid\" then $event.data.total else -$event.data.total end)",
        ".stock[$event.data.name] += $event.data.total | .last = $event.version",
        "if $event.event_type == \"Paid\" then .[$event.data.name].paid = true else del(.[$event.data.name]) end",
        ".items += [$event.data]",
    };
    struct counts counts = {0};

    (void)state;
    set_event(0, "Paid", "{\"total\":5,\"name\":\"a\"}");
    set_event(1, "Paid", "{\"total\":0.25,\"name\":\"b\"}");
    set_event(2, "Paid", "{\"total\":7,\"name\":\"b\"}");
    set_event(3, "Refunded", "{\"total\":2,\"name\":\"a\"}");
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++)
        compare(programs[i], NULL, 0, 4, &counts);
    assert_int_equal(counts.native, counts.folds);
}

/* Each program is native for the first event, and has a doubt or fails for the second. */
static void libjq_continues_from_the_unchanged_state(void **state) {
    static const char *const programs[] = {
        ". + [-$event.data.fraction]",
        ". + [-$event.data.zero]",
        ".n += 1 | .[$event.data.key] = 1",
        ".n += 1 | select($event.version != 1)",
        ".n += 1 | if $event.version == 1 then ., . else . end",
        ".n += 1 | .large = $event.data.large",
    };
    struct counts counts = {0};

    (void)state;
    set_event(0, "T", "{\"fraction\":1.1,\"zero\":1,\"key\":\"a\",\"large\":1}");
    set_event(1, "T", "{\"fraction\":1.10,\"zero\":0,\"key\":0,\"large\":9007199254740992}");
    events[2].event = events[3].event = events[0].event;
    for (size_t i = 0; i < sizeof programs / sizeof *programs; i++) {
        compare(programs[i], NULL, 0, 1, &counts);
        compare(programs[i], NULL, 0, 4, &counts);
        compare(programs[i], NULL, ESDB_FOLD_SKIP_INVALID, 4, &counts);
        assert_int_equal(counts.native, i + 1);
    }
}

/* Folds so many events, whose data is {"n":N}, into one state. */
static esdb_fold *fold_numbers(const char *program, unsigned flags, unsigned count) {
    esdb_fold *f = open_fold(program, NULL, flags);
    struct esdb_error err = {0};
    uint32_t state = es_fold_state_of(f, test_text("s"));
    char data[32];

    for (unsigned n = 0; n < count; n++) {
        snprintf(data, sizeof data, "{\"n\":%u}", n);
        set_event(0, "T", data);
        assert_done(es_fold_event(f, state, &events[0].event, &err), &err);
    }
    assert_done(es_fold_finish(f, &err), &err);
    return f;
}

static void a_small_state_stays_native_and_a_large_one_goes_on_in_libjq(void **state) {
    esdb_fold *small = fold_numbers(". + $event.data.n", 0, 60000);
    esdb_fold *large = fold_numbers(".[\"\\($event.data.n % 100)\"] += 1", 0, 6000);

    (void)state;
    assert_null(small->jq.jq);
    assert_true(fmt_text_is(es_buffer_text(&small->state[0].json), "1799970000"));
    assert_non_null(large->jq.jq);
    assert_true(fmt_text_ends(es_buffer_text(&large->state[0].json), "\"98\":60,\"99\":60}"));
    esdb_fold_close(small);
    esdb_fold_close(large);
}

/* The events fill about 12 windows of the least size. */
static void a_large_state_is_sent_less_often(void **state) {
    esdb_fold *f = fold_numbers("if . == null then [\"x\" * 2000000, 1] else .[1] = .[1] + 1 end", 0, 100000);

    (void)state;
    assert_true(fmt_text_ends(es_buffer_text(&f->state[0].json), "x\",100000]"));
    assert_in_range(f->jq.asked, 1, 4);
    esdb_fold_close(f);
}

/* Each event adds more to the state than it takes itself, so three windows suffice, of which each is far larger than the last. */
static void windows_keep_up_with_a_growing_state(void **state) {
    esdb_fold *f = fold_numbers(".[$event.data.n] = \"x\" * 40", 0, 100000);

    (void)state;
    assert_int_equal(f->state[0].json.len, 43 * 100000 + 1);
    assert_in_range(f->jq.asked, 1, 3);
    esdb_fold_close(f);
}

static void failing_events_are_found_without_sending_a_large_state_for_each_other_one(void **state) {
    esdb_fold *f =
        fold_numbers("if . == null then [\"x\" * 10000, 0] elif $event.data.n | IN(777, 778, 4000) then error(\"no\") "
                     "else .[1] = .[1] + $event.data.n end",
                     ESDB_FOLD_SKIP_INVALID, 5000);

    (void)state;
    assert_true(fmt_text_ends(es_buffer_text(&f->state[0].json), "x\",12491945]"));
    assert_int_equal(f->skipped.count, 3);
    assert_in_range(f->jq.asked, 1, 150);
    esdb_fold_close(f);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_reducers_agree_with_libjq),
        cmocka_unit_test(usual_reducers_start_no_libjq),
        cmocka_unit_test(libjq_continues_from_the_unchanged_state),
        cmocka_unit_test(a_small_state_stays_native_and_a_large_one_goes_on_in_libjq),
        cmocka_unit_test(a_large_state_is_sent_less_often),
        cmocka_unit_test(windows_keep_up_with_a_growing_state),
        cmocka_unit_test(failing_events_are_found_without_sending_a_large_state_for_each_other_one),
    };
    struct test_store store;

    test_seed();
    test_store_open(&store, TEST_SMALL_SEGMENT); /* helpers keep their programs only while a store is open */

    int failed = cmocka_run_group_tests(tests, NULL, NULL);

    test_store_close(&store);
    return failed;
}
