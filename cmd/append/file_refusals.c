/* file_refusals.c: see file_refusals.h. */
#include "cmd/append/file_refusals.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/append/file_patterns.h"
#include "cmd/common/cmd.h"
#include "libcore/base/shell_word.h"
#include "libcore/import/log_files/log_names.h"

#define FIRST_LINES_BYTES (16u << 10)
#define FEW_LINES 8 /* of fewer, almost any edit changes a passage */

static void add_option(struct es_buffer *out, const char *name, const char *value) {
    es_buffer_printf(out, " --%s%s", name, value ? "=" : "");
    if (value)
        es_shell_word_add(out, fmt_text(value));
}

/* Returns the arguments of this run, but for the options that are listed. They name the store, since they may be used in another
 * environment than that of a service. */
static char *spell_arguments(const esdb *db, const char *left_out) {
    const struct cmd_args *args = cmd_command_line()->args;
    struct es_buffer b = {0};

    if (db)
        add_option(&b, "store", esdb_path(db));
    for (const struct cmd_given *g = cmd_command_line()->given; g; g = g->next)
        if (!g->is_configured && !es_has_word(left_out, g->row->name))
            add_option(&b, g->row->name, g->value);
    if (args->count > 0) {
        es_buffer_add_string(&b, args->operands[0][0] == '-' ? " -- " : " ");
        es_shell_word_add(&b, fmt_text(args->operands[0]));
    }
    char *arguments = es_buffer_take(&b);

    cmd_need_memory(arguments != NULL);
    return arguments;
}

void cmd_refusals_init(struct cmd_refusals *r, const esdb *db) {
    *r = (struct cmd_refusals){.arguments = spell_arguments(db, "store follow reimport mark-read")};
}

void cmd_refusals_release(struct cmd_refusals *r) {
    free(r->arguments);
    es_buffer_release(&r->paths);
    es_buffer_release(&r->released);
}

/* ---- which files are refused ---- */

static bool has_text_to_import(const struct es_file *f) {
    return f->verdict == ES_FILE_IS_NEW || f->verdict == ES_FILE_CONTINUES;
}

static bool begins_at_first_byte(const struct es_look *look, const struct es_file *f) {
    return has_text_to_import(f) && (f->record == ES_NO_RECORD || look->records->at[f->record].text.bytes == 0);
}

/* NULL: the doubt is about a file that has gone. */
static struct es_file *find_other(const struct es_look *look, const struct es_file *f) {
    for (size_t i = 0; i < look->count; i++)
        if (look->files[i]->path == f->other_path && look->files[i] != f)
            return look->files[i];
    return NULL;
}

static const struct es_checkpoints *checkpoints_of(const struct es_look *look, struct es_file *f) {
    if (!f->start.is_known)
        look->reader.scan(look->reader.context, f, NULL, 0, FIRST_LINES_BYTES);
    return &f->start.text.checkpoints;
}

/* Each file of a log may begin with the same lines, and a quiet log is rotated with nothing else in it. Those are its first line or
 * its header, or any lines after which a known file went on otherwise than the longer one. */
static bool has_only_greeting(const struct es_look *look, struct es_file *f, struct es_file *longer) {
    const struct es_checkpoints *own = checkpoints_of(look, f);

    if (!f->start.is_whole)
        return false;
    if (f->start.text.lines <= (look->header_lines > 1 ? look->header_lines : 1))
        return true;
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_checkpoints *known = &look->records->at[k].text.checkpoints;

        if (known->count > own->count && es_checkpoints_agree(known, own) &&
            !es_checkpoints_agree(known, checkpoints_of(look, longer)))
            return true;
    }
    return false;
}

static bool share_only_greeting(const struct es_look *look, struct es_file *f, struct es_file *other) {
    return other && other->series == f->series && !es_path_is_backup_of(f->path, other->path) &&
           (has_only_greeting(look, f, other) || has_only_greeting(look, other, f));
}

static bool is_path_taken(const struct es_look *look, const char *path) {
    for (size_t i = 0; i < look->count; i++)
        if (strcmp(look->files[i]->path, path) == 0)
            return true;
    return false;
}

