/* jq_child.c: see jq_child.h; jq_wire.h has the messages. */
#include "libcore/filter/libjq/jq_child.h"
#include "libcore/base/field_names.h"
#include "libcore/filter/native/json_value.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "format/text/compare.h"
#include "libcore/base/error.h"
#include "libcore/base/helper.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/status.h"
#include "libcore/filter/libjq/jq_idle.h"
#include "libcore/filter/libjq/jq_source.h"
#include "libcore/filter/libjq/jq_wire.h"
#include "libcore/filter/syntax/jq_arguments.h"
#include "libcore/os/calls.h"
#include "libcore/os/child.h"
#include "libcore/os/read_budget.h"

#define HELPER "esdb-jq"
#define HELPERS_MAX 2u
#define SLOTS (ES_JQ_IN_FLIGHT + 1) /* one more for the results that the caller is still using */
#define IDLE_KIB_MAX (16u << 10)    /* a helper that has grown larger is not kept */
#define SLICE_MS 100
#define ENDING_MS 1000 /* how long a helper may take to exit after closing its socket */

/* A batch, which is sent to and answered by a single helper. */
struct slot {
    unsigned helper;
    bool done;
    uint32_t reports; /* how often the helper has said WORKING */
    struct es_jq_batch batch;
    struct es_buffer lines, body; /* body: the data after the answer's header */
    struct es_jq_answer answer;
};

struct helper {
    struct es_process process;
    bool ready;         /* READY was received */
    uint64_t next;      /* the batch to send next; its own batches are those whose slot refers to it */
    size_t sent;        /* sent bytes of that batch or, before `greeted`, of the start message */
    bool greeted;       /* the start message was sent */
    uint64_t answering; /* the batch whose answer comes next */
    size_t got;         /* received bytes of that answer, header and body */
    struct es_jq_answer answer;
};

struct es_jq {
    struct es_jq_options options;
    char path[4096];           /* of the helper; empty until one is started */
    struct es_buffer greeting; /* start message, program, arguments */
    struct es_buffer key;      /* for jq_idle.h */
    struct helper helper[HELPERS_MAX];
    unsigned helpers, helpers_max; /* number running, and maximum */
    struct slot slot[SLOTS];       /* batch n is in slot[n % SLOTS] */
    uint64_t first, end;           /* batches in progress: first .. end - 1 */
    struct es_buffer text;         /* text of a READY or REFUSED */
    int failed;                    /* the code of the first error */
    bool has_faulted;              /* that error is a fault of libjq on an input */
};

/* ---- termination of helpers ---- */

/* After the first error, all helpers are killed immediately, since they may be busy or compromised. */
static int fail(struct es_jq *jq, int code) {
    jq->failed = code;
    for (unsigned i = 0; i < jq->helpers; i++)
        es_process_release(&jq->helper[i].process);
    return code;
}

static int fail_timeout(struct es_jq *jq, const struct helper *h, struct esdb_error *err) {
    if (!h->ready)
        return es_fail(err, ESDB_EUSAGE, "jq took more than 5 s of processor time to compile the program");
    const char *option = jq->options.timeout_option;
    return es_fail(err, ESDB_EUSAGE, "the jq program took more than %u ms of processor time for one event%s%s%s",
                   jq->options.timeout_ms, option ? " (" : "", option ? option : "", option ? ")" : "");
}

