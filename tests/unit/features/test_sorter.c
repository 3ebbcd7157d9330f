/* The sorter, with runs of a few records: the events of an import, and records under a limit. */
#include <errno.h>

#include "libcore/import/sorted_events.h"
#include "libcore/os/calls.h"
#include "tests/unit/store_fixture.h"

#define EVENTS_MAX 600
#define DATA_MAX 3000

static char noise[DATA_MAX + EVENTS_MAX];

struct input {
    size_t count;
    struct esdb_new_event events[EVENTS_MAX]; /* the index is the line */
};

static void make_input(struct input *in) {
    uint32_t times = 1 + test_below(2) * 1000 + test_below(10);

    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (char)test_below(256);
    in->count = test_below(EVENTS_MAX);
    for (size_t i = 0; i < in->count; i++) {
        struct esdb_new_event *e = &in->events[i];

        *e = (struct esdb_new_event){.stream_id = {noise + i, 3}, .event_type = {noise, 1 + i % 5}, .binary = i % 2};
        e->epoch_us = 1 + ((uint64_t)test_below(times) << 33);
        if (test_below(4) > 0)
            e->data = (struct esdb_text){noise + i, test_below(20) == 0 ? test_below(DATA_MAX)
                                                                        : test_below(2) * 245 + test_below(20)};
        if (test_below(2) > 0)
            e->metadata = e->event_id = e->data_content_type = e->metadata_content_type =
                (struct esdb_text){noise + i, i % 7};
    }
}

static void assert_same_text(struct esdb_text a, struct esdb_text b) {
    assert_int_equal(a.at == NULL, b.at == NULL);
    assert_int_equal(a.len, b.len);
    assert_true(a.len == 0 || memcmp(a.at, b.at, a.len) == 0);
}

static void assert_same(const struct esdb_new_event *a, const struct esdb_new_event *b) {
    assert_int_equal(a->epoch_us, b->epoch_us);
    assert_int_equal(a->binary, b->binary);
    assert_same_text(a->stream_id, b->stream_id);
    assert_same_text(a->event_type, b->event_type);
    assert_same_text(a->event_id, b->event_id);
    assert_same_text(a->data, b->data);
    assert_same_text(a->metadata, b->metadata);
    assert_same_text(a->data_content_type, b->data_content_type);
    assert_same_text(a->metadata_content_type, b->metadata_content_type);
}

static int add_all(struct es_sorter *s, const struct input *in, struct esdb_error *err) {
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < in->count; i++)
        rc = es_sorted_events_add(s, &in->events[i], (struct es_sorter_origin){.line = i}, err);
    return rc == 0 ? es_sorter_finish(s, err) : rc;
}

/* As many come out as went in, and their times and lines ascend strictly: so each comes once. */
static void take_all(struct es_sorter *s, const struct input *in) {
    uint64_t last_us = 0, last_line = 0;
    struct es_sorter_origin origin = {0};
    struct esdb_new_event e;

    for (size_t left = in->count; left > 0; left--) {
        assert_int_equal(es_sorter_left(s), left);
        for (uint64_t again = test_below(2) + 1; again > 0; again--)
            assert_int_equal(es_sorted_events_first(s, &e, &origin, NULL), 0);
        uint64_t line = origin.line;

        assert_true(line < in->count);
        assert_same(&e, &in->events[line]);
        assert_true(e.epoch_us > last_us || (e.epoch_us == last_us && line > last_line));
        last_us = e.epoch_us;
        last_line = line;
        assert_int_equal(es_sorter_remove(s, NULL), 0);
    }
    assert_int_equal(es_sorter_left(s), 0);
}

static void test_stable_order_with_any_memory(void **state) {
    static struct input in;

    (void)state;
    for (unsigned round = 0; round < 100; round++) {
        struct es_sorter *s = es_sorted_events_open((size_t)1 << round % 20);

        make_input(&in);
        assert_int_equal(add_all(s, &in, NULL), 0);
        take_all(s, &in);
        es_sorter_close(s);
    }
}

