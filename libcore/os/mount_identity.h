/* mount_identity.h: tells one mounting of a file system from the next. Within one boot, two processes get the same identity if
 * and only if the file system has stayed mounted in between, and has therefore kept the changes that nobody synced.
 *
 * The kernel's mount ids cannot tell that: they are reused, and each bind mount and container has its own. But ext4, XFS and btrfs
 * create a directory in /sys/fs when they read their superblock, and remove it when their last mount ends. sysfs numbers its inodes
 * with a 64-bit counter (__kernfs_new_node() in Linux's fs/kernfs/dir.c), and all containers see the same numbers. Linux does not
 * document this, so tests/store/remounts.bats checks it. */
#ifndef ES_OS_MOUNT_IDENTITY_H
#define ES_OS_MOUNT_IDENTITY_H

#include <stdint.h>
#include <sys/types.h>

/* Returns the identity of the file system of `dir`, whose st_dev is `device`. Returns 0 for other file systems, and without /sys. */
uint64_t es_mount_identity(int dir, dev_t device);

#endif
