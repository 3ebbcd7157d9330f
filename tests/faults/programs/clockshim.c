/* LD_PRELOAD shim: shifts the wall clock by CLOCK_OFFSET seconds, or by the number that is in the file CLOCK_OFFSET_FILE at
 * the moment. Replace that file by renaming another. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long offset_in(const char *file) {
    char text[32] = "";
    int saved = errno, fd = open(file, O_RDONLY | O_CLOEXEC);
    long offset = fd >= 0 && read(fd, text, sizeof text - 1) > 0 ? strtol(text, NULL, 10) : 0;
    if (fd >= 0)
        close(fd);
    errno = saved;
    return offset;
}

__attribute__((visibility("default"))) int clock_gettime(clockid_t which, struct timespec *out) {
    int rc = (int)syscall(SYS_clock_gettime, which, out);
    if (rc != 0 || which != CLOCK_REALTIME)
        return rc;
    const char *offset = getenv("CLOCK_OFFSET"), *file = getenv("CLOCK_OFFSET_FILE");
    if (offset)
        out->tv_sec += strtol(offset, NULL, 10);
    else if (file)
        out->tv_sec += offset_in(file);
    return 0;
}
