/* The shared head page: marks and words, validity, and locks that are held for a long time. */
#include "tests/unit/store_fixture.h"

#include <errno.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "libcore/log/lock.h"
#include "libcore/log/log_tail.h"
#include "libcore/log/read_horizon.h"
#include "libcore/log/shared_head.h"

static void head_tells_what_is_appended_and_synced(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_receipt r;
    struct esdb_stat st;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    assert_int_equal(es_head_state(s.db), ESDB_HEAD_ABSENT);
    test_append(&s, "a", "1");
    assert_true(es_head_valid(s.db));
    assert_int_equal(es_head_appended(s.db), 1);
    assert_int_equal(es_head_synced(s.db), 1);
    assert_int_equal(es_head_committed(s.db), 1);
    uint64_t generation = es_head_generation(s.db);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "2");
    assert_int_equal(esdb_append(s.db, s.batch, ESDB_NO_WAIT, &r, NULL), 0);
    assert_int_equal(es_head_appended(s.db), 2);
    assert_int_equal(es_head_synced(s.db), 1);
    assert_int_equal(r.generation, generation);
    assert_int_equal(esdb_stat(s.db, &st, NULL), 0);
    assert_int_equal(st.appended, 2);
    assert_int_equal(st.synced, 1);
    assert_int_equal(st.committed, 1);
    assert_int_equal(st.end_position, 1);
    assert_int_equal(st.head, ESDB_HEAD_VALID);
    assert_int_equal(esdb_commit(s.db, &r, NULL), 0);
    assert_int_equal(es_head_synced(s.db), 2);
    assert_int_equal(es_head_generation(s.db), generation);
    test_store_close(&s);
}

/* A word of committed below synced, as a replicated store has it, hides what is above. */
static void readers_stop_at_committed(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_query q;
    struct esdb_stream_info i;
    uint64_t end;
    int rc;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    for (int k = 0; k < 40; k++)
        test_append(&s, "a", test_data(4000));
    struct fmt_head *h = test_head_map(&s);
    esdb *reader = test_open(s.path, ESDB_READ);
    uint64_t names[8];
    assert_true(test_segments(&s, names, 8) >= 2);
    for (uint64_t committed = 40 + test_segments(&s, names, 8) - 1; committed > 0; committed--) {
        es_word_set(&h->committed, committed);
        if (es_head_synced(reader) < committed)
            continue;
        struct esdb_error err = {0};
        rc = esdb_end_position(reader, &end, &err);
        assert_done(rc, &err);
        assert_in_range(end, committed > 3 ? committed - 3 : 0, committed);
        esdb_query_init(&q);
        q.flags = ESDB_ALL;
        assert_int_equal(test_count(reader, &q, &rc), end);
        assert_int_equal(rc, ESDB_END);
        q.flags |= ESDB_REVERSE;
        assert_int_equal(test_count(reader, &q, &rc), end);
        if (end > 0) {
            rc = esdb_stream_info(reader, test_text("a"), &i, &err);
            assert_done(rc, &err);
            assert_int_equal(i.count, end);
        }
    }
    es_word_set(&h->committed, FMT_COMMITTED_IS_SYNCED);
    assert_int_equal(esdb_end_position(reader, &end, NULL), 0);
    assert_int_equal(end, 40);
    test_head_unmap(h);
    esdb_close(reader);
    test_store_close(&s);
}

static void one_of_two_marks_is_always_right(void **state) {
    (void)state;
    struct fmt_mark mark[2] = {{0}}, out;
    assert_false(es_mark_find(mark, 5, &out));
    for (uint64_t i = 1; i < 1000; i++) {
        struct fmt_mark m = {.index = i, .segment = 1, .end_offset = i * 100};
        m.check = fmt_mark_check(&m);
        mark[i % 2] = m;
        assert_true(es_mark_find(mark, i, &out));
        assert_int_equal(out.end_offset, i * 100);
        assert_int_equal(es_mark_find(mark, i - 1, &out), i > 1);
        assert_false(es_mark_find(mark, i + 1, &out));
        mark[i % 2].end_offset++; /* half written */
        assert_false(es_mark_find(mark, i, &out));
        mark[i % 2].end_offset--;
    }
}

