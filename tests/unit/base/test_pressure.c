/* Memory pressure: the levels and their hysteresis, the turns of postponed work, finding the control group, and
 * shrinking a handle. */
#include "tests/unit/store_fixture.h"

#include <limits.h>
#include <sys/stat.h>

#include "libcore/files/handle.h"
#include "libcore/observe/pressure_level.h"
#include "libcore/os/pressure_files.h"
#include "libcore/os/read_budget.h"

#define NORMAL ESDB_MEMORY_NORMAL
#define ELEVATED ESDB_MEMORY_ELEVATED
#define CRITICAL ESDB_MEMORY_CRITICAL

static void test_a_level_begins_at_its_threshold_and_ends_below_it(void **unused) {
    static const struct {
        unsigned used, some, full;
        enum esdb_memory_level level;
    } steps[] = {{699, 0, 0, NORMAL},       {700, 0, 0, ELEVATED},     {650, 0, 0, ELEVATED},
                 {849, 0, 0, ELEVATED},     {850, 0, 0, CRITICAL},     {800, 0, 0, CRITICAL},
                 {799, 0, 0, ELEVATED},     {649, 0, 0, NORMAL},       {699, 0, 0, NORMAL},
                 {2000, 0, 0, CRITICAL},    {0, 0, 0, NORMAL},         {0, 1999, 0, NORMAL},
                 {0, 2000, 1999, ELEVATED}, {0, 2000, 2000, CRITICAL}, {0, 1000, 1000, CRITICAL},
                 {0, 1000, 999, ELEVATED},  {0, 999, 0, NORMAL}};
    enum esdb_memory_level level = NORMAL;
    struct esdb_memory_settings s;
    (void)unused;
    esdb_memory_settings_init(&s);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        struct esdb_memory m = {
            .used = steps[i].used, .limit = 1000, .stall_some = steps[i].some, .stall_full = steps[i].full};
        level = es_pressure_level(&s, &m, level);
        assert_int_equal(level, steps[i].level);
    }
    assert_int_equal(es_pressure_level(&s, &(struct esdb_memory){0}, CRITICAL), NORMAL);
}

static void test_postponed_work_gets_turns(void **unused) {
    struct esdb_memory_settings s;
    (void)unused;
    esdb_memory_settings_init(&s);
    assert_true(es_pressure_defers(&s, 29999));
    assert_false(es_pressure_defers(&s, 30000));
    assert_false(es_pressure_defers(&s, 34999));
    assert_true(es_pressure_defers(&s, 35000));
    s.wait_ms = 0;
    assert_false(es_pressure_defers(&s, 0));
}

/* ---- a machine's files, below a temporary directory ---- */

static char root[TEST_PATH];

static int make_root(void **unused) {
    (void)unused;
    test_make_dir(root);
    return 0;
}

static int remove_root(void **unused) {
    (void)unused;
    test_remove_dir(root);
    return 0;
}

static void put(const char *name, const char *text) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", root, name);
    for (char *slash = path + strlen(root); (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        mkdir(path, 0700);
    }
    test_file_write(path, text, strlen(text));
}

static struct esdb_memory expect(const char *source, uint64_t used, uint64_t limit) {
    struct esdb_memory m;
    assert_true(es_pressure_read_below(root, NULL, &m));
    assert_string_equal(m.source, source);
    assert_int_equal(m.used, used);
    assert_int_equal(m.limit, limit);
    return m;
}

static void test_version_2_takes_the_fullest_group_without_inactive_files(void **unused) {
    (void)unused;
    put("proc/meminfo", "MemTotal: 1000 kB\nMemAvailable: 900 kB\n");
    put("proc/self/cgroup", "0::/slice/service\n");
    put("sys/fs/cgroup/slice/service/memory.max", "max\n");
    put("sys/fs/cgroup/slice/service/memory.current", "900\n");
    put("sys/fs/cgroup/slice/service/memory.stat", "active_file 1\ninactive_file 400\n");
    put("sys/fs/cgroup/slice/service/memory.pressure", "some avg10=12.05 avg60=1.00\nfull avg10=3.50 avg60=1.00\n");
    assert_int_equal(expect("system", 100 << 10, 1000 << 10).stall_some, 1205);
    put("sys/fs/cgroup/slice/service/memory.max", "1000\n");
    expect("cgroup2", 500, 1000);
    put("sys/fs/cgroup/slice/memory.max", "4000\n");
    put("sys/fs/cgroup/slice/memory.current", "3000\n");
    put("sys/fs/cgroup/slice/memory.pressure", "some avg10=99.00\nfull avg10=99.00\n");
    assert_int_equal(expect("cgroup2", 3000, 4000).stall_full, 350);
}

