/* calls.h: the system calls on files, memory and locks. Those that can lose or damage data go through one replaceable table, so
 * that tests can fail any of them. Functions return what the system call returns, or -errno; EINTR is retried here where
 * that is right. */
#ifndef ES_OS_CALLS_H
#define ES_OS_CALLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/types.h>

#include "libcore/os/clock.h"

/* The raw calls. Tests replace members before a store is opened (es_os is one per process). */
struct es_os {
    int (*openat)(int dir, const char *path, int flags, mode_t mode);
    int (*close)(int fd);
    ssize_t (*pread)(int fd, void *buf, size_t len, off_t at);
    ssize_t (*pwrite)(int fd, const void *buf, size_t len, off_t at);
    int (*fdatasync)(int fd);
    int (*fsync)(int fd);
    int (*ftruncate)(int fd, off_t size);
    int (*fallocate)(int fd, off_t at, off_t len);
    int (*renameat)(int dir, const char *from, const char *to);
    int (*unlinkat)(int dir, const char *path);
    int (*mkdirat)(int dir, const char *path, mode_t mode);
    int (*linkat)(int from_dir, const char *from, int to_dir, const char *to);
    void *(*mmap)(size_t len, int prot, int fd, off_t at); /* shared; MAP_FAILED on error */
    int (*munmap)(void *at, size_t len);
    int (*fstatfs)(int fd, struct statfs *out);
};
extern struct es_os es_os;

/* Opens below dir without following any symbolic link (openat2 RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS). Regular files
 * only (-EINVAL); -ELOOP: a symbolic link; -EMLINK: a file to be written has several names. O_CLOEXEC is added. */
int es_openat(int dir, const char *path, int flags, mode_t mode);
int es_openat_stat(int dir, const char *path, int flags, mode_t mode, struct stat *out); /* *out as for es_fstat */
int es_opendirat(int dir, const char *path);                                             /* a directory, to read */
int es_open_directory(const char *path); /* follows links: the user named the path */
int es_open_input(const char *path);     /* likewise, a file or a pipe to read */
int es_dup(int fd);
int es_mkdir(const char *path, mode_t mode);
void es_close(int *fd); /* closes and sets -1; -1 is fine */

/* These retry after short transfers and EINTR. es_pread returns fewer bytes only at the end of the file. */
ssize_t es_pread(int fd, void *buf, size_t len, uint64_t at);
[[nodiscard]] int es_pwrite(int fd, const void *buf, size_t len, uint64_t at);
int es_write_zeros(int fd, uint64_t at, uint64_t end);
/* Copies the first `size` bytes of a file. -EIO: it is shorter. */
int es_copy_bytes(int from, int to, uint64_t size);

bool es_is_full(int rc); /* the result says that a disk is full, or that a quota is used up */

[[nodiscard]] int es_fdatasync(int fd);
[[nodiscard]] int es_fsync(int fd);
[[nodiscard]] int es_ftruncate(int fd, uint64_t size);
/* Allocates and makes the file at least at + len long; writes zeros where the file system cannot allocate. */
int es_fallocate(int fd, uint64_t at, uint64_t len);
/* For an empty file that processes are going to map and change: btrfs would need new space for each changed page, and raise SIGBUS
 * on a full disk although the file is allocated. Other file systems need nothing. */
void es_write_in_place(int fd);
[[nodiscard]] int es_renameat(int dir, const char *from, const char *to);
[[nodiscard]] int es_unlinkat(int dir, const char *path);
[[nodiscard]] int es_unlink_if_present(int dir, const char *path); /* a file that does not exist is no failure */
int es_mkdirat(int dir, const char *path, mode_t mode);
[[nodiscard]] int es_rmdirat(int dir, const char *path);                   /* an empty directory */
int es_linkat(int from_dir, const char *from, int to_dir, const char *to); /* another name; links are not followed */
/* Makes the empty file `to` a reflink copy of `from`. -EOPNOTSUPP, -EXDEV and others: not supported. */
int es_clone(int from, int to);
/* Atomically exchanges two directory entries. -EINVAL, -ENOSYS: not supported by this file system. */
int es_swapat(int dir, const char *a, const char *b);
/* Locks an open directory, or file, for as long as it is open (flock). -EAGAIN: another process holds it. The lock of
 * a directory does not reach other hosts; see files/lock_file.h. */
int es_lock_directory(int fd);
/* Makes a network file system ask its server whether the directory has changed, so that it drops outdated names. */
void es_refresh_directory(int dir);
int es_mmap(int fd, size_t len, bool writable, void **out);
/* Maps zeroed anonymous memory; `large`: uses huge pages where available. */
int es_map_memory(size_t len, bool large, void **out);
/* Reserves address space that reads as zeros and does not count towards RLIMIT_DATA; es_make_writable commits a prefix. */
int es_reserve_memory(size_t len, void **out);
int es_make_writable(void *at, size_t len);
#define ES_LARGE_PAGE ((size_t)2 << 20)
int es_memory_file(const char *name); /* an empty file without a name in any directory */
void es_munmap(void *at, size_t len);

