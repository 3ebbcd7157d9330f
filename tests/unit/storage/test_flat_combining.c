/* Flat combining: which requests in the shared file a combiner appends, and what happens to a request if its
 * combiner dies. */
#include "tests/unit/store_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/mman.h>
#include <unistd.h>

#include "format/bytes.h"
#include "format/event.h"
#include "format/frame.h"
#include "libcore/append/append.h"
#include "libcore/append/flat_combining.h"
#include "libcore/files/active_segment.h"
#include "libcore/log/lock.h"
#include "libcore/log/shared_head.h"

enum { OTHER = 7 }; /* a request that no handle here has */
#define NAME_AT sizeof(struct fmt_request_stream)

/* Simulates repeated contention for the lock. */
static void join(esdb *db) {
    struct esdb_error err = {0};
    assert_done(es_lock_append(db, &err), &err);
    db->contentions = UINT_MAX / 2;
    es_combine_join(db);
    assert_non_null(db->requests);
    es_unlock_append(db);
}

static struct fmt_requests *map_requests(const struct test_store *s) {
    char path[TEST_PATH];
    test_path(path, s, FMT_REQUESTS_FILE);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    assert_true(fd >= 0);
    void *map = mmap(NULL, sizeof(struct fmt_requests), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    assert_true(map != MAP_FAILED);
    close(fd);
    return map;
}

static struct fmt_request *plant_batch(struct fmt_requests *shared, const esdb *db, unsigned number,
                                       const esdb_batch *b) {
    struct fmt_request *r = &shared->request[number];
    r->len = (uint32_t)es_request_size(b);
    es_request_encode(b, r->body);
    r->generation = es_head_generation(db);
    r->check = fmt_request_check(r->generation, r->body, r->len);
    r->state = FMT_REQUEST_WAITS;
    shared->made[number / 64] |= 1ull << (number % 64);
    return r;
}

/* Publishes a request to append an event to `stream`. */
static struct fmt_request *plant(struct fmt_requests *shared, const esdb *db, const char *stream) {
    esdb_batch *b;
    assert_int_equal(esdb_batch_open(&b), 0);
    test_add(b, stream, "t", NULL, "{}");
    struct fmt_request *r = plant_batch(shared, db, OTHER, b);
    esdb_batch_close(b);
    return r;
}

static uint64_t events(esdb *db) {
    uint64_t end = 0;
    struct esdb_error err = {0};
    assert_done(esdb_end_position(db, &end, &err), &err);
    return end;
}

/* Returns a descriptor that stands for the living owners of all requests from OTHER on. */
static int open_others(const struct test_store *s) {
    char path[TEST_PATH];
    test_path(path, s, FMT_REQUESTS_FILE);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    for (unsigned i = OTHER; i < FMT_REQUESTS; i++)
        assert_int_equal(es_try_lock(fd, i), 0);
    return fd;
}

static void a_combiner_appends_for_others(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    test_append(&s, "b", "{}");
    join(s.db);
    int other = open_others(&s);
    struct fmt_requests *shared = map_requests(&s);
    const struct fmt_request *r = plant(shared, s.db, "b");
    uint64_t own = test_append(&s, "a", "{}");
    assert_int_equal(events(s.db), 4);
    assert_int_equal(r->state, FMT_REQUEST_ANSWERED);
    assert_int_equal(r->answer.request, r->check);
    assert_int_equal(r->answer.check, fmt_answer_check(&r->answer));
    assert_int_equal(r->answer.index, 3); /* one frame for both */
    assert_int_equal(r->answer.first_position, 5 - own);
    assert_int_equal(r->answer.current[0], 0);
    assert_int_equal(r->answer.outcome, FMT_REQUEST_WRITTEN);
    assert_int_equal(shared->combiner, 0);
    munmap(shared, sizeof *shared);
    es_close(&other);
    test_verify_clean(s.path);
    test_store_close(&s);
}

static void a_combiner_that_syncs_nothing_wakes_a_waiter(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    struct esdb_receipt r;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    assert_done(esdb_stream_delete(s.db, (struct esdb_text){"a", 1}, ESDB_ANY, true, NULL, &err), &err);
    join(s.db);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "{}");
    const struct fmt_requests *shared = s.db->requests->shared;
    uint32_t wake = shared->wake;
    assert_code(esdb_append(s.db, s.batch, 0, &r, &err), ESDB_ECONFLICT, &err);
    assert_int_not_equal(shared->wake, wake);
    assert_int_equal(shared->combiner, 0);
    test_store_close(&s);
}

