/* out.c: see out.h. */
#include "cmd/output/out.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/config/config.h"
#include "cmd/output/pager.h"
#include "cmd/output/records.h"
#include "cmd/output/write.h"
#include "cmd/process/served.h"
#include "cmd/process/write_behind.h"
#include "format/text/base64.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/base/rfc3339.h"

#define OUT_ROOM (256u << 10)
#define OUT_FIRST (8u << 10)
#define OUT_PIPE (1 << 20) /* a pipe of this size holds four buffers, so that the reader can fall behind */
#define OUT_PIECE (16u << 10)

static struct cmd_out standard = {.fd = -1};
static char buffers[2][OUT_ROOM]; /* not on the heap: only the pages that are used take memory */

static enum { AUTO, ALWAYS, NEVER, NOT_GIVEN } color_when = NOT_GIVEN;

void cmd_color_option(const struct cmd_given *g) {
    color_when = cmd_choice_of(g, "auto, always, never");
}

static bool want_color(bool terminal) {
    const char *no_color = getenv("NO_COLOR"), *term = getenv("TERM");

    if (color_when == ALWAYS || color_when == NEVER)
        return color_when == ALWAYS;
    if (!terminal) /* whatever the configuration says: scripts do not expect colours */
        return false;

    const char *when = cmd_config_value("defaults.color");

    if (color_when == NOT_GIVEN && when && strcmp(when, "auto") != 0)
        return strcmp(when, "always") == 0;
    return !(no_color && *no_color) && term && *term && strcmp(term, "dumb") != 0;
}

static unsigned terminal_width(void) {
    struct winsize size;

    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) != 0)
        return 0;
    return size.ws_col > 0 ? size.ws_col : 80;
}

bool cmd_locale_is_utf8(void) {
    static const char *const names[] = {"LC_ALL", "LC_CTYPE", "LANG"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const char *value = getenv(names[i]);

        if (value && *value)
            return strcasestr(value, "utf-8") || strcasestr(value, "utf8");
    }
    return false;
}

static void send_output(const char *at, size_t len) {
    cmd_served_send(RUN_OUTPUT, (struct esdb_text){at, len});
}

static void send_and_wait(const char *at, size_t len) {
    struct sv_packet written;

    cmd_served_send(RUN_OUTPUT_CONFIRMED, (struct esdb_text){at, len});
    cmd_served_receive(&written, true);
}

void cmd_served_confirm_output(void) {
    cmd_stdout()->sink = send_and_wait;
}

/* The output of a tool that a server runs goes to the client, and must fit the client's terminal. */
static void adopt_client(struct cmd_out *out) {
    const char *width = cmd_client_variable("WIDTH");
    uint64_t columns;

    out->sink = send_output;
    out->terminal = width && cmd_parse_number(width, &columns) && columns <= UINT16_MAX;
    out->width = out->terminal ? (unsigned)columns : 0;
    out->color = cmd_client_variable("COLOR");
}

struct cmd_out *cmd_stdout(void) {
    if (standard.fd >= 0)
        return &standard;
    standard = (struct cmd_out){.fd = STDOUT_FILENO, .at = buffers[0], .room = OUT_ROOM, .full = OUT_FIRST};
    if (cmd_is_served()) {
        adopt_client(&standard);
    } else {
        standard.terminal = isatty(STDOUT_FILENO);
        standard.width = terminal_width();
        standard.color = want_color(standard.terminal);
    }
    return &standard;
}

/* ---- writing ---- */

static void write_out(struct cmd_out *out, const char *at, size_t len) {
    if (out->sink) {
        out->sink(at, len);
        return;
    }
    if (out->failed || cmd_write(out->fd, at, len) == len)
        return;
    if (errno == EPIPE)
        cmd_end_by_signal(SIGPIPE); /* the reader is gone */
    out->failed = true;
    if (!cmd_stopped)
        cmd_message("writing to standard output: %s", strerror(errno));
}

/* Completes the write of the other buffer, if there is one. */
static void catch_up(struct cmd_out *out) {
    struct esdb_text rest = cmd_write_behind_wait();

    if (rest.len > 0)
        write_out(out, rest.at, rest.len);
}

static void flush(struct cmd_out *out) {
    size_t len = out->len;

    out->len = 0;
    catch_up(out);
    if (len > 0)
        write_out(out, out->at, len);
}

/* Has a thread write the buffer, and continues in the other one. Returns false if the caller must flush. */
static bool flush_behind(struct cmd_out *out) {
    catch_up(out);
    if (!out->writes_behind || out->terminal || out->sink || out->failed ||
        !cmd_write_behind((struct esdb_text){out->at, out->len}))
        return false;
    out->at = buffers[out->at == buffers[0]];
    out->len = 0;
    return true;
}

