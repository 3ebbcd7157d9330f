/* file_repeats.c: the net under all other rules. A file that is imported from its first byte, although it begins like a known
 * file that has just gone, shrunk or been replaced, is in doubt. This changes no verdict. */
#include "libcore/import/log_files/file_rules.h"

static uint64_t count_shared_lines(const struct es_text_sum *a, const struct es_text_sum *b) {
    return es_checkpoints_shared_lines(&a->checkpoints, &b->checkpoints);
}

/* A beginning is a program's greeting if a file at another path had it too, and then went on differently. */
static bool is_greeting(const struct es_look *look, const struct es_file_record *r, uint64_t lines) {
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *other = es_look_record(look, k);

        if (count_shared_lines(&other->text, &r->text) >= lines &&
            !es_checkpoints_agree(&other->text.checkpoints, &r->text.checkpoints) &&
            !es_is_same_path(other->path, r->path))
            return true;
    }
    return false;
}

/* A file that was taken away may come back corrected, but a path that has held several files is one that a program uses again. */
static bool was_only_one_at_path(const struct es_look *look, const struct es_file_record *r) {
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *other = es_look_record(look, k);

        if (other != r && (es_is_same_path(other->path, r->path) || es_is_same_path(other->log, r->path)))
            return false;
    }
    return true;
}

/* Of finished files, the user has said that equal text means nothing, so only one that was moved or compressed counts. */
static bool may_repeat(const struct es_look *look, const struct es_file *f, const struct es_file_record *r) {
    bool is_new_log = es_file_is_current(f) && es_is_same_path(f->log, r->log) && !es_is_same_path(r->path, r->log);

    if (es_is_same_path(f->path, r->path))
        return es_file_came_as_record_went(f, r) || was_only_one_at_path(look, r);
    if (!es_file_came_as_record_went(f, r) && !(r->has_moved_away && es_paths_share_name(f->path, r->path)))
        return false;
    if (look->has_finished_files && !es_file_is_same(&f->status, &r->status) && !es_paths_share_name(f->path, r->path))
        return false;
    return !is_new_log && !es_paths_differ_in_date(f->path, r->path);
}

/* Checkpoints cover only lines that have ended, but all the events of a finished file may come after the last of them. */
static bool has_only_unchecked_events(const struct es_look *look, const struct es_file_record *r,
                                      uint64_t header_lines) {
    bool has_events = header_lines == 0 || r->text.lines + !!(r->flags & ES_FILE_HAS_OPEN_END) > header_lines;

    return look->has_finished_files && has_events && count_shared_lines(&r->text, &r->text) <= header_lines;
}

static bool begins_with_record(const struct es_look *look, struct es_file *f, size_t record) {
    struct es_probe probe = {.bytes = es_look_record(look, record)->text.bytes, .record = record};

    look->reader.scan(look->reader.context, f, &probe, 1, ES_START_BYTES);
    return probe.fits;
}

/* NULL: the file repeats no record. */
static const struct es_file_record *find_repeated(const struct es_look *look, struct es_file *f,
                                                  uint64_t header_lines) {
    const struct es_file_record *best = NULL;
    uint64_t most = header_lines;

    for (size_t k = look->records->count; k-- > 0;) {
        const struct es_file_record *r = es_look_record(look, k);

        if (look->views[k].holder || !es_record_has_imported_text(look, k))
            continue;
        if (has_only_unchecked_events(look, r, header_lines) && may_repeat(look, f, r) &&
            begins_with_record(look, f, k))
            return r;
        uint64_t lines = count_shared_lines(&f->start.text, &r->text);

        if (lines > most && may_repeat(look, f, r)) {
            best = r;
            most = lines;
        }
    }
    return best && !is_greeting(look, best, most) ? best : NULL;
}

/* A finished table may have a title that no option announces. Finding it takes reading, so that is done only on suspicion. */
static const struct es_file_record *find_repeated_below_title(const struct es_look *look, struct es_file *f) {
    const struct es_file_record *r = find_repeated(look, f, look->header_lines);

    if (!r || !look->has_finished_files || look->header_lines == 0)
        return r;
    uint64_t lines = look->reader.count_lines_above_rows(look->reader.context, f);

    return lines > look->header_lines ? find_repeated(look, f, lines) : r;
}

/* Any text fits the record of an empty file. */
static bool begins_at_first_byte(const struct es_look *look, const struct es_file *f) {
    if (f->verdict == ES_FILE_CONTINUES && !f->is_own)
        return es_look_record(look, f->record)->text.bytes == 0;
    return f->verdict == ES_FILE_IS_NEW;
}

/* Returns the file of which this one is an editor's backup with the same beginning, or NULL. */
static const struct es_file *find_backed_up(const struct es_look *look, const struct es_file *f) {
    if (look->has_finished_files || !fmt_text_ends(fmt_text(f->path), "~"))
        return NULL;
    for (size_t i = 0; i < look->count; i++) {
        const struct es_file *other = look->files[i];

        if (!es_file_is_source(other) || !es_path_is_backup_of(f->path, other->path))
            continue;
        const struct es_text_sum *text = other->record == ES_NO_RECORD || other->start.is_known
                                             ? &other->start.text
                                             : &es_look_record(look, other->record)->text;

        return count_shared_lines(&f->start.text, text) > look->header_lines ? other : NULL;
    }
    return NULL;
}

static void find_repeat(const struct es_look *look, struct es_file *f) {
    const struct es_file_record *r = find_repeated_below_title(look, f);
    const struct es_file *original = find_backed_up(look, f);

    if (r || es_file_was_edited(look, f)) {
        f->doubt = ES_DOUBT_REPEATS;
        f->other_path = r ? r->path : f->path;
    } else if (original) {
        f->doubt = ES_DOUBT_SEPARATE;
        f->other_path = original->path;
    }
}

void es_files_find_repeats(struct es_look *look) {
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        if (begins_at_first_byte(look, f) && f->doubt == ES_DOUBT_NONE && !f->is_held)
            find_repeat(look, f);
    }
}