/* ---- expected versions: a second store, in which each append goes alone, says what is right ---- */

static const char *const names[] = {"a", "b", "c", "d", "e"};

static int64_t random_expectation(esdb *db, const char *name) {
    static const int64_t words[] = {ESDB_ANY, ESDB_NO_STREAM, ESDB_EXISTS};
    int64_t version = -1;
    uint64_t end = events(db);
    (void)esdb_stream_version_at(db, test_text(name), end, &version, NULL);
    if (test_below(3) == 0 || version < 0)
        return words[test_below(3)];
    return version + (test_below(3) == 0);
}

static void random_batch(esdb_batch *b, esdb *alone) {
    esdb_batch_clear(b);
    for (uint32_t n = 1 + test_below(2); n > 0; n--) {
        const char *written = names[test_below(5)], *expected = test_below(4) ? written : names[test_below(5)];
        test_add(b, written, "t", NULL, "{}");
        if (test_below(4))
            assert_int_equal(esdb_batch_expect(b, test_text(expected), random_expectation(alone, expected), NULL), 0);
    }
}

struct result {
    int rc;
    struct esdb_error err;
    uint64_t position;
    uint64_t first_version; /* of its first stream */
};

static struct result append_copy(esdb *db, const esdb_batch *b, esdb_batch *copy) {
    unsigned char body[FMT_REQUEST_ROOM];
    struct esdb_receipt receipt = {0};
    struct result r = {0};
    es_request_encode(b, body);
    assert_true(es_request_decode(body, es_request_size(b), copy));
    r.rc = esdb_append(db, copy, 0, &receipt, &r.err);
    r.position = receipt.first_position;
    r.first_version = r.rc == 0 ? receipt.streams[0].first_version : 0;
    return r;
}

static void assert_answer(const struct fmt_answer *a, const struct result *want) {
    if (want->rc == 0) {
        assert_int_equal(a->outcome, FMT_REQUEST_WRITTEN);
        assert_int_equal(a->first_position, want->position);
        assert_int_equal(a->current[0] + 1, want->first_version);
    } else if (a->outcome != FMT_REQUEST_CONFLICT) { /* only for a stream that was permanently deleted */
        assert_int_equal(a->outcome, FMT_REQUEST_REFUSED);
        assert_true(strstr(want->err.text, "permanently") || strstr(want->err.text, "expected"));
    }
}

