/* append_input.c: passes standard input to the library's import. See append_input.h. */
#include "cmd/append/append_input.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/append/append_files.h"
#include "cmd/append/append_remote.h"
#include "cmd/append/coprocess.h"
#include "cmd/append/decompress.h"
#include "cmd/append/last_line.h"
#include "cmd/append/receipts.h"
#include "cmd/append/reused_source.h"
#include "cmd/append/single_file.h"
#include "cmd/common/cmd.h"
#include "cmd/options/long_running.h"
#include "format/system_streams.h"
#include "libcore/base/shell_word.h"
#include "libcore/import/importing.h"
#include "libcore/import/source_sync.h"
#include "libcore/ops/stopped_imports.h"

#define RECEIPTS_SHOWN 10u /* at a terminal; after that, progress is shown */
#define TOGETHER_MS 1      /* if a program writes several events within this time, they share a frame */

struct run {
    struct cmd_append *a;
    esdb_import *import;
    bool is_file; /* standard input is a file, which never pauses */
    uint64_t size;
    struct cmd_input input;
    bool is_one_line;       /* the input so far */
    atomic_bool is_awaited; /* no input came while the last frame was written: the writer may wait for receipts */
    struct cmd_progress progress;
    uint64_t begin_ms;
    atomic_ulong receipts;
    uint64_t existing;    /* events that were in the store already; counted only at a terminal */
    char *first;          /* receipt of a file's first frame, printed at a terminal if there are no others; owned */
    int status;           /* exit status of reading */
    bool is_merging;      /* the input was sorted, and its events are being appended */
    bool is_unsorted;     /* it is not in order of time, and was not sorted */
    bool lacks_last_line; /* it has no line feed, and is overdue */
    const char *continuing_needs;
    uint64_t input_hash; /* with --source */
};

bool cmd_has_input(int timeout_ms) {
    return poll(&(struct pollfd){STDIN_FILENO, POLLIN, 0}, 1, timeout_ms) > 0;
}

/* At a terminal: prints the first receipts of typed or slow input, and keeps the first one of a file. */
static void keep_for_person(struct run *r, struct esdb_text lines) {
    uint64_t before = r->receipts;

    for (size_t i = 0; i < lines.len; i++)
        r->receipts += lines.at[i] == '\n';
    r->existing += cmd_count_existing(lines);
    if (r->is_file && before == 0)
        r->first = strndup(lines.at, lines.len);
    else if (!r->is_file && r->receipts <= RECEIPTS_SHOWN)
        cmd_print_receipts(lines);
}

/* Summarizes what was not shown as receipts at a terminal. */
static void summarize(const struct run *r, const struct esdb_import_result *result) {
    uint64_t ms = es_monotonic_ms() - r->begin_ms;

    if (r->first && r->receipts == 1)
        cmd_print_receipts(fmt_text(r->first));
    else if (r->receipts > (r->is_file ? 1 : RECEIPTS_SHOWN) && r->existing > 0)
        cmd_message("%" PRIu64 " events appended; %" PRIu64 " were already in the store", result->events - r->existing,
                    r->existing);
    else if (r->receipts > (r->is_file ? 1 : RECEIPTS_SHOWN))
        cmd_message("%" PRIu64 " events appended in %lu frames, up to position %" PRIu64 ", in %" PRIu64 ".%" PRIu64
                    " s",
                    result->events, r->receipts, result->last_position, ms / 1000, ms / 100 % 10);
}

static void print_receipts(void *context, struct esdb_text lines) {
    struct run *r = context;

    atomic_store(&r->is_awaited, !cmd_has_input(0));
    if (cmd_stdout()->terminal) {
        keep_for_person(r, lines);
        return;
    }
    cmd_print_receipts(lines);
}

static void tell(void *context, const char *text) {
    struct run *r = context;

    cmd_progress_end(&r->progress);
    cmd_message("%s", text);
}

/* Shows how many of the sorted events are appended. False: a signal came. */
static bool show_merging(void *context, uint64_t done, uint64_t total) {
    struct run *r = context;

    if (!r->is_merging) {
        cmd_progress_end(&r->progress);
        cmd_progress_begin(&r->progress, "appended");
        r->is_merging = true;
    }
    if (r->is_file || r->a->quiet || r->receipts > RECEIPTS_SHOWN || !cmd_stdout()->terminal)
        cmd_progress_update(&r->progress, done, total, false);
    r->a->cut = cmd_stopped;
    return !r->a->cut;
}

