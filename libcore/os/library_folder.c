/* The kernel's list of mappings names the file that this code is in; see proc(5). dladdr(3) would give the name by which
 * the library was loaded, and a relative name leads elsewhere once the program has changed its working directory. */
#include "libcore/os/library_folder.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "libcore/os/descriptors.h"

#define LIBRARY_NAME "libesdb.so"

/* A line of the list begins with "START-END" in hexadecimal. */
static bool holds_this_code(const char *mapping) {
    uintptr_t address = (uintptr_t)es_library_folder;
    char *dash;
    uintptr_t start = strtoul(mapping, &dash, 16);

    return *dash == '-' && start <= address && address < strtoul(dash + 1, NULL, 16);
}

/* The path is the last field of the line, and no other field has a slash. */
static int copy_folder(const char *mapping, char *out, size_t room) {
    const char *path = strchr(mapping, '/');
    if (!path)
        return -ENOENT;
    const char *last_slash = strrchr(path, '/');
    if (strncmp(last_slash + 1, LIBRARY_NAME, strlen(LIBRARY_NAME)) != 0)
        return -ENOENT;
    size_t len = (size_t)(last_slash - path);
    if (len >= room)
        return -ENAMETOOLONG;
    memcpy(out, path, len);
    out[len] = '\0';
    return 0;
}

int es_library_folder(char *out, size_t room) {
    int fd = es_above_stdio(open("/proc/self/maps", O_RDONLY | O_CLOEXEC));
    if (fd < 0)
        return -errno;
    FILE *mappings = fdopen(fd, "r");
    if (!mappings) {
        close(fd);
        return -ENOMEM;
    }
    char *line = NULL;
    size_t line_room = 0;
    int rc = -ENOENT;

    while (getline(&line, &line_room, mappings) > 0) {
        if (holds_this_code(line)) {
            rc = copy_folder(line, out, room);
            break;
        }
    }
    free(line);
    fclose(mappings);
    return rc;
}
