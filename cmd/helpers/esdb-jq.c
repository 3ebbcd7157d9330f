/* esdb-jq: runs a jq program on JSON texts for its only client, libcore/filter/libjq/jq_child.c (protocol: jq_wire.h). It is
 * the only program that links libjq. Nothing here is trusted: libjq aborts when allocation fails, and programs can crash
 * it or loop forever. The process is therefore sandboxed (sandbox.c) before the program is even compiled.
 *
 * Works with jq 1.6 and 1.7.
 */
#include <errno.h>
#include <jq.h>
#include <malloc.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#include "cmd/helpers/sandbox.h"
#include "cmd/helpers/socket.h"
#include "libcore/filter/libjq/jq_wire.h"

#define COMPILE_MS 5000u /* processor time that a program may take to compile */

/* A growable buffer. */
struct bytes {
    char *at;
    size_t len, room;
};

/* The current batch, and the reply under construction. */
static struct es_jq_start start;
static jq_state *jq;
static bool is_identity; /* the program "." is not compiled: libjq takes up to 30 ms for any */
static jv_parser *parser;
static struct bytes input, output;
static uintptr_t heap_begin;
static unsigned char *verdicts;
static uint32_t *output_counts;
static char text[ES_JQ_TEXT_MAX]; /* the first message of the compiler, or of a batch */
static size_t text_len;
static struct es_jq_answer answer;

/* ---- termination ---- */

static void on_timer(int signal_number) {
    (void)signal_number;
    _exit(ES_JQ_EXIT_TIMEOUT);
}

static void on_no_memory(void *unused) {
    (void)unused;
    _exit(ES_JQ_EXIT_MEMORY);
}

/* Terminates the process once it has used this much more processor time. */
static void set_timer(uint64_t ms) {
    struct itimerval t = {.it_value = {.tv_sec = (time_t)(ms / 1000), .tv_usec = (suseconds_t)(ms % 1000 * 1000)}};

    setitimer(ITIMER_PROF, &t, NULL);
}

static void *grow(void *at, size_t size) {
    void *p = realloc(at, size ? size : 1);

    if (!p)
        _exit(ES_JQ_EXIT_MEMORY);
    return p;
}

static char *reserve(struct bytes *b, size_t more) {
    if (b->room - b->len < more) {
        while (b->room - b->len < more)
            b->room = b->room ? b->room * 2 : 64u << 10;
        b->at = grow(b->at, b->room);
    }
    return b->at + b->len;
}

/* ---- the socket ---- */

static void reply(uint32_t kind) {
    if (answer.failed == 0) /* the largest buffers are outside the heap */
        answer.memory_kib = (uint32_t)(((uintptr_t)sbrk(0) - heap_begin + input.room + output.room) >> 10);
    answer.kind = kind;
    answer.failure_len = (uint32_t)text_len;
    socket_put(&answer, sizeof answer);
    if (start.mode == ES_JQ_TRANSFORM)
        socket_put(output_counts, answer.count * sizeof *output_counts);
    socket_put(verdicts, answer.count);
    socket_put(text, text_len);
    socket_put(output.at, answer.output_len);
}

static void refuse(uint32_t kind) {
    answer = (struct es_jq_answer){0};
    reply(kind);
    _exit(0);
}

/* ---- messages ---- */

/* Stores a message as one line, truncated at a character boundary. */
static void set_text(const char *at, size_t len) {
    text_len = len < sizeof text ? len : sizeof text;
    if (text_len < len)
        while (text_len > 0 && ((unsigned char)at[text_len] & 0xc0) == 0x80)
            text_len--;
    memcpy(text, at, text_len);
    for (size_t i = 0; i < text_len; i++)
        if ((unsigned char)text[i] < ' ')
            text[i] = ' ';
}

static void set_string(const char *message) {
    set_text(message, strlen(message));
}

/* Consumes the argument of error(): a string is the message, anything else is shown as JSON. */
static void set_message(jv message) {
    if (jv_get_kind(message) != JV_KIND_STRING)
        message = jv_dump_string(message, 0);
    if (strcmp(jv_string_value(message), "break") == 0)
        set_string("No more inputs"); /* as versions after 1.6 say */
    else
        set_text(jv_string_value(message), (size_t)jv_string_length_bytes(jv_copy(message)));
    jv_free(message);
}

/* The compiler's first message, without the hints for users of jq's command line:
 * "jq: error: syntax error, unexpected '|' (Unix shell quoting issues?) at <top-level>, line 1:\n.a ||" */
