/* LD_PRELOAD shim: while the file $STALL_SWITCH exists, reads hang as on a dead disk, except in the main thread. */
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

__attribute__((visibility("default"))) ssize_t pread(int fd, void *bytes, size_t len, off_t at) {
    ssize_t (*real)(int, void *, size_t, off_t) =
        (ssize_t (*)(int, void *, size_t, off_t))(intptr_t)dlsym(RTLD_NEXT, "pread");
    const char *path = getenv("STALL_SWITCH");
    while (path && gettid() != getpid() && access(path, F_OK) == 0)
        usleep(10000);
    return real(fd, bytes, len, at);
}
