/* owner.h: owners and modes of new files, chosen so that what root writes stays usable for a service. These functions change
 * files only by descriptor, and never give away a file that has a second name. As in calls.h: 0, else -errno. */
#ifndef ES_OS_OWNER_H
#define ES_OS_OWNER_H

#include <sys/stat.h>

/* If root calls it, gives a new file the owner, group and permissions of the file at the path `model`. Does nothing if
 * the model is absent, is a symbolic link, or has the same owner and group already. */
int es_own_like(int fd, const char *model);

/* For root: gives a new file the owner and group of the model. In a container that maps only one of the two, that one is
 * enough. *mode is the mode that the caller is going to set; another group than the model's gets the rights of others. */
int es_hand_over(int fd, const struct stat *model, mode_t *mode);

struct es_owner {
    uid_t uid;
    gid_t gid;
};

/* Returns the owner for what is going to replace the empty directory `name`. An owner or a group of that directory counts
 * if the process can set it, and if it is not the process's own, because somebody has then chosen it. Everything else is
 * taken from `otherwise`. */
struct es_owner es_owner_of_place(int parent, const char *name, struct es_owner otherwise);

/* Gives a directory and everything in it to an owner, the directory last. The caller must have made all of it, where no
 * other user can write. A file that has a second name is replaced by a copy. Only root changes the user. */
int es_give_tree(int dir, struct es_owner owner);

/* Sets the mode of a directory. The set-group-id bit is left out where the process may not set it, as under
 * RestrictSUIDSGID= of systemd. esdb does not depend on that bit, because it sets the group of each file itself. */
int es_set_directory_mode(int dir, mode_t mode);

/* Gives a new directory the group and mode of the model, and if root calls it, the owner too. */
int es_own_directory_like(int dir, const struct stat *model);

/* The same on a disk that may refuse owners or modes, as exFAT and NFS do. A refusal is no error. */
int es_try_to_own_directory_like(int dir, const struct stat *model);

#endif
