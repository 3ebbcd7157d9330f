/* event_file.c: see event_file.h. */
#include "cmd/common/event_file.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "format/text/encoding.h"

#define READ_SIZE (256u << 10)
#define OBJECT_MAX (64u << 20) /* the largest event, with escapes or in base 64 */

int cmd_event_file_open(struct cmd_event_file *f, const char *path) {
    bool standard = strcmp(path, "-") == 0;

    *f = (struct cmd_event_file){.name = standard ? "standard input" : path, .decoder = ES_TEXT_DECODER, .line = 1};
    f->fd = standard ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (f->fd >= 0)
        return 0;
    cmd_message("%s: %s", path, strerror(errno));
    return ES_EXIT_USAGE;
}

void cmd_event_file_close(struct cmd_event_file *f) {
    if (f->fd != STDIN_FILENO)
        close(f->fd);
    es_converter_release(&f->decoder.converter);
    es_buffer_release(&f->text);
}

static bool is_ready(int fd, int timeout_ms) {
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, timeout_ms) > 0;
}

/* An incomplete object is scanned again from its start, so the text may double while input is ready. */
int cmd_event_file_read(struct cmd_event_file *f) {
    static char piece[READ_SIZE];
    size_t kept = f->text.len - f->begin;

    if (f->begin > 0)
        memmove(f->text.at, f->text.at + f->begin, kept);
    f->begin = 0;
    f->text.len = kept;
    while (!f->ended && !f->failure.code && f->text.len < 2 * kept + READ_SIZE &&
           (f->text.len == kept || is_ready(f->fd, 0))) {
        ssize_t n = read(f->fd, piece, sizeof piece);

        if (n >= 0) {
            f->ended =
                es_decode_text(&f->decoder, (struct esdb_text){piece, (size_t)n}, &f->text, &f->failure) == 0 && n == 0;
        } else if (errno == EAGAIN) {
            is_ready(f->fd, -1);
        } else if (errno != EINTR) {
            cmd_message("%s: %s", f->name, strerror(errno));
            return ES_EXIT_SYSTEM;
        }
    }
    if (!f->failure.code || f->text.len > kept)
        return 0;
    cmd_message("%s: %s", f->name, f->failure.text);
    return esdb_exit_status(f->failure.code);
}

static void pass(struct cmd_event_file *f, size_t len) {
    const char *at = f->text.chars + f->begin, *end = at + len;

    for (; (at = memchr(at, '\n', (size_t)(end - at))); at++)
        f->line++;
    f->begin += len;
}

int cmd_event_file_next(struct cmd_event_file *f, struct fmt_envelope *out, uint64_t *line, const char **what) {
    struct fmt_json_error wrong = {0, "event is too large"};
    size_t used;
    int rc;

    if (!f->text.at)
        return f->ended ? FMT_JSON_EMPTY : FMT_JSON_MORE;
    pass(f, fmt_bom(f->text.chars + f->begin, f->text.len - f->begin));
    rc = fmt_envelope_scan(f->text.chars + f->begin, f->text.len - f->begin, f->ended, &used, out, &wrong);
    if (rc == FMT_JSON_ERROR || (rc == FMT_JSON_MORE && f->text.len - f->begin > OBJECT_MAX)) {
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
    if (!f->text.at)
        return false;
    const size_t left = f->text.len - f->begin;
    const char *at = f->text.chars + f->begin, *newline = memchr(at + f->searched, '\n', left - f->searched);
    const bool is_complete = newline || left > max || (f->ended && left > 0);

    f->searched = is_complete ? 0 : left;
    if (!is_complete)
        return false;
    const size_t len = newline ? (size_t)(newline - at) : left, bom = f->line++ == 1 ? fmt_bom(at, len) : 0;
    *out = (struct esdb_text){at + bom, len - bom};
    f->begin += newline ? len + 1 : len;
    return true;
}
