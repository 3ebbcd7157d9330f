/* append_files.c: see append_files.h. A look lists the files, judges them, and gives those with new text to an import each, the
 * oldest first. A log that is being rotated waits for the next look, while the others go on. */
#include "cmd/append/append_files.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/append/file_import.h"
#include "cmd/append/file_plan.h"
#include "cmd/append/file_refusals.h"
#include "cmd/append/file_spellings.h"
#include "cmd/append/file_survey.h"
#include "cmd/append/file_sync.h"
#include "cmd/append/last_line.h"
#include "cmd/append/single_file.h"
#include "cmd/config/addresses.h"
#include "cmd/process/notify.h"
#include "libcore/base/each.h"
#include "libcore/base/error.h"
#include "libcore/base/shell_word.h"
#include "libcore/import/log_files/file_notes.h"
#include "libcore/import/log_files/log_names.h"
#include "libcore/import/source_sync.h"
#include "libcore/ops/stopped_imports.h"

#define LOOK_MS 250       /* between two looks */
#define IDLE_LOOK_MS 5000 /* files that have not changed are judged again, because some rules depend on their age */
#define PATIENCE_MS (ES_REST_US / 1000 + 2000) /* then a log no longer waits for what is only likely to be a rotation */
#define DOUBT_MS (ES_COPYING_US / 1000 + 10000) /* then a rotation that does not end is reported */

/* A log that has had to wait at every look for some time. */
struct wait {
    uint64_t series;
    uint64_t since_ms; /* the run's paused_ms at the first of them */
};

struct run {
    struct cmd_file_importer importer;
    struct cmd_refusals refusals;
    struct cmd_logs logs, earlier;
    struct es_buffer waits; /* struct wait */
    uint64_t paused_ms;     /* between looks; time spent on importing does not count as waiting */
};

/* Returns whether the operand is probably the second file of a pattern that the shell has expanded. */
static bool is_second_file(const char *operand) {
    const char *first = cmd_text("files"), *suffix = strrchr(first, '.');

    if (cmd_has_single_file() && suffix && fmt_text_ends(fmt_text(operand), suffix) && strcmp(operand, first) != 0)
        return access(operand, F_OK) == 0;
    return strlen(operand) > strlen(first) && fmt_text_begins(fmt_text(operand), first) && access(operand, F_OK) == 0;
}

void cmd_append_files_check(const struct cmd_args *args) {
    static const char *const dependent[] = {"follow", "exclude", "finished", "reimport", "mark-read"};
    static const char *const refused[] = {"raw", "cursor", "expect"};

    if (cmd_has("dry-run") && !cmd_has("files"))
        cmd_usage_error(
            "--dry-run requires --files; to try other input, append it to a scratch store with --store DIR --create");
    for (size_t i = 0; i < sizeof dependent / sizeof *dependent; i++)
        if (cmd_has(dependent[i]) && !cmd_has("files"))
            cmd_usage_error("--%s requires --files", dependent[i]);
    if (!cmd_has("files"))
        return;
    if (!cmd_has("resume") && !cmd_has_single_file())
        cmd_usage_error("--files requires --resume NAME, under which the store keeps the progress");
    if ((cmd_has("reimport") || cmd_has("mark-read")) && (cmd_has("follow") || cmd_has("dry-run")))
        cmd_usage_error("--reimport and --mark-read act once, and cannot be used with --follow or --dry-run");
    if (args->count > 1 || (args->count == 1 && is_second_file(args->operands[0])))
        cmd_usage_error("too many arguments; quote the pattern of --files, so that the shell does not expand it");
    if (cmd_has_single_file())
        return;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        if (cmd_has(refused[i]))
            cmd_usage_error("--%s cannot be used with --files; leave it out, or give one file on standard input",
                            refused[i]);
    if (cmd_store_is_remote())
        cmd_usage_error("--files cannot be used with an address; import on the store's host");
}

static uint64_t count_header_lines(const struct cmd_append *a) {
    if (!cmd_is_of_tables(a) || a->dialect.has_no_header)
        return 0;
    return a->dialect.header_line > 0 ? a->dialect.header_line : 1;
}

/* ---- logs that wait ---- */

static uint64_t waited_ms(const struct run *r, uint64_t series) {
    for (ES_EACH(wait, w, r->waits))
        if (w->series == series)
            return r->paused_ms - w->since_ms;
    return 0;
}

static bool waits_since_start(const struct run *r) {
    for (ES_EACH(wait, w, r->waits))
        if (w->since_ms == 0)
            return true;
    return false;
}

