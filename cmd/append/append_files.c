/* append_files.c: see append_files.h. A look lists the files, finds the record that each continues, and gives those with new
 * text to an import each, the oldest first. A look that meets a rotation is abandoned, and the next one begins anew. */
#include "cmd/append/append_files.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/append/file_survey.h"
#include "cmd/config/addresses.h"
#include "cmd/process/notify.h"
#include "format/text/utf8.h"

#define LOOK_MS 250       /* between two looks */
#define IDLE_LOOK_MS 5000 /* files that have not changed are judged again, because some rules depend on their age */
#define PATIENCE_MS (CMD_REST_US / 1000 + 2000)  /* then newer files no longer wait for an older one */
#define DOUBT_MS (CMD_COPYING_US / 1000 + 10000) /* then a rotation that does not end is reported */
#define ABANDONED_US (UINT64_C(3600) * 1000000)  /* a rotated file is complete even if its successor stays empty */

enum outcome { DONE, LOOK_AGAIN, FAILED };

struct run {
    struct cmd_append *a;
    struct esdb_import_options options;
    esdb *db;
    struct es_file_records records;
    struct cmd_logs logs, earlier;
    uint64_t now_us; /* when the look began */
    bool is_patient;
    bool has_hurried;                   /* the look went past something for which a patient one waits */
    const char *path;                   /* of the file being imported */
    struct es_buffer said, said_before; /* u64: hashes of the reports since the last complete look, and in it */
    uint64_t reported_maps;             /* each look is an import of its own, which would repeat these warnings */
    int status;
};

/* Returns whether the operand is probably the second file of a pattern that the shell has expanded. */
static bool is_second_file(const char *operand) {
    const char *first = cmd_text("files");

    return strlen(operand) > strlen(first) && fmt_text_begins(fmt_text(operand), first) && access(operand, F_OK) == 0;
}

void cmd_append_files_check(const struct cmd_args *args) {
    static const char *const refused[] = {"raw", "cursor", "expect"};

    if (!cmd_has("files")) {
        if (cmd_has("follow"))
            cmd_usage_error("--follow requires --files");
        return;
    }
    if (!cmd_has("resume"))
        cmd_usage_error("--files requires --resume NAME, under which the store keeps the progress");
    if (args->count > 1 || (args->count == 1 && is_second_file(args->operands[0])))
        cmd_usage_error("too many arguments; quote the pattern of --files, so that the shell does not expand it");
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        if (cmd_has(refused[i]))
            cmd_usage_error("--%s cannot be used with --files", refused[i]);
    if (cmd_store_is_remote())
        cmd_usage_error("--files cannot be used with an address; import on the store's host");
}

/* ---- reports ---- */

static bool contains(const struct es_buffer *hashes, uint64_t hash) {
    return hashes->len > 0 && memmem(hashes->at, hashes->len, &hash, sizeof hash);
}

/* Reports something that does not stop the import, once for as long as it lasts. */
__attribute__((format(printf, 3, 4))) static void report(struct run *r, int status, const char *format, ...) {
    char text[1000];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    uint64_t hash = XXH64(text, strlen(text), 0);

    if (r->status == 0)
        r->status = status;
    if (contains(&r->said, hash))
        return;
    es_buffer_add(&r->said, &hash, sizeof hash);
    if (!contains(&r->said_before, hash))
        cmd_message("%s", text);
}

static int status_of_error(int error) {
    if (error == EBADMSG || error == ENOTSUP)
        return ES_EXIT_INVALID;
    return esdb_exit_status(-error);
}

static void report_unread(struct run *r, const struct cmd_log *log) {
    if (log->original) {
        if (!cmd_is_recent(log->changed_us, r->now_us, CMD_COPYING_US))
            report(r, 0,
                   "warning: %s seems to be a copy of %s, and is not imported; remove it, or leave it out of --files",
                   log->path, log->original->path);
    } else if (log->error != 0) {
        r->has_hurried |= log->error != ENOTSUP && cmd_is_recent(log->changed_us, r->now_us, CMD_REST_US);
        report(r, status_of_error(log->error), "%s: %s", log->path, log->wrong);
    }
}