/* A helper has closed its socket. Its exit status tells what happened. */
static int fail_ended(struct es_jq *jq, struct helper *h, struct esdb_error *err) {
    int status;
    const char *doing = h->ready ? "running" : "compiling";
    es_close(&h->process.fd);
    int rc = es_process_wait(&h->process, ENDING_MS, &status);
    if (rc < 0)
        return es_fail(err, ESDB_EUNAVAILABLE, "the helper %s ended while %s the jq program", HELPER, doing);
    if (WIFEXITED(status)) {
        switch (WEXITSTATUS(status)) {
        case ES_JQ_EXIT_TIMEOUT:
            return fail_timeout(jq, h, err);
        case ES_JQ_EXIT_MEMORY:
            return es_fail(err, ESDB_EUSAGE, "the jq program used more than %zu MiB of memory",
                           jq->options.memory_max >> 20);
        case ES_JQ_EXIT_PROTOCOL:
            return es_fail(err, ESDB_EUSAGE, "%s is from another release", jq->path);
        case ES_EXIT_NO_COMMAND:
            return es_fail(err, ESDB_EUSAGE, "%s cannot be started: is libjq installed?", jq->path);
        default:
            return es_fail(err, ESDB_EUNAVAILABLE, "the helper %s ended with status %d while %s the jq program", HELPER,
                           WEXITSTATUS(status), doing);
        }
    }
    switch (WTERMSIG(status)) {
    case SIGSYS:
        return es_fail(err, ESDB_EDENIED, "jq was killed: the program made it use a forbidden system call");
    case SIGSEGV:
    case SIGBUS:
    case SIGABRT:
    case SIGILL:
    case SIGFPE:
        jq->has_faulted = h->ready;
        return es_fail(err, ESDB_EUSAGE, "jq crashed while %s the program (signal %d)", doing, WTERMSIG(status));
    default:
        return es_fail(err, ESDB_EUNAVAILABLE, "the helper %s was killed (signal %d) while %s the jq program", HELPER,
                       WTERMSIG(status), doing);
    }
}

static int fail_nonsense(struct esdb_error *err) {
    return es_fail(err, ESDB_EDENIED, "the helper %s sent an invalid response and was stopped", HELPER);
}

/* ---- sending ---- */

/* Advances *n to the next batch in progress that belongs to the helper, and returns it; NULL: none. */
static struct slot *own_batch(struct es_jq *jq, const struct helper *h, uint64_t *n) {
    unsigned self = (unsigned)(h - jq->helper);
    if (*n < jq->first)
        *n = jq->first;
    for (; *n < jq->end; ++*n)
        if (jq->slot[*n % SLOTS].helper == self)
            return &jq->slot[*n % SLOTS];
    return NULL;
}

/* Sends what the socket accepts. Returns 0 or -errno; *more: there is more to send. */
static int push(struct es_jq *jq, struct helper *h, bool *more) {
    *more = false;
    for (;;) {
        struct slot *s = NULL;
        struct iovec parts[2];
        int count = 0;
        size_t whole = jq->greeting.len, skip = h->sent;
        if (!h->greeted) {
            parts[count++] = (struct iovec){jq->greeting.at + skip, whole - skip};
        } else {
            s = own_batch(jq, h, &h->next);
            if (!s)
                return 0;
            whole = sizeof s->batch + s->lines.len;
            if (skip < sizeof s->batch)
                parts[count++] = (struct iovec){(char *)&s->batch + skip, sizeof s->batch - skip};
            skip = skip > sizeof s->batch ? skip - sizeof s->batch : 0;
            parts[count++] = (struct iovec){s->lines.at + skip, s->lines.len - skip};
        }
        ssize_t n = es_socket_send(h->process.fd, parts, count);
        if (n == -EAGAIN) {
            *more = true;
            return 0;
        }
        if (n < 0)
            return (int)n;
        h->sent += (size_t)n;
        if (h->sent < whole)
            continue;
        h->sent = 0;
        if (h->greeted)
            h->next++;
        h->greeted = true;
    }
}

/* ---- receiving ---- */

static size_t body_len(const struct es_jq *jq, const struct es_jq_answer *a) {
    size_t each = jq->options.transform ? 1 + sizeof(uint32_t) : 1;
    return a->count * each + a->failure_len + a->output_len;
}

