#include "libcore/os/calls.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/futex.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "format/text/hex.h"
#include "libcore/os/descriptors.h"
#include "libcore/os/name_by_name.h"

/* ---- the table ---- */

static int sys_openat(int dir, const char *path, int flags, mode_t mode) {
    struct open_how how = {.flags = (uint64_t)(unsigned)flags,
                           .mode = flags & O_CREAT ? mode : 0,
                           .resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_MAGICLINKS};
    int fd = (int)syscall(SYS_openat2, dir, path, &how, sizeof how);
    if (fd >= 0 || errno != ENOSYS)
        return fd;
    return es_open_name_by_name(dir, path, flags, mode);
}

static int sys_fallocate(int fd, off_t at, off_t len) {
    return fallocate(fd, 0, at, len);
}

static int sys_renameat(int dir, const char *from, const char *to) {
    return renameat(dir, from, dir, to);
}

static int sys_unlinkat(int dir, const char *path) {
    return unlinkat(dir, path, 0);
}

static int sys_linkat(int from_dir, const char *from, int to_dir, const char *to) {
    return linkat(from_dir, from, to_dir, to, 0);
}

static void *sys_mmap(size_t len, int prot, int fd, off_t at) {
    return mmap(NULL, len, prot, MAP_SHARED, fd, at);
}

struct es_os es_os = {
    .openat = sys_openat,
    .close = close,
    .pread = pread,
    .pwrite = pwrite,
    .fdatasync = fdatasync,
    .fsync = fsync,
    .ftruncate = ftruncate,
    .fallocate = sys_fallocate,
    .renameat = sys_renameat,
    .unlinkat = sys_unlinkat,
    .mkdirat = mkdirat,
    .linkat = sys_linkat,
    .mmap = sys_mmap,
    .munmap = munmap,
    .fstatfs = fstatfs,
};

static int result(long rc) {
    return rc < 0 ? -errno : (int)rc;
}

/* ---- files ---- */

static int open_retrying(int dir, const char *path, int flags, mode_t mode) {
    struct es_stdio_guard guard = {0};
    int fd, tries = 0;
    if ((flags & O_ACCMODE) != O_RDONLY)
        es_stdio_guard_init(&guard);
    do /* EAGAIN: somebody renamed things while the kernel looked (openat2(2)) */
        fd = es_os.openat(dir, path, flags | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, mode);
    while (fd < 0 && (errno == EINTR || (errno == EAGAIN && ++tries < 100)));
    fd = result(es_above_stdio(fd));
    es_stdio_guard_release(&guard);
    return fd;
}

int es_openat_stat(int dir, const char *path, int flags, mode_t mode, struct stat *out) {
    int fd = open_retrying(dir, path, flags, mode);
    if (fd < 0)
        return fd;
    int rc = es_fstat(fd, out);
    if (rc == 0 && !S_ISREG(out->st_mode))
        rc = -EINVAL;
    if (rc == 0 && (flags & O_ACCMODE) != O_RDONLY && out->st_nlink > 1)
        rc = -EMLINK; /* what is written here would be written somewhere else too */
    if (rc < 0) {
        es_close(&fd);
        return rc;
    }
    return fd;
}

int es_openat(int dir, const char *path, int flags, mode_t mode) {
    struct stat st;
    return es_openat_stat(dir, path, flags, mode, &st);
}

int es_opendirat(int dir, const char *path) {
    return open_retrying(dir, path, O_RDONLY | O_DIRECTORY, 0);
}

int es_open_directory(const char *path) {
    return result(es_above_stdio(open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)));
}

int es_open_input(const char *path) {
    int fd = es_above_stdio(open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY));
    return fd < 0 ? -errno : fd;
}

int es_dup(int fd) {
    return result(fcntl(fd, F_DUPFD_CLOEXEC, ES_STDIO_COUNT));
}

int es_mkdir(const char *path, mode_t mode) {
    return result(mkdir(path, mode));
}

void es_close(int *fd) {
    if (*fd >= 0)
        (void)es_os.close(*fd); /* files that matter were synced before */
    *fd = -1;
}

