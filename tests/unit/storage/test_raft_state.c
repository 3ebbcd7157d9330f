/* raft/state on a disk that drops the data of a failed sync while the page cache still shows it, as Linux does. */
#include <errno.h>
#include <sys/stat.h>

#include "libcore/files/raft_state.h"
#include "libcore/replica/replica.h"
#include "tests/unit/store_fixture.h"

#define STATE_SIZE (2 * ES_RAFT_SLOT_SIZE)

static struct es_os real;
static ino_t state_inode;
static unsigned char cache[STATE_SIZE], disk[STATE_SIZE];
static bool dirty[2], sync_fails;

static bool is_state(int fd) {
    struct stat st;
    return fstat(fd, &st) == 0 && st.st_ino == state_inode;
}

static ssize_t write_noted(int fd, const void *buf, size_t len, off_t at) {
    ssize_t n = real.pwrite(fd, buf, len, at);
    if (n == (ssize_t)len && is_state(fd)) {
        assert_int_equal(len, ES_RAFT_SLOT_SIZE);
        memcpy(cache + at, buf, len);
        dirty[at / ES_RAFT_SLOT_SIZE] = true;
    }
    return n;
}

static int sync_noted(int fd) {
    if (!is_state(fd))
        return real.fdatasync(fd);
    for (size_t i = 0; i < 2; i++) {
        if (dirty[i] && !sync_fails)
            memcpy(disk + i * ES_RAFT_SLOT_SIZE, cache + i * ES_RAFT_SLOT_SIZE, ES_RAFT_SLOT_SIZE);
        dirty[i] = false; /* after an error too */
    }
    errno = EIO;
    return sync_fails ? -1 : real.fdatasync(fd);
}

/* The state file as it is now is durable. */
static void begin_noting(const char *path) {
    struct stat st;
    size_t len;
    unsigned char *bytes = test_file_read(path, &len);
    assert_int_equal(len, STATE_SIZE);
    memcpy(disk, bytes, len);
    memcpy(cache, bytes, len);
    free(bytes);
    assert_int_equal(stat(path, &st), 0);
    state_inode = st.st_ino;
    real = es_os;
    es_os.pwrite = write_noted;
    es_os.fdatasync = sync_noted;
}

static void what_a_failed_sync_left_is_written_again_before_it_counts(void **state) {
    (void)state;
    struct test_store s;
    struct es_replica *r;
    struct esdb_error err = {0};
    struct es_raft_state raft = {.node = 7, .term = 1}, found;
    char path[TEST_PATH];
    test_store_open(&s, 0);
    esdb_close(s.db);
    s.db = NULL;
    assert_int_equal(es_replica_convert(s.path, 5, &raft, &err), 0);
    test_path(path, &s, "raft/state");
    begin_noting(path);

    assert_int_equal(es_replica_open(s.path, &r, &err), 0);
    es_replica_state(r)->term = 2;
    assert_int_equal(es_replica_save(r, &err), 0);
    es_replica_state(r)->term = 3;
    sync_fails = true;
    assert_int_equal(es_replica_save(r, NULL), -EIO);
    sync_fails = false;
    es_replica_close(r); /* the node stops, and is started again */

    assert_int_equal(es_replica_open(s.path, &r, &err), 0);
    assert_int_equal(es_replica_state(r)->term, 3);
    es_replica_state(r)->term = 4;
    sync_fails = true; /* power is lost during the next save */
    assert_int_equal(es_replica_save(r, NULL), -EIO);
    memset(disk + (es_replica_state(r)->number & 1) * ES_RAFT_SLOT_SIZE, 0xa5, 100);
    es_replica_close(r);
    es_os = real;
    test_file_patch(path, 0, disk, sizeof disk);

    esdb *db = test_open(s.path, ESDB_READ);
    assert_int_equal(es_raft_state_load(db, &found, &err), 0);
    assert_int_equal(found.term, 3);
    esdb_close(db);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_a_failed_sync_left_is_written_again_before_it_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
