/* append_commands.c: see append_commands.h.
 *
 * Lines that arrive together share a sync: each is appended without waiting, and its answer is held until the frame is durable.
 * Only successes are held, so they belong to consecutive lines. Nothing is held while the tool waits for input. */
#include "cmd/append/append_commands.h"

#include <assert.h>
#include <inttypes.h>
#include <sys/param.h>
#include <unistd.h>

#include "cmd/append/append_remote.h"
#include "format/limits.h"
#include "libcore/base/error.h"
#include "libcore/import/archived_ids.h"
#include "libcore/options/append_command.h"

#define LINE_BYTES_MAX FMT_FRAME_SIZE_MAX
#define READ_BYTES (64u << 10) /* the capacity of a pipe */
#define HELD_MAX 256u          /* a sync costs little beside so many appends */
#define HELD_MS 10             /* where appends are slow, as in a cluster, answers do not wait for all of them */

struct run {
    esdb *db; /* NULL: the store is at an address */
    struct es_append_parser *parser;
    struct es_archived_ids archived;
    struct es_buffer line; /* as far as it has arrived */
    uint64_t line_bytes;   /* including those that were dropped */
    uint64_t answered;     /* lines */
    struct esdb_receipt held[HELD_MAX];
    size_t held_count;
    uint64_t held_since_ms;
    struct es_buffer answers; /* of the held lines */
    int status;
};

static bool applies(const char *option) {
    static const char *const names[] = {"commands", "type",       "metadata",   "tag",    "ignore-unknown",
                                        "check",    "idempotent", "no-archive", "create", "timeout",
                                        "store",    "strict",     "no-warn"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(option, names[i]) == 0)
            return true;
    return false;
}

void cmd_append_commands_check(void) {
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (!applies(g->row->name))
            cmd_usage_error("%s cannot be used with --commands; leave it out", g->option);
}

/* ---- answering ---- */

static void print_answers(struct run *r, size_t count) {
    cmd_print_lines(cmd_stdout(), cmd_buffer_text(&r->answers));
    cmd_out_flush(cmd_stdout());
    es_buffer_clear(&r->answers);
    r->answered += count;
}

static void answer_failure(struct run *r, int rc, const struct esdb_error *err) {
    assert(r->answers.len == 0);
    es_append_command_put_failure(&r->answers, r->answered + 1, rc, err);
    print_answers(r, 1);
    if (r->status == 0)
        r->status = esdb_exit_status(rc);
}

/* The first commit syncs for all, but the log may have been rebuilt between two frames. */
static int commit_held(const struct run *r, struct esdb_error *err) {
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < r->held_count; i++)
        if (r->held[i].count > 0 && !r->held[i].existed)
            rc = esdb_commit(r->db, &r->held[i], err);
    return rc;
}

static void answer_held(struct run *r) {
    if (r->held_count == 0)
        return;
    struct esdb_error err = {0};
    int rc = commit_held(r, &err);

    if (rc == 0) {
        print_answers(r, r->held_count);
        (void)esdb_catch_up(r->db, NULL); /* on failure, the next append does it */
    } else {
        es_buffer_clear(&r->answers);
        for (size_t i = 0; i < r->held_count; i++)
            answer_failure(r, rc, &err);
    }
    r->held_count = 0;
}

static void hold(struct run *r, const struct esdb_receipt *receipt) {
    uint64_t now_ms = es_monotonic_ms();

    if (r->held_count == 0)
        r->held_since_ms = now_ms;
    r->held[r->held_count++] = *receipt;
    if (r->held_count == HELD_MAX || now_ms - r->held_since_ms >= HELD_MS)
        answer_held(r);
}

/* ---- appending ---- */

static int append_batch(struct run *r, esdb_batch *b, unsigned flags, struct esdb_receipt *out,
                        struct esdb_error *err) {
    const unsigned of_archives = flags & ESDB_IDEMPOTENT && !cmd_has("no-archive") ? ES_WITH_ARCHIVED_IDS : 0;

    if (!r->db)
        return cmd_remote_store.append(b, flags | of_archives, out, err);

    const int rc = es_archived_ids_find(&r->archived, r->db, b, flags | of_archives, out, err);

    return rc != 0 ? MIN(rc, 0) : esdb_append(r->db, b, flags, out, err);
}