/* Enlarges the pipe. This is worth its cost only if more than one buffer is printed. */
static void widen_pipe(struct cmd_out *out) {
    static bool done;

    if (!done)
        fcntl(out->fd, F_SETPIPE_SZ, OUT_PIPE); /* fails if it is not a pipe, or not permitted: then it is unchanged */
    done = true;
}

/* Writes out the buffer unless n more bytes fit into it. */
static void make_room(struct cmd_out *out, size_t n) {
    if (out->len == 0 || out->len + n <= out->full)
        return;
    if (out->full < out->room) {
        out->full *= 2;
        flush(out);
        return;
    }
    widen_pipe(out);
    if (!flush_behind(out))
        flush(out);
}

char *cmd_out_reserve(struct cmd_out *out, size_t n) {
    assert(n <= out->room);
    make_room(out, n);
    return out->at + out->len;
}

void cmd_out_add(struct cmd_out *out, const char *bytes, size_t len) {
    make_room(out, len);
    if (len > out->room) {
        catch_up(out);
        write_out(out, bytes, len);
        return;
    }
    if (len > 0) /* otherwise, bytes may be NULL */
        memcpy(out->at + out->len, bytes, len);
    out->len += len;
}

int cmd_out_flush(struct cmd_out *out) {
    if (out->before_flush)
        out->before_flush(out);
    flush(out);
    return out->failed && !cmd_stopped;
}

int (*cmd_before_finish)(void);

int cmd_finish_printing(int status) {
    int (*before)(void) = cmd_before_finish;

    cmd_before_finish = NULL;
    if (before) {
        int own = before();

        if (status == 0 ||
            (status == ES_EXIT_NOT_FOUND && own != 0)) /* events left out matter more than an empty result */
            status = own;
    }
    cmd_records_end();
    if (status == 0)
        cmd_csv_print_header();
    return status;
}

int cmd_finish_warnings(int status) {
    struct esdb_error err = {0};

    es_audience_flush(es_audience());
    return status != 0 ? status : cmd_report(es_audience_check(es_audience(), &err), &err);
}

int cmd_finish(int status) {
    status = cmd_finish_printing(status);
    if (standard.fd < 0)
        return cmd_finish_warnings(status);
    cmd_pager_finish();
    if (cmd_out_flush(&standard) != 0 && status == 0)
        status = ES_EXIT_SYSTEM;
    status = cmd_finish_warnings(status); /* before closing: under a server, messages take the same descriptor */
    if (close(standard.fd) != 0 && errno != EINTR && !standard.failed) {
        cmd_message("closing standard output: %s", strerror(errno));
        if (status == 0)
            status = ES_EXIT_SYSTEM;
    }
    standard = (struct cmd_out){.fd = -1};
    return status;
}

static void *watch(void *unused) {
    struct pollfd p = {STDOUT_FILENO, 0, 0}; /* POLLERR and POLLHUP are always reported */

    (void)unused;
    while (poll(&p, 1, -1) <= 0 || !(p.revents & (POLLERR | POLLHUP)))
        ;
    cmd_end_by_signal(SIGPIPE);
    return NULL;
}

void cmd_watch_stdout(void) {
    struct stat st;
    pthread_t thread;
    sigset_t all, old;

    if (fstat(STDOUT_FILENO, &st) != 0 || !(S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode) || S_ISCHR(st.st_mode)))
        return;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old); /* signals belong to the thread that waits for events */
    if (pthread_create(&thread, NULL, watch, NULL) == 0)
        pthread_detach(thread);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
}

/* ---- values ---- */

void cmd_out_text(struct cmd_out *out, const char *text) {
    cmd_out_add(out, text, strlen(text));
}

void cmd_out_number(struct cmd_out *out, uint64_t n) {
    cmd_out_advance(out, cmd_put_number(cmd_out_reserve(out, 20), n));
}

void cmd_out_printf(struct cmd_out *out, const char *format, ...) {
    char text[4096];
    va_list args;

    va_start(args, format);
    int n = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (n < (int)sizeof text) {
        cmd_out_add(out, text, n > 0 ? (size_t)n : 0);
        return;
    }
    char *whole = cmd_alloc((size_t)n + 1);

    va_start(args, format);
    vsnprintf(whole, (size_t)n + 1, format, args);
    va_end(args);
    cmd_out_add(out, whole, (size_t)n);
    free(whole);
}

/* Prints the escape for something that must not reach a terminal: a byte, or a character of fmt_utf8_is_unseen. */
static void put_escape(struct cmd_out *out, const char *at, size_t n) {
    const unsigned char *u = (const unsigned char *)at;
    unsigned code = n == 3 ? (u[0] & 15u) << 12 | (u[1] & 63u) << 6 | (u[2] & 63u) : u[n - 1];

    cmd_out_printf(out, "\\u%04x", code);
}

