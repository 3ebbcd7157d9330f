/* file_import.c: see file_import.h. */
#include "cmd/append/file_import.h"

#include <stdio.h>
#include <stdlib.h>

#include "cmd/append/file_survey.h"
#include "cmd/append/receipts.h"
#include "format/system_streams.h"
#include "format/text/utf8.h"
#include "libcore/import/log_files/log_names.h"

static void print_receipts(void *context, struct esdb_text lines) {
    (void)context;
    cmd_print_receipts(lines);
}

/* Each look at a refused file gives its warnings again. */
static void report_warning(struct cmd_file_importer *i, const char *text) {
    pthread_mutex_lock(&i->reports_mutex);
    cmd_file_report(&i->reports, 0, "%s: %s", i->path, text);
    pthread_mutex_unlock(&i->reports_mutex);
}

static void tell(void *context, const char *text) {
    struct cmd_file_importer *i = context;
    bool is_hint;
    const bool has_label = es_warning_message(ES_WARN_UNNAMED, text, &is_hint).at != text;

    if (has_label)
        report_warning(i, text);
    else
        cmd_message("%s: %s", i->path, text);
}

static void show(void *context, enum es_warning w, const char *text) {
    if (w == ES_WARN_UNNAMED)
        cmd_message("%s", text);
    else
        report_warning(context, text);
}

void cmd_file_importer_init(struct cmd_file_importer *i, const struct cmd_append *a, esdb *db) {
    *i = (struct cmd_file_importer){.a = a, .options = a->import, .db = db, .reports_mutex = PTHREAD_MUTEX_INITIALIZER};
    i->options.receipts = a->quiet ? NULL : print_receipts;
    i->options.tell = tell;
    i->options.context = i;
    cmd_stdout(); /* initialize it before two threads use it */
}

void cmd_file_importer_release(struct cmd_file_importer *i) {
    es_file_records_release(&i->records);
    cmd_file_reports_release(&i->reports);
    es_buffer_release(&i->refused_series);
}

static bool fail(struct cmd_file_importer *i, int rc, const struct esdb_error *err) {
    if (rc == ESDB_EUNKNOWN && !i->a->quiet)
        cmd_out_text(cmd_stdout(), "{\"outcome\":\"unknown\"}\n");
    i->reports.status = cmd_report(rc, err);
    return false;
}

bool cmd_file_records_are_current(const struct cmd_file_importer *i) {
    struct esdb_stream_info info;
    int rc = esdb_stream_info(i->db, fmt_text(i->records.resume.stream), &info, NULL);

    return (rc == 0 ? (int64_t)info.last_version : ESDB_NO_STREAM) == i->records.resume.version;
}

bool cmd_save_file_records(struct cmd_file_importer *i) {
    struct esdb_error err = {0};
    int rc = es_file_records_save(i->db, &i->options, &i->records, &err);

    i->is_ahead = rc != 0;
    return rc == 0 || fail(i, rc, &err);
}

/* ---- the names for --map ---- */

/* Adds a path. A byte that a stream's name cannot have becomes % and two hexadecimal digits. */
static void add_printable(struct es_buffer *out, const char *path) {
    const char *end = path + strlen(path);

    while (path < end) {
        int len = (unsigned char)*path < 0x80 ? 1 : fmt_utf8_sequence(path, end);

        if (len > 0 && !fmt_has_control(path, (size_t)len)) {
            es_buffer_add(out, path, (size_t)len);
            path += len;
        } else {
            es_buffer_printf(out, "%%%02X", (unsigned char)*path++);
        }
    }
    es_buffer_add(out, "", 1);
}

/* Adds the name of the directory that holds the file. Only where the path does not spell it out is the file system asked. */
static void add_folder_name(struct es_buffer *out, const char *path) {
    struct esdb_text folder = es_path_folder(path);

    while (fmt_text_ends(folder, "/") && folder.len > 1)
        folder.len--;
    char *spelled = strndup(folder.len > 0 ? folder.at : ".", folder.len > 0 ? folder.len : 1);

    cmd_need_memory(spelled != NULL);
    const char *name = es_path_name(spelled);
    char *real = strcmp(name, ".") == 0 || strcmp(name, "..") == 0 ? realpath(spelled, NULL) : NULL;

    name = real ? es_path_name(real) : name;
    add_printable(out, *name ? name : "/");
    free(real);
    free(spelled);
}

/* The names point into `room`. */
static struct es_file_names name_file(const char *log, struct es_buffer *room) {
    add_printable(room, log);
    size_t folder_at = room->len;

    add_folder_name(room, log);
    cmd_need_memory(!room->failed);
    return (struct es_file_names){fmt_text(room->chars), fmt_text(es_path_name(room->chars)),
                                  fmt_text(room->chars + folder_at)};
}

/* ---- the text ---- */

static void feed(esdb_import *import, struct cmd_log_reader *reader) {
    const struct cmd_log *log = reader->log;

    for (;;) {
        size_t room;
        char *at = esdb_import_room(import, &room);
        ssize_t n = at ? cmd_log_read(reader, at, room) : -1;

        if (n == 0)
            es_import_end_file(import, log->file.last_line >= ES_LAST_LINE_IS_COMPLETE || log->is_compressed);
        if (n <= 0 || esdb_import_put(import, at, (size_t)n) != 0)
            return;
        if (!log->is_compressed && es_import_jump(import))
            cmd_log_seek(reader, log->mark.bytes);
    }
}

