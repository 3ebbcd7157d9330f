/* write.c: see write.h. */
#include "cmd/output/write.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <unistd.h>

#include "cmd/process/process.h"

#define STOP_WAIT_MS 200 /* after a signal: how long to wait for a slow reader */

/* After a signal: writes as much as an active reader accepts, in pieces that cannot block, so that its last line is
 * complete. */
static ssize_t write_last(int fd, const char *at, size_t len) {
    if (poll(&(struct pollfd){fd, POLLOUT, 0}, 1, STOP_WAIT_MS) <= 0) {
        errno = ETIMEDOUT;
        return -1;
    }
    return write(fd, at, len < PIPE_BUF ? len : PIPE_BUF);
}

size_t cmd_write(int fd, const char *at, size_t len) {
    size_t done = 0;

    while (done < len) {
        ssize_t n = cmd_stopped ? write_last(fd, at + done, len - done) : write(fd, at + done, len - done);

        if (n >= 0)
            done += (size_t)n;
        else if (errno == EAGAIN) /* another process made the descriptor non-blocking */
            poll(&(struct pollfd){fd, POLLOUT, 0}, 1, -1);
        else if (errno != EINTR)
            break;
    }
    return done;
}