static void each_request_sees_those_before_it(void **state) {
    (void)state;
    enum { ROUNDS = 40, OTHERS = 6, APART = 40 };
    struct test_store s, alone;
    esdb_batch *b;
    unsigned conflicts = 0;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_store_open(&alone, TEST_SMALL_SEGMENT);
    assert_int_equal(esdb_batch_open(&b), 0);
    test_append(&s, "a", "{}");
    test_append(&alone, "a", "{}");
    join(s.db);
    int others = open_others(&s);
    struct fmt_requests *shared = s.db->requests->shared;
    for (int round = 0; round < ROUNDS; round++) {
        struct result own = {0}, want[OTHERS];
        struct esdb_receipt receipt;
        random_batch(s.batch, alone.db); /* request 0, the first part */
        struct result first = append_copy(alone.db, s.batch, alone.batch);
        for (unsigned i = 0; i < OTHERS; i++) {
            random_batch(b, alone.db);
            want[i] = append_copy(alone.db, b, alone.batch);
            plant_batch(shared, s.db, OTHER + i * APART, b);
        }
        own.rc = esdb_append(s.db, s.batch, 0, &receipt, &own.err);
        assert_int_equal(own.rc, first.rc);
        if (own.rc == 0)
            assert_true(receipt.first_position == first.position &&
                        receipt.streams[0].first_version == first.first_version);
        else if (s.db->requests->own->answer.outcome == FMT_REQUEST_CONFLICT)
            assert_memory_equal(&own.err, &first.err, sizeof own.err);
        for (unsigned i = 0; i < OTHERS; i++) {
            const struct fmt_answer *a = &shared->request[OTHER + i * APART].answer;
            assert_answer(a, &want[i]);
            conflicts += a->outcome == FMT_REQUEST_CONFLICT;
        }
        struct esdb_text victim = test_text(names[test_below(5)]);
        if (round % 4 == 3)
            assert_int_equal(esdb_stream_delete(s.db, victim, ESDB_ANY, round == ROUNDS - 9, NULL, NULL),
                             esdb_stream_delete(alone.db, victim, ESDB_ANY, round == ROUNDS - 9, NULL, NULL));
        assert_int_equal(events(s.db), events(alone.db));
    }
    assert_true(conflicts > 0);
    es_close(&others);
    esdb_batch_close(b);
    test_verify_clean(s.path);
    test_store_close(&alone);
    test_store_close(&s);
}

static void a_request_that_was_not_checked_does_not_pass_with_one_that_was(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    test_store_open(&s, TEST_SMALL_SEGMENT);
    assert_done(esdb_schema_enforce(s.db, test_text("other*"), true, &err), &err);
    test_append(&s, "a", "{}"); /* from now on this handle checks its events */
    join(s.db);
    int other = open_others(&s);
    const struct fmt_request *r = plant(s.db->requests->shared, s.db, "b");
    uint64_t before = events(s.db);
    test_append(&s, "a", "{}");
    assert_int_equal(s.db->requests->own->answer.outcome, FMT_REQUEST_WRITTEN);
    assert_int_equal(r->state, FMT_REQUEST_ANSWERED);
    assert_int_equal(r->answer.outcome, FMT_REQUEST_REFUSED);
    assert_int_equal(events(s.db), before + 1);
    es_close(&other);
    test_store_close(&s);
}

static ssize_t (*real_pwrite)(int fd, const void *buf, size_t len, off_t at);

static ssize_t fail_once(int fd, const void *buf, size_t len, off_t at) {
    (void)fd, (void)buf, (void)len, (void)at;
    es_os.pwrite = real_pwrite;
    errno = ENOSPC;
    return -1;
}

static void a_frame_that_is_not_written_causes_no_conflict(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    int other = open_others(&s);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "{}");
    assert_int_equal(esdb_batch_expect(s.batch, test_text("a"), 0, NULL), 0);
    const struct fmt_request *r = plant_batch(s.db->requests->shared, s.db, OTHER, s.batch);
    real_pwrite = es_os.pwrite;
    es_os.pwrite = fail_once;
    test_append(&s, "a", "{}");
    assert_int_equal(r->state, FMT_REQUEST_ANSWERED);
    assert_int_equal(r->answer.outcome, FMT_REQUEST_REFUSED);
    es_close(&other);
    test_store_close(&s);
}

static void prefilling_leaves_what_is_not_zero(void **state) {
    (void)state;
    enum { STEP = 256 << 10 };
    struct test_store s;
    char found[4];
    test_store_open(&s, 4 << 20);
    test_append(&s, "a", "{}");
    assert_int_equal(es_active_allocate(s.db, 4 * STEP), 0);
    assert_int_equal(es_pwrite(s.db->active.fd, "kept", 4, 2 * STEP + 100), 0);
    es_active_prefill(s.db, STEP - 1, STEP);
    assert_int_equal(es_pread(s.db->active.fd, found, 4, 2 * STEP + 100), 4);
    assert_memory_equal(found, "kept", 4);
    es_active_prefill(s.db, 3 * STEP, s.db->active.allocated); /* nor does the file grow */
    assert_int_equal(lseek(s.db->active.fd, 0, SEEK_END), s.db->active.allocated);
    test_store_close(&s);
}

