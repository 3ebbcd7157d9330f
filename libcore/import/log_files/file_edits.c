/* file_edits.c: the part of the net of file_repeats.c that needs no equal text. An edit of the first line changes all checksums
 * of a file, so only its place shows what it is: it stands where a known file should be, and where no rotation puts a new one. */
#include "libcore/import/log_files/file_rules.h"

/* No program both renames a file and gives it another text. Without the time of birth, its inode may have been used again. */
static bool was_edited_and_renamed(const struct es_file *f, const struct es_file_record *r) {
    return f->was_overwritten && f->status.born_us != 0 && es_file_is_same(&f->status, &r->status) && r->folder == 0 &&
           (r->flags & ES_FILE_WAS_RENAMED || !es_paths_share_name(f->path, r->path));
}

/* No rotation uses a date again, although it does use a weekday again. */
static bool has_its_date(const struct es_file *f, const struct es_file_record *r) {
    const char *date = es_paths_share_name(f->path, r->path) ? es_name_date(es_path_name(r->path)).at : NULL;

    return date && fmt_is_digit(*date);
}

bool es_file_is_no_new_rotation(const struct es_look *look, const struct es_file *f) {
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = es_look_record(look, k);

        if (!look->views[k].holder && es_record_has_imported_text(look, k) &&
            (was_edited_and_renamed(f, r) ||
             (r->gone_us == 0 && has_its_date(f, r) && es_is_same_path(f->path, r->path))))
            return true;
    }
    return false;
}

/* rotatelogs -n writes over old files, but renames none. */
static bool may_be_written_over(const struct es_look *look, const char *log) {
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = es_look_record(look, k);
        const struct es_file *holder = look->views[k].holder;

        if (es_is_same_path(r->log, log) && (holder ? es_file_is_rotated(holder, r) : r->flags & ES_FILE_WAS_ROTATED))
            return false;
    }
    return true;
}

/* Returns whether the file at the record's path cannot be a rotation of the log's current file. That one has stayed as it was, or
 * is the older of the two, although this log is rotated by renaming. */
static bool has_come_without_rotation(const struct es_look *look, const struct es_file *f,
                                      const struct es_file_record *r) {
    bool would_be_renamed = r->flags & ES_FILE_WAS_RENAMED && !es_file_has_copied_time(f);

    for (size_t i = 0; i < look->count; i++) {
        const struct es_file *current = look->files[i];

        if (es_is_same_path(current->path, r->log))
            return current->is_own || (would_be_renamed && current->status.born_us < f->status.born_us);
    }
    return false;
}

/* Returns how far the path is from that of its log: its number, or 1 for a date. A name such as app.log.tmp has neither. */
static uint64_t count_rotations(const char *path, const char *log) {
    return es_name_date(es_path_name(path)).at ? 1 : es_name_rotation_number(path, log);
}

/* Rotation removes the oldest files, and adds new ones in front of those that it keeps. Returns whether this one stands behind
 * them, where the record's file would be. Some programs give the newest file the highest number. That shows in the files that came
 * after the record's, unless the only one is the former current file. */
static bool stands_behind_known_files(const struct es_look *look, const struct es_file *f, size_t record) {
    const struct es_file_record *r = es_look_record(look, record);
    uint64_t number = count_rotations(f->path, r->log), old_number = count_rotations(r->path, r->log), at_end;
    bool usually_counts_down = es_name_generation(es_path_name(f->path), &at_end), has_later = false;

    if (number == 0 || number < old_number)
        return false;
    for (size_t k = record + 1; k < look->records->count; k++) {
        const struct es_file_record *later = es_look_record(look, k);
        const struct es_file *holder = look->views[k].holder;

        if (!holder || !es_record_has_imported_text(look, k) || !es_is_same_path(later->log, r->log))
            continue;
        uint64_t then = count_rotations(later->path, r->log), now = count_rotations(holder->path, r->log);
        bool may_count_up =
            then == 0 && now > 0 && !usually_counts_down && f->status.modified_us >= holder->status.modified_us;

        if ((then > 0 && then >= old_number) || now >= number || may_count_up)
            return false;
        has_later = true;
    }
    return has_later || old_number == 0 || (number > old_number && r->flags & ES_FILE_WAS_ROTATED);
}

static bool is_reported(const struct es_look *look, size_t record) {
    enum es_record_fate fate = look->views[record].fate;

    return fate == ES_RECORD_STAYS ? es_look_record(look, record)->flags & ES_FILE_WAS_REPORTED
                                   : fate != ES_RECORD_IS_GONE;
}

static bool has_taken_place_of(const struct es_look *look, const struct es_file *f, size_t record) {
    const struct es_file_record *r = es_look_record(look, record);
    const struct es_file *holder = look->views[record].holder;

    if (holder)
        return !look->has_finished_files && es_is_same_path(f->path, r->path) &&
               es_path_is_backup_of(holder->path, f->path);
    if (was_edited_and_renamed(f, r))
        return true;
    if (!es_file_came_as_record_went(f, r))
        return false;
    bool has_its_path = es_is_same_path(f->path, r->path) || es_file_is_at_moved_path(look, f, r);
    bool is_of_its_series = !look->has_finished_files && f->series == look->views[record].series;

    if (!has_its_path && !is_of_its_series)
        return false;
    if (es_name_date(es_path_name(r->path)).at)
        return has_its_date(f, r);
    bool is_of_its_log = es_is_same_path(f->log, r->log) ||
                         (f->kin && es_is_same_path(f->kin, r->log) && count_rotations(r->path, r->log) == 0);

    if (!has_its_path && (!is_of_its_log || is_reported(look, record)))
        return false;
    if (look->views[record].has_lost_inode && may_be_written_over(look, r->log))
        return false;
    return (has_its_path && has_come_without_rotation(look, f, r)) || stands_behind_known_files(look, f, record);
}

bool es_file_was_edited(const struct es_look *look, const struct es_file *f) {
    for (size_t k = 0; k < look->records->count; k++)
        if (es_record_has_imported_text(look, k) && has_taken_place_of(look, f, k))
            return true;
    return false;
}
