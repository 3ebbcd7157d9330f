/* spans.c: spans and their lines. See esdb/telemetry.h. */
#include "libcore/base/spans.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "format/json.h"
#include "format/utf8.h"
#include "libcore/base/error.h"
#include "libcore/base/os.h"
#include "libcore/base/os_telemetry.h"

#define TEXT_MAX 800u /* bytes of a string in a line, which is more than any name needs; the rest is cut off */
#define KEY_MAX 32u

static _Atomic enum { UNKNOWN, OFF, ON } state;
static pthread_once_t once = PTHREAD_ONCE_INIT;
static _Atomic uint64_t next_id;
static uint64_t pid;
static struct esdb_span process = {.op = "process", .detached = true};
static uint64_t process_id;            /* remains the parent of everything after `process` has ended */
static _Thread_local uint64_t current; /* the innermost span of this thread; 0: none */

/* ---- lines ---- */

struct line {
    size_t len;
    char at[ES_TELEMETRY_LINE_MAX];
};

static void put(struct line *l, const char *bytes, size_t len) {
    memcpy(l->at + l->len, bytes, len);
    l->len += len;
}

/* Returns false, leaving the member out, if a value of up to `room` bytes would not fit. */
static bool put_key(struct line *l, const char *key, size_t room) {
    size_t len = strnlen(key, KEY_MAX);
    if (l->len + len + room + sizeof ",\"\":}\n" > sizeof l->at)
        return false;
    put(l, l->len ? ",\"" : "{\"", 2);
    put(l, key, len);
    put(l, "\":", 2);
    return true;
}

static void put_number(struct line *l, const char *key, uint64_t n) {
    char digits[20], *end = digits + sizeof digits, *at = end;
    do
        *--at = (char)('0' + n % 10);
    while (n /= 10);
    if (put_key(l, key, sizeof digits))
        put(l, at, (size_t)(end - at));
}

/* A path need not be UTF-8: ill-formed bytes become U+FFFD. */
static void put_text(struct line *l, const char *key, struct esdb_text text) {
    if (text.len == 0 || !put_key(l, key, TEXT_MAX + sizeof "\"\\u0000\""))
        return;
    put(l, "\"", 1);
    const char *at = text.at, *end = at + text.len;
    char *out = l->at + l->len;
    for (const char *limit = out + TEXT_MAX; at < end && out < limit;) {
        unsigned char c = (unsigned char)*at;
        int n = c < 0x80 ? 1 : fmt_utf8_sequence(at, end);
        if (c >= ' ' && c < 0x80 && c != '"' && c != '\\')
            *out++ = *at;
        else if (n > 0)
            out += fmt_json_escape(at, (size_t)n, out);
        else
            out = mempcpy(out, "\xef\xbf\xbd", 3);
        at += n > 0 ? n : 1;
    }
    l->len = (size_t)(out - l->at);
    put(l, "\"", 1);
}

static void put_string(struct line *l, const char *key, const char *text) {
    put_text(l, key, (struct esdb_text){text, text ? strlen(text) : 0});
}

void es_span_id_text(uint64_t id, char out[ES_SPAN_ID_ROOM]) {
    for (int i = 15; i >= 0; i--, id >>= 4)
        out[i] = "0123456789abcdef"[id & 15];
    out[16] = '\0';
}

/* For a word that needs no escapes. */
static void put_plain(struct line *l, const char *key, const char *word, size_t len) {
    if (!put_key(l, key, len + 2))
        return;
    put(l, "\"", 1);
    put(l, word, len);
    put(l, "\"", 1);
}

static void put_id(struct line *l, const char *key, uint64_t id) {
    char text[ES_SPAN_ID_ROOM];
    es_span_id_text(id, text);
    if (id != 0)
        put_plain(l, key, text, sizeof text - 1);
}

static void begin_line(struct line *l, const char *event, const struct esdb_span *s) {
    l->len = 0;
    put_number(l, "epoch_us", es_clock_us());
    put_plain(l, "event", event, strlen(event));
    put_string(l, "op", s->op);
    put_string(l, "program", program_invocation_short_name);
    put_number(l, "pid", pid);
    put_id(l, "span", s->id);
    put_id(l, "parent", s->parent);
    put_string(l, "store", s->store);
    put_text(l, "stream", s->stream);
    put_text(l, "name", s->name);
}

static void write_line(struct line *l, const struct esdb_field *fields) {
    int saved = errno;
    uint64_t dropped = es_telemetry_dropped();
    for (; fields && fields->key; fields++)
        if (fields->text)
            put_string(l, fields->key, fields->text);
        else
            put_number(l, fields->key, fields->number);
    if (dropped > 0)
        put_number(l, "dropped", dropped);
    put(l, "}\n", 2);
    es_telemetry_write(l->at, l->len);
    errno = saved;
}

/* ---- spans ---- */

static void start(struct esdb_span *s) {
    struct line l;
    s->id = atomic_fetch_add(&next_id, 1);
    if (s->parent == 0)
        s->parent = current ? current : process_id;
    if (!s->detached)
        current = s->id;
    begin_line(&l, "start", s);
    write_line(&l, NULL);
    s->started_us = es_monotonic_us();
}

void esdb_span_start(struct esdb_span *s) {
    if (esdb_telemetry_is_on())
        start(s);
}

/* Begins the last line of a span. */
static void end(struct line *l, struct esdb_span *s, bool failed) {
    uint64_t duration_us = es_monotonic_us() - s->started_us;
    begin_line(l, failed ? "fail" : "end", s);
    put_number(l, "duration_us", duration_us);
    if (!s->detached)
        current = s->parent;
    s->id = 0;
}

int esdb_span_end(struct esdb_span *s, int code, const struct esdb_field *fields) {
    struct line l;
    if (s->id == 0)
        return code;
    end(&l, s, code < 0);
    if (code < 0) {
        put_number(&l, "status", (uint64_t)esdb_exit_status(code));
        put_string(&l, "error", esdb_strerror(code));
    }
    write_line(&l, fields);
    return code;
}

void es_span_exited(struct esdb_span *s, int status, const struct esdb_field *fields) {
    struct line l;
    if (s->id == 0)
        return;
    end(&l, s, status != 0);
    put_number(&l, "status", (uint64_t)status);
    write_line(&l, fields);
}

void esdb_telemetry_note(const struct esdb_span *about, const struct esdb_field *fields) {
    struct line l;
    if (!esdb_telemetry_is_on())
        return;
    struct esdb_span s = *about;
    if (s.parent == 0)
        s.parent = current ? current : process_id;
    begin_line(&l, "note", &s);
    write_line(&l, fields);
}

/* ---- the process ---- */

static void identify(void) {
    uint64_t first;
    pid = (uint64_t)es_pid();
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
        es_notice("warning: ESDB_TRACE: %s: %s", destination, strerror(-rc));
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