/* A child that takes the append lock and is stopped. */
static pid_t hold_lock(const struct test_store *s) {
    int pipes[2];
    char c;
    assert_int_equal(pipe(pipes), 0);
    pid_t pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        esdb *db;
        if (esdb_open(s->path, ESDB_APPEND, &db, NULL) < 0 || es_lock_append(db, NULL) < 0)
            _exit(1);
        (void)!write(pipes[1], "x", 1);
        pause();
        _exit(0);
    }
    assert_int_equal(read(pipes[0], &c, 1), 1);
    close(pipes[0]);
    close(pipes[1]);
    return pid;
}

static void a_lock_held_too_long_is_told_and_readers_go_on(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    struct esdb_receipt r;
    uint64_t end;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    test_append(&s, "a", "1");
    pid_t pid = hold_lock(&s);
    kill(pid, SIGSTOP);
    esdb_set_lock_timeout(s.db, 100);
    esdb_batch_clear(s.batch);
    test_add(s.batch, "a", "t", NULL, "2");
    uint64_t begin = es_monotonic_ms();
    assert_code(esdb_append(s.db, s.batch, 0, &r, &err), ESDB_EUNAVAILABLE, &err);
    assert_true(es_monotonic_ms() - begin >= 90);
    assert_non_null(strstr(err.text, " 100 ms"));
    assert_non_null(strstr(err.text, "the append lock is busy"));
    assert_non_null(strstr(err.text, "nothing was written"));
    long sleeps = test_count_sleeps();
    esdb *reader = test_open(s.path, ESDB_READ);
    assert_int_equal(esdb_end_position(reader, &end, NULL), 0);
    assert_int_equal(end, 1);
    assert_true(test_count_sleeps() - sleeps < 20); /* waiting for the lock takes a hundred and more */
    esdb_set_lock_timeout(reader, TEST_HOUR_MS);
    test_must_not_hang();
    struct fmt_head *h = test_head_map(&s); /* head is lost as well: proven frames are shown immediately */
    memset(h, 0, sizeof *h);
    test_head_unmap(h);
    assert_int_equal(esdb_end_position(reader, &end, NULL), 0);
    assert_true(end <= 1);
    esdb_close(reader);
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
    esdb_set_lock_timeout(s.db, TEST_HOUR_MS);
    assert_int_equal(test_append(&s, "a", "2"), 1);
    test_did_not_hang();
    test_store_close(&s);
}

static void locks_exclude_handles_and_processes(void **state) {
    (void)state;
    struct test_store s;
    struct esdb_error err = {0};
    test_store_open(&s, TEST_SMALL_SEGMENT);
    esdb *other = test_open(s.path, ESDB_APPEND);
    esdb_set_lock_timeout(other, 0);
    assert_done(es_lock_append(s.db, &err), &err);
    assert_int_equal(es_lock_append(other, NULL), ESDB_EUNAVAILABLE);
    assert_int_equal(es_try_lock_sync(other), 0);
    assert_int_equal(es_try_lock_sync(s.db), -EAGAIN);
    es_unlock_append(s.db);
    es_unlock_sync(other);
    assert_int_equal(es_lock_append(other, NULL), 0);
    assert_int_equal(es_lock_append(other, NULL), 0);
    es_unlock_append(other); /* it nests */
    assert_int_equal(es_try_lock_bare(s.db), false);
    es_unlock_append(other);
    assert_int_equal(es_try_lock_sync(s.db), 0);
    es_unlock_sync(s.db);
    esdb_close(other);
    test_store_close(&s);
}

/* A head file of any size is repaired. */
static void a_head_of_another_size_is_put_right(void **state) {
    (void)state;
    static const size_t sizes[] = {0, 1, 4095, 4097, 100000};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        struct test_store s;
        struct test_model m = {0};
        char path[TEST_PATH];
        struct stat st;
        unsigned char *bytes = calloc(1, sizes[i] + 1);
        test_store_open(&s, TEST_SMALL_SEGMENT);
        test_model_append(&m, &s, "a", "1");
        esdb_close(s.db);
        test_path(path, &s, "head");
        test_file_write(path, bytes, sizes[i]);
        s.db = test_open(s.path, ESDB_APPEND);
        test_model_append(&m, &s, "a", "2");
        assert_int_equal(stat(path, &st), 0);
        assert_int_equal(st.st_size, FMT_HEAD_SIZE);
        test_model_check(&m, s.path, m.count);
        free(bytes);
        test_store_close(&s);
        test_model_release(&m);
    }
}

