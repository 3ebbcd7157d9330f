/* owner.h: owners and modes of new files, chosen so that what root writes stays usable for a service. These functions change
 * files only by descriptor, and never give away a file that has a second name. As in calls.h: 0, else -errno. */
#ifndef ES_OS_OWNER_H
#define ES_OS_OWNER_H

#include <sys/types.h>

/* If root calls it, gives a new file the owner, group and permissions of the file at the path `model`. Does nothing if
 * the model is absent, is a symbolic link, or has the same owner and group already. */
int es_own_like(int fd, const char *model);

/* Sets the mode of a directory. The set-group-id bit is left out where the process may not set it, as under
 * RestrictSUIDSGID= of systemd. esdb does not depend on that bit, because it sets the group of each file itself. */
int es_set_directory_mode(int dir, mode_t mode);

#endif