/* ---- damage and deaths ---- */

static void a_combiner_rebuilds_an_index_that_was_truncated(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    test_append(&s, "a", "{}");
    assert_int_equal(ftruncate(s.db->live.fd, 0), 0);
    test_append(&s, "a", "{}");
    assert_int_equal(events(s.db), 3);
    test_verify_clean(s.path);
    test_store_close(&s);
}

static void what_cannot_be_trusted_is_refused(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    int other = open_others(&s);
    struct fmt_requests *shared = map_requests(&s);
    uint64_t want = 1;
    for (int variant = 0; variant < 6; variant++) {
        struct fmt_request *r = plant(shared, s.db, "b");
        r->body[NAME_AT] ^= variant == 0; /* its stream */
        r->len = variant == 1 ? FMT_REQUEST_ROOM + 1 : r->len;
        r->generation ^= variant == 2;      /* from before the log was rebuilt */
        if (variant == 3 || variant == 4) { /* no record, with the right checksum */
            memset(r->body, 0xff, r->len);
            r->len = variant == 3 ? r->len : 0;
            r->check = fmt_request_check(r->generation, r->body, r->len);
        }
        if (variant == 5) /* its writer is dead */
            es_close(&other);
        test_append(&s, "a", "{}");
        assert_int_equal(events(s.db), ++want);
        assert_int_equal(r->state, FMT_REQUEST_ANSWERED);
        assert_int_equal(r->answer.outcome, FMT_REQUEST_REFUSED);
    }
    munmap(shared, sizeof *shared);
    test_verify_clean(s.path);
    test_store_close(&s);
}

/* No trace of an event remains, and a batch may be appended again. */
static void a_request_is_cleared(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    struct esdb_receipt r;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    struct fmt_requests *shared = map_requests(&s);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "{}");
    for (uint64_t n = 1; n <= 2; n++) {
        assert_done(esdb_append(s.db, s.batch, 0, &r, &err), &err);
        assert_int_equal(r.first_position, n);
        assert_int_equal(shared->request[0].state, FMT_REQUEST_ANSWERED); /* the second time it did not ask */
        for (uint32_t i = 0; i < FMT_REQUEST_ROOM; i++)
            assert_int_equal(shared->request[0].body[i], 0);
    }
    munmap(shared, sizeof *shared);
    test_store_close(&s);
}

/* The requested append itself rebuilds head. */
static void a_rebuild_is_no_reason_for_doubt(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    struct fmt_head *head = test_head_map(&s);
    head->generation = 0;
    test_append(&s, "a", "{}");
    memset(head, 0, sizeof *head);
    test_append(&s, "a", "{}");
    assert_int_equal(events(s.db), 3);
    test_head_unmap(head);
    test_store_close(&s);
}

/* Simulates another combiner in this thread. It holds the append lock when our handle publishes its request, and
 * runs when our handle, waiting for the lock, checks whether the settings file was replaced. */
struct combiner {
    esdb *db;
    esdb_batch *batch;
    struct fmt_request *request; /* of the own handle */
};

static int (*real_openat)(int dir, const char *path, int flags, mode_t mode);
static void (*turn)(struct combiner *c);
static struct combiner *whose;

static int open_after_turn(int dir, const char *path, int flags, mode_t mode) {
    es_os.openat = real_openat;
    assert_int_equal(whose->request->state, FMT_REQUEST_WAITS);
    whose->request->state = FMT_REQUEST_TAKEN;
    turn(whose);
    return real_openat(dir, path, flags, mode);
}

