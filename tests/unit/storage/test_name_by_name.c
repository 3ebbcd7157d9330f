/* Paths are opened alike with and without openat2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "libcore/os/calls.h"

static char top[] = "/tmp/esdb-names-XXXXXX";
static int dir;

static int make_tree(void **state) {
    (void)state;
    assert_non_null(mkdtemp(top));
    dir = es_open_directory(top);
    assert_int_equal(mkdirat(dir, "a", 0700), 0);
    assert_int_equal(mkdirat(dir, "a/b", 0700), 0);
    assert_int_equal(mknodat(dir, "a/b/file", S_IFREG | 0600, 0), 0);
    assert_int_equal(symlinkat("a", dir, "to_a"), 0);
    assert_int_equal(symlinkat("b", dir, "a/to_b"), 0);
    assert_int_equal(symlinkat("file", dir, "a/b/to_file"), 0);
    return 0;
}

static int remove_tree(void **state) {
    static const char *const files[] = {"a/b/to_file", "a/b/file", "a/b/new", "a/to_b", "to_a"};
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        unlinkat(dir, files[i], 0);
    unlinkat(dir, "a/b", AT_REMOVEDIR);
    unlinkat(dir, "a", AT_REMOVEDIR);
    es_close(&dir);
    return rmdir(top);
}

static int outcome(int fd) {
    return fd < 0 ? fd : close(fd);
}

static int count_entry(void *context, const char *name) {
    (void)name;
    ++*(int *)context;
    return 0;
}

static int open_descriptors(void) {
    int count = 0, list = es_open_directory("/proc/self/fd");
    assert_int_equal(es_list_dir(list, ".", count_entry, &count), 0);
    es_close(&list);
    return count;
}

static void no_link_is_followed(void **state) {
    static const struct {
        const char *path;
        int as_file, as_directory;
    } rows[] = {
        {"a/b/file", 0, -ENOTDIR},
        {"./a//b/file", 0, -ENOTDIR},
        {"a/b", -EINVAL, 0},
        {"a/b/", -EINVAL, 0},
        {"to_a", -ELOOP, -ELOOP},
        {"to_a/", -ELOOP, -ELOOP},
        {"to_a/b/file", -ELOOP, -ELOOP},
        {"a/to_b/file", -ELOOP, -ELOOP},
        {"a/b/to_file", -ELOOP, -ELOOP},
        {"a/b/file/x", -ENOTDIR, -ENOTDIR},
        {"a/none/file", -ENOENT, -ENOENT},
        {"", -ENOENT, -ENOENT},
        {"a/../..", -EXDEV, -EXDEV},
        {top, -EXDEV, -EXDEV},
    };
    char too_long[400];
    const int before = open_descriptors();
    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (outcome(es_openat(dir, rows[i].path, O_RDONLY, 0)) != rows[i].as_file ||
            outcome(es_opendirat(dir, rows[i].path)) != rows[i].as_directory)
            fail_msg("%s", rows[i].path);
    snprintf(too_long, sizeof too_long, "a/%0300d/file", 0);
    assert_int_equal(es_openat(dir, too_long, O_RDONLY, 0), -ENAMETOOLONG);
    assert_int_equal(es_openat(dir, "a/to_b/new", O_WRONLY | O_CREAT, 0600), -ELOOP);
    assert_int_equal(outcome(es_openat(dir, "a/b/new", O_WRONLY | O_CREAT, 0600)), 0);
    assert_int_equal(open_descriptors(), before);
}

/* The filter does what RestrictSUIDSGID= does, and cannot be taken back. */
static void no_link_is_followed_without_openat2(void **state) {
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_openat2, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)
        skip();
    assert_int_equal(syscall(SYS_openat2, dir, "a", NULL, 0), -1);
    assert_int_equal(errno, ENOSYS);
    no_link_is_followed(state);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_link_is_followed),
        cmocka_unit_test(no_link_is_followed_without_openat2),
    };
    return cmocka_run_group_tests(tests, make_tree, remove_tree);
}