static void on_compile_error(void *unused, jv message) {
    static const char prefix[] = "jq: error: ", shell[] = " (Unix shell quoting issues?)",
                      place[] = " at <top-level>, ";
    char one[ES_JQ_TEXT_MAX], *at;
    int len;

    (void)unused;
    if (jv_get_kind(message) != JV_KIND_STRING)
        message = jv_dump_string(message, 0);
    at = strstr(jv_string_value(message), prefix);
    len = snprintf(one, sizeof one, "%s",
                   at == jv_string_value(message) ? at + strlen(prefix) : jv_string_value(message));
    jv_free(message);
    if (text_len > 0 || len < 0)
        return;
    if ((at = strstr(one, shell)))
        memmove(at, at + strlen(shell), strlen(at + strlen(shell)) + 1);
    if ((at = strstr(one, place))) {
        memcpy(at, ", ", 2);
        memmove(at + 2, at + strlen(place), strlen(at + strlen(place)) + 1);
    }
    len = (int)strlen(one);
    while (len > 0 && (one[len - 1] == '\n' || one[len - 1] == ':' || one[len - 1] == ' '))
        len--;
    set_text(one, (size_t)len);
}

/* ---- one input ---- */

/* libjq's message quotes the text up to a NUL, whatever length it is given. Without one, it could read past the buffer. */
static jv parse_with_message(const char *line, size_t len) {
    char *terminated = grow(NULL, len + 1);

    memcpy(terminated, line, len);
    terminated[len] = '\0';
    jv value = jv_parse_sized(terminated, (int)len);

    free(terminated);
    return value;
}

/* Parses a line. Returns an invalid value with a message if libjq cannot, as when it is nested too deeply. */
static jv parse(const char *line, size_t len) {
    jv value;

    if (len > 0 && (*line == '{' || *line == '[')) {
        jv_parser_set_buf(parser, line, (int)len, 1);
        value = jv_parser_next(parser);
        if (jv_is_valid(value) && jv_parser_remaining(parser) == 0)
            return value;
        jv_free(value);
        jv_parser_free(parser);
        parser = jv_parser_new(0);
    }
    value = parse_with_message(line, len);
    if (jv_is_valid(value) || jv_invalid_has_msg(jv_copy(value)))
        return value;
    jv_free(value);
    return jv_invalid_with_msg(jv_string("not a JSON text"));
}

/* Handles the end of the output. NULL: the program finished; otherwise its error becomes the message. */
static bool failed(jv last) {
    if (jq_halted(jq)) {
        jv_free(last);
        if (answer.failed == 0)
            set_string("halt is not available here");
        return true;
    }
    if (!jv_invalid_has_msg(jv_copy(last))) {
        jv_free(last);
        return false;
    }
    last = jv_invalid_get_msg(last);
    if (answer.failed == 0)
        set_message(last);
    else
        jv_free(last);
    return true;
}

/* Selecting: the first value that is neither false nor null decides. */
static unsigned char select_one(jv value) {
    jv v;

    jq_start(jq, value, 0);
    while (jv_is_valid(v = jq_next(jq))) {
        jv_kind kind = jv_get_kind(v);

        jv_free(v);
        if (kind != JV_KIND_FALSE && kind != JV_KIND_NULL)
            return 1;
    }
    return failed(v) ? 2 : 0;
}

/* Consumes a value. */
static void add_output(jv v, uint32_t *count) {
    jv line = jv_dump_string(v, 0);
    size_t len = (size_t)jv_string_length_bytes(jv_copy(line));

    if (len + 1 > ES_JQ_OUTPUT_MAX - output.len) {
        text_len = 0;
        refuse(ES_JQ_TOO_LARGE);
    }
    char *at = reserve(&output, len + 1);
    memcpy(at, jv_string_value(line), len);
    at[len] = '\n';
    output.len += len + 1;
    (*count)++;
    jv_free(line);
}

static unsigned char transform_one(jv value, uint32_t *count) {
    jv v;

    if (is_identity) {
        add_output(value, count);
        return 1;
    }
    jq_start(jq, value, 0);
    while (jv_is_valid(v = jq_next(jq)))
        add_output(v, count);
    return failed(v) ? 2 : 1;
}

static unsigned char do_one(const char *line, size_t len, uint32_t i) {
    jv value = parse(line, len);

    if (start.mode == ES_JQ_TRANSFORM)
        output_counts[i] = 0;
    if (!jv_is_valid(value)) {
        failed(value);
        /* "Exceeds depth limit for parsing at line 1, column 600 (while parsing '...all of it...')" */
        char *all = memmem(text, text_len, " (while parsing", strlen(" (while parsing"));
        if (all)
            text_len = (size_t)(all - text);
        return 2;
    }
    return start.mode == ES_JQ_TRANSFORM ? transform_one(value, &output_counts[i]) : select_one(value);
}

/* ---- batches ---- */