static void begin_to_combine(struct combiner *c, const struct test_store *s, struct fmt_requests *shared,
                             void (*does)(struct combiner *c)) {
    struct esdb_error err = {0};
    *c = (struct combiner){.db = test_open(s->path, ESDB_APPEND), .request = &shared->request[0]};
    assert_int_equal(esdb_batch_open(&c->batch), 0);
    assert_done(es_lock_append(c->db, &err), &err);
    shared->combiner = OTHER + 1;
    shared->preferred = 0;
    turn = does;
    whose = c;
    s->db->settings_inode++;
    real_openat = es_os.openat;
    es_os.openat = open_after_turn;
}

static void stop_combining(struct combiner *c) {
    esdb_batch_close(c->batch);
    esdb_close(c->db); /* which releases the lock */
    *c = (struct combiner){0};
}

/* Writes the event that is asked for. */
static void write_request(struct combiner *c, struct es_tail *tail) {
    const struct fmt_request *r = c->request;
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    struct fmt_event e;
    char id[64] = "";
    assert_null(fmt_event_decode(r->body + NAME_AT + 1, r->len - NAME_AT - 1, &e));
    memcpy(id, e.event_id.at, e.event_id.len);
    test_add(c->batch, "a", "t", id, "{}");
    assert_done(es_append_locked(c->db, c->batch, 0, tail, &receipt, &err), &err);
}

static void write_and_die(struct combiner *c) {
    struct es_tail tail;
    write_request(c, &tail);
    stop_combining(c);
}

static void what_a_dead_combiner_had_is_there_once(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    struct fmt_requests *shared = map_requests(&s);
    for (uint64_t want = 2; want <= 5; want++) {
        bool writes = want % 2 == 0;
        struct combiner c;
        struct esdb_error err = {0};
        struct esdb_receipt r;
        begin_to_combine(&c, &s, shared, writes ? write_and_die : stop_combining);
        esdb_batch_clear(s.batch);
        test_add(s.batch, "a", "t", NULL, "{}");
        if (want > 3) /* its own event is no conflict */
            assert_int_equal(esdb_batch_expect(s.batch, test_text("a"), (int64_t)want - 2, NULL), 0);
        assert_done(esdb_append(s.db, s.batch, 0, &r, &err), &err);
        assert_null(c.db); /* its turn has come */
        assert_int_equal(events(s.db), want);
        assert_int_equal(r.first_position, want - 1);
        assert_int_equal(r.streams[0].first_version, want - 1);
        assert_int_equal(r.existed, writes);
        assert_int_equal(shared->combiner, 0);
    }
    munmap(shared, sizeof *shared);
    test_store_close(&s);
}

static void write_delete_and_die(struct combiner *c) {
    struct esdb_error err = {0};
    struct es_tail tail;
    write_request(c, &tail);
    es_unlock_append(c->db);
    assert_done(
        esdb_commit(c->db,
                    &(struct esdb_receipt){.frame_index = tail.mark.index, .generation = es_head_generation(c->db)},
                    &err),
        &err);
    assert_done(esdb_stream_delete(c->db, test_text("a"), ESDB_ANY, false, NULL, &err), &err);
    stop_combining(c);
}

static void a_stream_that_a_dead_combiner_began_is_not_begun_again(void **state) {
    (void)state;
    struct test_store s;
    struct combiner c;
    struct esdb_error err = {0};
    struct esdb_receipt r;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "b", "{}");
    join(s.db);
    begin_to_combine(&c, &s, s.db->requests->shared, write_delete_and_die);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "{}");
    assert_int_equal(esdb_batch_expect(s.batch, test_text("a"), ESDB_NO_STREAM, NULL), 0);
    assert_done(esdb_append(s.db, s.batch, 0, &r, &err), &err);
    assert_true(r.existed);
    assert_int_equal(r.first_position, 1);
    test_store_close(&s);
}

static void do_nothing(struct combiner *c) {
    (void)c;
}