ssize_t es_pread(int fd, void *buf, size_t len, uint64_t at) {
    size_t done = 0;
    while (done < len) {
        ssize_t n = TEMP_FAILURE_RETRY(es_os.pread(fd, (char *)buf + done, len - done, (off_t)(at + done)));
        if (n < 0)
            return -errno;
        if (n == 0)
            break;
        done += (size_t)n;
    }
    return (ssize_t)done;
}

int es_pwrite(int fd, const void *buf, size_t len, uint64_t at) {
    size_t done = 0;
    while (done < len) {
        ssize_t n = TEMP_FAILURE_RETRY(es_os.pwrite(fd, (const char *)buf + done, len - done, (off_t)(at + done)));
        if (n < 0)
            return -errno;
        if (n == 0)
            return -EIO;
        done += (size_t)n;
    }
    return 0;
}

int es_copy_bytes(int from, int to, uint64_t size) {
    enum { STEP = 1 << 20 };
    unsigned char *block = malloc(STEP);
    int rc = block ? 0 : -ENOMEM;
    for (uint64_t at = 0; rc == 0 && at < size; at += STEP) {
        size_t want = size - at < STEP ? (size_t)(size - at) : STEP;
        ssize_t n = es_pread(from, block, want, at);
        if (n < 0)
            rc = (int)n;
        else
            rc = (size_t)n < want ? -EIO : es_pwrite(to, block, want, at);
    }
    free(block);
    return rc;
}

bool es_is_full(int rc) {
    return rc == -ENOSPC || rc == -EDQUOT;
}

/* An interrupted sync is simply asked again: EINTR is no report of an I/O error. */
int es_fdatasync(int fd) {
    return result(TEMP_FAILURE_RETRY(es_os.fdatasync(fd)));
}

int es_fsync(int fd) {
    return result(TEMP_FAILURE_RETRY(es_os.fsync(fd)));
}

int es_ftruncate(int fd, uint64_t size) {
    return result(TEMP_FAILURE_RETRY(es_os.ftruncate(fd, (off_t)size)));
}

int es_write_zeros(int fd, uint64_t at, uint64_t end) {
    static const char zeros[64 << 10];
    while (at < end) {
        size_t len = end - at < sizeof zeros ? (size_t)(end - at) : sizeof zeros;
        int rc = es_pwrite(fd, zeros, len, at);
        if (rc < 0)
            return rc;
        at += len;
    }
    return 0;
}

int es_fallocate(int fd, uint64_t at, uint64_t len) {
    int rc = result(TEMP_FAILURE_RETRY(es_os.fallocate(fd, (off_t)at, (off_t)len)));
    if (rc != -EOPNOTSUPP)
        return rc;
    struct stat st;
    rc = es_fstat(fd, &st);
    if (rc < 0)
        return rc;
    uint64_t from = (uint64_t)st.st_size > at ? (uint64_t)st.st_size : at;
    return es_write_zeros(fd, from, at + len);
}