/* Logs of one program begin alike. That says little if the other log is still in its place, or differs from its second line on. */
static bool only_begins_like_other_log(const struct es_look *look, const struct es_file *f) {
    for (size_t k = 0; k < look->records->count && !look->has_finished_files; k++) {
        const struct es_file_record *r = &look->records->at[k];
        const struct es_checkpoints *own = &f->start.text.checkpoints, *known = &r->text.checkpoints;

        if (r->path != f->other_path)
            continue;
        if (look->views[k].series == f->series || es_file_is_same(&f->status, &r->status))
            return false;
        return is_path_taken(look, r->path) || (known->count > 1 && (own->count < 2 || own->at[1] != known->at[1]));
    }
    return false;
}

/* sed -i.bak keeps the text that it has replaced, and so leaves the files of a rotation. */
static bool is_kept_beside(const struct es_file *holder, const struct es_file *f) {
    return holder && fmt_begins(holder->path, f->path) && es_has_word(".bak .orig", holder->path + strlen(f->path));
}

/* Returns the record of the log that was being written at the file's path, and that no rotation continues; or ES_NO_RECORD. Tables
 * are left out, since what they have in common below their headers is rows, and no greeting. */
static size_t find_replaced_log(const struct es_look *look, const struct es_file *f) {
    if (look->has_finished_files || look->header_lines > 0 || !begins_at_first_byte(look, f))
        return ES_NO_RECORD;
    for (size_t k = look->records->count; k-- > 0;) {
        const struct es_file_record *r = &look->records->at[k];

        if (r->text.bytes == 0 || strcmp(r->path, f->path) != 0)
            continue;
        const bool was_current = look->views[k].fate == ES_RECORD_IS_REPLACED ||
                                 (strcmp(r->path, r->log) == 0 && !(r->flags & ES_FILE_WAS_ROTATED));
        const struct es_file *holder = look->views[k].holder;

        return was_current && (!holder || is_kept_beside(holder, f)) ? k : ES_NO_RECORD;
    }
    return ES_NO_RECORD;
}

/* Tells an edit of a log from a restart of its program. Both may keep the first lines, but only an edit keeps the later ones. In
 * a short text, which a job may well print again, it also takes another inode: sed -i makes one, and the shell's > does not. */
static bool is_edit_of(const struct es_look *look, struct es_file *f, size_t record) {
    const struct es_file_record *r = &look->records->at[record];
    const uint64_t shared = es_checkpoints_shared_lines(&f->start.text.checkpoints, &r->text.checkpoints);
    const bool is_in_place = look->views[record].has_lost_inode || r->status.inode == 0;

    if (r->text.bytes <= ES_ALIKE_BYTES && is_in_place)
        return false;
    if (shared > 0 && r->text.lines > 0 && shared * (r->text.bytes / r->text.lines) > ES_ALIKE_BYTES)
        return true;
    if (r->text.lines < FEW_LINES)
        return f->doubt == ES_DOUBT_REPEATS && !is_in_place;
    return cmd_has_passages((struct cmd_log *)f, r->text.passages);
}

/* Returns whether the file has taken the place of a log, and this has decided whether it repeats that. */
static bool judge_replacement(const struct es_look *look, struct es_file *f) {
    const bool is_suspected = f->doubt == ES_DOUBT_REPEATS && strcmp(f->other_path, f->path) == 0;
    const size_t k = is_suspected || f->doubt == ES_DOUBT_NONE ? find_replaced_log(look, f) : ES_NO_RECORD;

    if (k == ES_NO_RECORD || (!is_suspected && !look->views[k].holder && look->views[k].fate == ES_RECORD_STAYS))
        return false;
    if (is_edit_of(look, f, k)) {
        f->doubt = ES_DOUBT_REPEATS;
        f->other_path = f->path;
        ((struct cmd_log *)f)->seems_repeated = true;
    }
    return true;
}

/* Short logs may be equal by chance, so the rules do not compare them. But that is no chance if one is named as a copy of the other. */
static void doubt_short_copy(const struct es_look *look, struct es_file *f) {
    if (look->has_finished_files || f->verdict != ES_FILE_IS_NEW || f->doubt != ES_DOUBT_NONE || !f->start.is_whole)
        return;
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *other = look->files[i];
        struct es_common_text common;

        if (!has_text_to_import(other) || other->series == f->series ||
            (other->start.is_known &&
             !es_checkpoints_agree(&f->start.text.checkpoints, &other->start.text.checkpoints)) ||
            !es_path_is_named_as_copy(f->path, other->path) || has_only_greeting(look, f, other))
            continue;
        const enum es_likeness likeness = look->reader.compare(look->reader.context, f, other, &common);

        if (likeness == ES_FIRST_IS_SHORTER || likeness == ES_TEXTS_ARE_EQUAL) {
            f->doubt = ES_DOUBT_SEPARATE;
            f->other_path = other->path;
            return;
        }
    }
}

