#include "libcore/os/private_tmp.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/os/calls.h"

#define MOUNT_ID "mnt_id:"

/* Returns the first line that begins with the prefix, or NULL. The caller frees it. */
static char *find_line(const char *path, const char *prefix) {
    int fd = es_open_input(path);
    if (fd < 0)
        return NULL;
    FILE *in = fdopen(fd, "r");
    if (!in) {
        es_close(&fd);
        return NULL;
    }
    char *line = NULL;
    bool is_found = false;
    for (size_t room = 0; !is_found && getline(&line, &room, in) > 0;)
        is_found = strncmp(line, prefix, strlen(prefix)) == 0;
    fclose(in);
    if (is_found)
        return line;
    free(line);
    return NULL;
}

/* Returns the line of mountinfo for the mount through which a file was opened, or NULL. The caller frees it. */
static char *find_mount(int fd) {
    char path[64], id[32];
    snprintf(path, sizeof path, "/proc/self/fdinfo/%d", fd);
    char *line = find_line(path, MOUNT_ID);
    if (!line)
        return NULL;
    snprintf(id, sizeof id, "%llu ", strtoull(line + strlen(MOUNT_ID), NULL, 10));
    free(line);
    return find_line("/proc/self/mountinfo", id);
}

bool es_is_in_private_tmp(int dir) {
    char *mount = find_mount(dir), *rest = mount;
    const char *source = NULL; /* the fourth field */
    for (int i = 0; i < 4; i++)
        source = strsep(&rest, " ");
    const bool is_disconnected =
        rest && strstr(rest, " - tmpfs ") && (strcmp(source, "/tmp") == 0 || strcmp(source, "/var-tmp") == 0);
    const bool is_private = is_disconnected || (source && strstr(source, "/systemd-private-"));
    free(mount);
    return is_private;
}
