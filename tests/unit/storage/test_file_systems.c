/* Which file systems allow appends, and how much room they have, tested with faked fstatfs results. */
#include "tests/unit/store_fixture.h"

#include <sys/statvfs.h>
#include <sys/sysmacros.h>

static long type, flags; /* of every file system */
static int (*real_fstatfs)(int fd, struct statfs *out);

static int pretend(int fd, struct statfs *out) {
    (void)fd;
    *out = (struct statfs){
        .f_type = type, .f_flags = flags, .f_bsize = 1 << 20, .f_frsize = 4096, .f_blocks = 1000, .f_bavail = 10};
    return 0;
}

/* Opens the store in `dir` on a file system of that type, and checks the results of appending and reading. */
static void try_open(const char *path, long as, int append, const char *message) {
    struct esdb_error err = {0};
    esdb *db = NULL;
    type = as;
    assert_int_equal(esdb_open(path, ESDB_APPEND, &db, &err), append);
    if (append == 0)
        esdb_close(db);
    else
        assert_non_null(strstr(err.text, message));
    assert_int_equal(esdb_open(path, ESDB_READ, &db, NULL), 0);
    esdb_close(db);
}

static void what_cannot_lock_across_hosts_is_only_read(void **state) {
    (void)state;
    static const char *const places[] = {"/dev/shm", NULL}; /* no block device; what TMPDIR is on */
    static const long network[] = {0x6969, 0xff534d42, 0x01021997};
    real_fstatfs = es_os.fstatfs;
    for (size_t i = 0; i < 2; i++) {
        char dir[TEST_PATH], path[TEST_PATH + 16];
        struct esdb_settings settings = {0};
        struct stat st;
        if (places[i] && stat(places[i], &st) < 0)
            continue;
        if (places[i]) {
            snprintf(dir, sizeof dir, "%s/esdb-test-XXXXXX", places[i]);
            assert_non_null(mkdtemp(dir));
        } else
            test_make_dir(dir);
        snprintf(path, sizeof path, "%s/store", dir);
        assert_int_equal(stat(dir, &st), 0);
        assert_int_equal(esdb_create(path, &settings, NULL), 0);
        es_os.fstatfs = pretend;
        bool on_disk = major(st.st_dev) != 0;
        unsetenv("ESDB_LOCAL_FUSE");
        try_open(path, 0xef53, 0, NULL);
        try_open(path, 0x65735546, on_disk ? 0 : ESDB_EDENIED, "on a FUSE file system");
        setenv("ESDB_LOCAL_FUSE", "1", 1);
        try_open(path, 0x65735546, 0, NULL);
        for (size_t n = 0; n < sizeof network / sizeof *network; n++)
            try_open(path, network[n], ESDB_EDENIED, "on a network file system");
        flags = ST_RDONLY;
        try_open(path, 0x65735546, ESDB_EDENIED, "on a read-only file system");
        flags = 0;
        es_os.fstatfs = real_fstatfs;
        test_remove_dir(dir);
    }
}

/* On virtiofs, for example, the preferred size of a transfer is much larger than the unit in which blocks are counted. */
static void free_space_is_counted_in_fragments(void **state) {
    (void)state;
    real_fstatfs = es_os.fstatfs;
    es_os.fstatfs = pretend;
    const uint64_t available = es_disk_available(0);
    es_os.fstatfs = real_fstatfs;
    assert_int_equal(available, 10 * 4096);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(what_cannot_lock_across_hosts_is_only_read),
                                       cmocka_unit_test(free_space_is_counted_in_fragments)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
