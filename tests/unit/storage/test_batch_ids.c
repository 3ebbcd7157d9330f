/* Generated ids: they count upwards within a batch, are unique everywhere, and a typing mistake names no other event. */
#include "tests/unit/store_fixture.h"

#include <pthread.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/base/number.h"
#include "libcore/batch/batch.h"

struct id {
    char text[37];
};

/* Ids of different batches that share this many characters have the same start. By chance, two do so once in 2^45 times. */
enum { SAME_START = 29 };

static int compare_ids(const void *a, const void *b) {
    return strcmp(((const struct id *)a)->text, ((const struct id *)b)->text);
}

/* Adds events and copies their ids. Returns false instead of asserting, for threads and children. */
static bool generate(esdb_batch *b, struct id *ids, size_t count) {
    const struct esdb_new_event e = test_event("s", "t", NULL);
    for (size_t i = 0; i < count; i++) {
        if (esdb_batch_add(b, &e, NULL) != 0)
            return false;
        struct esdb_text id = es_batch_decode(b, esdb_batch_count(b) - 1).event_id;
        snprintf(ids[i].text, sizeof ids[i].text, "%.*s", (int)id.len, id.at);
    }
    return true;
}

static esdb_batch *new_batch(void) {
    esdb_batch *b;
    assert_int_equal(esdb_batch_open(&b), 0);
    return b;
}

static void check_ascending_uuids(const struct id *ids, size_t count) {
    for (size_t i = 0; i < count; i++) {
        unsigned char bytes[16];
        assert_true(es_uuid_parse(ids[i].text, bytes));
        assert_int_equal(bytes[6] >> 4, 7);
        assert_int_equal(bytes[8] >> 6, 2);
        assert_true(i == 0 || compare_ids(&ids[i - 1], &ids[i]) < 0);
    }
}

static void check_unique(struct id *ids, size_t count) {
    qsort(ids, count, sizeof *ids, compare_ids);
    check_ascending_uuids(ids, count);
}

/* Leaves out the time, which would make ids differ even if they had the same random bits. */
static bool have_same_start(const struct id *a, const struct id *b) {
    return memcmp(a->text + 14, b->text + 14, SAME_START - 14) == 0;
}

static void ids_count_upwards_past_given_ids_and_refused_events(void **state) {
    (void)state;
    enum { COUNT = 5000 };
    static struct id ids[COUNT];
    const struct esdb_new_event refused = test_event("", "t", NULL);
    esdb_batch *b = new_batch();
    for (size_t i = 0; i < COUNT; i++) {
        if (test_below(10) == 0)
            test_add(b, "other", "t", "given", NULL);
        if (test_below(10) == 0)
            assert_int_equal(esdb_batch_add(b, &refused, NULL), ESDB_EINVALID);
        assert_true(generate(b, &ids[i], 1));
    }
    check_ascending_uuids(ids, COUNT);
    esdb_batch_close(b);
}

static void check_names_no_other(const struct id *typed, const struct id *meant, const struct id *ids, size_t count) {
    const struct id *found = bsearch(typed, ids, count, sizeof *ids, compare_ids);
    if (found && found != meant)
        fail_msg("%s, mistyped as %s, names another event", meant->text, typed->text);
}

/* Tries every other digit in every place, and swaps each digit with the next one. */
static void check_mistakes(const struct id *meant, const struct id *ids, size_t count) {
    for (size_t at = 0; at < 36; at++) {
        if (meant->text[at] == '-')
            continue;
        struct id typed = *meant;
        for (size_t digit = 0; digit < 16; digit++) {
            typed.text[at] = "0123456789abcdef"[digit];
            check_names_no_other(&typed, meant, ids, count);
        }
        size_t next = at + (meant->text[at + 1] == '-' ? 2 : 1);
        if (next == 36)
            break;
        typed.text[at] = meant->text[next];
        typed.text[next] = meant->text[at];
        check_names_no_other(&typed, meant, ids, count);
    }
}

static void a_mistyped_id_names_no_other_event(void **state) {
    (void)state;
    enum { COUNT = 100000, TRIED = 2000 };
    static struct id ids[COUNT];
    esdb_batch *b = new_batch();
    assert_true(generate(b, ids, COUNT));
    check_ascending_uuids(ids, COUNT);
    for (size_t i = 0; i < TRIED; i++)
        check_mistakes(&ids[test_below(COUNT)], ids, COUNT);
    esdb_batch_close(b);
}

static void the_lowest_and_the_highest_start_give_valid_ids(void **state) {
    (void)state;
    enum { COUNT = 300 };
    struct id ids[COUNT];
    for (int byte = 0; byte <= 0xff; byte += 0xff) {
        esdb_batch *b = new_batch();
        test_add(b, "s", "t", "given", NULL); /* draws the random bytes */
        memset(b->chance, byte, sizeof b->chance);
        assert_true(generate(b, ids, COUNT));
        assert_memory_equal(ids[0].text + 14, byte ? "7fff-a000" : "7000-8000", 9);
        check_ascending_uuids(ids, COUNT);
        for (size_t i = 0; i < COUNT; i++)
            check_mistakes(&ids[i], ids, COUNT);
        esdb_batch_close(b);
    }
}

