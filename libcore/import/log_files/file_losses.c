/* file_losses.c: draws the conclusions of a look: which logs must wait, what has become of the records that no file continues,
 * and which last lines will not grow any more. */
#include "libcore/base/each.h"
#include "libcore/import/log_files/file_rules.h"

/* ---- logs that must wait ---- */

/* The folder is ignored for a name that may be a rotation, which errs on the side of waiting. */
static bool may_be_of_log(const char *path, const char *log) {
    return es_path_series(path) == es_path_series(log) || fmt_text_is(es_name_without_compression(path), log) ||
           es_name_may_be_rotation(path, log, NULL) ||
           (es_name_is_of_svlogd(es_path_name(path)) && fmt_text_equal(es_path_folder(path), es_path_folder(log)));
}

int es_files_disturb(struct es_look *look, const char *path, const struct es_file_status *status) {
    for (size_t i = 0; i < look->count; i++) {
        const struct es_file *f = look->files[i];

        if (es_file_is_same(&f->status, status) || es_is_same_path(f->path, path) || may_be_of_log(path, f->log))
            es_look_hold(look, f->series);
    }
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = es_look_record(look, k);

        if (!look->views[k].holder && r->gone_us == 0 &&
            (es_file_is_same(&r->status, status) || may_be_of_log(path, r->log) ||
             es_path_fits_shortened_name(path, r)))
            es_look_hold(look, look->views[k].series);
    }
    return es_buffer_check(&look->held_series);
}

bool es_file_is_unsettled(const struct es_look *look, const struct es_file *f) {
    if (f->condition != ES_FILE_IS_UNREADABLE || f->verdict == ES_FILE_IS_COPY)
        return f->condition == ES_FILE_HAS_MOVED;
    return es_is_recent(f->changed_us, look->now_us, ES_REST_US) &&
           (es_look_is_patient(look, f->series) || es_name_is_compressed(f->path));
}

/* ---- records that no file continues ---- */

/* With dates in both names, either of the two signs will do: a mirror may change times, and a file may begin as it did a week ago. */
static bool is_successor(const struct es_file_record *next, const struct es_file_record *r) {
    const char *name = es_path_name(r->path), *next_name = es_path_name(next->path);
    bool is_later = next->status.modified_us >= r->status.modified_us;

    if (next->original != 0 || es_is_same_path(next->path, r->path) ||
        es_path_series(next->log) != es_path_series(r->log))
        return false;
    if (es_name_date(next_name).at)
        return es_names_differ_in_date(name, next_name) && (is_later || next->id > r->id);
    return is_later && next->id > r->id;
}

/* Returns whether the program had moved on to another file when this one was last seen. */
static bool was_left(const struct es_look *look, const struct es_file_record *r) {
    if (r->flags & ES_FILE_WAS_ROTATED || es_name_is_compressed(r->path))
        return true;
    for (size_t k = 0; k < look->records->count; k++)
        if (is_successor(es_look_record(look, k), r))
            return true;
    return false;
}

static bool is_new_or_empty(const struct es_file *f) {
    return f->verdict == ES_FILE_IS_NEW || f->verdict == ES_FILE_IS_EMPTY;
}

/* The parts in which the folders of two paths differ, such as "logs/" and "disk/" of logs/web/a.log and disk/web/a.log.1. */
struct move {
    struct esdb_text from, to;
};

static struct move find_move(const char *from, const char *to) {
    struct move m = {es_path_folder(from), es_path_folder(to)};

    while (m.from.len > 0 && m.to.len > 0 && m.from.at[m.from.len - 1] == m.to.at[m.to.len - 1]) {
        m.from.len--;
        m.to.len--;
    }
    return m;
}

static bool is_known_move(const struct es_look *look, struct move wanted) {
    for (ES_EACH(move, m, look->moves))
        if (fmt_text_equal(m->from, wanted.from) && fmt_text_equal(m->to, wanted.to))
            return true;
    return false;
}

/* Notes the ways in which known files have followed the patterns to another place. */
static void find_moves(struct es_look *look) {
    for (size_t k = 0; k < look->records->count; k++) {
        if (!look->views[k].holder || !es_look_record(look, k)->has_moved_away)
            continue;
        struct move m = find_move(es_look_record(look, k)->path, look->views[k].holder->path);

        if (!is_known_move(look, m))
            es_buffer_add(&look->moves, &m, sizeof m);
    }
}