/* Returns whether another current file has taken the name of the record's file. */
static bool is_replaced(const struct run *r, const struct es_file_record *record) {
    for (size_t i = 0; i < r->logs.count; i++) {
        const struct cmd_log *log = &r->logs.at[i];

        if (log->file.folder == record->folder && strcmp(log->file.name, record->name) == 0)
            return !es_file_has_compressed_name(&log->file) && !cmd_log_successor(&r->logs, log);
    }
    return false;
}

static void report_gone(struct run *r, const struct es_file_record *record) {
    if (record->state == ES_FILE_FROM_INPUT)
        report(r, 0, "warning: no file begins with the %" PRIu64 " bytes that --resume %s imported from standard input",
               record->bytes, r->options.resume);
    else if (record->state != ES_FILE_FINISHED)
        report(r, ES_EXIT_INCOMPLETE,
               "%s disappeared before it was finished: only its first %" PRIu64 " bytes were imported", record->name,
               record->bytes);
    else if (is_replaced(r, record))
        report(r, ES_EXIT_INCOMPLETE,
               "%s was replaced, and the old file is not among --files or cannot be read: if it had more than %" PRIu64
               " bytes, the rest was not imported",
               record->name, record->bytes);
}

static enum outcome fail(struct run *r, int rc, const struct esdb_error *err) {
    if (rc == ESDB_EUNKNOWN && !r->a->quiet)
        cmd_out_text(cmd_stdout(), "{\"outcome\":\"unknown\"}\n");
    r->status = cmd_report(rc, err);
    return FAILED;
}

static void print_receipts(void *context, struct esdb_text lines) {
    (void)context;
    cmd_print_lines(cmd_stdout(), lines);
    cmd_out_flush(cmd_stdout());
}

static void tell(void *context, const char *text) {
    const struct run *r = context;

    cmd_message("%s: %s", r->path, text);
}

/* ---- records ---- */

static enum outcome save(struct run *r) {
    struct esdb_error err = {0};
    int rc = es_file_records_save(r->db, &r->options, &r->records, &err);

    return rc == 0 ? DONE : fail(r, rc, &err);
}

/* Makes the file's record describe it as it is now. */
static void update_record(struct run *r, const struct cmd_log *log) {
    const struct es_file *f = &log->file;
    struct es_file_record *record = &r->records.at[f->record];
    bool is_unchanged = es_file_is_unchanged(&record->status, &f->status);
    char name[sizeof record->name];

    snprintf(name, sizeof name, "%s", f->name);
    for (size_t len = strlen(name); !fmt_utf8_valid(name, len, NULL);)
        name[--len] = '\0';
    if (is_unchanged && record->gone_us == 0 && strcmp(name, record->name) == 0)
        return;
    if (!is_unchanged && record->state != ES_FILE_FROM_INPUT)
        record->state = ES_FILE_UNFINISHED;
    memcpy(record->name, name, sizeof name);
    record->status = f->status;
    record->folder = f->folder;
    record->gone_us = 0;
    es_file_records_note_change(&r->records, record);
}

static enum outcome assign_records(struct run *r, struct es_file *const *files, size_t count) {
    struct es_file **holders = (struct es_file **)cmd_alloc((r->records.count + 1) * sizeof(struct es_file *));

    es_files_match(files, count, &r->records, holders);
    for (size_t k = 0; k < r->records.count && r->logs.error == 0; k++) {
        struct es_file_record *record = &r->records.at[k];

        if (holders[k] || record->gone_us != 0)
            continue;
        report_gone(r, record);
        if (is_replaced(r, record)) /* whatever a truncated file gets from now on is new */
            record->status.inode = 0;
        record->gone_us = r->now_us;
        es_file_records_note_change(&r->records, record);
    }
    free((void *)holders);
    for (size_t i = 0; i < count; i++) {
        if (files[i]->record == ES_NO_RECORD) {
            if (!es_file_records_add(&r->records))
                return fail(r, -ENOMEM, &(struct esdb_error){0});
            files[i]->record = r->records.count - 1;
        }
        update_record(r, (const struct cmd_log *)files[i]);
    }
    return DONE;
}

/* A file that cannot be read now may turn out to continue any record, so none is dropped then. */
static void drop_expired(struct run *r, struct es_file *const *files, size_t count) {
    size_t newer_gone = 0;

    for (size_t i = 0; i < r->logs.count; i++)
        if (r->logs.error != 0 || (r->logs.at[i].error != 0 && r->logs.at[i].error != ENOTSUP))
            return;
    for (size_t k = r->records.count; k-- > 0;) {
        if (es_file_record_has_expired(&r->records.at[k], files, count, newer_gone, r->now_us))
            es_file_records_drop(&r->records, k);
        else
            newer_gone += r->records.at[k].gone_us != 0;
    }
}

