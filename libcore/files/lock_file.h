/* lock_file.h: a lock for a directory that several hosts may share. Network file systems pass the locks of regular files
 * on to their server, but keep those of directories on one host.
 *
 * A process holds the lock if it has locked the file and the file still has its name. The holder may therefore
 * remove the file before it unlocks. A file that is left is taken over by the next process.
 *
 * Callers lock the directory too, because that is the only lock where the file cannot be made, as on a full disk. */
#ifndef ES_FILES_LOCK_FILE_H
#define ES_FILES_LOCK_FILE_H

#include <stdbool.h>

/* All zeros: not held. */
struct es_lock_file {
    bool is_held;
    bool was_abandoned; /* the file existed already, so its last holder may have left other files too */
    int fd;
};

/* Takes the lock `name` in `dir` without waiting. Returns 0, -EAGAIN if another process holds it, or another -errno.
 *
 * It must remain possible to delete files from a full disk, and to work with rights to subdirectories only. So if the
 * file system refuses the file or its lock, the result is 0 although the lock is not held. On a file system that may be
 * remote, a hint about `path` says so. It is no warning, because a job that only one host runs is correct. */
int es_lock_file_take(struct es_lock_file *lock, int dir, const char *name, const char *path);

/* Both unlock, if the lock is held. The first keeps the file, and the second removes it. */
void es_lock_file_unlock(struct es_lock_file *lock);
void es_lock_file_release(struct es_lock_file *lock, int dir, const char *name);

#endif
