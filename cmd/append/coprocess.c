/* coprocess.c: see coprocess.h. */
#include "cmd/append/coprocess.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DESCRIPTORS_MAX 4096 /* examining more takes longer than the delay that it avoids */

/* Returns whether the process has the pipe open for writing. */
static bool writes_to(long pid, const struct stat *pipe) {
    bool found = false;
    struct dirent *entry;
    struct stat st;
    char path[40];
    DIR *dir;

    snprintf(path, sizeof path, "/proc/%ld/fd", pid);
    if (!(dir = opendir(path)))
        return false;
    for (int n = 0; !found && n < DESCRIPTORS_MAX && (entry = readdir(dir)); n++)
        found = fstatat(dirfd(dir), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_mode & S_IWUSR &&
                fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 && st.st_dev == pipe->st_dev &&
                st.st_ino == pipe->st_ino;
    closedir(dir);
    return found;
}

/* Returns 0 if the parent is unknown. */
static long parent_of(long pid) {
    char text[256], *name_end;
    ssize_t len;
    int fd;

    snprintf(text, sizeof text, "/proc/%ld/stat", pid);
    if ((fd = open(text, O_RDONLY | O_CLOEXEC)) < 0)
        return 0;
    len = read(fd, text, sizeof text - 1);
    close(fd);
    text[len > 0 ? len : 0] = '\0';
    name_end = strrchr(text, ')'); /* "PID (NAME) STATE PPID ..." */
    return name_end && strlen(name_end) > 4 ? strtol(name_end + 4, NULL, 10) : 0;
}

bool cmd_is_coprocess(void) {
    long parent = getppid();
    struct stat in, out;

    if (fstat(STDIN_FILENO, &in) != 0 || fstat(STDOUT_FILENO, &out) != 0 ||
        !(S_ISFIFO(out.st_mode) || S_ISSOCK(out.st_mode)))
        return false;
    return S_ISSOCK(in.st_mode) ||
           (S_ISFIFO(in.st_mode) && (writes_to(parent, &in) || writes_to(parent_of(parent), &in)));
}