/* A writer that is always found between writing a frame and publishing it. */
static struct {
    struct test_store s;
    unsigned char published[FMT_HEAD_SIZE];
    ssize_t (*pread)(int fd, void *buf, size_t len, off_t at);
} busy;

static void append_and_pause(void) {
    unsigned char before[FMT_HEAD_SIZE];
    test_append(&busy.s, "a", "1");
    memcpy(before, busy.s.db->head, FMT_HEAD_SIZE);
    test_append(&busy.s, "a", "2");
    assert_int_equal(es_lock_append(busy.s.db, NULL), 0);
    memcpy(busy.published, busy.s.db->head, FMT_HEAD_SIZE);
    memcpy(busy.s.db->head, before, FMT_HEAD_SIZE);
}

static void resume(void) {
    memcpy(busy.s.db->head, busy.published, FMT_HEAD_SIZE);
    es_unlock_append(busy.s.db);
}

/* The writer goes on once the reader's walk has reached the end of the file. */
static ssize_t read_and_be_overtaken(int fd, void *buf, size_t len, off_t at) {
    struct stat st;
    ssize_t n = busy.pread(fd, buf, len, at);
    if (len > FMT_HEAD_SIZE && fstat(fd, &st) == 0 && at + n == st.st_size) {
        es_os.pread = busy.pread;
        resume();
        append_and_pause();
    }
    return n;
}

static void a_writer_that_overtakes_a_walk_is_no_damage(void **state) {
    (void)state;
    struct es_horizon v;
    struct esdb_error err = {0};
    test_store_open(&busy.s, TEST_SMALL_SEGMENT);
    esdb *reader = test_open(busy.s.path, ESDB_READ);
    append_and_pause();
    busy.pread = es_os.pread;
    es_os.pread = read_and_be_overtaken;
    assert_done(es_horizon(reader, &v, &err), &err);
    assert_true(es_os.pread == busy.pread);
    assert_done(es_horizon_is_whole(reader, &v, &err), &err);
    assert_int_equal(v.end_position, 3);
    resume();
    esdb_close(reader);
    test_store_close(&busy.s);
}

static struct fmt_mark exchanged;

/* Gives the frame before, which has the same length, to whoever reads that frame as a whole. */
static ssize_t read_another_frame(int fd, void *buf, size_t len, off_t at) {
    bool is_it = (uint64_t)at == exchanged.frame_offset && len == exchanged.end_offset - exchanged.frame_offset;
    return busy.pread(fd, buf, len, is_it ? at - (off_t)len : at);
}

static void a_frame_that_is_exchanged_while_it_is_read_is_not_adopted(void **state) {
    (void)state;
    struct es_tail tail;
    struct esdb_error err = {0};
    test_store_open(&busy.s, TEST_SMALL_SEGMENT);
    append_and_pause();
    struct fmt_head published;
    memcpy(&published, busy.published, sizeof published);
    assert_true(es_mark_find(published.appended_mark, 2, &exchanged));
    busy.pread = es_os.pread;
    es_os.pread = read_another_frame;
    int rc = es_tail_load(busy.s.db, &tail, &err);
    es_os.pread = busy.pread;
    assert_done(rc, &err);
    assert_int_equal(tail.mark.index, 1);
    es_unlock_append(busy.s.db);
    test_store_close(&busy.s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(head_tells_what_is_appended_and_synced),
        cmocka_unit_test(readers_stop_at_committed),
        cmocka_unit_test(one_of_two_marks_is_always_right),
        cmocka_unit_test(a_lock_held_too_long_is_told_and_readers_go_on),
        cmocka_unit_test(locks_exclude_handles_and_processes),
        cmocka_unit_test(a_head_of_another_size_is_put_right),
        cmocka_unit_test(a_writer_that_overtakes_a_walk_is_no_damage),
        cmocka_unit_test(a_frame_that_is_exchanged_while_it_is_read_is_not_adopted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
