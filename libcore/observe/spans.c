/* spans.c: spans and their lines. See esdb/telemetry.h. */
#include "libcore/observe/spans.h"

#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "format/text/hex.h"
#include "format/text/json.h"
#include "format/text/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"
#include "libcore/os/telemetry_sink.h"

#define TEXT_MAX 800u /* bytes of a string in a line, which is more than any name needs; the rest is cut off */
#define WORD_MAX 255u /* the same for the operation, the program and the error */
#define KEY_MAX 32u
#define MEMBER_ROOM 48u /* beside a text: a fixed key, punctuation and a last escape. Or a whole member with a number */

/* Three texts, three words, and epoch_us, event, pid, span, parent, duration_us, status and dropped. */
static_assert(3 * TEXT_MAX + 3 * WORD_MAX + (6 + 8) * MEMBER_ROOM <= ES_TELEMETRY_LINE_MAX, "common members fit");

static _Atomic enum { UNKNOWN, OFF, ON } state;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static _Atomic uint64_t next_id;
static char identity[WORD_MAX + 2 * MEMBER_ROOM]; /* the members "program" and "pid" */
static size_t identity_len;
static struct esdb_span process = {.op = "process", .detached = true};
static uint64_t process_id;            /* remains the parent of everything after `process` has ended */
static _Thread_local uint64_t current; /* the innermost span of this thread; 0: none */

/* ---- lines ---- */

/* Each of these functions prints at p and returns the end. Each append prints two lines, with caches that
 * the wait for the disk has left cold, so the members that all lines have are printed without checks for room,
 * and not by json_writer.h. */

#define PUT(p, literal) ((char *)memcpy(p, literal, sizeof(literal) - 1) + sizeof(literal) - 1)

/* Prints about `max` bytes at most. A path need not be UTF-8: ill-formed bytes become U+FFFD. */
static char *put_text(char *p, struct esdb_text text, size_t max) {
    const char *at = text.at, *end = at + text.len;
    *p++ = '"';
    for (const char *limit = p + max; at < end && p < limit;) {
        unsigned char c = (unsigned char)*at;
        int n = c < 0x80 ? 1 : fmt_utf8_sequence(at, end);
        if (c >= ' ' && c < 0x80 && c != '"' && c != '\\')
            *p++ = *at;
        else if (n > 0)
            p += fmt_json_escape(at, (size_t)n, p);
        else
            p = PUT(p, "\xef\xbf\xbd");
        at += n > 0 ? n : 1;
    }
    *p++ = '"';
    return p;
}

static char *put_string(char *p, const char *text, size_t max) {
    return put_text(p, (struct esdb_text){text, strlen(text)}, max);
}

void es_span_id_text(uint64_t id, char out[ES_SPAN_ID_ROOM]) {
    fmt_hex_number(id, out);
    out[16] = '\0';
}

static char *put_id(char *p, uint64_t id) {
    *p++ = '"';
    es_span_id_text(id, p);
    return PUT(p + 16, "\"");
}

static char *put_time(char *p) {
    return es_number_print(PUT(p, "{\"epoch_us\":"), es_clock_us());
}

static char *put_span(char *p, const struct esdb_span *s) {
    if (s->op && s->op[0])
        p = put_string(PUT(p, ",\"op\":"), s->op, WORD_MAX);
    p = mempcpy(p, identity, identity_len);
    if (s->id != 0)
        p = put_id(PUT(p, ",\"span\":"), s->id);
    if (s->parent != 0)
        p = put_id(PUT(p, ",\"parent\":"), s->parent);
    if (s->store && s->store[0])
        p = put_string(PUT(p, ",\"store\":"), s->store, TEXT_MAX);
    if (s->stream.len > 0)
        p = put_text(PUT(p, ",\"stream\":"), s->stream, TEXT_MAX);
    if (s->name.len > 0)
        p = put_text(PUT(p, ",\"name\":"), s->name, TEXT_MAX);
    return p;
}

/* Leaves the member out if it is an empty text, or might not end before `limit`. */
static char *put_field(char *p, const char *limit, const struct esdb_field *f) {
    if ((f->text && !f->text[0]) || p + KEY_MAX + (f->text ? TEXT_MAX : 20) + MEMBER_ROOM > limit)
        return p;
    p = PUT(p, ",\"");
    for (size_t i = 0; i < KEY_MAX && f->key[i]; i++)
        *p++ = f->key[i];
    p = PUT(p, "\":");
    return f->text ? put_string(p, f->text, TEXT_MAX) : es_number_print(p, f->number);
}

/* Completes the line that has been printed up to p. */
static void write_line(char line[ES_TELEMETRY_LINE_MAX], char *p, const struct esdb_field *fields) {
    uint64_t dropped = es_telemetry_dropped();
    if (dropped > 0)
        p = es_number_print(PUT(p, ",\"dropped\":"), dropped);
    for (; fields && fields->key; fields++)
        p = put_field(p, line + ES_TELEMETRY_LINE_MAX, fields);
    p = PUT(p, "}\n");
    es_telemetry_write(line, (size_t)(p - line));
}