static int import_text(struct cmd_file_importer *i, struct cmd_log_reader *reader, const struct es_file_names *names,
                       struct esdb_error *err) {
    struct cmd_log *log = reader->log;
    struct es_file_import file = {
        &i->records, &i->records.at[log->file.record], &log->mark, names, &i->reported_maps, cmd_has("finished")};
    struct esdb_import_result result;
    esdb_import *import;
    int rc = es_import_open_file(i->db, &i->options, &file, &import, err);

    if (rc != 0)
        return rc;
    i->path = log->file.path;
    cmd_append_configure(i->a, import);
    feed(import, reader);
    bool has_stopped = es_import_has_stopped(import), has_cut_line = es_import_has_cut_line(import);

    i->is_unreadable = es_import_is_unreadable(import);
    rc = esdb_import_close(import, &result, err);
    bool is_of_input = rc == ESDB_EINVALID || (rc == ESDB_EINCOMPLETE && es_audience_check(es_audience(), NULL) == 0);

    /* If a frame has failed as well, the next one expects a progress record that does not exist, and fails too. */
    i->is_ahead = rc != 0 && !(has_stopped && is_of_input);
    if (i->reports.status == 0)
        i->reports.status = result.skipped > 0 ? ES_EXIT_INVALID : has_cut_line ? ES_EXIT_INCOMPLETE : 0;
    return rc;
}

/* What the audience hears during the import of a file concerns only that file. *is_doubted: it has not accepted that. */
static int import_apart(struct cmd_file_importer *i, struct cmd_log_reader *reader, const struct es_file_names *names,
                        bool *is_doubted, struct esdb_error *err) {
    struct es_audience *a = es_audience();
    const struct es_audience before = *a;

    a->show = show;
    a->context = i;
    int rc = import_text(i, reader, names, err);

    *is_doubted = (rc == 0 || rc == ESDB_EINCOMPLETE) && es_audience_check(a, rc == 0 ? err : NULL) != 0;
    a->show = before.show;
    a->context = before.context;
    a->heard = before.heard;
    a->failed = before.failed;
    return *is_doubted ? ESDB_EINCOMPLETE : rc;
}

/* What the import of a file changes in the records before its frames are written. */
struct progress {
    struct es_file_record record;
    struct es_input_mark mark;
    int64_t version;
    size_t slot_count, free_slots_len;
};

static struct progress progress_of(const struct es_file_records *r, const struct cmd_log *log) {
    return (struct progress){r->at[log->file.record], log->mark, r->resume.version, r->slot_count, r->free_slots.len};
}

/* Takes back what a refused frame has recorded. False: earlier frames were written, so the records must be loaded again. */
static bool take_back(struct cmd_file_importer *i, struct cmd_log *log, const struct progress *before) {
    struct es_file_records *r = &i->records;

    r->at[log->file.record] = before->record;
    log->mark = before->mark;
    r->resume.version = before->version;
    r->slot_count = before->slot_count;
    r->free_slots.len = before->free_slots_len;
    i->is_ahead = i->must_reload = !cmd_file_records_are_current(i);
    return !i->is_ahead;
}

/* If each log has its own stream, one that was permanently deleted is no reason to stop the others. */
static bool is_refused_by_its_stream(const struct cmd_file_importer *i, int rc, const struct esdb_error *err) {
    return rc == ESDB_ECONFLICT && err->stream_id[0] && !fmt_is_system(fmt_text(err->stream_id)) &&
           !i->options.stream_id.at;
}

bool cmd_import_file(struct cmd_file_importer *i, struct cmd_log *log) {
    struct cmd_log_reader reader;
    struct es_buffer room = {0};
    struct esdb_error err = {0};

    if (i->records.is_of_old_form) {
        i->records.at[log->file.record].is_changed = true;
        if (!cmd_save_file_records(i))
            return false;
    }
    if (!cmd_log_open(&reader, log))
        return true;
    struct es_file_names names = name_file(log->file.log, &room);
    const struct progress before = progress_of(&i->records, log);
    bool is_doubted;
    int rc = import_apart(i, &reader, &names, &is_doubted, &err);

    cmd_log_close(&reader);
    es_buffer_release(&room);
    if (rc == 0)
        return true;
    if (rc == ESDB_EINCOMPLETE && i->is_unreadable && !i->is_ahead) { /* it has stopped at a doubt */
        cmd_file_report(&i->reports, ES_EXIT_INCOMPLETE, "%s: %s", log->file.path, err.text);
        return true;
    }
    if (rc == ESDB_EHISTORY && log->is_sampled) { /* it was edited; after reloading, a look reads all of it */
        i->must_reload = true;
        return false;
    }
    if (is_doubted) {
        cmd_file_report(&i->reports, ES_EXIT_INCOMPLETE, "%s is refused: %s", log->file.path, err.text);
        return take_back(i, log, &before);
    }
    if ((i->options.skip_bad || i->is_unreadable) &&
        !i->is_ahead) { /* nothing more of this file can be read, as without a header */
        cmd_file_report(&i->reports, ES_EXIT_INVALID, "%s: %s", log->file.path, err.text);
        return true;
    }
    if (is_refused_by_its_stream(i, rc, &err)) {
        cmd_file_report(&i->reports, esdb_exit_status(rc), "%s: %s; leave the file out with --exclude", log->file.path,
                        err.text);
        cmd_need_memory(es_buffer_add(&i->refused_series, &log->file.series, sizeof log->file.series) == 0);
        i->must_reload = true;
        return false;
    }
    struct esdb_error named = err;
    size_t len = strlen(log->file.path), shown = len < 150 ? len : 150;

    snprintf(named.text, sizeof named.text, "%s%.150s: %.340s", shown < len ? "..." : "", log->file.path + len - shown,
             err.text);
    fail(i, rc, &named);
    if (rc == ESDB_EINVALID && !i->options.skip_bad && !i->options.atomic)
        cmd_message("the import stops here, and so will the next one; --on-error=skip goes past what is invalid");
    return false;
}