static void a_cleared_batch_starts_anew_at_the_present_time(void **state) {
    (void)state;
    enum { ROUNDS = 2000, EACH = 5 };
    static struct id ids[ROUNDS * EACH];
    esdb_batch *b = new_batch();
    for (size_t i = 0; i < ROUNDS * EACH; i += EACH) {
        esdb_batch_clear(b);
        uint64_t from_ms = es_clock_us() / 1000;
        assert_true(generate(b, &ids[i], EACH));
        uint64_t ms = strtoull(ids[i].text, NULL, 16) << 16 | strtoull(ids[i].text + 9, NULL, 16);
        assert_in_range(ms, from_ms, es_clock_us() / 1000);
        assert_false(i > 0 && have_same_start(&ids[i - 1], &ids[i]));
    }
    check_unique(ids, ROUNDS * EACH);
    esdb_batch_close(b);
}

enum { WRITERS = 4, EACH_WRITER = 2000 };

static void *generate_in_thread(void *ids) {
    esdb_batch *b = NULL;
    bool done = esdb_batch_open(&b) == 0 && generate(b, ids, EACH_WRITER);
    esdb_batch_close(b);
    return done ? ids : NULL;
}

static void check_writers_differ(struct id *ids) {
    for (size_t i = 0; i < WRITERS; i++) {
        check_ascending_uuids(&ids[i * EACH_WRITER], EACH_WRITER);
        for (size_t k = 0; k < i; k++)
            assert_false(have_same_start(&ids[i * EACH_WRITER], &ids[k * EACH_WRITER]));
    }
    check_unique(ids, WRITERS * EACH_WRITER);
}

static void threads_have_ids_of_their_own(void **state) {
    (void)state;
    static struct id ids[WRITERS * EACH_WRITER];
    pthread_t threads[WRITERS];
    for (size_t i = 0; i < WRITERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, generate_in_thread, &ids[i * EACH_WRITER]), 0);
    for (size_t i = 0; i < WRITERS; i++) {
        void *done;
        assert_int_equal(pthread_join(threads[i], &done), 0);
        assert_non_null(done);
    }
    check_writers_differ(ids);
}

/* Every other child first adds an event with a given id, so that it notices the fork before it needs an id. */
static void children_do_not_continue_an_open_batch(void **state) {
    (void)state;
    const size_t size = WRITERS * EACH_WRITER * sizeof(struct id);
    struct id *ids = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(ids != MAP_FAILED);
    esdb_batch *b = new_batch();
    assert_true(generate(b, ids, 1));
    for (size_t i = 1; i < WRITERS; i++) {
        int status;
        pid_t child = fork();
        assert_true(child >= 0);
        if (child == 0) {
            if (i % 2 == 0)
                test_add(b, "s", "t", "given", NULL);
            _exit(!generate(b, &ids[i * EACH_WRITER], EACH_WRITER));
        }
        assert_int_equal(waitpid(child, &status, 0), child);
        assert_int_equal(status, 0);
    }
    assert_true(generate(b, ids + 1, EACH_WRITER - 1));
    check_writers_differ(ids);
    esdb_batch_close(b);
    munmap(ids, size);
}

/* A salt that followed from its neighbour's would let a checksum confirm a guess at an erased event. */
static void salts_stay_random(void **state) {
    (void)state;
    enum { COUNT = 4000 };
    static struct id ids[COUNT];
    esdb_batch *b = new_batch();
    assert_true(generate(b, ids, COUNT));
    for (unsigned bit = 0; bit < FMT_SALT_SIZE * 8; bit++) {
        unsigned changes = 0;
        for (uint32_t i = 1; i < COUNT; i++)
            changes += (es_batch_decode(b, i - 1).salt[bit / 8] ^ es_batch_decode(b, i).salt[bit / 8]) >> bit % 8 & 1;
        assert_in_range(changes, COUNT / 2 - 300, COUNT / 2 + 300); /* more than nine standard deviations */
    }
    esdb_batch_close(b);
}

int main(void) {
    test_seed();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ids_count_upwards_past_given_ids_and_refused_events),
        cmocka_unit_test(a_mistyped_id_names_no_other_event),
        cmocka_unit_test(the_lowest_and_the_highest_start_give_valid_ids),
        cmocka_unit_test(a_cleared_batch_starts_anew_at_the_present_time),
        cmocka_unit_test(threads_have_ids_of_their_own),
        cmocka_unit_test(children_do_not_continue_an_open_batch),
        cmocka_unit_test(salts_stay_random),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