/* A combiner stops while holding another writer's request; that writer times out, and the combiner then resumes. */
static void what_a_stopped_combiner_has_is_unknown(void **state) {
    (void)state;
    struct test_store s;
    struct combiner c;
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    struct fmt_requests *shared = map_requests(&s);
    esdb_set_lock_timeout(s.db, 50);
    begin_to_combine(&c, &s, shared, do_nothing);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "{}");
    assert_code(esdb_append(s.db, s.batch, 0, &receipt, &err), ESDB_EUNKNOWN, &err);
    assert_null(s.db->requests);
    /* the combiner owns it until another process holds the lock */
    assert_int_equal(shared->request[0].state, FMT_REQUEST_TAKEN);
    stop_combining(&c);
    test_append(&s, "a", "{}");
    assert_int_equal(events(s.db), 2);
    munmap(shared, sizeof *shared);
    test_store_close(&s);
}

static void answer_and_go_on(struct combiner *c) {
    struct fmt_request *r = c->request;
    struct es_tail tail;
    write_request(c, &tail);
    r->answer = (struct fmt_answer){.request = r->check,
                                    .generation = es_head_generation(c->db),
                                    .index = tail.mark.index,
                                    .segment = tail.mark.segment,
                                    .first_position = tail.mark.end_position - 1,
                                    .outcome = FMT_REQUEST_WRITTEN};
    r->answer.check = fmt_answer_check(&r->answer);
    r->state = FMT_REQUEST_ANSWERED;
}

/* A combiner that answers while the other waits for the lock, and has more to do. */
static void who_is_answered_waits_for_no_lock(void **state) {
    (void)state;
    struct test_store s;
    struct combiner c;
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    struct fmt_requests *shared = map_requests(&s);
    begin_to_combine(&c, &s, shared, answer_and_go_on);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "{}");
    esdb_set_lock_timeout(s.db, TEST_HOUR_MS);
    test_must_not_hang();
    assert_done(esdb_append(s.db, s.batch, 0, &receipt, &err), &err);
    test_did_not_hang();
    assert_int_equal(receipt.first_position, 1);
    stop_combining(&c);
    assert_int_equal(events(s.db), 2);
    munmap(shared, sizeof *shared);
    test_store_close(&s);
}

/* A dead writer's leftovers are cleared; other writers' requests are not. */
static void the_requests_of_the_dead_are_cleared(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    struct fmt_requests *shared = map_requests(&s);
    for (int alive = 0; alive < 2; alive++) {
        int other = alive ? open_others(&s) : -1;
        const struct fmt_request *r = plant(shared, s.db, "b");
        assert_done(es_combine_clear(s.db, &err), &err);
        assert_int_equal(r->state, alive ? FMT_REQUEST_WAITS : FMT_REQUEST_NONE);
        assert_int_equal(r->body[NAME_AT] == 'b', alive);
        es_close(&other);
    }
    munmap(shared, sizeof *shared);
    test_store_close(&s);
}

static void joining_clears_only_the_request_that_it_claims(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    struct fmt_requests *shared = map_requests(&s);
    const struct fmt_request *left = plant(shared, s.db, "b");
    for (int i = 0; i < 3; i++) /* the first one has a living owner */
        memcpy(&shared->request[i], left, sizeof *left);
    esdb *second = test_open(s.path, ESDB_APPEND);
    join(second);
    for (int i = 0; i < 3; i++) {
        const struct fmt_request *r = &shared->request[i];
        assert_int_equal(r->state, i == 1 ? FMT_REQUEST_NONE : FMT_REQUEST_WAITS);
        assert_int_equal(fmt_all_zero(r->body, sizeof r->body), i == 1);
    }
    assert_int_equal(events(s.db), 1);
    esdb_close(second);
    munmap(shared, sizeof *shared);
    test_store_close(&s);
}

