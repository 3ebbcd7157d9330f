/* file_notes.c: see file_notes.h. */
#include "libcore/import/log_files/file_notes.h"

#include "libcore/import/log_files/file_rules.h"

#define MONTH_US (ES_HOUR_US * 24 * 30)
#define GONE_KEPT 100
#define GONE_MAX (ES_FILE_RECORDS_MAX - 2 * ES_FILES_MAX)

static void note_losses(const struct es_look *look, bool *must_save) {
    for (size_t k = 0; k < look->records->count; k++) {
        struct es_file_record *r = es_look_record(look, k);
        const struct es_record_view *view = &look->views[k];
        bool is_gone = view->fate != ES_RECORD_STAYS;
        /* Whatever a truncated file gets from now on is new, and a file that has got another record stays with that. */
        bool loses_inode = (view->has_lost_inode || view->is_void) && !view->holder && (is_gone || r->gone_us != 0);

        if (is_gone) {
            r->gone_us = look->now_us;
            r->flags = view->fate == ES_RECORD_IS_GONE ? r->flags & ~(uint64_t)ES_FILE_WAS_REPORTED
                                                       : r->flags | ES_FILE_WAS_REPORTED;
        }
        /* While its log waits, the report is owed. The file that shows this may be gone by the next look. */
        if (view->was_missed && !is_gone)
            r->gone_us = 0;
        if (loses_inode)
            r->status.inode = 0;
        r->is_changed |= is_gone || view->was_missed || loses_inode;
        *must_save |= is_gone || view->was_missed || loses_inode;
    }
}

/* Makes the record describe the file as it is now. */
static int note_file(const struct es_file *f, struct es_file_record *r, bool *must_save) {
    bool is_unchanged = es_file_is_unchanged(&r->status, &f->status) && r->status.reserved == f->status.reserved;
    bool has_moved = !es_file_is_same(&r->status, &f->status) || !es_is_same_path(r->path, f->path) || r->gone_us != 0;

    if (is_unchanged && !has_moved)
        return 0;
    if (!is_unchanged && r->state != ES_FILE_FROM_INPUT)
        r->state = r->original != 0 ? ES_FILE_FINISHED : ES_FILE_UNFINISHED;
    if (es_file_is_rotated(f, r))
        r->flags |= ES_FILE_WAS_ROTATED;
    if (!es_file_is_same(&r->status, &f->status))
        r->flags &= ~(uint64_t)ES_FILE_WAS_RENAMED;
    else if (es_file_is_rotated(f, r) && !es_paths_share_name(f->path, r->path))
        r->flags |= ES_FILE_WAS_RENAMED;
    *must_save |= has_moved && *r->path;
    r->status = f->status;
    r->gone_us = r->folder = 0;
    r->has_moved_away = false;
    r->is_changed = true;
    int rc = f->log == r->log ? 0 : es_file_record_set_path(&r->log, f->log);

    return rc != 0 ? rc : es_file_record_set_path(&r->path, f->path);
}

static int note_source(struct es_look *look, struct es_file *f, bool *must_save) {
    if (f->record == ES_NO_RECORD) {
        if (!es_file_records_add(look->records))
            return -ENOMEM;
        f->record = look->records->count - 1;
    }
    *must_save |= f->doubt != ES_DOUBT_NONE; /* so that it is reported once */
    return note_file(f, es_look_record(look, f->record), must_save);
}

/* The record of the original is saved with that of the copy, which would otherwise stand for a text that nobody imports. */
static int note_copy(struct es_look *look, struct es_file *f, bool *must_save) {
    if (f->record == ES_NO_RECORD) {
        const struct es_file *original = f->other;

        while (original->record == ES_NO_RECORD && original->other)
            original = original->other;
        if (!f->start.is_whole || f->condition != ES_FILE_IS_READABLE || original->record == ES_NO_RECORD)
            return 0;
        struct es_file_record *r = es_file_records_add(look->records);

        if (!r)
            return -ENOMEM;
        f->record = look->records->count - 1;
        r->text = f->start.text;
        r->original = es_look_record(look, original->record)->id;
        *must_save = true;
    }
    struct es_file_record *r = es_look_record(look, f->record);

    if ((f->doubt == ES_DOUBT_FOR_NOW) != !!(r->flags & ES_FILE_IS_IN_DOUBT)) {
        r->flags ^= ES_FILE_IS_IN_DOUBT;
        r->is_changed = true;
    }
    return note_file(f, r, must_save);
}

int es_files_note(struct es_look *look, bool *must_save) {
    int rc = 0;

    *must_save = false;
    note_losses(look, must_save);
    for (size_t i = 0; rc == 0 && i < look->count; i++) {
        struct es_file *f = look->files[i];

        if (!f->is_held && es_file_is_source(f))
            rc = note_source(look, f, must_save);
    }
    for (size_t i = 0; rc == 0 && i < look->count; i++)
        if (!look->files[i]->is_held && look->files[i]->verdict == ES_FILE_IS_COPY)
            rc = note_copy(look, look->files[i], must_save);
    return rc;
}

/* A directory without any of the files may only be unmounted. `newer_gone`: how many later files are gone, too. */
static bool has_expired(const struct es_look *look, const struct es_file_record *r, size_t newer_gone) {
    if (r->gone_us == 0)
        return false;
    if (newer_gone >= GONE_MAX || look->now_us >= r->gone_us + MONTH_US)
        return true;
    for (size_t i = 0; i < look->count && newer_gone >= GONE_KEPT && look->now_us >= r->gone_us + ES_HOUR_US; i++)
        if (fmt_text_equal(es_path_folder(look->files[i]->path), es_path_folder(r->path)))
            return true;
    return false;
}

/* A path is imported once, so its record stays until its slot is needed. */
static void forget_finished_files(struct es_file_records *records) {
    for (size_t k = 0; k < records->count && records->count > ES_FINISHED_FILES_MAX;) {
        if (records->at[k].gone_us != 0)
            es_file_records_drop(records, k);
        else
            k++;
    }
}

/* A file that cannot be read now may turn out to continue any record, so none is dropped then. */
void es_files_forget(const struct es_look *look) {
    size_t newer_gone = 0;

    if (look->has_finished_files)
        forget_finished_files(look->records);
    if (look->has_finished_files || look->is_incomplete || look->count == 0)
        return;
    for (size_t i = 0; i < look->count; i++)
        if (look->files[i]->is_held || look->files[i]->condition == ES_FILE_IS_UNREADABLE)
            return;
    for (size_t k = look->records->count; k-- > 0;) {
        if (has_expired(look, es_look_record(look, k), newer_gone))
            es_file_records_drop(look->records, k);
        else
            newer_gone += es_look_record(look, k)->gone_us != 0;
    }
}