void cmd_out_stored_json(struct cmd_out *out, struct esdb_text json) {
    size_t done = 0;

    if (!out->terminal) {
        cmd_out_add(out, json.at, json.len);
        return;
    }
    for (size_t i = 0, n; i < json.len; i += n) {
        unsigned char c = (unsigned char)json.at[i];
        int bytes = c < 0x80 ? 1 : fmt_utf8_sequence(json.at + i, json.at + json.len);

        n = bytes > 0 ? (size_t)bytes : 1;
        if (bytes > 0 && c >= 0x20 && c != 0x7f && !fmt_utf8_is_unseen(json.at + i, bytes))
            continue;
        cmd_out_add(out, json.at + done, i - done);
        put_escape(out, json.at + i, n);
        done = i + n;
    }
    cmd_out_add(out, json.at + done, json.len - done);
}

void cmd_out_stored_lines(struct cmd_out *out, struct esdb_text lines) {
    for (const char *end = memchr(lines.at, '\n', lines.len); end; end = memchr(lines.at, '\n', lines.len)) {
        const size_t len = (size_t)(end - lines.at);

        cmd_out_stored_json(out, (struct esdb_text){lines.at, len});
        cmd_out_add(out, "\n", 1);
        lines = (struct esdb_text){end + 1, lines.len - len - 1};
    }
}

struct es_buffer *cmd_record(void) {
    static struct es_buffer record;

    es_buffer_clear(&record);
    es_put_object(&record, NULL);
    return &record;
}

void cmd_put_path(struct es_buffer *record, const char *key, const char *path) {
    char *json = cmd_alloc(6 * strlen(path) + 2);
    size_t len = fmt_json_escape(path, strlen(path), json + 1) + 2;

    json[0] = json[len - 1] = '"';
    es_put_json(record, key, (struct esdb_text){json, len});
    free(json);
}

void cmd_print_record(struct es_buffer *record) {
    es_put_end(record);
    if (es_buffer_check(record) != 0)
        exit(cmd_finish(cmd_report(-ENOMEM, &(struct esdb_error){0})));
    if (cmd_csv_is_chosen()) {
        cmd_records_add(es_buffer_text(record));
        return;
    }
    cmd_out_stored_json(cmd_stdout(), es_buffer_text(record));
    cmd_out_text(cmd_stdout(), "\n");
}

void cmd_out_json(struct cmd_out *out, struct esdb_text text) {
    cmd_out_add(out, "\"", 1);
    for (size_t at = 0, n; at < text.len; at += n) {
        char escaped[6 * 512];
        size_t len;

        n = text.len - at < 512 ? text.len - at : 512;
        while (at + n < text.len && n > 508 && ((unsigned char)text.at[at + n] & 0xc0) == 0x80)
            n--; /* do not split a character */
        len = fmt_json_escape(text.at + at, n, escaped);
        cmd_out_stored_json(out, (struct esdb_text){escaped, len});
    }
    cmd_out_add(out, "\"", 1);
}

void cmd_out_plain(struct cmd_out *out, struct esdb_text text) {
    if (!out->terminal) {
        cmd_out_add(out, text.at, text.len);
        return;
    }
    for (size_t at = 0, n; at < text.len; at += n) {
        n = text.len - at < OUT_PIECE ? text.len - at : OUT_PIECE;
        /* Do not split a character. */
        while (at + n < text.len && n > OUT_PIECE - 4 && (text.at[at + n] & 0xc0) == 0x80)
            n--;
        cmd_out_advance(out, cmd_make_visible(text.at + at, n, "\n\t", cmd_out_reserve(out, 4 * n)));
    }
}

void cmd_out_base64(struct cmd_out *out, struct esdb_text bytes) {
    const size_t piece = 48u << 10; /* a multiple of 3 */

    for (size_t at = 0, n; at < bytes.len; at += n) {
        n = bytes.len - at < piece ? bytes.len - at : piece;
        cmd_out_advance(out, fmt_base64_encode(bytes.at + at, n, cmd_out_reserve(out, fmt_base64_encoded_size(n))));
    }
}

void cmd_out_color(struct cmd_out *out, enum cmd_color color) {
    static const char *const sequences[] = {
        [CMD_PLAIN] = "\033[0m", [CMD_KEY] = "\033[34;1m", [CMD_DIM] = "\033[2m",
        [CMD_GOOD] = "\033[32m", [CMD_WARN] = "\033[33m",  [CMD_BAD] = "\033[31m",
    };

    if (out->color)
        cmd_out_text(out, sequences[color]);
}

size_t cmd_put_time(char *at, uint64_t epoch_us) {
    static_assert(CMD_TIME_ROOM >= ES_RFC3339_ROOM, "room for a time");
    size_t len = es_rfc3339_local(epoch_us, ES_TO_MICROSECONDS, at);

    return len > 0 ? len : cmd_put_number(at, epoch_us); /* beyond the year 9999 */
}