/* Waits for input. False: a signal came, or the import has failed. */
static bool wait_for_input(struct run *r) {
    bool is_ready = r->is_file || cmd_input_ready(&r->input) || cmd_has_input(0);

    while (!is_ready && !cmd_stopped) {
        int wait_ms;

        if (r->a->prompt && (atomic_load(&r->is_awaited) || r->is_one_line)) {
            if (cmd_has_input(TOGETHER_MS))
                break;
            if ((atomic_load(&r->is_awaited) || cmd_is_coprocess()) && esdb_import_flush(r->import) != 0)
                return false;
            r->is_one_line = false;
        }
        if (esdb_import_pause(r->import, &wait_ms) != 0)
            return false;
        is_ready = cmd_has_input(wait_ms < 0 || wait_ms > CMD_INPUT_SLICE_MS ? CMD_INPUT_SLICE_MS : wait_ms);
    }
    return !cmd_stopped;
}

/* Reads until the input ends, a signal comes or the import fails. */
static void read_all(struct run *r) {
    while (wait_for_input(r)) {
        char text[200];
        size_t room;
        char *at = esdb_import_room(r->import, &room);
        ssize_t n = at ? cmd_input_read(&r->input, at, room) : 0;

        if (!at)
            return;
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0) {
            snprintf(text, sizeof text, "standard input: %s", r->input.wrong);
            r->status = errno == EBADMSG ? ES_EXIT_INVALID : ES_EXIT_SYSTEM;
            tell(r, text);
            return;
        }
        r->is_one_line = n > 0 && (size_t)n == r->input.read && memchr(at, '\n', (size_t)n) == at + n - 1;
        if (r->a->import.source.at)
            r->input_hash = cmd_hash_input(r->input_hash, (struct esdb_text){at, (size_t)n});
        if (esdb_import_put(r->import, at, (size_t)n) != 0 || n == 0)
            return;
        if (r->is_file || r->a->quiet || r->receipts > RECEIPTS_SHOWN || !cmd_stdout()->terminal)
            cmd_progress_update(&r->progress, r->input.read, r->size, true);
    }
    r->a->cut = cmd_stopped; /* what was already read is imported, so that nothing of a pipe is lost */
}

/* Unlike an empty pipe, this input can never have an event. It is what a job of cron or systemd gets. */
static bool reads_null_device(void) {
    struct stat input, null;

    return fstat(STDIN_FILENO, &input) == 0 && S_ISCHR(input.st_mode) && stat("/dev/null", &null) == 0 &&
           input.st_rdev == null.st_rdev;
}

/* Checks whether the name of a new stream is probably a mistake: a pattern, as other tools accept, or the name of a
 * file. Returns 0, or an exit status if the file was meant to be read, since no other input will come. */
static int check_name(const struct cmd_append *a, esdb *db) {
    struct esdb_text name = a->import.stream_id;
    bool is_text = a->import.form == ESDB_IMPORT_LINES || a->import.form == ESDB_IMPORT_RAW;
    struct esdb_stream_info info;
    struct stat st;

    if (!name.at)
        return 0;
    bool is_pattern = strpbrk(name.at, "*?") != NULL;
    bool is_file = !a->event.at && stat(name.at, &st) == 0 && S_ISREG(st.st_mode);
    /* The stream is looked up last, because that takes longer than all the rest. */
    if ((!is_pattern && !is_file) ||
        (db ? esdb_stream_info(db, name, &info, NULL) != ESDB_ENOTFOUND : !cmd_remote_lacks(name)))
        return 0;
    if (is_pattern)
        es_warn(ES_WARN_DOUBTFUL_ARGUMENT, "%s is taken as the name of a new stream, not as a pattern", name.at);
    if (!is_file)
        return 0;
    if (isatty(STDIN_FILENO)) {
        cmd_message("%s is a file, not a stream; to import it, use esdb-append <%s", name.at, ES_SHELL_TEXT(name));
        return ES_EXIT_USAGE;
    }
    if (!is_text && reads_null_device()) {
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT,
                   "nothing was appended, because standard input is /dev/null; to import the file, use esdb-append <%s",
                   ES_SHELL_TEXT(name));
        return cmd_finish_warnings(0);
    }
    if (!is_text) /* a log file and its stream may well have the same name */
        es_warn(ES_WARN_DOUBTFUL_ARGUMENT,
                "%s is taken as the name of a new stream; to import the file, use esdb-append <%s instead", name.at,
                ES_SHELL_TEXT(name));
    return 0;
}