struct numbered {
    struct es_sort_key key;
    size_t number;
};

static int by_key_and_number(const void *first, const void *second) {
    const struct numbered *a = first, *b = second;

    if (a->key.major != b->key.major)
        return a->key.major < b->key.major ? -1 : 1;
    if (a->key.minor != b->key.minor)
        return a->key.minor < b->key.minor ? -1 : 1;
    return a->number < b->number ? -1 : a->number > b->number;
}

static struct es_sorter *open_limited(size_t memory, uint64_t limit) {
    return es_sorter_open(&(struct es_sorter_options){.memory = memory, .texts = 1, .limit = limit, .purpose = "test"});
}

/* In every third round the keys descend, so that each record displaces an earlier one. */
static void test_limit_gives_the_beginning_of_the_order(void **state) {
    static struct numbered all[EVENTS_MAX];

    (void)state;
    for (unsigned round = 0; round < 200; round++) {
        const size_t count = test_below(EVENTS_MAX), limit = 1 + test_below(round % 2 ? 10 : EVENTS_MAX);
        struct es_sorter *s = open_limited((size_t)1 << test_below(18), limit);

        for (size_t i = 0; i < count; i++) {
            all[i] = (struct numbered){{round % 3 ? test_below(40) : (count - i) / 4, test_below(2)}, i};
            assert_int_equal(es_sorter_add(s, all[i].key, &(struct esdb_text){(char *)&i, sizeof i}, NULL), 0);
        }
        assert_int_equal(es_sorter_finish(s, NULL), 0);
        qsort(all, count, sizeof *all, by_key_and_number);
        for (size_t i = 0; i < count && i < limit; i++) {
            struct es_sort_key key;
            struct esdb_text text;

            assert_int_equal(es_sorter_first(s, &key, &text, NULL), 0);
            assert_memory_equal(&key, &all[i].key, sizeof key);
            assert_same_text(text, (struct esdb_text){(char *)&all[i].number, sizeof all[i].number});
            assert_int_equal(es_sorter_remove(s, NULL), 0);
        }
        assert_int_equal(es_sorter_left(s), 0);
        es_sorter_close(s);
    }
}

static struct es_os real;
static unsigned writes_left;

static ssize_t write_until_full(int fd, const void *buf, size_t len, off_t at) {
    if (writes_left == 0) {
        errno = ENOSPC;
        return -1;
    }
    writes_left--;
    return real.pwrite(fd, buf, len, at);
}

static void test_full_disk_shows_before_the_first_event(void **state) {
    static struct input in;
    int rc = -ENOSPC;

    (void)state;
    make_input(&in);
    real = es_os;
    es_os.pwrite = write_until_full;
    for (unsigned writes = 0; rc != 0; writes++) {
        struct es_sorter *s = es_sorted_events_open(4096);
        struct esdb_error err = {0};

        writes_left = writes;
        if ((rc = add_all(s, &in, &err)) == 0) {
            take_all(s, &in);
        } else {
            assert_int_equal(rc, -ENOSPC);
            assert_non_null(strstr(err.text, "(TMPDIR can name another directory): No space left on device"));
        }
        es_sorter_close(s);
    }
    es_os = real;
}

static void test_small_limit_needs_no_file(void **state) {
    struct es_sorter *s = open_limited(4096, 10);

    (void)state;
    real = es_os;
    es_os.pwrite = write_until_full;
    writes_left = 0;
    for (uint64_t major = 10000; major > 0; major--)
        assert_int_equal(es_sorter_add(s, (struct es_sort_key){.major = major}, &(struct esdb_text){noise, 6}, NULL),
                         0);
    assert_int_equal(es_sorter_finish(s, NULL), 0);
    assert_int_equal(es_sorter_left(s), 10);
    es_sorter_close(s);
    es_os = real;
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_stable_order_with_any_memory),
        cmocka_unit_test(test_limit_gives_the_beginning_of_the_order),
        cmocka_unit_test(test_full_disk_shows_before_the_first_event),
        cmocka_unit_test(test_small_limit_needs_no_file),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