/* Returns whether the helper may send this answer now. */
static bool expected(struct es_jq *jq, struct helper *h) {
    const struct es_jq_answer *a = &h->answer;
    const uint64_t texts = jq->options.reports_mixed_types ? a->count : a->failed;
    uint64_t text_max = h->ready ? texts * (ES_JQ_TEXT_MAX + 1) : ES_JQ_TEXT_MAX;
    if (a->failure_len > text_max || a->output_len > (jq->options.transform ? ES_JQ_OUTPUT_MAX : 0))
        return false;
    if (!h->ready)
        return (a->kind == ES_JQ_READY || a->kind == ES_JQ_REFUSED || a->kind == ES_JQ_NO_SANDBOX) && a->count == 0 &&
               a->output_len == 0;
    struct slot *s = own_batch(jq, h, &h->answering);
    if (!s || h->answering >= h->next)
        return false;
    if (a->kind == ES_JQ_WORKING) /* a batch has fewer inputs than bytes, so the wait stays bounded */
        return body_len(jq, a) == 0 && s->reports < s->batch.len;
    if (a->kind != ES_JQ_RESULTS && a->kind != ES_JQ_TOO_LARGE)
        return false;
    return a->count == (a->kind == ES_JQ_RESULTS ? s->batch.count : 0) && a->failed <= a->count &&
           (a->failed == 0 || a->first_failed < a->count);
}

/* Returns whether the bytes are exactly `count` lines without control characters. */
static bool are_lines(const unsigned char *at, uint32_t len, uint64_t count) {
    uint64_t found = 0;
    for (uint32_t i = 0; i < len; i++) {
        if (at[i] >= ' ')
            continue;
        if (at[i] != '\n')
            return false;
        found++;
    }
    return found == count && (len == 0 || at[len - 1] == '\n');
}

/* The helper runs untrusted code, so verdicts, counts and texts are validated before use. */
static bool plausible(const struct es_jq *jq, const struct slot *s) {
    const struct es_jq_answer *a = &s->answer;
    const unsigned char *at = s->body.at;
    uint64_t lines = 0;
    const unsigned marks = (jq->options.reports_mixed_types ? ES_JQ_HAS_MIXED_TYPES : 0) |
                           (jq->options.marks_native ? ES_JQ_IS_NATIVE : 0);
    uint32_t failed = 0, mixed = 0;
    for (uint32_t i = 0; jq->options.transform && i < a->count; i++, at += sizeof(uint32_t)) {
        uint32_t n;
        memcpy(&n, at, sizeof n);
        lines += n;
    }
    for (uint32_t i = 0; i < a->count; i++) {
        const unsigned verdict = at[i] & ~marks;
        if ((verdict > ES_JQ_YES && at[i] != ES_JQ_FAILED) || (jq->options.transform && verdict == ES_JQ_NO))
            return false;
        mixed += (at[i] & ES_JQ_HAS_MIXED_TYPES) != 0;
        failed += at[i] == ES_JQ_FAILED;
    }
    if (failed != a->failed || (failed > 0 && at[a->first_failed] != ES_JQ_FAILED))
        return false;
    at += a->count;
    return are_lines(at, a->failure_len, failed + mixed) && are_lines(at + a->failure_len, a->output_len, lines);
}

/* jq takes a field without its dot for a function, and its message then begins like "data/0". */
static int refuse_program(struct esdb_text why, struct esdb_error *err) {
    const char *slash = why.len > 0 ? memchr(why.at, '/', why.len) : NULL;
    struct esdb_text name = {why.at, slash ? (size_t)(slash - why.at) : 0};
    const char *full_name = es_field_for_short_name(name);
    enum es_field field = es_field_by_name(full_name ? fmt_text(full_name) : name);
    if (field == ES_FIELDS)
        return es_fail(err, ESDB_EUSAGE, "jq: %.*s", (int)why.len, why.at);
    return es_fail(err, ESDB_EUSAGE, "jq: %.*s; in jq, write the field as .%s", (int)why.len, why.at,
                   es_field_name(field).at);
}

static int take_greeting(struct es_jq *jq, struct helper *h, struct esdb_error *err) {
    int len = (int)h->answer.failure_len;
    const char *text = (const char *)jq->text.at;
    switch (h->answer.kind) {
    case ES_JQ_READY:
        h->ready = true;
        return 0;
    case ES_JQ_REFUSED:
        return refuse_program((struct esdb_text){text, h->answer.failure_len}, err);
    default:
        return es_fail(err, -ENOSYS, "jq programs cannot be sandboxed on this system, so they are not run (%.*s)", len,
                       text);
    }
}

