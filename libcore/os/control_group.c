#include "libcore/os/control_group.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "libcore/os/descriptors.h"

bool es_kernel_text(const char *directory, const char *name, char text[ES_KERNEL_TEXT_ROOM]) {
    char path[PATH_MAX];
    size_t len = 0;
    ssize_t n = snprintf(path, sizeof path, "%s/%s", directory, name);
    int fd = n > 0 && (size_t)n < sizeof path ? es_above_stdio(open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)) : -1;
    if (fd < 0)
        return false;
    while ((n = read(fd, text + len, ES_KERNEL_TEXT_ROOM - 1 - len)) > 0)
        len += (size_t)n;
    close(fd);
    text[len] = '\0';
    return len > 0;
}

/* Finds the process's group in the lines "ID:CONTROLLERS:PATH". Where both versions exist, version 1 has the controllers that it names. */
static enum es_cgroup_version find_group(const char *root, const char *controller, char lines[ES_KERNEL_TEXT_ROOM],
                                         const char **path) {
    enum es_cgroup_version found = ES_CGROUP_NONE;
    if (!es_kernel_text(root, "proc/self/cgroup", lines))
        return found;
    for (char *line; (line = strsep(&lines, "\n"));) {
        strsep(&line, ":");
        char *controllers = strsep(&line, ":");
        for (char *name; line && (name = strsep(&controllers, ","));)
            if (strcmp(name, controller) == 0 || (*name == '\0' && found == ES_CGROUP_NONE)) {
                found = *name ? ES_CGROUP_V1 : ES_CGROUP_V2;
                *path = line;
            }
    }
    return found;
}

enum es_cgroup_version es_cgroup_version_of(const char *root, const char *controller) {
    char lines[ES_KERNEL_TEXT_ROOM];
    const char *path;
    return find_group(root, controller, lines, &path);
}

void es_cgroup_each(const char *root, const char *controller,
                    void (*visit)(void *context, const char *directory, enum es_cgroup_version version),
                    void *context) {
    char lines[ES_KERNEL_TEXT_ROOM], directory[PATH_MAX];
    const char *path = "";
    const enum es_cgroup_version version = find_group(root, controller, lines, &path);
    if (version == ES_CGROUP_NONE)
        return;
    if (strcmp(path, "/") == 0)
        path = "";
    int n = version == ES_CGROUP_V1
                ? snprintf(directory, sizeof directory, "%s/sys/fs/cgroup/%s%s", root, controller, path)
                : snprintf(directory, sizeof directory, "%s/sys/fs/cgroup%s", root, path);
    if (n < 0 || (size_t)n >= sizeof directory)
        return;
    const size_t top = (size_t)n - strlen(path);
    for (char *end = directory + n; end; end = strrchr(directory + top, '/')) {
        *end = '\0';
        visit(context, directory, version);
    }
}