/* Returns whether the options lack only the data for an event from arguments. */
static bool names_one_event(const struct esdb_import_options *o) {
    return o->form == ESDB_IMPORT_JSON && o->map_count == 0 && o->stream_id.at && o->event_type.at;
}

static void prepare(struct run *r) {
    struct stat st;

    cmd_stdout(); /* initialize it before two threads use it */
    if (fstat(STDIN_FILENO, &st) == 0 && S_ISREG(st.st_mode)) {
        r->is_file = true;
        r->size = (uint64_t)st.st_size;
    }
    if (isatty(STDIN_FILENO))
        cmd_message("reading events from the terminal; press Ctrl-D to end");
    if (isatty(STDIN_FILENO) && names_one_event(&r->a->import))
        es_hint("to append one event from arguments, add -d KEY=VALUE or --no-data");
    cmd_progress_begin(&r->progress, "read");
    if (isatty(STDIN_FILENO))
        r->progress.off = true; /* what is typed appears on the same screen */
}

/* After these errors, the next frame may be stored too. */
static bool is_unknown(int rc) {
    return rc == ESDB_EUNKNOWN || rc == ESDB_EPOISONED;
}

/* The rest of such an input cannot be added: it has events that are older than those in the store. */
static void say_unsorted(const struct esdb_import_options *o, unsigned long long events, unsigned long long lines) {
    const char *instead = o->resume ? " instead of --resume" : "";

    if (events == 0)
        cmd_message("nothing was written; start again with --sort%s", instead);
    else
        cmd_message(
            "%llu event%s written, up to line %llu, and older ones cannot follow: start again in a new store, with "
            "-S NEW --create --sort%s",
            events, events == 1 ? "" : "s", lines, instead);
}

/* Reports what an import has written that was not completed. */
static void say_written(const struct run *r, const struct esdb_import_result *result, int rc) {
    const struct esdb_import_options *o = &r->a->import;
    unsigned long long events = result->events, lines = result->lines, skipped = result->skipped;
    const char *s = events == 1 ? "" : "s";

    if (skipped > 0)
        cmd_message("%llu event%s written%s, %llu bad event%s skipped", events, s,
                    is_unknown(rc) ? " and perhaps more" : "", skipped, skipped == 1 ? "" : "s");
    else if (r->is_unsorted && !o->system)
        say_unsorted(o, events, lines);
    else if (o->atomic || events == 0)
        cmd_message("nothing was written");
    else if (r->a->sorts)
        cmd_message("%llu event%s written, the oldest of the input%s; %s", events, s,
                    is_unknown(rc) ? ", and perhaps more" : "",
                    o->idempotent || r->a->dialect.may_overlap
                        ? "a repeat continues from there"
                        : "start again in a new store, or import only later ones");
    else if (r->a->cursor.path)
        cmd_message("%llu event%s written; continue after the cursor that --resume %s --print-cursor prints", events, s,
                    ES_SHELL_WORD(o->resume));
    else if (o->resume && lines > 0)
        cmd_message("%llu event%s written, up to line %llu: --resume %s continues from there", events, s, lines,
                    ES_SHELL_WORD(o->resume));
    else if (lines == 0)
        cmd_message("%llu event%s written", events, s);
    else if (is_unknown(rc))
        cmd_message(
            "%llu event%s written, up to line %llu, and perhaps more: see what the store has before you continue",
            events, s, lines);
    else
        cmd_message("%llu event%s written, up to line %llu; continue with line %llu%s", events, s, lines, lines + 1,
                    r->continuing_needs);
}

/* Unlike a file, a pipe does not give the same lines to the next run. With --resume, its writer is expected to repeat them. */
static void say_dropped(const struct run *r, const struct esdb_import_result *result, int rc) {
    const char *unless = is_unknown(rc) ? ", unless they were stored" : "";

    if (r->a->event.at || result->found == 0 || r->a->import.resume || !cmd_input_is_pipe())
        return;
    if (result->lines > 0)
        cmd_message("the lines after line %" PRIu64 " that were read from the pipe are dropped%s", result->lines,
                    unless);
    else
        cmd_message("the %slines that were read from the pipe are dropped%s", result->events > 0 ? "other " : "",
                    unless);
}