static int take_answer(struct es_jq *jq, struct helper *h, struct slot *s, struct esdb_error *err) {
    h->got = 0;
    if (!h->ready)
        return take_greeting(jq, h, err);
    if (h->answer.kind == ES_JQ_WORKING) {
        s->reports++;
        return 0;
    }
    if (h->answer.kind == ES_JQ_TOO_LARGE)
        return es_fail(err, ESDB_EUSAGE, "the jq program produced more than %u MiB of output for a batch of events",
                       ES_JQ_OUTPUT_MAX >> 20);
    s->answer = h->answer;
    s->body.len = body_len(jq, &h->answer);
    if (!plausible(jq, s))
        return fail_nonsense(err);
    s->done = true;
    h->answering++;
    return 0;
}

/* Receives available data. Returns 0 or a code; *some: an answer is complete. */
static int pull(struct es_jq *jq, struct helper *h, bool *some, struct esdb_error *err) {
    for (;;) {
        struct es_jq_answer *a = &h->answer;
        struct slot *s = h->ready ? own_batch(jq, h, &h->answering) : NULL;
        struct es_buffer *body = s ? &s->body : &jq->text;
        unsigned char *at = (unsigned char *)a + h->got;
        size_t want = sizeof *a - h->got;
        if (h->got >= sizeof *a) {
            at = body->at + (h->got - sizeof *a);
            want = sizeof *a + body_len(jq, a) - h->got;
        }
        ssize_t n = es_socket_receive(h->process.fd, at, want);
        if (n == -EAGAIN)
            return 0;
        if (n <= 0)
            return fail_ended(jq, h, err);
        h->got += (size_t)n;
        if (h->got == sizeof *a) {
            if (!expected(jq, h))
                return fail_nonsense(err);
            body->len = 0;
            if (es_buffer_reserve(body, body_len(jq, a) + 1) < 0)
                return es_fail(err, -ENOMEM, "the answer of a jq program");
        }
        if (h->got >= sizeof *a && h->got == sizeof *a + body_len(jq, a)) {
            int rc = take_answer(jq, h, s, err);
            if (rc < 0)
                return rc;
            *some = true;
        }
    }
}

/* ---- both ways ---- */

/* Serves all helpers once. Sets the poll events to wait for. */
static int pump(struct es_jq *jq, struct pollfd *fds, bool *some, struct esdb_error *err) {
    *some = false;
    for (unsigned i = 0; i < jq->helpers; i++) {
        struct helper *h = &jq->helper[i];
        bool more;
        int rc = pull(jq, h, some, err);
        if (rc < 0)
            return fail(jq, rc);
        rc = push(jq, h, &more);
        if (rc == -EPIPE || rc == -ECONNRESET) { /* its last message may contain the reason */
            rc = pull(jq, h, some, err);
            return fail(jq, rc < 0 ? rc : fail_ended(jq, h, err));
        }
        if (rc < 0)
            return fail(jq, es_fail(err, rc, "sending events to the helper %s", HELPER));
        fds[i] = (struct pollfd){.fd = h->process.fd, .events = more ? POLLIN | POLLOUT : POLLIN};
    }
    return 0;
}

/* Runs until a greeting (s == NULL) or the results of a batch have arrived. Time is measured in slices, so that helpers
 * are not blamed if this process was stopped or suspended. */
static int wait_for(struct es_jq *jq, const struct slot *s, struct esdb_error *err) {
    uint32_t waited = 0;
    for (;;) {
        struct pollfd fds[HELPERS_MAX];
        bool some;
        int rc = pump(jq, fds, &some, err);
        if (rc < 0)
            return rc;
        if (s ? s->done : jq->helper[0].ready)
            return 0;
        if (some)
            waited = 0;
        else if (waited >= jq->options.wait_ms)
            return fail(jq, es_fail(err, ESDB_EUNAVAILABLE, "the helper %s did not respond for %u ms", HELPER,
                                    jq->options.wait_ms));
        uint32_t left = jq->options.wait_ms - waited;
        int slice = left < SLICE_MS ? (int)left : SLICE_MS;
        rc = es_poll(fds, jq->helpers, slice);
        if (rc < 0 && rc != -EINTR)
            return fail(jq, es_fail(err, rc, "waiting for the helper %s", HELPER));
        if (rc == 0)
            waited += (uint32_t)(slice > 0 ? slice : 1);
    }
}

