/* new_directory.h: creates a directory atomically. It is filled next to its destination, under a temporary name,
 * made durable, then renamed; an existing one is exchanged for the new one.
 *
 *   .NAME.esdb-new   being filled, under a lock; left by a process that died: emptied by the next
 *   .NAME.esdb-lock  keeps the processes of other hosts away from all these names (lock_file.h)
 *   NAME             the directory
 *   .NAME.esdb-old   for a moment, the one before, where a file system cannot exchange names
 *   .NAME.esdb-next  for a moment, the new one, while the one before is removed: a directory of a lower layer of overlayfs
 *                    cannot be renamed. Until NAME is there again, readers find a part of it, or nothing
 *   .NAME.esdb-0001  and so on: a directory in which only deleted files are left that somebody still has open. It is
 *                    out of the way there, and the first run after they are closed removes it
 */
#ifndef ES_FILES_NEW_DIRECTORY_H
#define ES_FILES_NEW_DIRECTORY_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "libcore/base/error.h"
#include "libcore/files/lock_file.h"

/* Returns whether esdb creates files of that name in such a directory. `folder`: "" for the directory itself. Nothing else
 * is removed. */
typedef bool es_is_own(const char *folder, const char *name);

/* Returns whether this is a name under which NFS or FUSE keeps a deleted file for as long as it is open. */
bool es_is_deleted_file(const char *name);

struct es_new_directory {
    const char *path;  /* of the place, as given; borrowed */
    char *temporary;   /* path of what is being filled; owned */
    uid_t owner;       /* directories of this user are trusted too */
    bool is_entrusted; /* es_new_directory_entrust() */
    es_is_own *is_own;
    int parent, dir; /* open directories; dir is the one being filled */
    char name[NAME_MAX + 1], new_name[NAME_MAX + 1], old_name[NAME_MAX + 1], next_name[NAME_MAX + 1];
    char lock_name[NAME_MAX + 1];
    struct es_lock_file lock; /* in parent */
};

/* Opens an empty directory to be filled. ESDB_EUSAGE: the path is invalid, a mount point, or inside a store;
 * ESDB_EUNAVAILABLE: another process is filling it; ESDB_EDENIED: it belongs to neither this user nor `owner`,
 * and its parent is world-writable. Follow with es_new_directory_commit or es_new_directory_abort. */
int es_new_directory_begin(struct es_new_directory *n, const char *path, uid_t owner, es_is_own *is_own,
                           struct esdb_error *err);

/* The same for a directory that later runs replace. It also locks out the hosts to which a local disk is exported. */
int es_new_directory_begin_recurring(struct es_new_directory *n, const char *path, uid_t owner, es_is_own *is_own,
                                     struct esdb_error *err);

/* Opens the existing destination for reading. Returns a descriptor, -ENOENT (nothing, or an empty directory), or an error that is
 * in err. */
int es_new_directory_existing(const struct es_new_directory *n, struct esdb_error *err);

/* Fails, with ESDB_EUSAGE or as above, unless the destination is absent or empty. */
int es_new_directory_is_free(const struct es_new_directory *n, struct esdb_error *err);

/* Returns the mode for it: that of its model, but other users get no rights that they lack in the directory that it replaces. */
mode_t es_new_directory_mode(const struct es_new_directory *n, mode_t model);

/* Gives it that mode, and the owner of the directory `model` if the file system allows that. 0 or -errno. */
int es_new_directory_own_like(const struct es_new_directory *n, int model);

/* Makes the directory durable and puts it in its place; `replace`: instead of the one that is there, of which all
 * that is_own names is removed.
 * All that was made inside must be durable. On failure the place is as it was, and es_new_directory_abort must still be called. */
int es_new_directory_commit(struct es_new_directory *n, bool replace, struct esdb_error *err);

/* Removes what was filled in so far. May be called after es_new_directory_begin has failed. */
void es_new_directory_abort(struct es_new_directory *n);

/* If root is filling the directory, gives it to `owner` at once, so that they can remove it should this process die. */
void es_new_directory_entrust(struct es_new_directory *n);

/* Creates a subdirectory with the same owner and mode. Returns its descriptor, or -errno. */
int es_new_directory_folder(const struct es_new_directory *n, const char *name);

#endif