static void do_batch(const char *lines, const struct es_jq_batch *batch) {
    const char *at = lines, *end = lines + batch->len;

    answer = (struct es_jq_answer){.count = batch->count};
    text_len = output.len = 0;
    for (uint32_t i = 0; i < batch->count; i++) {
        const char *newline = at < end ? memchr(at, '\n', (size_t)(end - at)) : NULL;

        if (!newline)
            _exit(ES_JQ_EXIT_PROTOCOL);
        verdicts[i] = do_one(at, (size_t)(newline - at), i);
        if (verdicts[i] == 2 && answer.failed++ == 0)
            answer.first_failed = i;
        at = newline + 1;
    }
    if (!is_identity)
        jq_start(jq, jv_null(), 0); /* frees what is left of the last input: the next batch may have another user */
    answer.output_len = (uint32_t)output.len;
    reply(ES_JQ_RESULTS);
}

static void serve(void) {
    uint32_t room = 0;

    for (;;) {
        struct es_jq_batch batch;

        socket_get(&batch, sizeof batch);
        if (batch.len > ES_JQ_BATCH_MAX || batch.count > ES_JQ_COUNT_MAX)
            _exit(ES_JQ_EXIT_PROTOCOL);
        socket_get(reserve(&input, batch.len), batch.len);
        if (batch.count > room) {
            room = batch.count;
            verdicts = grow(verdicts, room);
            output_counts = grow(output_counts, room * sizeof *output_counts);
        }
        set_timer(start.timeout_ms + (uint64_t)start.timeout_more * (batch.len >> 20));
        do_batch(input.at, &batch);
    }
}

/* ---- starting ---- */

static jv next_input(jq_state *state, void *unused) {
    (void)state;
    (void)unused;
    return jv_invalid(); /* "No more inputs" */
}

static char *get_text(uint32_t len) {
    char *at = grow(NULL, (size_t)len + 1);

    socket_get(at, len);
    at[len] = '\0';
    return at;
}

static void compile(const char *program, const char *arguments) {
    jv named = start.arguments_len > 0 ? jv_parse_sized(arguments, (int)start.arguments_len) : jv_object();

    jq = jq_init();
    parser = jv_parser_new(0);
    if (!jq || !parser)
        _exit(ES_JQ_EXIT_MEMORY);
    jq_set_nomem_handler(jq, on_no_memory, NULL); /* jq_next() installs it in place of main's */
    jq_set_error_cb(jq, on_compile_error, NULL);
    jq_set_input_cb(jq, next_input, NULL);
    jq_set_attr(jq, jv_string("JQ_LIBRARY_PATH"), jv_array());
    if (jv_get_kind(named) != JV_KIND_OBJECT) {
        set_string("the arguments are no JSON object");
        refuse(ES_JQ_REFUSED);
    }
    if (strlen(program) != start.program_len) {
        set_string("the program holds a NUL character");
        refuse(ES_JQ_REFUSED);
    }
    is_identity = start.mode == ES_JQ_TRANSFORM && strcmp(program, ".") == 0;
    if (!is_identity && !jq_compile_args(jq, program, named)) {
        if (text_len == 0)
            set_string("it does not compile");
        refuse(ES_JQ_REFUSED);
    }
    text_len = 0; /* warnings */
}

int main(void) {
    struct sigaction timer = {.sa_handler = on_timer};
    char *zone[] = {getenv("TZ") ? getenv("TZ") - strlen("TZ=") : NULL, NULL};
    char *program, *arguments;
    const char *what;

    heap_begin = (uintptr_t)sbrk(0);
    socket_check("esdb-jq");
    if (!sandbox_begin())
        return ES_JQ_EXIT_PROTOCOL;
    socket_get(&start, sizeof start);
    if (start.magic != ES_JQ_MAGIC || start.version != ES_JQ_VERSION || start.mode > ES_JQ_TRANSFORM ||
        start.program_len > ES_JQ_PROGRAM_MAX || start.arguments_len > ES_JQ_ARGUMENTS_MAX)
        return ES_JQ_EXIT_PROTOCOL;
    if (!sandbox_parent_lives(start.parent))
        return 0;
    sigaction(SIGPROF, &timer, NULL);
    environ = zone;
    if (zone[0])
        tzset(); /* load the time zone while files can still be read; libc caches it as long as TZ is unchanged */
    mallopt(M_TRIM_THRESHOLD, 64 << 20); /* reuse freed memory across batches */
    mallopt(M_MMAP_THRESHOLD, 32 << 20);
    jv_nomem_handler(on_no_memory, NULL);
    what = sandbox_enter(start.memory_max);
    if (what) {
        int len = snprintf(text, sizeof text, "%s: %s", what, strerror(errno));
        text_len = len < 0 ? 0 : (size_t)len;
        refuse(ES_JQ_NO_SANDBOX);
    }
    set_timer(COMPILE_MS);
    program = get_text(start.program_len);
    arguments = get_text(start.arguments_len);
    compile(program, arguments);
    answer = (struct es_jq_answer){0};
    reply(ES_JQ_READY);
    serve();
}