static void note_waits(struct run *r, const struct es_look *look) {
    const uint64_t *held = (const void *)look->held_series.at;
    struct es_buffer waits = {0};

    for (size_t i = 0; i < look->held_series.len / sizeof *held; i++)
        es_buffer_add(&waits, &(struct wait){held[i], r->paused_ms - waited_ms(r, held[i])}, sizeof(struct wait));
    cmd_need_memory(!waits.failed && !look->held_series.failed);
    es_buffer_release(&r->waits);
    r->waits = waits;
    for (size_t i = 0; i < look->count && waits.len > 0; i++)
        if (waited_ms(r, look->files[i]->series) > DOUBT_MS)
            cmd_file_report(&r->importer.reports, ES_EXIT_UNAVAILABLE,
                            "%s is still being copied or rotated; its import continues once that has ended",
                            look->files[i]->log);
}

/* ---- one file ---- */

/* --finished would import each rotation again under its new name. */
static bool has_rotations(const struct es_look *look) {
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = &look->records->at[k];

        if (r->flags & ES_FILE_WAS_ROTATED || es_name_rotation_number(r->path, r->log) > 0)
            return true;
    }
    return false;
}

/* The flag keeps a table failing once it is no longer new. */
static void mention_last_line(struct run *r, const struct es_look *look, const struct es_file *f,
                              struct es_file_record *record) {
    bool is_new_table = cmd_is_of_tables(r->importer.a) && f->verdict == ES_FILE_IS_NEW;
    bool was_reported = record->flags & ES_FILE_WAS_REPORTED;

    if (!cmd_last_line_is_overdue(f->status.modified_us, look->now_us, is_new_table || was_reported)) {
        if (!r->importer.a->quiet && !cmd_has("follow"))
            es_warn_to(cmd_file_report_warning, &r->importer.reports, ES_WARN_INCOMPLETE_LINE,
                       "%s: the last line is not complete yet, and is left until it is, or until the file "
                       "is rotated",
                       f->path);
        return;
    }
    cmd_file_failure(&r->importer.reports, ES_WARN_INCOMPLETE_LINE,
                     "%s: the last line still has no line feed, and is not imported; if the file is "
                     "finished, add one (echo >>%s)%s",
                     f->path, ES_SHELL_WORD(f->path),
                     has_rotations(look) ? ""
                                         : ", or if all of the files are, and none is ever rotated, use --finished");
    record->flags |= ES_FILE_WAS_REPORTED;
    record->is_changed |= !was_reported;
}

/* `unfinished` gets the logs whose later files should not be begun yet, since this one may have lines that belong before them. */
static bool continue_file(struct run *r, struct es_look *look, struct cmd_log *log, struct es_buffer *unfinished) {
    const struct es_file *f = &log->file;
    struct es_file_record *record = &look->records->at[f->record];
    bool has_more =
        record->state == ES_FILE_WAITING ? f->last_line >= ES_LAST_LINE_IS_COMPLETE : record->state != ES_FILE_FINISHED;

    bool had_open_end = record->flags & ES_FILE_HAS_OPEN_END;

    r->importer.is_unreadable = false;
    if (has_more && f->condition == ES_FILE_IS_READABLE && !cmd_import_file(&r->importer, log))
        return false;
    if (r->importer.is_unreadable && cmd_is_of_tables(r->importer.a))
        cmd_advise_on_table(&r->refusals, r->importer.db, f->path, &r->importer.reports);
    if (f->last_line == ES_LAST_LINE_IS_LATE && !had_open_end && record->flags & ES_FILE_HAS_OPEN_END)
        es_warn(ES_WARN_INCOMPLETE_LINE,
                "%s: the last line has no line feed, so it is stored only now, after lines of a newer file", f->path);
    bool is_waiting = record->state == ES_FILE_WAITING, is_patient = es_look_is_patient(look, f->series);
    bool rests = is_waiting && f->last_line == ES_LAST_LINE_RESTS;

    if (es_file_is_unsettled(look, f) || rests)
        es_look_hold(look, f->series);
    else
        cmd_report_condition(&r->importer.reports, log, look->now_us);
    if (es_file_is_unsettled(look, f) || rests || (log->has_grown && is_patient))
        cmd_need_memory(es_buffer_add(unfinished, &f->series, sizeof f->series) == 0);
    if (is_waiting && f->last_line == ES_LAST_LINE_WAITS)
        mention_last_line(r, look, f, record);
    return true;
}

/* ---- one look ---- */

static void report_findings(struct run *r, const struct es_look *look) {
    struct cmd_file_reports *reports = &r->importer.reports;

    for (size_t i = 0; i < look->count; i++) {
        const struct es_file *f = look->files[i];

        if (f->is_held)
            continue;
        cmd_report_doubt(reports, f);
        if (f->verdict == ES_FILE_IS_SKIPPED)
            cmd_report_condition(reports, (const struct cmd_log *)f, look->now_us);
    }
    for (size_t k = 0; k < look->records->count; k++)
        if (look->views[k].fate != ES_RECORD_STAYS)
            cmd_report_fate(reports, &look->records->at[k], &look->views[k]);
}