/* ---- open, close ---- */

static enum es_jq_mode mode_of(const struct es_jq_options *o) {
    if (!o->transform)
        return ES_JQ_SELECT;
    return o->reduces ? ES_JQ_REDUCE : ES_JQ_TRANSFORM;
}

static uint32_t flags_of(const struct es_jq_options *o) {
    return (o->is_pure ? ES_JQ_IS_PURE : 0) | (o->times_batch ? ES_JQ_TIMES_BATCH : 0) |
           (o->searches.at ? ES_JQ_SEARCHES : 0) | (o->compiles_late ? ES_JQ_COMPILES_LATE : 0) |
           (o->reports_mixed_types ? ES_JQ_REPORTS_MIXED_TYPES : 0) | (o->marks_native ? ES_JQ_MARKS_NATIVE : 0);
}

static int make_greeting(struct es_jq *jq, struct esdb_text program, struct esdb_error *err) {
    const struct es_jq_options *o = &jq->options;
    assert(!o->searches.at || (!o->arguments.at && o->guard_len == 0));
    struct esdb_text arguments = o->arguments.at ? o->arguments : o->searches;
    struct es_jq_start start = {.magic = ES_JQ_MAGIC,
                                .version = ES_JQ_VERSION,
                                .mode = mode_of(o),
                                .flags = flags_of(o),
                                .guard_len = o->guard_len,
                                .timeout_ms = o->timeout_ms,
                                .timeout_more = o->timeout_ms / 5,
                                .parent = (uint32_t)es_pid(),
                                .memory_max = o->memory_max,
                                .program_len = (uint32_t)program.len,
                                .arguments_len = (uint32_t)arguments.len};
    if (program.len > ES_JQ_PROGRAM_MAX || arguments.len > ES_JQ_ARGUMENTS_MAX)
        return es_fail(err, ESDB_EUSAGE, "the jq program is larger than %u KiB, or its arguments than %u MiB",
                       ES_JQ_PROGRAM_MAX >> 10, ES_JQ_ARGUMENTS_MAX >> 20);
    es_buffer_add(&jq->greeting, &start, sizeof start);
    es_buffer_add_text(&jq->greeting, program);
    es_buffer_add_text(&jq->greeting, arguments);
    return jq->greeting.failed ? es_fail(err, -ENOMEM, "a jq program") : 0;
}

static int start_helper(struct es_jq *jq, struct esdb_error *err) {
    struct helper *h = &jq->helper[jq->helpers];
    *h = (struct helper){.process = {.fd = -1, .pidfd = -1}, .next = jq->end, .answering = jq->end};
    int rc = jq->path[0] ? 0 : es_find_helper(HELPER, "jq programs need", jq->path, sizeof jq->path, err);
    if (rc < 0)
        return rc;
    rc = es_process_start(jq->path, &h->process);
    if (rc < 0)
        return es_fail(err, rc, "starting %s", jq->path);
    jq->helpers++;
    return 0;
}

/* The key is all that a helper is told when it starts. */
static bool take_idle_helper(struct es_jq *jq) {
    const char *zone = getenv("TZ");
    struct helper *h = &jq->helper[0];
    es_buffer_add_text(&jq->key, es_buffer_text(&jq->greeting));
    if (zone)
        es_buffer_add(&jq->key, zone, strlen(zone) + 1);
    if (jq->key.failed || !es_jq_idle_take(es_buffer_text(&jq->key), &h->process))
        return false;
    h->greeted = h->ready = true;
    jq->helpers = 1;
    return true;
}