bool es_file_is_at_moved_path(const struct es_look *look, const struct es_file *f, const struct es_file_record *r) {
    return r->has_moved_away && look->moves.len > 0 && es_paths_share_name(f->path, r->path) &&
           is_known_move(look, find_move(r->path, f->path)) && !es_paths_differ_in_date(f->path, r->path);
}

/* Returns the file at the record's path, or else a new one with its name in a tree that has moved, unless its log is being
 * rotated just now; or NULL. */
static const struct es_file *find_in_place(const struct es_look *look, const struct es_file_record *r) {
    const struct es_file *namesake = NULL;

    for (size_t i = 0; i < look->count; i++) {
        const struct es_file *f = look->files[i];

        if (es_is_same_path(f->path, r->path))
            return f;
        if (is_new_or_empty(f) && es_file_is_at_moved_path(look, f, r))
            namesake = f;
    }
    return namesake && !es_series_are_listed(&look->held_series, namesake->series) ? namesake : NULL;
}

/* A file that is replaced by one that was known under another name has been rotated out of existence, as it should be. */
static enum es_record_fate find_fate(const struct es_look *look, size_t index, const struct es_file *in_place) {
    const struct es_file_record *r = es_look_record(look, index);

    if (r->original != 0 || look->views[index].is_excluded || look->views[index].is_void)
        return ES_RECORD_IS_GONE;
    if (r->state != ES_FILE_FINISHED)
        return ES_RECORD_IS_UNFINISHED;
    if (!in_place || was_left(look, r))
        return ES_RECORD_IS_GONE;
    return es_file_is_current(in_place) || is_new_or_empty(in_place) ? ES_RECORD_IS_REPLACED : ES_RECORD_IS_GONE;
}

static bool has_just_changed(const struct es_look *look, uint64_t series) {
    for (size_t i = 0; i < look->count; i++)
        if (look->files[i]->series == series && es_is_recent(look->files[i]->changed_us, look->now_us, ES_REST_US))
            return true;
    return false;
}

static bool is_being_fetched(const struct es_file *f) {
    return f && f->was_overwritten && f->condition == ES_FILE_IS_READABLE && !es_file_is_current(f);
}

/* A look between the renaming of a file and the creation of the next one has taken it for removed. */
static bool was_missed_in_rotation(const struct es_look *look, const struct es_file_record *r) {
    if (r->flags & (ES_FILE_WAS_REPORTED | ES_FILE_WAS_ROTATED) || r->original != 0 || r->state != ES_FILE_FINISHED)
        return false;
    for (size_t i = 0; i < look->count; i++) {
        const struct es_file *f = look->files[i];
        bool is_new = f->verdict == ES_FILE_MAY_BE_START || (is_new_or_empty(f) && f->record == ES_NO_RECORD);

        if (is_new && es_is_same_path(f->path, r->path))
            return f->status.born_us >= r->gone_us && f->status.born_us < r->gone_us + ES_COPYING_US;
    }
    return false;
}

/* While a mirror is updated, or a file is fetched again, a text may be missing for a moment. */
static void find_fates(struct es_look *look) {
    for (size_t k = 0; k < look->records->count && !look->is_incomplete; k++) {
        const struct es_file_record *r = es_look_record(look, k);
        struct es_record_view *view = &look->views[k];

        if (view->holder)
            continue;
        view->was_missed = r->gone_us != 0 && was_missed_in_rotation(look, r);
        if (view->is_awaited || (r->gone_us != 0 && !view->was_missed))
            continue;
        const struct es_file *in_place = find_in_place(look, r);

        view->fate = find_fate(look, k, in_place);
        uint64_t series = view->series;

        if ((view->fate != ES_RECORD_IS_GONE || is_being_fetched(in_place)) && es_look_is_patient(look, series) &&
            has_just_changed(look, series))
            es_look_hold(look, series);
    }
}

/* ---- last lines ---- */

bool es_file_is_rotated(const struct es_file *f, const struct es_file_record *record) {
    if (record->flags & ES_FILE_WAS_ROTATED)
        return true;
    return record->folder == 0 && *record->path && !es_is_same_path(es_path_name(f->path), es_path_name(record->path));
}