void es_write_in_place(int fd) {
    int flags;
    if (ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0) {
        flags |= FS_NOCOW_FL;
        (void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
    }
}

int es_renameat(int dir, const char *from, const char *to) {
    return result(es_os.renameat(dir, from, to));
}

int es_unlinkat(int dir, const char *path) {
    return result(es_os.unlinkat(dir, path));
}

int es_unlink_if_present(int dir, const char *path) {
    const int rc = es_unlinkat(dir, path);
    return rc == -ENOENT ? 0 : rc;
}

int es_mkdirat(int dir, const char *path, mode_t mode) {
    return result(es_os.mkdirat(dir, path, mode));
}

int es_rmdirat(int dir, const char *path) {
    return result(unlinkat(dir, path, AT_REMOVEDIR));
}

int es_linkat(int from_dir, const char *from, int to_dir, const char *to) {
    return result(es_os.linkat(from_dir, from, to_dir, to));
}

int es_clone(int from, int to) {
    return result(ioctl(to, FICLONE, from));
}

int es_swapat(int dir, const char *a, const char *b) {
    return result(renameat2(dir, a, dir, b, RENAME_EXCHANGE));
}

int es_lock_directory(int fd) {
    return result(flock(fd, LOCK_EX | LOCK_NB)); /* EWOULDBLOCK is EAGAIN */
}

void es_refresh_directory(int dir) {
    struct statx st;
    (void)statx(dir, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_MTIME, &st);
}

static int mapped(void *at, void **out) {
    if (at == MAP_FAILED)
        return -errno;
    *out = at;
    return 0;
}

int es_mmap(int fd, size_t len, bool writable, void **out) {
    return mapped(es_os.mmap(len, writable ? PROT_READ | PROT_WRITE : PROT_READ, fd, 0), out);
}

int es_map_again(int fd, void *at, size_t len) {
    return mmap(at, len, PROT_READ, MAP_SHARED | MAP_FIXED, fd, 0) == MAP_FAILED ? -errno : 0;
}

int es_reserve_memory(size_t len, void **out) {
    return mapped(mmap(NULL, len, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0), out);
}

int es_make_writable(void *at, size_t len) {
    return result(mprotect(at, len, PROT_READ | PROT_WRITE));
}

int es_map_memory(size_t len, bool large, void **out) {
    int rc = mapped(mmap(NULL, len, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0), out);
    if (rc == 0 && large)
        madvise(*out, len, MADV_HUGEPAGE);
    return rc;
}

int es_memory_file(const char *name) {
    return result(es_above_stdio(memfd_create(name, MFD_CLOEXEC)));
}

void es_munmap(void *at, size_t len) {
    if (at)
        (void)es_os.munmap(at, len); /* it fails only for a wrong address */
}

/* Not stat(2): since Linux 6.13 whoever asks for times makes the next write to the file update them one by one, and a
 * durable append then costs half as much again. */
static int look(int dir, const char *path, int flags, struct stat *out) {
    struct statx s;
    unsigned mask =
        STATX_TYPE | STATX_MODE | STATX_NLINK | STATX_UID | STATX_GID | STATX_INO | STATX_SIZE | STATX_BLOCKS;
    if (statx(dir, path, flags, mask, &s) < 0)
        return -errno;
    *out = (struct stat){.st_dev = makedev(s.stx_dev_major, s.stx_dev_minor),
                         .st_ino = s.stx_ino,
                         .st_mode = s.stx_mode,
                         .st_nlink = s.stx_nlink,
                         .st_uid = s.stx_uid,
                         .st_gid = s.stx_gid,
                         .st_size = (off_t)s.stx_size,
                         .st_blocks = (blkcnt_t)s.stx_blocks};
    return 0;
}

int es_fstat(int fd, struct stat *out) {
    return look(fd, "", AT_EMPTY_PATH, out);
}

int es_fstatat(int dir, const char *path, struct stat *out) {
    return look(dir, path, AT_SYMLINK_NOFOLLOW, out);
}

bool es_is_mount_point(int dir, const char *name) {
    struct statx s;
    return statx(dir, name, AT_SYMLINK_NOFOLLOW, 0, &s) == 0 && s.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

int es_set_owner(int fd, uid_t uid, gid_t gid) {
    int rc = result(fchown(fd, uid, gid));
    if (rc == -EINVAL) { /* the user namespace does not map one of them, which must not cost the file the other */
        (void)!fchown(fd, (uid_t)-1, gid);
        (void)!fchown(fd, uid, (gid_t)-1);
    }
    return rc;
}

int es_set_mode(int fd, mode_t mode) {
    return result(fchmod(fd, mode));
}

/* File systems where locks, mmap or fsync do not mean what the protocol needs. Magic numbers: statfs(2). */
static bool is_network(unsigned long type) {
    static const unsigned long network[] = {
        0x6969 /* nfs */,     0x517b /* smb */,      0xfe534d42 /* smb2 */, 0xff534d42 /* cifs */,
        0x5346414f /* afs */, 0x00c36400 /* ceph */, 0x01021997 /* 9p */,   0x73757245 /* coda */};
    for (size_t i = 0; i < sizeof network / sizeof *network; i++)
        if ((type & 0xffffffff) == network[i])
            return true;
    return false;
}

/* What is behind FUSE is up to a program: sshfs lets each host lock for itself. A file system on a block device (ntfs-3g) is this
 * machine's; the kernel gives the others a device without a major number. */
static bool is_foreign_fuse(int fd, unsigned long type) {
    struct stat st;
    if ((type & 0xffffffff) != 0x65735546 || (es_fstat(fd, &st) == 0 && major(st.st_dev) != 0))
        return false;
    const char *local = secure_getenv("ESDB_LOCAL_FUSE");
    return !local || strcmp(local, "1") != 0;
}

static bool is_btrfs(const struct statfs *st) {
    return ((unsigned long)st->f_type & 0xffffffff) == BTRFS_SUPER_MAGIC;
}

enum es_fs es_fs_of(int fd) {
    struct statfs st;
    if (es_os.fstatfs(fd, &st) < 0)
        return ES_FS_LOCAL;
    if (st.f_flags & ST_RDONLY)
        return ES_FS_READ_ONLY;
    if (is_btrfs(&st))
        return ES_FS_BTRFS;
    if (is_network((unsigned long)st.f_type))
        return ES_FS_NETWORK;
    return is_foreign_fuse(fd, (unsigned long)st.f_type) ? ES_FS_FUSE : ES_FS_LOCAL;
}

int es_claim_pages(void *map, size_t len) {
    enum { POPULATE_WRITE = 23 }; /* MADV_POPULATE_WRITE, which the C library names only since 2.35 */
    return madvise(map, len, POPULATE_WRITE) < 0 && errno == EFAULT ? -ENOSPC : 0;
}

int es_claim_pages_if_scarce(int fd, void *map, size_t len) {
    const uint64_t margin = 256u << 20; /* btrfs only estimates its free space, and others write too */
    struct statfs st;
    if (es_os.fstatfs(fd, &st) < 0 || !is_btrfs(&st) || st.f_bavail * (uint64_t)st.f_frsize > len + margin)
        return 0;
    return es_claim_pages(map, len);
}

uint64_t es_disk_available(int fd) {
    struct statfs fs;
    bool known = es_os.fstatfs(fd, &fs) == 0 && fs.f_blocks > 0;
    return known ? (uint64_t)fs.f_bavail * (uint64_t)fs.f_frsize : UINT64_MAX;
}

bool es_copies_up(int fd) {
    struct statfs st;
    return es_os.fstatfs(fd, &st) == 0 && ((unsigned long)st.f_type & 0xffffffff) == 0x794c7630;
}

void es_write_ahead(int fd, uint64_t at, uint64_t len) {
    sync_file_range(fd, (off_t)at, (off_t)len, SYNC_FILE_RANGE_WRITE);
}

int es_write_through(int fd, uint64_t at, uint64_t len) {
    if (sync_file_range(fd, (off_t)at, (off_t)len, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) == 0)
        return 0;
    bool missing = errno == ENOSYS || errno == EPERM || errno == EINVAL || errno == ESPIPE; /* on this file system */
    return missing ? 0 : -errno;
}

void es_read_soon(int fd, uint64_t at, uint64_t len) {
    posix_fadvise(fd, (off_t)at, (off_t)len, POSIX_FADV_WILLNEED);
}

void es_no_readahead(int fd) {
    posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
}

void es_drop_cache(int fd) {
    posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

void es_map_no_readahead(void *map, size_t len) {
    if (map)
        madvise(map, len, MADV_RANDOM);
}

size_t es_forget_pages(void *map, size_t from, size_t to) {
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    to -= to % page;
    if (to > from)
        madvise((char *)map + from, to - from, MADV_DONTNEED);
    return to;
}

#define LIST_ROOM 4096u

/* The entries of a directory in one call, in `few` or in memory that is made for more of them: *many, to be freed. Between two
 * calls somebody may put another file in the place of one, which some file systems (tmpfs) then give twice or not at all. */
static ssize_t read_entries(int fd, char few[LIST_ROOM], char **many) {
    ssize_t n = getdents64(fd, few, LIST_ROOM);
    for (size_t room = LIST_ROOM; n > 0 && (size_t)n + sizeof(struct dirent64) > room;) {
        room *= 8;
        free(*many);
        *many = malloc(room);
        if (!*many)
            return -ENOMEM;
        n = lseek(fd, 0, SEEK_SET) < 0 ? -1 : getdents64(fd, *many, room);
    }
    return n < 0 ? -errno : n;
}

static int list(int dir, const char *path, bool hidden, int (*fn)(void *context, const char *name), void *context) {
    int fd = es_opendirat(dir, path);
    if (fd < 0)
        return fd;
    _Alignas(struct dirent64) char few[LIST_ROOM]; /* a stream of the C library takes three calls and 32 KiB more */
    char *many = NULL;
    int rc = 0;
    ssize_t n = read_entries(fd, few, &many);
    while (rc == 0 && n > 0) {
        const char *entries = many ? many : few;
        for (ssize_t at = 0; rc == 0 && at < n;) {
            const struct dirent64 *e = (const struct dirent64 *)(const void *)(entries + at);
            at += e->d_reclen;
            if (e->d_name[0] != '.' || (hidden && strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0))
                rc = fn(context, e->d_name);
        }
        n = rc == 0 ? result(getdents64(fd, few, sizeof few)) : 0; /* a network may give less than there is */
        free(many);
        many = NULL;
    }
    free(many);
    es_close(&fd);
    return rc == 0 && n < 0 ? (int)n : rc;
}

int es_list_dir(int dir, const char *path, int (*fn)(void *context, const char *name), void *context) {
    return list(dir, path, false, fn, context);
}

int es_list_all(int dir, const char *path, int (*fn)(void *context, const char *name), void *context) {
    return list(dir, path, true, fn, context);
}

/* ---- locks ---- */

static int set_lock(int fd, uint64_t byte, short type) {
    struct flock lock = {.l_type = type, .l_whence = SEEK_SET, .l_start = (off_t)byte, .l_len = 1};
    int rc = result(fcntl(fd, F_OFD_SETLK, &lock));
    return rc == -EACCES ? -EAGAIN : rc;
}

int es_try_lock(int fd, uint64_t byte) {
    return set_lock(fd, byte, F_WRLCK);
}

int es_share_lock(int fd, uint64_t byte) {
    return set_lock(fd, byte, F_RDLCK);
}

void es_unlock(int fd, uint64_t byte) {
    (void)set_lock(fd, byte, F_UNLCK); /* closing the file unlocks it too */
}

bool es_is_locked(int fd, uint64_t byte) {
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = (off_t)byte, .l_len = 1};
    return fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
}

/* ---- chance, identity ---- */

int es_random(void *buf, size_t len) {
    size_t done = 0;
    while (done < len) {
        ssize_t n = TEMP_FAILURE_RETRY(getrandom((char *)buf + done, len - done, 0));
        if (n < 0)
            return -errno;
        done += (size_t)n;
    }
    return 0;
}

int es_boot_id(unsigned char out[16]) {
    char text[64];
    int fd = es_above_stdio(open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC));
    if (fd < 0)
        return -errno;
    ssize_t n = read(fd, text, sizeof text);
    close(fd);
    size_t digits = 0;
    memset(out, 0, 16);
    for (ssize_t i = 0; i < n && digits < 32; i++) {
        int v = fmt_hex_digit(text[i]);
        if (v >= 0) {
            out[digits / 2] = (unsigned char)(out[digits / 2] << 4 | v);
            digits++;
        }
    }
    return digits == 32 ? 0 : -EIO;
}

pid_t es_pid(void) {
    return getpid();
}

void es_host_name(char *out, size_t room) {
    if (gethostname(out, room) != 0 || !out[0])
        snprintf(out, room, "localhost");
    out[room - 1] = '\0';
}

uid_t es_uid(void) {
    return geteuid();
}

/* ---- futex ---- */

int es_futex_wait(const _Atomic uint32_t *word, uint32_t value, uint32_t bits, int timeout_ms) {
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until); /* FUTEX_WAIT_BITSET takes a point in time */
    until.tv_sec += timeout_ms / 1000;
    until.tv_nsec += (long)(timeout_ms % 1000) * 1000000;
    if (until.tv_nsec >= 1000000000) {
        until.tv_nsec -= 1000000000;
        until.tv_sec++;
    }
    long rc = syscall(SYS_futex, word, FUTEX_WAIT_BITSET, value, timeout_ms < 0 ? NULL : &until, NULL, bits);
    if (rc < 0 && errno != EAGAIN)
        return -errno;
    return 0;
}

int es_futex_wake(_Atomic uint32_t *word, int waiters, uint32_t bits) {
    long woken = syscall(SYS_futex, word, FUTEX_WAKE_BITSET, waiters, NULL, NULL, bits);
    return woken < 0 ? 0 : (int)woken;
}