static void a_file_of_another_format_is_neither_used_nor_cleared(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    char path[TEST_PATH];
    static unsigned char foreign[sizeof(struct fmt_requests) + 1];
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    test_path(path, &s, FMT_REQUESTS_FILE);
    memset(foreign, 'x', sizeof foreign);
    for (size_t len = sizeof foreign - 1, now; len <= sizeof foreign; len++) { /* another magic, then another size */
        test_file_write(path, foreign, len);
        s.db->contentions = UINT_MAX / 2;
        test_append(&s, "a", "{}");
        assert_null(s.db->requests);
        assert_done(es_combine_clear(s.db, &err), &err);
        unsigned char *bytes = test_file_read(path, &now);
        assert_int_equal(now, len);
        assert_memory_equal(bytes, foreign, len);
        free(bytes);
        memcpy(foreign, FMT_REQUESTS_MAGIC, 8);
    }
    test_store_close(&s);
}

/* No process uses the file there, but it may hold events from before the store was replicated. */
static void a_replicated_store_removes_the_file(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    char path[TEST_PATH];
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    test_path(path, &s, FMT_REQUESTS_FILE);
    char old[TEST_PATH];
    test_path(old, &s, FMT_OLD_REQUESTS_FILE);
    test_file_write(old, "an event", 8);
    assert_done(es_combine_clear(s.db, &err), &err);
    assert_int_equal(access(old, F_OK), -1); /* that of an older version goes in any store */
    assert_int_equal(access(path, F_OK), 0);
    s.db->settings.replicated = true;
    assert_done(es_combine_clear(s.db, &err), &err);
    s.db->settings.replicated = false;
    assert_int_equal(access(path, F_OK), -1);
    assert_int_equal(events(s.db), 1);
    test_verify_clean(s.path);
    test_store_close(&s);
}

static unsigned calls; /* since a frame was written */

/* There is no space for the first frame's last byte, a zero, or for rolling the frame back. */
static ssize_t write_all_but_the_end(int fd, const void *buf, size_t len, off_t at) {
    if ((calls == 0 && len < 200) || calls == 3)
        return real_pwrite(fd, buf, len, at);
    if (++calls == 1)
        return real_pwrite(fd, buf, len - 1, at);
    errno = ENOSPC;
    return -1;
}

static void what_a_full_disk_leaves_in_doubt_is_there_once(void **state) {
    (void)state;
    struct test_store s;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "{}");
    join(s.db);
    real_pwrite = es_os.pwrite;
    es_os.pwrite = write_all_but_the_end;
    test_append(&s, "a", "{\"key\":\"a value of some length\"}");
    es_os.pwrite = real_pwrite;
    assert_int_equal(calls, 3);
    assert_int_equal(events(s.db), 2);
    test_verify_clean(s.path);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_combiner_appends_for_others),
        cmocka_unit_test(a_combiner_that_syncs_nothing_wakes_a_waiter),
        cmocka_unit_test(each_request_sees_those_before_it),
        cmocka_unit_test(a_request_that_was_not_checked_does_not_pass_with_one_that_was),
        cmocka_unit_test(a_frame_that_is_not_written_causes_no_conflict),
        cmocka_unit_test(a_stream_that_a_dead_combiner_began_is_not_begun_again),
        cmocka_unit_test(prefilling_leaves_what_is_not_zero),
        cmocka_unit_test(a_combiner_rebuilds_an_index_that_was_truncated),
        cmocka_unit_test(what_cannot_be_trusted_is_refused),
        cmocka_unit_test(a_request_is_cleared),
        cmocka_unit_test(a_rebuild_is_no_reason_for_doubt),
        cmocka_unit_test(what_a_dead_combiner_had_is_there_once),
        cmocka_unit_test(what_a_stopped_combiner_has_is_unknown),
        cmocka_unit_test(who_is_answered_waits_for_no_lock),
        cmocka_unit_test(the_requests_of_the_dead_are_cleared),
        cmocka_unit_test(joining_clears_only_the_request_that_it_claims),
        cmocka_unit_test(a_file_of_another_format_is_neither_used_nor_cleared),
        cmocka_unit_test(a_replicated_store_removes_the_file),
        cmocka_unit_test(what_a_full_disk_leaves_in_doubt_is_there_once),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