/* Returns whether a version is expected of the input's only stream, without its name. */
static bool expects_unnamed(const struct esdb_import_options *o) {
    for (size_t i = 0; i < o->expectation_count && !o->stream_id.at; i++)
        if (!o->expectations[i].stream_id.at)
            return true;
    return false;
}

/* Reports that the input contained no events. */
static int tell_empty(const struct esdb_import_options *o, bool is_quiet) {
    bool is_typed = names_one_event(o);

    if (expects_unnamed(o)) {
        cmd_message("no events on standard input: --expect needs a STREAM");
        return ES_EXIT_USAGE;
    }
    if ((o->event_type.at || o->map_count > 0) && reads_null_device())
        es_failure(ES_WARN_DOUBTFUL_ARGUMENT, "nothing was appended, because standard input is /dev/null; %s",
                   is_typed ? "--no-data appends an event without data" : "redirect the input with <FILE");
    else if (!o->resume && !is_quiet)
        cmd_message("no events on standard input%s", is_typed ? "; --no-data appends an event without data" : "");
    return 0;
}

static int report_missing_cause(const char *id) {
    cmd_message("--caused-by: no event has the id %s; for an event of another store, use -m causation_id=%s", id,
                ES_SHELL_WORD(id));
    return ES_EXIT_NOT_FOUND;
}

/* Reports the outcome, after the receipts. Returns the exit status. */
static int conclude(const struct run *r, int rc, const struct esdb_import_result *result,
                    const struct esdb_error *err) {
    const struct esdb_import_options *o = &r->a->import;
    bool is_input = rc == ESDB_EINVALID || rc == ESDB_EUSAGE || (rc == 0 && (r->status != 0 || r->a->cut));
    int status = r->status;

    if (rc == ESDB_EUNKNOWN && !r->a->quiet && !cmd_stdout()->terminal) /* there, the message says it */
        cmd_out_text(cmd_stdout(), "{\"outcome\":\"unknown\"}\n");
    if (r->a->lacks_cause && (rc == ESDB_ECONFLICT || (rc == 0 && result->found == 0)))
        status = report_missing_cause(r->a->cause);
    else if (rc != 0)
        status = cmd_report(rc, err);
    else if (status == 0 && result->skipped > 0)
        status = ES_EXIT_INVALID;
    else if (status == 0 && result->found == 0 && !r->a->cut)
        status = tell_empty(o, r->a->quiet);
    if (o->form == ESDB_IMPORT_RAW && !o->content_type.at && result->events == 1 && result->lines > 1)
        es_hint("--raw has stored the whole input as one event; for an event for each line, use --lines");
    if (!r->a->quiet && result->events > 0 && cmd_stdout()->failed)
        cmd_message("receipts are lost, but %" PRIu64 " event%s written: the last one at position %" PRIu64
                    ", from line %" PRIu64 " of the input",
                    result->events, result->events == 1 ? " is" : "s are", result->last_position, result->lines);
    if (rc == ESDB_EUNAVAILABLE || rc == ESDB_EUNKNOWN)
        say_dropped(r, result, rc);
    if (rc == ESDB_EINCOMPLETE && result->events == 0)
        cmd_message("nothing was written");
    else if (result->skipped > 0 || (is_input && result->found > 0) || (rc != 0 && result->events > 0) ||
             r->is_unsorted || (r->a->sorts && rc != 0 && !is_unknown(rc)))
        say_written(r, result, rc);
    return status;
}

void cmd_append_catch_signals(void) {
    struct sigaction was;

    sigaction(SIGINT, NULL, &was);
    cmd_catch_signals();
    if (was.sa_handler == SIG_IGN)
        sigaction(SIGINT, &was, NULL);
}

/* Adds the conditions in a file of --seen. Call it at the end of the input: in a pipeline, the reader writes the file
 * just before it exits. If the file is unusable, sets err; the import then fails. */
static void expect_seen(esdb_import *import, const char *path, struct esdb_error *err) {
    struct esdb_error why = {0};
    char *text = cmd_grow(NULL, ESDB_SEEN_MAX + 1);
    FILE *f = fopen(path, "re");
    size_t len = f ? fread(text, 1, ESDB_SEEN_MAX + 1, f) : 0;
    const char *wrong = len == 0 ? "is empty; the read that writes it has failed or has not finished" : why.text;

    if (!f || ferror(f)) {
        wrong = strerror(errno);
        len = 0;
    }
    if (esdb_import_expect_seen(import, (struct esdb_text){text, len}, &why) != 0) {
        err->code = why.code;
        snprintf(err->text, sizeof err->text, "--seen: %.200s: %.290s", path, wrong);
    }
    if (f)
        fclose(f);
    free(text);
}