static bool import_texts(struct run *r, struct es_look *look) {
    struct es_buffer unfinished = {0};
    bool goes_on = true;

    for (size_t i = 0; i < look->count && goes_on && !cmd_stopped; i++) {
        struct es_file *f = look->files[i];

        if (f->verdict == ES_FILE_IS_EMPTY && ((struct cmd_log *)f)->has_grown)
            cmd_need_memory(es_buffer_add(&unfinished, &f->series, sizeof f->series) == 0);
        if (f->is_held || (f->verdict != ES_FILE_IS_NEW && f->verdict != ES_FILE_CONTINUES))
            continue;
        if (es_series_are_listed(&r->importer.refused_series, f->series) || cmd_file_is_refused(look, f))
            continue;
        if (look->records->at[f->record].text.bytes == 0 && es_series_are_listed(&unfinished, f->series))
            es_look_hold(look, f->series);
        else
            goes_on = continue_file(r, look, (struct cmd_log *)f, &unfinished);
    }
    es_buffer_release(&unfinished);
    return goes_on;
}

/* A loss is reported before it is recorded, so that a kill can only repeat the report. A doubt that --strict refuses is
 * not recorded, so the next run meets it again. */
static bool import_files(struct run *r, struct cmd_survey *survey) {
    struct es_look *look = &survey->look;
    struct cmd_file_importer *importer = &r->importer;
    bool must_save;

    report_findings(r, look);
    if (cmd_finish_warnings(0) != 0) {
        cmd_message("the import has stopped before it wrote anything that these warnings concern");
        importer->reports.status = ES_EXIT_INCOMPLETE;
        return false;
    }
    if (es_syncs_sources(importer->db))
        cmd_sync_files(look, &importer->reports);
    cmd_need_memory(es_files_note(look, &must_save) == 0);
    must_save |= cmd_settle_refusals(&r->refusals, survey, &importer->reports);
    if (must_save && !cmd_save_file_records(importer))
        return false;
    bool goes_on = import_texts(r, look);

    if (importer->is_ahead)
        return false;
    note_waits(r, look);
    es_files_forget(look);
    return cmd_save_file_records(importer) && goes_on;
}

/* Returns whether the run can go on. */
static bool look_at_files(struct run *r, uint64_t now_us) {
    struct cmd_survey survey = {
        .look = {.records = &r->importer.records, .now_us = now_us}, .logs = &r->logs, .earlier = &r->earlier};
    bool goes_on = true;

    if (r->logs.count > cmd_logs_max()) {
        cmd_message(
            "--files: more than %zu files match; move the imported ones away or leave them out with --exclude%s; "
            "keep the NAME, or they are imported again",
            cmd_logs_max(), cmd_has("finished") ? "" : ", or use --finished if none is ever rotated");
        r->importer.reports.status = ES_EXIT_USAGE;
        return false;
    }
    for (ES_EACH(wait, w, r->waits))
        if (r->paused_ms - w->since_ms >= PATIENCE_MS)
            cmd_need_memory(es_buffer_add(&survey.look.overdue_series, &w->series, sizeof w->series) == 0);
    survey.look.is_final = cmd_has("dry-run");
    survey.form = r->importer.a->import.form;
    survey.dialect = &r->importer.a->dialect;
    survey.look.header_lines = count_header_lines(r->importer.a);
    if (cmd_has("finished"))
        survey.line_ends = es_dialect_line_ends(&r->importer.a->dialect, r->importer.a->import.form);
    cmd_survey_files(&survey);
    cmd_find_repeated_files(&survey.look);
    cmd_report_patterns(&r->importer.reports, &r->logs, &r->importer.records);
    if (cmd_has("dry-run"))
        cmd_print_file_plan(&survey.look);
    else
        goes_on = import_files(r, &survey);
    es_look_release(&survey.look);
    cmd_report_listing(&r->importer.reports, &r->logs, &r->importer.records);
    cmd_logs_release(&r->earlier);
    r->earlier = r->logs;
    r->logs = (struct cmd_logs){0};
    if (r->waits.len == 0 && cmd_has("follow"))
        cmd_file_reports_end_round(&r->importer.reports);
    return goes_on;
}

/* ---- the run ---- */

static bool has_news(const struct run *r) {
    if (r->logs.count != r->earlier.count || r->waits.len > 0)
        return true;
    for (size_t i = 0; i < r->logs.count; i++)
        if (!es_file_is_unchanged(&r->logs.at[i].file.status, &r->earlier.at[i].file.status) ||
            r->earlier.at[i].file.status.reserved > 0)
            return true;
    return false;
}