/* Of two files with the same text, the one that continues no record would store it again. */
void cmd_find_repeated_files(const struct es_look *look) {
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        if (f->is_held || judge_replacement(look, f))
            continue;
        doubt_short_copy(look, f);
        if (f->doubt != ES_DOUBT_SEPARATE && f->doubt != ES_DOUBT_REPEATS)
            continue;
        struct es_file *other = f->doubt == ES_DOUBT_SEPARATE ? find_other(look, f) : NULL;

        if (f->doubt == ES_DOUBT_REPEATS ? only_begins_like_other_log(look, f) : share_only_greeting(look, f, other))
            continue;
        if (!begins_at_first_byte(look, f) && other && begins_at_first_byte(look, other)) {
            f->doubt = ES_DOUBT_NONE;
            other->doubt = ES_DOUBT_SEPARATE;
            other->other_path = f->path;
            f = other;
        }
        ((struct cmd_log *)f)->seems_repeated = begins_at_first_byte(look, f);
    }
}

static bool has_refused_record(const struct es_look *look, const struct es_file *f) {
    return has_text_to_import(f) && f->record != ES_NO_RECORD &&
           look->records->at[f->record].flags & ES_FILE_IS_REFUSED;
}

bool cmd_file_is_refused(const struct es_look *look, const struct es_file *f) {
    return (((const struct cmd_log *)f)->seems_repeated || has_refused_record(look, f)) &&
           !es_is_accepted(ES_WARN_FILE_IDENTITY);
}

/* ---- beginning and ending a refusal ---- */

/* Returns the use of the option that names the file, by any path; or NULL. */
static const struct cmd_given *find_naming(const char *option, const struct cmd_log *log) {
    struct stat named, own;

    for (const struct cmd_given *g = cmd_first(option); g; g = cmd_next(g))
        if (stat(g->value, &named) == 0 && stat(log->file.path, &own) == 0 && named.st_dev == own.st_dev &&
            named.st_ino == own.st_ino)
            return g;
    return NULL;
}

/* The import of the file goes on at the mark. */
static void set_text(struct cmd_log *log, struct es_file_record *record, struct es_input_mark mark) {
    log->mark = mark;
    record->text = mark.bytes > 0 ? es_text_sum_of(&mark) : (struct es_text_sum){0};
    record->status = log->file.status;
    record->state = ES_FILE_UNFINISHED;
    record->flags &= ES_FILE_WAS_ROTATED | ES_FILE_WAS_RENAMED;
    if (mark.line_start < mark.bytes)
        record->flags |= ES_FILE_HAS_OPEN_END;
    record->is_changed = true;
}

/* Returns whether the user has released the file. */
static bool release(struct cmd_refusals *r, const struct cmd_survey *s, struct cmd_log *log) {
    struct es_file *f = &log->file;
    const struct cmd_given *marking = find_naming("mark-read", log),
                           *g = marking ? marking : find_naming("reimport", log);
    struct es_input_mark mark = {0};

    if (f->is_held || (!g && (f->verdict == ES_FILE_IS_CHANGED || cmd_file_is_refused(&s->look, f))))
        return false;
    if (marking && !cmd_find_end_of_text(s, log, &mark))
        return false;
    if (marking)
        cmd_message("%s is marked as read: the import passes over its first %" PRIu64 " bytes, up to line %" PRIu64,
                    f->path, mark.bytes, mark.newlines + (mark.line_start < mark.bytes));
    set_text(log, &s->look.records->at[f->record], mark);
    if (f->verdict == ES_FILE_IS_CHANGED)
        f->verdict = ES_FILE_CONTINUES;
    log->seems_repeated = false;
    if (g)
        cmd_need_memory(es_buffer_add(&r->released, (const void *)&g, sizeof(const struct cmd_given *)) == 0);
    return true;
}

/* If the file cannot be read to its end, the part before that serves to recognize it. */
static void refuse(const struct cmd_survey *s, struct cmd_log *log, struct es_file_record *record) {
    struct es_input_mark mark = {0};

    (void)cmd_find_end_of_text(s, log, &mark);
    set_text(log, record, mark);
    if (mark.bytes == 0)
        record->text = log->file.start.text;
    record->flags |= ES_FILE_IS_REFUSED;
}

