/* file_reports.c: see file_reports.h. */
#include "cmd/append/file_reports.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/append/file_patterns.h"
#include "cmd/append/file_survey.h"
#include "cmd/common/cmd.h"
#include "libcore/import/log_files/log_names.h"

static bool contains(const struct es_buffer *hashes, uint64_t hash) {
    return hashes->len > 0 && memmem(hashes->at, hashes->len, &hash, sizeof hash);
}

void cmd_file_report(struct cmd_file_reports *r, int status, const char *format, ...) {
    char text[3 * PATH_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    uint64_t hash = XXH64(text, strlen(text), 0);

    if (r->status == 0)
        r->status = status;
    if (r->lasting_status == 0)
        r->lasting_status = status;
    if (contains(&r->said, hash))
        return;
    es_buffer_add(&r->said, &hash, sizeof hash);
    if (!contains(&r->said_before, hash))
        cmd_message("%s", text);
}

void cmd_file_report_warning(void *reports, const char *text) {
    cmd_file_report(reports, 0, "%s", text);
}

static void show_failure(void *reports, enum es_warning w, const char *text) {
    (void)w;
    cmd_file_report(reports, ES_EXIT_INCOMPLETE, "%s", text);
}

void cmd_file_failure(struct cmd_file_reports *r, enum es_warning w, const char *format, ...) {
    struct es_audience own = {.show = show_failure, .context = r};
    struct esdb_error err = {0};
    char text[ES_WARNING_ROOM];
    va_list args;

    if (es_is_accepted(w))
        return;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    struct es_audience *previous = es_audience_swap(&own);

    es_failure(w, "%s", text);
    es_audience_swap(previous);
    if (es_audience_check(&own, &err) != 0)
        cmd_file_report(r, ES_EXIT_INCOMPLETE, "%s", err.text);
}

void cmd_file_reports_end_round(struct cmd_file_reports *r) {
    es_buffer_release(&r->said_before);
    r->said_before = r->said;
    r->said = (struct es_buffer){0};
}

void cmd_file_reports_release(struct cmd_file_reports *r) {
    es_buffer_release(&r->said);
    es_buffer_release(&r->said_before);
}

/* Reports something that has happened, and will not be found again. The same words may describe the next occurrence. */
__attribute__((format(printf, 3, 4))) static void announce(struct cmd_file_reports *r, int status, const char *format,
                                                           ...) {
    char text[3 * PATH_MAX];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (r->status == 0)
        r->status = status;
    cmd_message("%s", text);
}

static int status_of_error(int error) {
    return error == EBADMSG || error == ENOTSUP ? ES_EXIT_INVALID : esdb_exit_status(-error);
}

const char *cmd_log_trouble(const struct cmd_log *log) {
    return log->file.condition == ES_FILE_IS_NOISE ? "holds binary data instead of text; leave it out with --exclude"
                                                   : log->wrong;
}

/* A file that is being shredded is about to be removed. */
void cmd_report_condition(struct cmd_file_reports *r, const struct cmd_log *log, uint64_t now_us) {
    const struct es_file *f = &log->file;

    if (f->condition == ES_FILE_IS_READABLE || f->condition == ES_FILE_HAS_MOVED || f->verdict == ES_FILE_IS_COPY)
        return;
    if (f->condition != ES_FILE_IS_NOISE)
        cmd_file_report(r, status_of_error(log->error), "%s: %s", f->path, cmd_log_trouble(log));
    else if (cmd_has("finished") || !es_is_recent(f->changed_us, now_us, ES_COPYING_US))
        cmd_file_report(r, ES_EXIT_INVALID, "%s: %s", f->path, cmd_log_trouble(log));
}

/* Only the look that first refuses a file knows why. */
static void explain_repetition(const struct es_file *f) {
    if (es_is_accepted(ES_WARN_FILE_IDENTITY))
        return;
    if (strcmp(f->path, f->other_path) == 0)
        cmd_message("%s has changed within the text that was imported", f->path);
    else if (f->doubt == ES_DOUBT_REPEATS)
        cmd_message("%s begins like the file that was at %s", f->path, f->other_path);
    else
        cmd_message("%s begins with the same text as %s", f->path, f->other_path);
}

void cmd_report_doubt(struct cmd_file_reports *r, const struct es_file *f) {
    if (((const struct cmd_log *)f)->seems_repeated)
        explain_repetition(f);
    else if (f->doubt == ES_DOUBT_COPY)
        es_warn(ES_WARN_FILE_IDENTITY, "%s seems to be a copy of %s, and is not imported unless it changes", f->path,
                f->other_path);
    else if (f->doubt == ES_DOUBT_WAITS)
        es_warn_to(cmd_file_report_warning, r, ES_WARN_FILE_IDENTITY,
                   "%s looks like an unfinished fetch of what was imported from %s; it waits until it differs, "
                   "is complete, or has not changed for an hour",
                   f->path, f->other_path);
    else if (f->doubt == ES_DOUBT_SEPARATE)
        es_warn(ES_WARN_FILE_IDENTITY,
                "%s is imported as a file of its own; if it is a copy of %s, which begins with the same text, "
                "those lines are stored twice",
                f->path, f->other_path);
    else if (f->doubt == ES_DOUBT_CONTINUES)
        es_warn(ES_WARN_FILE_IDENTITY,
                "%s is taken for the file that was at %s, since it begins with the text imported from there; "
                "that text is not imported again",
                f->path, f->other_path);
    else if (f->doubt == ES_DOUBT_REPEATS)
        es_warn(ES_WARN_FILE_IDENTITY,
                "%s is imported from its beginning, although it begins like the file that was at %s; if it is that "
                "file, the lines that both have are stored twice",
                f->path, f->other_path);
}

void cmd_report_change(struct cmd_file_reports *r, const struct es_file *f, const struct es_file_record *record) {
    cmd_file_report(r, ES_EXIT_INCOMPLETE,
                    "%s has changed within the %" PRIu64
                    " bytes that were imported, and is refused; restore it, or leave it out with --exclude",
                    f->path, record->text.bytes);
}

void cmd_report_fate(struct cmd_file_reports *r, const struct es_file_record *record,
                     const struct es_record_view *view) {
    const enum es_record_fate fate = view->fate;

    if (record->flags & ES_FILE_IS_REFUSED && !view->is_excluded)
        announce(r, ES_EXIT_INCOMPLETE, "%s was refused, and has gone or changed since: none of its text was imported",
                 record->path);
    else if (record->state == ES_FILE_FROM_INPUT)
        es_warn(ES_WARN_FILE_IDENTITY,
                "no file begins with the %" PRIu64 " bytes that --resume %s imported from standard input",
                record->text.bytes, cmd_text("resume"));
    else if (fate == ES_RECORD_IS_UNFINISHED)
        announce(r, ES_EXIT_INCOMPLETE,
                 "%s disappeared before it was finished: only its first %" PRIu64 " bytes were imported", record->path,
                 record->text.bytes);
    else if (fate == ES_RECORD_IS_REPLACED)
        announce(
            r, ES_EXIT_INCOMPLETE,
            "%s was replaced, and the old file is not among --files or cannot be read: if it had more than %" PRIu64
            " bytes, the rest was not imported",
            record->path, record->text.bytes);
}

static bool matches_record(const char *pattern, const struct es_file_records *records) {
    for (size_t k = 0; k < records->count; k++)
        if (cmd_pattern_matches(pattern, records->at[k].path) || cmd_pattern_matches(pattern, records->at[k].log))
            return true;
    return false;
}

void cmd_report_patterns(struct cmd_file_reports *r, const struct cmd_logs *logs, struct es_file_records *records) {
    struct es_buffer matched = {0};
    size_t number = 0;

    if (!cmd_next(cmd_first("files")) || logs->count == 0 || logs->error != 0)
        return;
    for (const struct cmd_given *g = cmd_first("files"); g; g = cmd_next(g), number++) {
        uint64_t sum = (uint32_t)XXH64(g->value, strlen(g->value), 0);

        if (cmd_logs_have_pattern(logs, number) || contains(&records->patterns, sum) ||
            matches_record(g->value, records))
            cmd_need_memory(es_buffer_add(&matched, &sum, sizeof sum) == 0);
        else
            es_warn_to(cmd_file_report_warning, r, ES_WARN_DOUBTFUL_ARGUMENT, "no file%s has ever matched %s",
                       cmd_has("exclude") ? " that is not excluded" : "", g->value);
    }
    es_buffer_release(&records->patterns);
    records->patterns = matched;
}

static void report_no_match(struct cmd_file_reports *r, const char *pattern) {
    struct stat st;

    if (stat(pattern, &st) == 0 && S_ISDIR(st.st_mode))
        cmd_file_report(r, ES_EXIT_NOT_FOUND, "%s is a directory; for the files in it, write --files '%s%s*'", pattern,
                        pattern, pattern[strlen(pattern) - 1] == '/' ? "" : "/");
    else
        cmd_file_report(r, ES_EXIT_NOT_FOUND, "no file matches %s%s", pattern,
                        cmd_has("exclude") ? " that is not excluded" : "");
}

/* Finished files may be taken away after their import. The patterns are right if they have found one, and its folder is still there. */
static bool has_emptied_folder(const struct es_file_records *records) {
    for (size_t k = 0; k < records->count && cmd_has("finished"); k++) {
        const char *path = records->at[k].path;
        const struct esdb_text folder = es_path_folder(path);
        char itself[PATH_MAX];

        snprintf(itself, sizeof itself, "%.*s.", (int)folder.len, folder.at);
        if (cmd_is_matched(path) && !cmd_is_excluded(path) && access(itself, F_OK) == 0)
            return true;
    }
    return false;
}

void cmd_report_listing(struct cmd_file_reports *r, const struct cmd_logs *logs,
                        const struct es_file_records *records) {
    if (logs->error != 0)
        cmd_file_report(r, status_of_error(logs->error), "%s", logs->wrong);
    if (logs->error != 0 || logs->count > 0 || has_emptied_folder(records))
        return;
    for (const struct cmd_given *g = cmd_first("files"); g; g = cmd_next(g))
        report_no_match(r, g->value);
}