/* Returns whether names and times show that the program has gone on from one file of its log to a later one. */
static bool is_followed_by(const struct es_file *f, const struct es_file *next) {
    bool was_renamed = !es_file_has_copied_time(f) && f->status.born_us < next->status.born_us;

    if (es_is_same_path(next->path, f->log))
        return f->status.modified_us <= next->status.modified_us || was_renamed;
    return es_names_differ_in_date(es_path_name(f->path), es_path_name(next->path)) &&
           f->status.modified_us <= next->status.modified_us;
}

static bool is_of_one_log(const struct es_file *a, const struct es_file *b) {
    return !a->kin && !b->kin ? a->series == b->series : es_path_series(a->log) == es_path_series(b->log);
}

/* A program may go on writing to a rotated file until it opens the next one, so only text there shows that it has. `later`: the
 * files of its log that follow it. */
static enum es_last_line judge_last_line(const struct es_look *look, const struct es_file *f, struct es_file **later,
                                         size_t count) {
    bool is_rotated = f->verdict == ES_FILE_CONTINUES && es_file_is_rotated(f, es_look_record(look, f->record));
    bool is_abandoned = !es_is_recent(f->changed_us, look->now_us, ES_HOUR_US), is_left = is_rotated && is_abandoned;

    for (size_t i = 0; i < count && !is_left; i++)
        if (is_of_one_log(f, later[i]) &&
            (es_file_is_source(later[i]) ||
             (later[i]->verdict == ES_FILE_IS_EMPTY && is_abandoned && es_is_same_path(later[i]->path, f->log))))
            is_left = is_rotated || is_followed_by(f, later[i]);
    if (!is_left)
        return ES_LAST_LINE_WAITS;
    if (es_is_recent(f->status.modified_us, look->now_us, ES_REST_US)) {
        bool is_still_written = count > 0 && f->status.modified_us > later[0]->status.born_us + ES_REST_US;

        return is_still_written && !es_look_is_patient(look, f->series) ? ES_LAST_LINE_WAITS : ES_LAST_LINE_RESTS;
    }
    for (size_t i = 0; i < count; i++)
        if (is_of_one_log(f, later[i]) && later[i]->verdict == ES_FILE_CONTINUES &&
            es_look_record(look, later[i]->record)->text.bytes > 0)
            return ES_LAST_LINE_IS_LATE;
    return ES_LAST_LINE_IS_COMPLETE;
}

static void judge_last_lines(const struct es_look *look) {
    for (size_t begin = 0, end; begin < look->count; begin = end) {
        end = es_look_series_end(look, begin);
        for (size_t i = begin; i < end; i++)
            if (es_file_is_source(look->files[i]))
                look->files[i]->last_line = judge_last_line(look, look->files[i], look->files + i + 1, end - i - 1);
    }
}

/* ---- the whole look ---- */

/* The log of a record with a shortened name is not known, so any of the logs that it may be of makes it wait. */
static bool is_record_held(const struct es_look *look, size_t index) {
    const struct es_file_record *r = es_look_record(look, index);

    for (size_t i = 0; i < look->count && r->folder != 0; i++)
        if (look->files[i]->is_held && es_path_fits_shortened_name(look->files[i]->path, r))
            return true;
    return es_series_are_listed(&look->held_series, look->views[index].series);
}

int es_files_conclude(struct es_look *look) {
    for (size_t i = 0; i < look->count; i++)
        if (es_file_is_unsettled(look, look->files[i]))
            es_look_hold(look, look->files[i]->series);
    find_moves(look);
    find_fates(look);
    if (look->held_series.failed || look->moves.failed)
        return -ENOMEM;
    for (size_t i = 0; i < look->count; i++)
        look->files[i]->is_held = es_series_are_listed(&look->held_series, look->files[i]->series);
    for (size_t k = 0; k < look->records->count; k++) {
        if (look->views[k].holder || !is_record_held(look, k))
            continue;
        look->views[k].fate = ES_RECORD_STAYS;
        look->views[k].is_awaited = true;
    }
    es_files_sort_by_series(look);
    es_files_find_repeats(look);
    judge_last_lines(look);
    es_files_sort_by_time(look);
    return 0;
}