static int append_line(struct run *r, unsigned flags, struct esdb_receipt *out, struct esdb_error *err) {
    struct es_append_command c;

    if (r->line_bytes > LINE_BYTES_MAX)
        return es_fail(err, ESDB_EINVALID, "the line is longer than %u MiB", LINE_BYTES_MAX >> 20);
    if (r->line.failed)
        return es_fail(err, -ENOMEM, "the line");
    int rc = es_append_command_parse(r->parser, es_buffer_text(&r->line), &c, err);

    if (rc == 0)
        rc = es_audience_check(es_audience(), err);
    if (rc != 0)
        return rc;
    rc = append_batch(r, c.batch, flags | c.flags, out, err);
    if (rc == 0 && out->count > 0 && !out->existed)
        es_audience()->is_strict = false; /* to fail from now on would say that nothing was written */
    if (rc == ESDB_EINVALID)
        es_append_command_explain(&c, r->db, &cmd_remote_store, err);
    return rc;
}

/* `has_more`: further input has arrived. */
static void end_line(struct run *r, bool has_more) {
    bool shares_sync = r->db && (has_more || r->held_count > 0);
    struct esdb_receipt receipt = {0};
    struct esdb_error err = {0};
    int rc = append_line(r, shares_sync ? ESDB_NO_WAIT : 0, &receipt, &err);

    if (r->line_bytes > READ_BYTES)
        es_buffer_release(&r->line);
    es_buffer_clear(&r->line);
    r->line_bytes = 0;
    if (rc != 0) {
        answer_held(r);
        answer_failure(r, rc, &err);
        return;
    }
    es_append_command_put_success(&r->answers, r->answered + r->held_count + 1, &receipt);
    if (shares_sync)
        hold(r, &receipt);
    else
        print_answers(r, 1);
}

/* ---- reading ---- */

static bool goes_on(void) {
    return !cmd_stopped && !cmd_stdout()->failed;
}

static void take_input(struct run *r, const char *at, const char *end) {
    while (at < end && goes_on()) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        size_t len = (size_t)((newline ? newline : end) - at);

        r->line_bytes += len;
        if (r->line_bytes <= LINE_BYTES_MAX)
            es_buffer_add(&r->line, at, len);
        if (!newline)
            break;
        at = newline + 1;
        end_line(r, at < end);
    }
    answer_held(r);
}

/* Returns whether the end of the input was reached. */
static bool read_all(struct run *r) {
    static char bytes[READ_BYTES];

    while (goes_on()) {
        if (!cmd_has_input(CMD_INPUT_SLICE_MS))
            continue;
        ssize_t n = read(STDIN_FILENO, bytes, sizeof bytes);

        if (n == 0)
            return true;
        if (n > 0) {
            take_input(r, bytes, bytes + n);
        } else if (errno != EINTR && errno != EAGAIN) {
            cmd_message("standard input: %s", strerror(errno));
            r->status = ES_EXIT_SYSTEM;
            break;
        }
    }
    return false;
}

static void tell(void *context, const char *text) {
    const struct run *r = context;

    cmd_message("line %" PRIu64 ": %s", r->answered + r->held_count + 1, text);
}

int cmd_append_commands(struct cmd_append *a, esdb *db) {
    struct run r = {.db = db};
    struct esdb_error err = {0};
    struct esdb_import_options options = a->import;

    options.tell = tell;
    options.context = &r;
    int rc = es_append_parser_open(&options, &r.parser, &err);

    if (rc != 0)
        return cmd_report(rc, &err);
    if (isatty(STDIN_FILENO))
        cmd_message("reading commands from the terminal; press Ctrl-D to end");
    cmd_append_catch_signals();
    if (!read_all(&r))
        a->cut = cmd_stopped;
    else if (r.line_bytes > 0)
        end_line(&r, false);
    assert(r.held_count == 0);
    es_append_parser_close(r.parser);
    es_archived_ids_release(&r.archived);
    es_buffer_release(&r.line);
    es_buffer_release(&r.answers);
    if (cmd_stdout()->failed) {
        cmd_message("answers are lost; the commands up to line %" PRIu64 " were processed, and no later one",
                    r.answered);
        return ES_EXIT_SYSTEM;
    }
    return a->cut ? 0 : r.status;
}