/* ---- spans ---- */

static void start(struct esdb_span *s) {
    char line[ES_TELEMETRY_LINE_MAX];
    s->id = atomic_fetch_add(&next_id, 1);
    if (s->parent == 0)
        s->parent = current ? current : process_id;
    if (!s->detached)
        current = s->id;
    char *p = PUT(put_time(line), ",\"event\":\"start\"");
    write_line(line, put_span(p, s), NULL);
    s->started_us = es_monotonic_us();
}

void esdb_span_start(struct esdb_span *s) {
    if (esdb_telemetry_is_on())
        start(s);
}

/* Ends a span, and prints the beginning of its last line. */
static char *end(char *line, struct esdb_span *s, bool failed) {
    uint64_t duration_us = es_monotonic_us() - s->started_us;
    char *p = put_time(line);
    p = failed ? PUT(p, ",\"event\":\"fail\"") : PUT(p, ",\"event\":\"end\"");
    p = es_number_print(PUT(put_span(p, s), ",\"duration_us\":"), duration_us);
    if (!s->detached)
        current = s->parent;
    s->id = 0;
    return p;
}

int esdb_span_end(struct esdb_span *s, int code, const struct esdb_field *fields) {
    char line[ES_TELEMETRY_LINE_MAX];
    if (s->id == 0)
        return code;
    char *p = end(line, s, code < 0);
    if (code < 0) {
        p = es_number_print(PUT(p, ",\"status\":"), (uint64_t)esdb_exit_status(code));
        p = put_string(PUT(p, ",\"error\":"), esdb_strerror(code), WORD_MAX);
    }
    write_line(line, p, fields);
    return code;
}

void es_span_exited(struct esdb_span *s, int status, const struct esdb_field *fields) {
    char line[ES_TELEMETRY_LINE_MAX];
    if (s->id == 0)
        return;
    char *p = end(line, s, status != 0);
    write_line(line, es_number_print(PUT(p, ",\"status\":"), (uint64_t)status), fields);
}

void esdb_telemetry_note(const struct esdb_span *about, const struct esdb_field *fields) {
    char line[ES_TELEMETRY_LINE_MAX];
    if (!esdb_telemetry_is_on())
        return;
    struct esdb_span s = *about;
    if (s.parent == 0)
        s.parent = current ? current : process_id;
    char *p = PUT(put_time(line), ",\"event\":\"note\"");
    write_line(line, put_span(p, &s), fields);
}

/* ---- the process ---- */

static void identify(void) {
    uint64_t first, pid = (uint64_t)es_pid();
    char *p = put_string(PUT(identity, ",\"program\":"), program_invocation_short_name, WORD_MAX);
    identity_len = (size_t)(es_number_print(PUT(p, ",\"pid\":"), pid) - identity);
    if (es_random(&first, sizeof first) < 0)
        first = es_clock_us() * 0x9e3779b97f4a7c15u + (pid << 32);
    next_id = first >> 1 | 1; /* never counts up to 0 */
}

/* The spans of a forked child belong to the span of its parent process, which it must not end. */
static void in_child(void) {
    identify();
    process.id = 0;
}

static uint64_t inherited_parent(void) {
    const char *text = getenv(ES_PARENT_VARIABLE);
    return text && strlen(text) == 16 && strspn(text, "0123456789abcdef") == 16 ? strtoull(text, NULL, 16) : 0;
}

static void initialize(void) {
    const char *destination = secure_getenv("ESDB_TRACE");
    if (!es_telemetry_is_wanted(destination)) {
        state = OFF;
        return;
    }
    int rc = es_telemetry_open(destination);
    identify();
    pthread_atfork(NULL, NULL, in_child);
    process.parent = inherited_parent();
    start(&process);
    process_id = process.id;
    state = ON;
    if (rc < 0)
        es_warn(ES_WARN_UNNAMED, "ESDB_TRACE: %s: %s", destination, es_strerror(-rc));
}

void esdb_telemetry_flush(void) {
    es_telemetry_flush();
}

bool esdb_telemetry_is_on(void) {
    if (state == UNKNOWN)
        pthread_once(&once, initialize);
    return state == ON;
}

static void on_process_exit(int status, void *unused) {
    (void)unused;
    esdb_telemetry_flush(); /* makes room */
    es_span_exited(&process, status & 255, NULL);
}

void esdb_telemetry_main(void) {
    char id[ES_SPAN_ID_ROOM];
    if (!esdb_telemetry_is_on())
        return;
    es_span_id_text(process_id, id);
    setenv(ES_PARENT_VARIABLE, id, 1);
    const char *destination = es_telemetry_destination();
    if (destination) /* a child may work in another directory */
        setenv("ESDB_TRACE", destination, 1);
    on_exit(on_process_exit, NULL);
}

__attribute__((destructor)) static void finish(void) {
    if (state != ON)
        return;
    es_telemetry_finish();
    esdb_span_end(&process, 0, NULL);
}
