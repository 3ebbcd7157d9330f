/* private_tmp.h: recognizes the /tmp and /var/tmp that systemd gives to a unit with PrivateTmp=, and deletes when it stops.
 *
 * A directory is in one if it is reached through a mount whose source lies in a directory named systemd-private-*.
 * With PrivateTmp=disconnected, the source is the directory tmp or var-tmp at the top of a tmpfs. */
#ifndef ES_OS_PRIVATE_TMP_H
#define ES_OS_PRIVATE_TMP_H

#include <stdbool.h>

/* Also returns false if /proc cannot be read. */
bool es_is_in_private_tmp(int dir);

#endif