/* Without times; see calls.c. */
int es_fstat(int fd, struct stat *out);
int es_fstatat(int dir, const char *path, struct stat *out); /* does not follow links */
bool es_is_mount_point(int dir, const char *name);           /* always false before Linux 5.8 */
int es_set_owner(int fd, uid_t uid, gid_t gid);
int es_set_mode(int fd, mode_t mode);
enum es_fs {
    ES_FS_LOCAL,
    ES_FS_READ_ONLY,
    ES_FS_NETWORK,
    ES_FS_FUSE,  /* perhaps a network behind it */
    ES_FS_BTRFS, /* local, but a write to a mapping may need space: es_claim_pages() */
};
enum es_fs es_fs_of(int fd); /* ES_FS_READ_ONLY takes precedence */
/* After a snapshot, btrfs needs new space for each page that is changed, in spite of es_write_in_place(). This function
 * reserves that space for a writable mapping, and returns -ENOSPC where a write would raise SIGBUS. The reservation holds
 * until the next snapshot. It does nothing before Linux 5.14. */
int es_claim_pages(void *map, size_t len);
/* The same for a large mapping of that file. Since all claimed pages are written to the disk, it acts only on a btrfs
 * that is nearly full. */
int es_claim_pages_if_scarce(int fd, void *map, size_t len);
/* Returns the free bytes of the file system of fd; UINT64_MAX: it does not tell. */
uint64_t es_disk_available(int fd);
/* overlayfs: a file of a lower layer is copied when it is first opened to be written. Its inode stays the same, es_pread reads the
 * new file, and an older mapping keeps showing the old one. */
bool es_copies_up(int fd);
/* Replaces an older mapping with a read-only mapping of the file. */
int es_map_again(int fd, void *at, size_t len);
void es_write_ahead(int fd, uint64_t at, uint64_t len); /* sync_file_range: starts writing, reports nothing */
/* Also waits for the write-back, which is not durable. Like fdatasync, it consumes the only report of an I/O error. */
int es_write_through(int fd, uint64_t at, uint64_t len);
void es_drop_cache(int fd);                           /* posix_fadvise DONTNEED */
void es_read_soon(int fd, uint64_t at, uint64_t len); /* posix_fadvise WILLNEED */
void es_no_readahead(int fd);                         /* posix_fadvise RANDOM */
void es_map_no_readahead(void *map, size_t len);      /* madvise RANDOM; NULL is allowed */
/* Takes the pages of a mapping that is only read out of memory: from `from`, a page's begin, up to at most `to`. Returns up
 * to where. */
size_t es_forget_pages(void *map, size_t from, size_t to);

/* Locks of one byte, owned by the open file (F_OFD_SETLK). 0, or -EAGAIN if another open file holds it. */
int es_try_lock(int fd, uint64_t byte);
int es_share_lock(int fd, uint64_t byte); /* a shared lock */
void es_unlock(int fd, uint64_t byte);
bool es_is_locked(int fd, uint64_t byte); /* by another open file; needs no right to write */

/* Calls fn for each name in a directory. A non-zero result stops the listing and is returned. */
[[nodiscard]] int es_list_dir(int dir, const char *path, int (*fn)(void *context, const char *name), void *context);
[[nodiscard]] int es_list_all(int dir, const char *path, int (*fn)(void *context, const char *name),
                              void *context); /* hidden ones too */

/* Local stream sockets. connect: `name` in `dir`, not blocking afterwards. The others continue until all is transferred, or the
 * deadline (es_monotonic_ms) has passed: -ETIMEDOUT. -EPIPE: the other end has closed. */
int es_connect_local(int dir, const char *name);
int es_send_all(int fd, const void *at, size_t len, uint64_t deadline);
int es_receive_all(int fd, void *at, size_t len, uint64_t deadline);
/* Waits for data, then returns the available bytes, at least one. */
ssize_t es_receive_some(int fd, void *at, size_t room, uint64_t deadline);

int es_random(void *buf, size_t len);
int es_boot_id(unsigned char out[16]);
uid_t es_uid(void);
pid_t es_pid(void);
void es_host_name(char *out, size_t room); /* "localhost" when it has none */

/* Shared futex. wait: 0 woken or the value differs, -ETIMEDOUT, -EINTR. timeout_ms < 0: no limit. Sleepers are woken by
 * a wake-up with one of their bits. */
int es_futex_wait(const _Atomic uint32_t *word, uint32_t value, uint32_t bits, int timeout_ms);
int es_futex_wake(_Atomic uint32_t *word, int waiters, uint32_t bits); /* returns how many it woke */

#endif