static void report_refusal(struct cmd_refusals *r, const struct es_file *f, struct cmd_file_reports *reports) {
    const char *word = ES_SHELL_WORD(f->path);

    if (f->verdict != ES_FILE_IS_CHANGED)
        cmd_file_failure(reports, ES_WARN_FILE_IDENTITY, "%s is refused, because it seems to repeat imported text",
                         f->path);
    cmd_file_report(reports, ES_EXIT_INCOMPLETE, "to import all of it even so, run: esdb-append --reimport=%s%s", word,
                    r->arguments);
    cmd_file_report(reports, ES_EXIT_INCOMPLETE,
                    "to import only what is added to it from now on, run: esdb-append --mark-read=%s%s", word,
                    r->arguments);
    cmd_need_memory(es_buffer_add(&r->paths, f->path, strlen(f->path) + 1) == 0);
}

bool cmd_settle_refusals(struct cmd_refusals *r, const struct cmd_survey *s, struct cmd_file_reports *reports) {
    const struct es_look *look = &s->look;
    bool must_save = false;

    es_buffer_clear(&r->paths);
    r->has_unreadable_table = false;
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];
        struct cmd_log *log = (struct cmd_log *)f;

        if (!log->seems_repeated && !has_refused_record(look, f) && f->verdict != ES_FILE_IS_CHANGED)
            continue;
        struct es_file_record *record = &look->records->at[f->record];

        if (release(r, s, log)) {
            must_save = true;
            continue;
        }
        if (log->seems_repeated)
            refuse(s, log, record);
        must_save |= log->seems_repeated;
        if (f->verdict == ES_FILE_IS_CHANGED)
            cmd_report_change(reports, f, record);
        else if (!f->is_held)
            record->state = ES_FILE_FINISHED; /* so that it is not read again while it stays as it is */
        if (f->verdict == ES_FILE_IS_CHANGED || cmd_file_is_refused(look, f))
            report_refusal(r, f, reports);
    }
    return must_save;
}

void cmd_advise_on_table(struct cmd_refusals *r, const esdb *db, const char *path, struct cmd_file_reports *reports) {
    const struct cmd_given *g = cmd_first("files");
    struct es_buffer pattern = {0};

    r->has_unreadable_table = true;
    if (!cmd_next(g) && strcmp(g->value, path) == 0)
        return;
    for (const char *at = path; *at; at++)
        es_buffer_printf(&pattern, "%s%c", strchr(CMD_WILDCARDS, *at) ? "\\" : "", *at);
    cmd_need_memory(es_buffer_add(&pattern, "", 1) == 0);
    char *arguments = spell_arguments(db, "store follow reimport mark-read files");

    cmd_file_report(reports, 0,
                    "an option applies to all of --files; to give it to this table alone, add it to this command: "
                    "esdb-append --files=%s%s",
                    ES_SHELL_WORD(pattern.chars), arguments);
    free(arguments);
    es_buffer_release(&pattern);
}

static void report_unused(const struct cmd_refusals *r, const char *option, struct cmd_file_reports *reports) {
    const struct cmd_given *const *used = (const void *)r->released.at;
    const size_t count = r->released.len / sizeof(const struct cmd_given *);

    for (const struct cmd_given *g = cmd_first(option); g; g = cmd_next(g)) {
        size_t i = 0;

        while (i < count && used[i] != g)
            i++;
        if (i == count)
            cmd_file_report(reports, ES_EXIT_NOT_FOUND, "--%s %s has done nothing: no refused file could be read there",
                            option, ES_SHELL_WORD(g->value));
    }
}

void cmd_report_unreleased(const struct cmd_refusals *r, struct cmd_file_reports *reports) {
    report_unused(r, "reimport", reports);
    report_unused(r, "mark-read", reports);
}

void cmd_describe_refusals(const struct cmd_refusals *r, struct es_buffer *out) {
    if (r->paths.len == 0)
        return;
    char *directory = getcwd(NULL, 0);

    es_buffer_printf(out, "%s%c%s%c", directory ? directory : "/", 0, r->arguments, 0);
    es_buffer_add_text(out, es_buffer_text(&r->paths));
    free(directory);
}
