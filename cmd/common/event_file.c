/* event_file.c: see event_file.h. */
#include "cmd/common/event_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "format/text/encoding.h"

#define READ_SIZE (256u << 10)
#define OBJECT_MAX (64u << 20) /* the largest event, with escapes or in base 64 */

int cmd_event_file_open(struct cmd_event_file *f, const char *path) {
    bool standard = strcmp(path, "-") == 0;

    *f = (struct cmd_event_file){.name = standard ? "standard input" : path, .line = 1};
    f->fd = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (f->fd >= 0)
        return 0;
    cmd_message("%s: %s", path, strerror(errno));
    return ES_EXIT_USAGE;
}

void cmd_event_file_close(struct cmd_event_file *f) {
    if (f->fd != STDIN_FILENO)
        close(f->fd);
    free(f->at);
}

static bool is_ready(int fd, int timeout_ms) {
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) > 0;
}

/* An incomplete object is scanned again from its start, so the buffer doubles and is filled while input is ready. */
int cmd_event_file_read(struct cmd_event_file *f) {
    size_t kept = f->end - f->begin;

    if (f->begin > 0)
        memmove(f->at, f->at + f->begin, kept);
    f->begin = 0;
    f->end = kept;
    if (f->room < 2 * kept + READ_SIZE)
        f->at = cmd_grow(f->at, f->room = 2 * kept + READ_SIZE);
    while (!f->ended && f->end < f->room && (f->end == kept || is_ready(f->fd, 0))) {
        ssize_t n = read(f->fd, f->at + f->end, f->room - f->end);

        if (n < 0 && errno == EAGAIN) {
            is_ready(f->fd, -1);
        } else if (n < 0 && errno != EINTR) {
            cmd_message("%s: %s", f->name, strerror(errno));
            return ES_EXIT_SYSTEM;
        }
        f->ended = n == 0;
        f->end += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

static void pass(struct cmd_event_file *f, size_t len) {
    const char *at = f->at + f->begin, *end = at + len;

    for (; (at = memchr(at, '\n', (size_t)(end - at))); at++)
        f->line++;
    f->begin += len;
}

int cmd_event_file_next(struct cmd_event_file *f, struct fmt_envelope *out, uint64_t *line, const char **what) {
    struct fmt_json_error wrong = {0, "event is too large"};
    size_t used;
    int rc;

    if (!f->at)
        return FMT_JSON_MORE;
    pass(f, fmt_bom(f->at + f->begin, f->end - f->begin));
    rc = fmt_envelope_scan(f->at + f->begin, f->end - f->begin, f->ended, &used, out, &wrong);
    if (rc == FMT_JSON_ERROR || (rc == FMT_JSON_MORE && f->end - f->begin > OBJECT_MAX)) {
        pass(f, wrong.offset);
        *line = f->line;
        *what = wrong.what;
        return FMT_JSON_ERROR;
    }
    if (rc != FMT_JSON_OK) {
        pass(f, used);
        return f->ended ? FMT_JSON_EMPTY : FMT_JSON_MORE;
    }
    pass(f, used - out->whole.len);
    *line = f->line;
    pass(f, out->whole.len);
    return FMT_JSON_OK;
}

bool cmd_event_file_line(struct cmd_event_file *f, size_t max, struct esdb_text *out) {
    const size_t left = f->end - f->begin;
    const char *at = f->at + f->begin, *newline = memchr(at + f->searched, '\n', left - f->searched);
    const bool is_complete = newline || left > max || (f->ended && left > 0);

    f->searched = is_complete ? 0 : left;
    if (!is_complete)
        return false;
    const size_t len = newline ? (size_t)(newline - at) : left, bom = f->line++ == 1 ? fmt_bom(at, len) : 0;
    *out = (struct esdb_text){at + bom, len - bom};
    f->begin += newline ? len + 1 : len;
    return true;
}