static void test_version_1_in_a_container_and_without_a_limit(void **unused) {
    (void)unused;
    put("proc/self/cgroup", "5:pids:/\n4:cpu,memory:/docker/abc\n0::/\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("sys/fs/cgroup/memory/memory.usage_in_bytes", "900\n");
    put("sys/fs/cgroup/memory/memory.stat", "inactive_file 1\ntotal_inactive_file 200\n");
    expect("none", 0, 0);
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n");
    expect("cgroup1", 700, 1000);
    put("sys/fs/cgroup/memory/memory.usage_in_bytes", "100\n");
    expect("cgroup1", 0, 1000);
}

static void test_without_groups_the_machine_counts(void **unused) {
    (void)unused;
    expect("none", 0, 0);
    put("proc/pressure/memory", "some avg10=50.00\nfull avg10=40.00\n");
    put("proc/meminfo", "MemTotal: 1000 kB\nMemAvailable: 600 kB\n");
    assert_int_equal(expect("system", 400 << 10, 1000 << 10).stall_full, 0);
    put("proc/meminfo", "MemTotal: 1000 kB\nMemAvailable: 400 kB\n");
    assert_int_equal(expect("system", 600 << 10, 1000 << 10).stall_full, 4000);
}

static void test_cores_and_tasks_are_those_of_the_tightest_group(void **unused) {
    (void)unused;
    assert_int_equal(es_cgroup_cores(root, 8), 8);
    put("proc/self/cgroup", "0::/a/b\n");
    put("sys/fs/cgroup/a/b/cpu.max", "max 100000\n");
    assert_int_equal(es_cgroup_cores(root, 8), 8);
    put("sys/fs/cgroup/a/cpu.max", "250000 100000\n");
    assert_int_equal(es_cgroup_cores(root, 8), 3);
    assert_int_equal(es_cgroup_cores(root, 2), 2);
    put("sys/fs/cgroup/a/b/pids.max", "max\n");
    assert_int_equal(es_cgroup_tasks(root, 99), 99);
    put("sys/fs/cgroup/a/pids.max", "32\n");
    put("sys/fs/cgroup/a/pids.current", "12\n");
    assert_int_equal(es_cgroup_tasks(root, 99), 20);
    put("sys/fs/cgroup/a/pids.current", "33\n");
    assert_int_equal(es_cgroup_tasks(root, 99), 0);
    put("proc/self/cgroup", "4:memory:/c\n3:cpu,cpuacct:/c\n");
    put("sys/fs/cgroup/cpu/c/cpu.cfs_quota_us", "-1\n");
    put("sys/fs/cgroup/cpu/cpu.cfs_quota_us", "50000\n");
    put("sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n");
    assert_int_equal(es_cgroup_cores(root, 8), 1);
}

/* ---- shrinking ---- */

/* A frame of 64 events or more is an import, which caches versions and leaves the index behind. */
static void append_some(struct test_store *s, struct test_model *m, uint32_t count) {
    struct esdb_error err = {0};
    struct esdb_receipt receipt;
    esdb_batch_clear(s->batch);
    while (count-- > 0) {
        char stream[16];
        snprintf(stream, sizeof stream, "s-%u", test_below(20));
        test_add(s->batch, stream, "T", NULL, test_data(100));
        test_model_add(m, stream, "T", NULL, test_data(100));
    }
    assert_done(esdb_append(s->db, s->batch, ESDB_NO_WAIT, &receipt, &err), &err);
    assert_done(esdb_commit(s->db, &receipt, &err), &err);
}

static void read_and_shrink(struct test_store *s, const struct test_model *m) {
    struct esdb_text stream = test_text("s-1");
    struct esdb_error err = {0};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    uint64_t count = 0;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    assert_done(esdb_cursor_open(s->db, &q, &c, &err), &err);
    for (; esdb_cursor_next(c, &e, &err) == 0; count++) {
        if (test_below(10) == 0)
            esdb_shrink(s->db);
        assert_true(test_model_is(m, &e));
    }
    assert_int_equal(count, test_model_version(m, "s-1"));
    esdb_cursor_close(c);
}

static void test_shrinking_at_any_moment_frees_caches_and_changes_nothing(void **unused) {
    struct esdb_error err = {0};
    struct esdb_compaction done;
    struct test_model m = {0};
    struct test_store s;
    (void)unused;
    test_store_open(&s, TEST_SMALL_SEGMENT);
    for (int round = 0; round < 60; round++) {
        append_some(&s, &m, 1 + test_below(150));
        if (round == 30)
            assert_done(esdb_compress(s.db, &done, &err), &err);
        if (test_below(3) == 0)
            esdb_shrink(s.db);
        if (test_below(4) == 0)
            read_and_shrink(&s, &m);
    }
    append_some(&s, &m, 100);
    assert_non_null(s.db->version_cache);
    read_and_shrink(&s, &m);
    assert_non_null(s.db->block_memory);
    esdb_shrink(s.db);
    assert_null(s.db->version_cache);
    assert_null(s.db->block_memory);
    test_model_check(&m, s.path, m.count);
    test_model_release(&m);
    test_store_close(&s);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_level_begins_at_its_threshold_and_ends_below_it),
        cmocka_unit_test(test_postponed_work_gets_turns),
        cmocka_unit_test_setup_teardown(test_version_2_takes_the_fullest_group_without_inactive_files, make_root,
                                        remove_root),
        cmocka_unit_test_setup_teardown(test_version_1_in_a_container_and_without_a_limit, make_root, remove_root),
        cmocka_unit_test_setup_teardown(test_cores_and_tasks_are_those_of_the_tightest_group, make_root, remove_root),
        cmocka_unit_test_setup_teardown(test_without_groups_the_machine_counts, make_root, remove_root),
        cmocka_unit_test(test_shrinking_at_any_moment_frees_caches_and_changes_nothing),
    };
    test_seed();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