/* ---- one file ---- */

static void feed(esdb_import *import, struct cmd_log_reader *reader, bool is_complete) {
    const struct cmd_log *log = reader->log;

    for (;;) {
        size_t room;
        char *at = esdb_import_room(import, &room);
        ssize_t n = at ? cmd_log_read(reader, at, room) : -1;

        if (n == 0)
            es_import_end_file(import, is_complete || log->is_compressed);
        if (n <= 0 || esdb_import_put(import, at, (size_t)n) != 0)
            return;
        if (!log->is_compressed && es_import_jump(import))
            cmd_log_seek(reader, log->mark.bytes);
    }
}

static int import_text(struct run *r, struct cmd_log_reader *reader, bool is_complete, struct esdb_error *err) {
    struct cmd_log *log = reader->log;
    struct es_file_import file = {&r->records, &r->records.at[log->file.record], &log->mark, &r->reported_maps};
    struct esdb_import_result result;
    esdb_import *import;
    int rc = es_import_open_file(r->db, &r->options, &file, &import, err);

    if (rc != 0)
        return rc;
    r->path = log->path;
    cmd_append_configure(r->a, import);
    feed(import, reader, is_complete);
    rc = esdb_import_close(import, &result, err);
    if (result.skipped > 0 && r->status == 0)
        r->status = ES_EXIT_INVALID;
    return rc;
}

/* `is_complete`: the file will not grow any more. */
static enum outcome import_file(struct run *r, struct cmd_log *log, bool is_complete) {
    struct cmd_log_reader reader;
    struct esdb_error err = {0};
    int rc = 0;

    if (es_file_records_is_table_due(&r->records) && save(r) != DONE)
        return FAILED;
    if (cmd_log_open(&reader, log)) {
        rc = import_text(r, &reader, is_complete, &err);
        cmd_log_close(&reader);
    }
    if (rc != 0) {
        struct esdb_error named = err;

        snprintf(named.text, sizeof named.text, "%.150s: %.350s", log->path, err.text);
        fail(r, rc, &named);
        if (rc == ESDB_EINVALID && !r->options.skip_bad && !r->options.atomic)
            cmd_message("the import stops here, and so will the next one; --on-error=skip goes past invalid events");
        return FAILED;
    }
    report_unread(r, log);
    return log->has_moved ? LOOK_AGAIN : DONE;
}

static enum outcome continue_file(struct run *r, struct cmd_log *log) {
    const struct es_file_record *record = &r->records.at[log->file.record];
    enum outcome outcome = DONE;

    if (record->state == ES_FILE_FINISHED || log->error != 0)
        return DONE;
    const struct cmd_log *next = cmd_log_successor(&r->logs, log);
    bool is_left = next && (next->file.status.size > 0 || !cmd_is_recent(log->changed_us, r->now_us, ABANDONED_US));
    bool is_complete = is_left && !cmd_is_recent(log->file.status.modified_us, r->now_us, CMD_REST_US);

    if (record->state != ES_FILE_WAITING || is_complete)
        outcome = import_file(r, log, is_complete);
    if (outcome == DONE && record->state == ES_FILE_WAITING && !is_left && !r->a->quiet && !cmd_has("follow"))
        report(r, 0,
               "warning: %s: the last line is not complete yet, and is left until it is, or until the file is rotated",
               log->path);
    if (outcome != DONE || record->state != ES_FILE_WAITING || !is_left)
        return outcome;
    r->has_hurried = true;
    return r->is_patient ? LOOK_AGAIN : DONE; /* its last line belongs before the newer files */
}

/* ---- one look ---- */

static enum outcome import_files(struct run *r) {
    struct es_file **files = (struct es_file **)cmd_alloc((r->logs.count + 1) * sizeof(struct es_file *));
    size_t count = 0;