void cmd_append_configure(const struct cmd_append *a, esdb_import *import) {
    es_import_set_dialect(import, &a->dialect);
    if (a->cause)
        es_import_require_cause(import, a->lacks_cause);
}

static void note_status(const struct cmd_append *a, const esdb *db, int status) {
    if (db && a->import.resume)
        es_import_note_status(db, a->import.resume, status, (struct esdb_text){0});
}

/* This comes after the last frame, which a failure would keep from being written. */
static int fail_for_last_line(void) {
    return es_failure(ES_WARN_INCOMPLETE_LINE,
                      "the last line still has no line feed, and is not imported; if the file is finished, add one; a "
                      "new import of such files can use --files with --finished");
}

/* Returns whether another run of the same import has written first. That one goes on. */
static bool is_overtaken(int rc, const struct esdb_error *err) {
    return rc == ESDB_ECONFLICT && fmt_begins(err->stream_id, FMT_IMPORT_PREFIX);
}

int cmd_append(struct cmd_append *a, esdb *db) {
    struct run r = {.a = a, .input.plain = a->import.form == ESDB_IMPORT_RAW, .begin_ms = es_monotonic_ms()};
    struct esdb_import_options options = a->import;
    struct esdb_import_result result;
    struct cmd_source_use use = {.fd = -1};
    struct esdb_error err = {0};
    int rc;

    if (a->lacks_cause && !options.idempotent && !options.source.at)
        return report_missing_cause(a->cause);
    if (cmd_has("files") && !cmd_has_single_file())
        return cmd_append_files(a, db);
    options.receipts = a->quiet ? NULL : print_receipts;
    options.tell = tell;
    options.context = &r;
    if ((rc = check_name(a, db)) != 0)
        return rc;
    if (!db)
        rc = cmd_remote_import_open(&options, &r.import, &err);
    else if (a->cursor.path)
        rc = es_import_open_at_cursor(db, &options, &a->cursor, &r.import, &err);
    else
        rc = esdb_import_open(db, &options, &r.import, &err);
    /* An earlier error is forgotten now, because this input may never end. */
    note_status(a, db, is_overtaken(rc, &err) ? 0 : esdb_exit_status(rc));
    if (rc != 0)
        return cmd_report(rc, &err);
    cmd_append_configure(a, r.import);
    if (a->sorts)
        es_import_sort(r.import, &(struct es_sorting){es_buffer_text(&a->sort_by), ES_SORT_MEMORY, show_merging});
    if (a->event.at) {
        if (esdb_import_put(r.import, a->event.at, a->event.len) == 0)
            (void)esdb_import_put(r.import, NULL, 0); /* the import keeps its failure */
    } else {
        cmd_append_catch_signals();
        prepare(&r);
        if (r.is_file && db && es_syncs_sources(db))
            es_import_sync_standard_input(r.import);
        if (r.is_file && db && options.resume && cmd_last_line_of_input_is_overdue(a, db))
            es_import_watch_last_line(r.import, &r.lacks_last_line);
        read_all(&r);
    }
    cmd_input_release(&r.input);
    for (size_t i = 0; i < a->seen_count; i++)
        expect_seen(r.import, a->seen[i], &err);
    r.continuing_needs = es_import_continuing_needs(r.import);
    r.is_unsorted = es_import_is_unsorted(r.import);
    if (options.source.at && es_import_has_found(r.import))
        cmd_source_use_begin(&use, &options, r.input_hash);
    rc = esdb_import_close(r.import, &result, &err);
    cmd_source_use_end(&use, rc == 0 && result.events > 0);
    r.is_unsorted &= rc == ESDB_ECONFLICT && !err.stream_id[0];
    cmd_progress_end(&r.progress);
    if (rc == 0 && r.lacks_last_line && fail_for_last_line() != 0)
        note_status(a, db, ES_EXIT_INCOMPLETE);
    else if (!is_overtaken(rc, &err))
        note_status(a, db, rc != 0 ? esdb_exit_status(rc) : r.status);
    if (rc == 0 && r.status == 0 && !a->cut)
        es_import_hint_at_deletion(db, &options, &a->dialect);
    summarize(&r, &result);
    free(r.first);
    return conclude(&r, rc, &result, &err);
}
