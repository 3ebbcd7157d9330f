#include "libcore/os/mount_identity.h"

#include <fcntl.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "libcore/os/calls.h"

#define PATH_SIZE (NAME_MAX + 32)

static uint64_t inode_of(const char *folder, const char *name) {
    char path[PATH_SIZE];
    struct stat st;
    snprintf(path, sizeof path, "%s/%.*s", folder, NAME_MAX, name);
    return es_fstatat(AT_FDCWD, path, &st) == 0 ? st.st_ino : 0;
}

struct device_search {
    const char *folder;
    char number[32]; /* "MAJOR:MINOR\n", as sysfs shows it */
    uint64_t identity;
};

static int compare_device(void *context, const char *name) {
    struct device_search *search = context;
    char path[PATH_SIZE], number[sizeof search->number] = "";
    snprintf(path, sizeof path, "/sys/class/block/%s/dev", name);
    int fd = es_open_input(path);
    if (fd < 0)
        return 0;
    if (read(fd, number, sizeof number - 1) > 0 && strcmp(number, search->number) == 0)
        search->identity = inode_of(search->folder, name);
    es_close(&fd);
    return search->identity != 0;
}

/* Tries each mounted device, for containers that hide /sys/dev/block. */
static uint64_t search_device(const char *folder, dev_t device) {
    struct device_search search = {.folder = folder};
    int dir = es_open_directory(folder);
    if (dir < 0)
        return 0;
    snprintf(search.number, sizeof search.number, "%u:%u\n", major(device), minor(device));
    (void)es_list_dir(dir, ".", compare_device, &search); /* on failure, the identity is unknown */
    es_close(&dir);
    return search.identity;
}

/* ext4 and XFS name their directory after the block device. */
static uint64_t identity_by_device(const char *folder, dev_t device) {
    char path[PATH_SIZE], target[PATH_MAX];
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u", major(device), minor(device));
    ssize_t len = readlink(path, target, sizeof target - 1);
    if (len <= 0)
        return search_device(folder, device);
    target[len] = '\0';
    return inode_of(folder, basename(target));
}

static uint64_t identity_of_btrfs(int dir) {
    struct btrfs_ioctl_fs_info_args info = {0};
    char uuid[37];
    size_t len = 0;
    if (ioctl(dir, BTRFS_IOC_FS_INFO, &info) < 0)
        return 0;
    for (size_t i = 0; i < sizeof info.fsid; i++) {
        const char *dash = i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "";
        len += (size_t)snprintf(uuid + len, sizeof uuid - len, "%s%02x", dash, info.fsid[i]);
    }
    return inode_of("/sys/fs/btrfs", uuid);
}

uint64_t es_mount_identity(int dir, dev_t device) {
    struct statfs fs;
    if (es_os.fstatfs(dir, &fs) < 0)
        return 0;
    switch ((uint32_t)fs.f_type) {
    case EXT4_SUPER_MAGIC:
        return identity_by_device("/sys/fs/ext4", device);
    case XFS_SUPER_MAGIC:
        return identity_by_device("/sys/fs/xfs", device);
    case BTRFS_SUPER_MAGIC:
        return identity_of_btrfs(dir);
    default:
        return 0;
    }
}