    for (size_t i = 0; i < r->logs.count; i++) {
        struct cmd_log *log = &r->logs.at[i];

        report_unread(r, log);
        if (log->file.own != ES_NO_RECORD || (log->file.status.size > 0 && !log->original && log->error == 0)) {
            log->file.is_rotated = log->file.fit_count > 0 && cmd_log_successor(&r->logs, log);
            files[count++] = &log->file;
        }
    }
    es_files_sort(files, count);
    enum outcome outcome = assign_records(r, files, count);

    for (size_t i = 0; i < count && outcome == DONE; i++)
        outcome = continue_file(r, (struct cmd_log *)files[i]);
    if (outcome == DONE)
        drop_expired(r, files, count);
    free((void *)files);
    if (outcome != FAILED && r->records.is_unsaved && save(r) != DONE)
        return FAILED;
    return outcome;
}

static enum outcome look(struct run *r) {
    struct cmd_survey survey = {&r->logs, &r->earlier, &r->records, r->a->dialect.encoding, r->now_us, r->is_patient};

    r->has_hurried = false;
    if (r->logs.count > ES_FILES_MAX) {
        cmd_message("--files: more than %d files match; import them in groups, each with its own NAME", ES_FILES_MAX);
        r->status = ES_EXIT_USAGE;
        return FAILED;
    }
    if (!cmd_survey_files(&survey))
        return LOOK_AGAIN;
    enum outcome outcome = import_files(r);

    if (r->logs.error != 0)
        report(r, status_of_error(r->logs.error), "%s", r->logs.wrong);
    else if (r->logs.count == 0)
        report(r, ES_EXIT_NOT_FOUND, "no file matches %s", cmd_first("files")->value);
    cmd_logs_release(&r->earlier);
    r->earlier = r->logs;
    r->logs = (struct cmd_logs){0};
    if (outcome == DONE) {
        es_buffer_release(&r->said_before);
        r->said_before = r->said;
        r->said = (struct es_buffer){0};
    }
    return outcome;
}

static bool has_news(const struct run *r) {
    if (r->logs.count != r->earlier.count)
        return true;
    for (size_t i = 0; i < r->logs.count; i++)
        if (!es_file_is_unchanged(&r->logs.at[i].file.status, &r->earlier.at[i].file.status))
            return true;
    return false;
}

static enum outcome keep_looking(struct run *r, bool follows) {
    uint64_t looked_ms = 0, waited_ms = 0, failed_ms = 0; /* the last two count only the pauses between looks */
    enum outcome outcome = LOOK_AGAIN;

    while (!cmd_stopped) {
        r->now_us = es_clock_us();
        r->is_patient = waited_ms < PATIENCE_MS;
        cmd_logs_find(&r->logs);
        if (outcome != DONE || has_news(r) || es_monotonic_ms() - looked_ms >= IDLE_LOOK_MS) {
            outcome = look(r);
            looked_ms = es_monotonic_ms();
        }
        cmd_logs_release(&r->logs);
        waited_ms = outcome == DONE && !r->has_hurried ? 0 : waited_ms + LOOK_MS;
        failed_ms = outcome == DONE ? 0 : failed_ms + LOOK_MS;
        if (failed_ms > DOUBT_MS)
            report(r, ES_EXIT_UNAVAILABLE,
                   "the files are still being copied or renamed; the import continues once that has ended");
        if (outcome == FAILED || (!follows && (outcome == DONE || failed_ms > DOUBT_MS)))
            break;
        es_import_rest(r->db);
        poll(NULL, 0, LOOK_MS);
    }
    return outcome;
}

int cmd_append_files(struct cmd_append *a, esdb *db) {
    struct run r = {.a = a, .options = a->import, .db = db};
    struct esdb_error err = {0};
    bool follows = cmd_has("follow");

    r.options.receipts = a->quiet ? NULL : print_receipts;
    r.options.tell = tell;
    r.options.context = &r;
    cmd_stdout(); /* initialize it before two threads use it */
    cmd_append_catch_signals();
    int rc = es_file_records_load(db, &r.options, &r.records, &err);

    if (rc == 0 && follows)
        cmd_notify("READY=1");
    enum outcome outcome = rc == 0 ? keep_looking(&r, follows) : fail(&r, rc, &err);

    a->cut = cmd_stopped && !follows;
    cmd_logs_release(&r.earlier);
    es_file_records_release(&r.records);
    es_buffer_release(&r.said);
    es_buffer_release(&r.said_before);
    return follows && outcome != FAILED ? 0 : r.status;
}