static int get_first_helper(struct es_jq *jq, struct esdb_error *err) {
    if (jq->options.stays_compiled && take_idle_helper(jq))
        return 0;
    int rc = start_helper(jq, err);
    return rc < 0 ? rc : wait_for(jq, NULL, err);
}

/* An answer that is still on its way would go to the next user. */
static bool can_stay(const struct es_jq *jq, const struct helper *h) {
    if (!jq->options.stays_compiled || jq->failed || jq->key.failed || !h->ready)
        return false;
    return es_jq_in_flight(jq) == 0 && h->got == 0 && h->answer.failed == 0 && h->answer.memory_kib <= IDLE_KIB_MAX;
}

static void set_options(struct es_jq *jq, const struct es_jq_options *o) {
    struct es_jq_options *to = &jq->options;
    if (o)
        *to = *o;
    if (to->timeout_ms == 0)
        to->timeout_ms = 1000;
    if (to->wait_ms == 0 && ckd_mul(&to->wait_ms, to->timeout_ms, 20))
        to->wait_ms = UINT32_MAX;
    if (to->wait_ms < 10000 && (!o || o->wait_ms == 0))
        to->wait_ms = 10000;
    if (to->memory_max == 0)
        to->memory_max = (size_t)1 << 30;
    jq->helpers_max = to->helpers ? to->helpers : HELPERS_MAX;
    if (jq->helpers_max > HELPERS_MAX)
        jq->helpers_max = HELPERS_MAX;
}

static int open_program(struct esdb_text program, const struct es_jq_options *o, struct es_jq **out,
                        struct esdb_error *err) {
    struct es_jq *jq = calloc(1, sizeof *jq);
    if (!jq)
        return es_fail(err, -ENOMEM, "a jq program");
    set_options(jq, o);
    struct es_buffer source = {0};
    size_t guard_len = jq->options.guard_len;
    assert(guard_len <= program.len);
    es_jq_source_add(&source, (struct esdb_text){program.at, guard_len});
    jq->options.guard_len = (uint32_t)source.len; /* the helper cuts the source, which may be longer than the program */
    es_jq_source_add(&source, (struct esdb_text){program.at + guard_len, program.len - guard_len});
    int rc = source.failed ? es_fail(err, -ENOMEM, "a jq program") : make_greeting(jq, es_buffer_text(&source), err);
    es_buffer_release(&source);
    if (rc == 0)
        rc = get_first_helper(jq, err);
    if (rc < 0) {
        es_jq_close(jq);
        return rc;
    }
    jq->options.arguments = jq->options.searches = (struct esdb_text){NULL, 0}; /* they still belong to the caller */
    *out = jq;
    return 0;
}

/* libjq quotes the line that it refuses. If that begins with the definitions of arguments, the user's own text is compiled
 * alone, so that the message and its columns refer to what the user wrote. */
static void refuse_own_text(struct esdb_text program, const struct es_jq_options *o, struct esdb_error *err) {
    struct es_buffer variables = {0};
    struct es_jq *jq = NULL;
    if (o && o->arguments.at && fmt_text_ends(o->arguments, "}"))
        es_buffer_add(&variables, o->arguments.at, o->arguments.len - 1);
    else
        es_put_object(&variables, NULL);
    struct esdb_text own = es_jq_own_text(program, &variables);
    es_put_end(&variables);
    struct es_jq_options alone = {.arguments = es_buffer_text(&variables), .helpers = 1};
    if (own.len < program.len && es_buffer_check(&variables) == 0 && open_program(own, &alone, &jq, err) == 0)
        es_jq_close(jq);
    es_buffer_release(&variables);
}

int es_jq_open(struct esdb_text program, const struct es_jq_options *o, struct es_jq **out, struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = open_program(program, o, out, &why);
    if (rc == ESDB_EUSAGE)
        refuse_own_text(program, o, err);
    return es_pass_on(err, rc, &why);
}