static int load_records(struct cmd_file_importer *i) {
    struct esdb_error err = {0};

    es_file_records_release(&i->records);
    i->is_ahead = i->must_reload = false;
    if (!i->db)
        return 0;
    int rc = cmd_has("dry-run") ? es_file_records_peek(i->db, &i->options, &i->records, &err)
                                : es_file_records_load(i->db, &i->options, &i->records, &err);
    const struct es_file_record *first = i->records.count > 0 ? i->records.at : NULL;

    if (rc == 0 && cmd_has("finished") && first && first->state == ES_FILE_FROM_INPUT && first->gone_us == 0)
        rc = es_fail(&err, ESDB_EHISTORY,
                     "--resume %s: that import read standard input, and knows no path; run it once without --finished",
                     i->options.resume);
    if (rc == 0)
        cmd_respell_records(&i->records);
    return cmd_report(rc, &err);
}

static void note_status(const struct run *r, int status) {
    const struct cmd_file_importer *i = &r->importer;
    struct es_buffer refusals = {0};

    if (!i->db || cmd_has("dry-run"))
        return;
    cmd_describe_refusals(&r->refusals, &refusals);
    cmd_need_memory(!refusals.failed);
    es_import_note_status(i->db, i->options.resume, status, es_buffer_text(&refusals));
    es_buffer_release(&refusals);
}

/* Returns the status for what keeps text from being imported after a look, or 0. A loss that was reported once does not, and
 * a follower may well wait for its first file. */
static int find_obstacle(const struct cmd_file_importer *i, bool goes_on, bool follows) {
    const int lasting = i->reports.lasting_status;

    if (i->refused_series.len > 0)
        return esdb_exit_status(ESDB_ECONFLICT);
    if (!goes_on)
        return i->reports.status;
    return follows && lasting == ES_EXIT_NOT_FOUND ? 0 : lasting;
}

/* A single run ends once each log has been settled at some look. Returns false if it has failed. */
static bool keep_looking(struct run *r, bool follows) {
    uint64_t looked_ms = 0;
    bool goes_on = true;

    while (!cmd_stopped) {
        uint64_t now_us = es_clock_us();

        cmd_logs_find(&r->logs, r->importer.a->dialect.encoding);
        if (follows && (r->refusals.paths.len > 0 || r->refusals.has_unreadable_table) &&
            !cmd_file_records_are_current(&r->importer)) {
            r->importer.must_reload = true; /* another run may have released a file */
        } else if (r->paused_ms == 0 || has_news(r) || es_monotonic_ms() - looked_ms >= IDLE_LOOK_MS) {
            r->importer.reports.lasting_status = 0;
            goes_on = look_at_files(r, now_us);
            note_status(r, find_obstacle(&r->importer, goes_on, follows));
            if (goes_on && looked_ms == 0 && !cmd_has("dry-run"))
                es_import_hint_at_deletion(r->importer.db, &r->importer.options, &r->importer.a->dialect);
            looked_ms = es_monotonic_ms();
        }
        cmd_logs_release(&r->logs);
        if (r->importer.must_reload) {
            cmd_logs_release(&r->earlier); /* what was verified may not be in the store */
            goes_on = load_records(&r->importer) == 0;
            if (goes_on)
                continue;
        }
        if (!goes_on || (!follows && (!waits_since_start(r) || r->paused_ms > DOUBT_MS)))
            break;
        es_import_rest(r->importer.db);
        uint64_t begin_ms = es_monotonic_ms();

        poll(NULL, 0, LOOK_MS);
        r->paused_ms += es_monotonic_ms() - begin_ms + 1;
    }
    if (goes_on && !cmd_stopped)
        cmd_report_unreleased(&r->refusals, &r->importer.reports);
    return goes_on;
}

int cmd_append_files(struct cmd_append *a, esdb *db) {
    struct run r = {0};
    bool follows = cmd_has("follow") && !cmd_has("dry-run");

    cmd_file_importer_init(&r.importer, a, db);
    cmd_refusals_init(&r.refusals, db);
    cmd_append_catch_signals();
    int status = load_records(&r.importer);

    if (status != 0)
        note_status(&r, status);
    if (status == 0 && follows)
        cmd_notify("READY=1");
    if (status == 0 && !(keep_looking(&r, follows) && follows))
        status = r.importer.reports.status;
    a->cut = cmd_stopped && !follows;
    cmd_logs_release(&r.earlier);
    es_buffer_release(&r.waits);
    cmd_refusals_release(&r.refusals);
    cmd_file_importer_release(&r.importer);
    return status;
}