void es_jq_close(struct es_jq *jq) {
    if (!jq)
        return;
    if (can_stay(jq, &jq->helper[0]))
        es_jq_idle_offer(&jq->key, &jq->helper[0].process);
    for (unsigned i = 0; i < jq->helpers; i++)
        es_process_release(&jq->helper[i].process);
    for (unsigned i = 0; i < SLOTS; i++) {
        es_buffer_release(&jq->slot[i].lines);
        es_buffer_release(&jq->slot[i].body);
    }
    es_buffer_release(&jq->greeting);
    es_buffer_release(&jq->key);
    es_buffer_release(&jq->text);
    free(jq);
}

/* ---- batches ---- */

unsigned es_jq_in_flight(const struct es_jq *jq) {
    return (unsigned)(jq->end - jq->first);
}

bool es_jq_has_faulted(const struct es_jq *jq) {
    return jq->has_faulted;
}

unsigned es_jq_room(const struct es_jq *jq) {
    return jq->failed ? 0 : ES_JQ_IN_FLIGHT - es_jq_in_flight(jq);
}

/* Returns the least busy helper, or starts another one if all are busy and the limit allows it. */
static unsigned choose_helper(struct es_jq *jq) {
    unsigned load[HELPERS_MAX] = {0}, best = 0;
    for (uint64_t n = jq->first; n < jq->end; n++)
        if (!jq->slot[n % SLOTS].done)
            load[jq->slot[n % SLOTS].helper]++;
    for (unsigned i = 1; i < jq->helpers; i++)
        if (load[i] < load[best])
            best = i;
    if (load[best] == 0 || jq->helpers == jq->helpers_max)
        return best;
    const bool may_start = jq->options.helpers > 0 || es_read_budget(1, false).has_spare_core;
    if (may_start && start_helper(jq, NULL) == 0)
        return jq->helpers - 1;
    jq->helpers_max = jq->helpers; /* no resources for another process: continue with one */
    return best;
}

int es_jq_send(struct es_jq *jq, struct es_buffer *lines, uint32_t count, struct esdb_error *err) {
    struct pollfd fds[HELPERS_MAX];
    bool some;
    if (jq->failed)
        return es_fail(err, jq->failed, "the jq program has already failed");
    if (es_jq_room(jq) == 0)
        return -EAGAIN;
    if (lines->len > ES_JQ_BATCH_MAX || count > ES_JQ_COUNT_MAX)
        return es_fail(err, ESDB_EINVALID, "%u events of %zu bytes exceed the batch limit", count, lines->len);
    unsigned helper = choose_helper(jq);
    struct slot *s = &jq->slot[jq->end % SLOTS];
    struct es_buffer spare = s->lines;
    s->lines = *lines;
    *lines = spare;
    lines->len = 0;
    s->helper = helper;
    s->done = false;
    s->reports = 0;
    s->batch = (struct es_jq_batch){(uint32_t)s->lines.len, count};
    jq->end++;
    return pump(jq, fds, &some, err);
}

int es_jq_receive(struct es_jq *jq, struct es_jq_results *out, struct esdb_error *err) {
    if (jq->failed)
        return es_fail(err, jq->failed, "the jq program has already failed");
    if (jq->first == jq->end)
        return ESDB_END;
    struct slot *s = &jq->slot[jq->first % SLOTS];
    if (!s->done) {
        int rc = wait_for(jq, s, err);
        if (rc < 0)
            return rc;
    }
    const struct es_jq_answer *a = &s->answer;
    const unsigned char *at = s->body.at;
    *out =
        (struct es_jq_results){.count = a->count, .failed = a->failed, .first_failed = a->failed ? a->first_failed : 0};
    if (jq->options.transform) {
        out->output_count = (const uint32_t *)(const void *)at; /* first, for alignment */
        at += a->count * sizeof(uint32_t);
    }
    out->verdict = at;
    at += a->count;
    out->reasons = (struct esdb_text){(const char *)at, a->failure_len};
    out->failure = (struct esdb_text){out->reasons.at, 0};
    if (a->failed > 0)
        out->failure.len = (size_t)((const char *)rawmemchr(at, '\n') - out->failure.at);
    out->output = (struct esdb_text){(const char *)at + a->failure_len, a->output_len};
    jq->first++;
    return 0;
}
