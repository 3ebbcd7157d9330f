/* file_copies.c: judges two files that stand side by side, of which one begins with all the text of the other. Rotators and
 * mirrors leave such pairs for seconds or for ever, but so do logs that begin with the same greeting. */
#include "libcore/import/log_files/file_rules.h"

#define STRANGERS_MAX 8 /* files of other logs with which a new file is compared, if many begin alike */

struct pair {
    struct es_file *file, *other; /* the first has no record */
    enum es_likeness likeness;
    struct es_common_text common;
};

static bool is_long(const struct pair *p) {
    return p->common.bytes > ES_ALIKE_BYTES;
}

/* A greeting consists of whole lines, but copying stops anywhere. */
static bool is_partial_copy(const struct pair *p) {
    return p->likeness == ES_FIRST_IS_SHORTER && p->common.ends_within_line;
}

static struct pair compare(struct es_look *look, struct es_file *f, struct es_file *other) {
    struct pair p = {f, other, ES_TEXTS_DIFFER, {0}};

    if (es_checkpoints_agree(&f->start.text.checkpoints, es_file_checkpoints(look, other)))
        p.likeness = look->reader.compare(look->reader.context, f, other, &p.common);
    if (p.common.bytes == 0 && f->condition == ES_FILE_IS_READABLE)
        p.likeness = ES_TEXTS_DIFFER;
    return p;
}

/* Returns whether the times allow that the file was made from the other one. */
static bool is_made_later(const struct es_file *f, const struct es_file *other) {
    const struct es_file_status *status = &other->status;
    uint64_t begun_us = es_file_has_copied_time(other) ? status->modified_us : status->born_us;

    if (es_file_has_copied_time(f))
        return f->status.modified_us >= begun_us || es_file_has_time_of(f, status);
    return f->status.modified_us >= begun_us && (f->status.born_us >= status->born_us || f->was_overwritten);
}

/* The longer of the two is imported, from where the other one has got to. */
static void settle_as_copy(struct es_look *look, const struct pair *p) {
    bool swaps = p->likeness == ES_FIRST_IS_LONGER;
    struct es_file *copy = swaps ? p->other : p->file, *original = swaps ? p->file : p->other;

    if (swaps && copy->record != ES_NO_RECORD)
        es_file_take_record(look, original, copy->record);
    copy->verdict = ES_FILE_IS_COPY;
    copy->other = original;
    copy->log = original->log;
    copy->series = original->series;
    copy->doubt = original->doubt = ES_DOUBT_NONE;
    /* A record takes reading all of it, which is in vain while it grows. But nothing else will link the two once
     * the text of a current file has moved on. */
    copy->start.is_whole = false;
    if (copy->condition == ES_FILE_IS_READABLE &&
        (swaps || es_file_is_current(original) || !es_is_recent(copy->changed_us, look->now_us, ES_REST_US)))
        look->reader.scan(look->reader.context, copy, NULL, 0, UINT64_MAX);
}

/* ---- compression ---- */

/* As app.log.1.gz and app.log.1.tmp are of app.log.1, and app.log.1.gz is of app.log.1.gz4711.tmp. */
static bool is_named_after(const struct es_file *f, const struct es_file *other) {
    struct esdb_text bare = es_name_without_compression(f->path), path = fmt_text(f->path);

    if (es_name_is_compressed(f->path) && fmt_begins(other->path, f->path))
        return fmt_text_ends(fmt_text(other->path), ".tmp");
    if (!es_name_is_compressed(f->path) && fmt_text_ends(path, ".tmp") && !es_file_is_current(other))
        bare.len -= FMT_LEN(".tmp");
    return bare.len < path.len && fmt_text_is(bare, other->path);
}

static void find_uncompressed(struct es_look *look, struct es_file *f, struct es_file **series, size_t count) {
    for (size_t i = 0; i < count; i++) {
        struct es_file *other = series[i];

        if (other == f || !es_file_is_source(other) || !is_named_after(f, other) || !is_made_later(f, other))
            continue;
        struct pair p = compare(look, f, other);

        if (p.likeness == ES_TEXTS_DIFFER || other->condition != ES_FILE_IS_READABLE ||
            (p.likeness == ES_FIRST_IS_LONGER && f->condition != ES_FILE_IS_READABLE))
            continue;
        settle_as_copy(look, &p);
        return;
    }
}

/* A file that is still being compressed cannot be read to its end, so this also takes those that are unreadable. */
void es_files_find_compressed_copies(struct es_look *look) {
    for (size_t begin = 0, end; begin < look->count; begin = end) {
        end = es_look_series_end(look, begin);
        for (size_t i = begin; i < end; i++)
            if (look->files[i]->verdict == ES_FILE_IS_NEW && look->files[i]->condition != ES_FILE_HAS_MOVED)
                find_uncompressed(look, look->files[i], look->files + begin, end - begin);
    }
}

/* ---- verdicts ---- */

static bool wait_for_rest(struct es_look *look, const struct pair *p) {
    if (!es_is_recent(p->file->changed_us, look->now_us, ES_REST_US))
        return false;
    p->file->verdict = ES_FILE_MAY_BE_COPY;
    p->file->other = p->other;
    es_look_hold(look, p->file->series);
    es_look_hold(look, p->other->series);
    return true;
}

static void note_doubt(struct es_file *f, enum es_file_doubt doubt, const struct es_file *other) {
    f->doubt = doubt;
    f->other_path = other->path;
}

/* After copytruncate, the imported text is in the copy, even if the current file begins with the same text again. */
static void take_over(struct es_look *look, struct es_file *f, struct es_file *current) {
    if (current->verdict != ES_FILE_CONTINUES || current->status.modified_us < f->status.modified_us)
        return;
    const struct es_file_record *r = es_look_record(look, current->record);
    struct es_probe probe = {.bytes = r->text.bytes, .record = current->record};

    if (f->status.modified_us < r->status.modified_us || es_file_is_unchanged(&current->status, &r->status) ||
        es_file_is_no_new_rotation(look, f))
        return;
    look->reader.scan(look->reader.context, f, &probe, 1, ES_START_BYTES);
    if (probe.fits)
        es_file_take_record(look, f, probe.record);
}

/* Judges a file that is named as a rotation of the current one, and was made later. Returns whether that has settled it.
 *
 *   the file is        the current one was   so it is
 *   different          any                   the copy of a copytruncate, or a new file
 *   longer             written to since      the copy of a copytruncate
 *   longer             not written since     its continuation, if both were fetched: a mirror keeps what was renamed
 *   shorter or equal   not written since     a copy, until it changes
 *   otherwise, if the common text is long    the shorter of the two is a copy
 *   otherwise                                a copy, or a file with only a greeting: it is in doubt */
static bool judge_beside_current(struct es_look *look, struct es_file *f, struct es_file *current) {
    struct pair p = compare(look, f, current);
    bool is_written_since = current->status.modified_us >= f->status.modified_us,
         is_longer = p.likeness == ES_FIRST_IS_LONGER;

    if (p.likeness == ES_TEXTS_DIFFER || (is_longer && is_written_since)) {
        take_over(look, f, current);
        return f->verdict == ES_FILE_CONTINUES;
    }
    if (!is_longer && !es_name_is_compressed(f->path) &&
        wait_for_rest(look, &p)) /* compression comes after truncation */
        return true;
    bool is_mirrored = es_file_has_copied_time(f) && es_file_has_copied_time(current);

    if (is_long(&p) || is_partial_copy(&p) || (!is_written_since && (!is_longer || is_mirrored))) {
        settle_as_copy(look, &p);
        note_doubt(is_longer ? current : f, is_longer ? ES_DOUBT_COPY : ES_DOUBT_FOR_NOW, is_longer ? f : current);
        return true;
    }
    take_over(look, f, current);
    note_doubt(f, ES_DOUBT_SEPARATE, current);
    return true;
}

/* logrotate names its copies app.1.log if it is told to keep the extension. */
static bool is_named_as_rotation(const struct es_file *f, const struct es_file *current) {
    const char *name = es_path_name(current->path), *extension = strrchr(name, '.');

    if (f->kin && es_is_same_path(f->kin, current->path))
        return extension && es_path_name(f->path)[extension - name] == '.';
    return es_is_same_path(f->log, current->path);
}

/* Returns false for a current file that the program itself has just created. */
static bool may_be_fetched(const struct es_file *current) {
    return es_file_has_copied_time(current) || es_file_was_renamed(current) || current->was_overwritten;
}

/* A mirror may get the copy of a file before the file itself. A short text counts only if nothing hints at a rotation, and a long
 * one unless the program has certainly begun a new file. rsync renames all that it fetches, so that is no hint. */
static void judge_after_rotation(struct es_look *look, struct es_file *current, struct es_file *rotation) {
    bool is_left =
        (es_file_was_renamed(rotation) && !es_file_was_renamed(current)) ||
        (rotation->record != ES_NO_RECORD && es_file_is_rotated(rotation, es_look_record(look, rotation->record)));
    bool is_younger = current->status.born_us >= rotation->status.born_us;

    if ((is_left && is_younger && !may_be_fetched(current)) || rotation->doubt != ES_DOUBT_NONE ||
        !is_named_as_rotation(rotation, current))
        return;
    struct pair p = compare(look, current, rotation);

    /* The rest of the fetch shows what it is. */
    if (is_partial_copy(&p) && (may_be_fetched(current) || es_file_has_copied_time(rotation)))
        wait_for_rest(look, &p);
    if ((p.likeness == ES_FIRST_IS_LONGER || p.likeness == ES_TEXTS_ARE_EQUAL) &&
        (is_long(&p) || (!is_left && is_younger && !es_file_has_copied_time(rotation))))
        note_doubt(current, ES_DOUBT_SEPARATE, rotation);
}

/* A mirror fetches the current file anew, so its record may have gone to a copy of it. So it may after a move to another disk,
 * of which only a copy that is younger than the current file is a sign. */
static void reconsider_heir(struct es_look *look, struct es_file *heir, struct es_file *current) {
    bool is_younger_copy = !es_name_is_compressed(heir->path) && heir->status.born_us > current->status.born_us;

    if (!may_be_fetched(current) && !is_younger_copy)
        return;

    struct pair p = compare(look, heir, current);

    if (p.likeness == ES_TEXTS_DIFFER || p.likeness == ES_FIRST_IS_LONGER)
        return;
    bool is_older = es_file_has_copied_time(current) && es_file_has_copied_time(heir) &&
                    current->status.modified_us < heir->status.modified_us; /* so it is no new log */

    if (!may_be_fetched(current) || (!is_long(&p) && !is_partial_copy(&p) && !is_older)) {
        note_doubt(heir, ES_DOUBT_SEPARATE, current);
        return;
    }
    es_file_take_record(look, current, heir->record);
    settle_as_copy(look, &p);
    note_doubt(heir, ES_DOUBT_COPY, current);
}

/* Judges two rotations of one log. If one is a copy, the other one soon goes away, unless a mirror keeps it. */
static bool judge_beside_rotation(struct es_look *look, struct es_file *f, struct es_file *other) {
    struct pair p = compare(look, f, other);

    if (p.likeness == ES_TEXTS_DIFFER)
        return false;
    bool has_its_time = es_file_has_copied_time(f) && es_file_has_time_of(f, &other->status);

    if (is_partial_copy(&p) || (p.likeness == ES_TEXTS_ARE_EQUAL && has_its_time)) {
        settle_as_copy(look, &p);
        return true;
    }
    if (wait_for_rest(look, &p))
        return true;
    bool is_longer = p.likeness == ES_FIRST_IS_LONGER;

    if (is_long(&p) && !is_longer && f->kin && es_is_same_path(f->kin, other->path)) {
        settle_as_copy(look, &p);
        note_doubt(f, ES_DOUBT_FOR_NOW, other);
    } else if (is_long(&p) || (!is_longer && !es_file_was_renamed(f) && !es_name_is_compressed(f->path) &&
                               es_is_same_path(f->log, other->log))) {
        note_doubt(f, ES_DOUBT_SEPARATE, other);
    }
    return f->doubt != ES_DOUBT_NONE;
}

/* Returns whether names and times suggest that the file is being moved or compressed here from another folder. */
static bool may_be_moving_from(const struct es_file *f, const struct es_file *other) {
    bool has_its_time = es_file_has_copied_time(f) && f->status.modified_us == other->status.modified_us &&
                        f->status.born_us > other->status.born_us + ES_PAUSE_US;
    bool is_packed = es_name_is_compressed(f->path) && !es_name_is_compressed(other->path);

    return (has_its_time || is_packed) && es_paths_share_name(f->path, other->path);
}

/* Nothing links the two, unless the other one is being moved here, and soon goes away. */
static bool judge_beside_stranger(struct es_look *look, struct es_file *f, struct es_file *other) {
    struct pair p = compare(look, f, other);
    bool is_moving = may_be_moving_from(f, other) && p.likeness != ES_FIRST_IS_LONGER;

    if (p.likeness == ES_TEXTS_DIFFER || !(is_long(&p) || is_moving))
        return false;
    bool may_wait = is_moving || (p.likeness != ES_FIRST_IS_LONGER && other->record != ES_NO_RECORD &&
                                  other->status.modified_us <= f->status.born_us);

    if (!may_wait || !wait_for_rest(look, &p))
        note_doubt(f, ES_DOUBT_SEPARATE, other);
    return true;
}

/* A copy that has changed is first compared with its original. */
static bool judge_former_copy(struct es_look *look, struct es_file *f) {
    for (size_t k = look->records->count; k-- > 0;) {
        const struct es_file_record *r = es_look_record(look, k);

        if (r->original == 0 || look->views[k].holder || !es_is_same_path(r->path, f->path))
            continue;
        size_t original = es_look_find_record(look, r->original);
        struct es_file *other = original == ES_NO_RECORD ? NULL : look->views[original].holder;
        struct pair p = other && es_file_is_source(other) ? compare(look, f, other) : (struct pair){0};

        if (p.likeness == ES_TEXTS_DIFFER || p.common.bytes < r->text.bytes || !is_long(&p))
            return false;
        settle_as_copy(look, &p);
        return true;
    }
    return false;
}

/* ---- all pairs ---- */

static bool is_comparable(const struct es_file *f, const struct es_file *other) {
    return other != f && es_file_is_source(other) && other->condition == ES_FILE_IS_READABLE;
}

/* NULL: there is none. */
static struct es_file *find_last_comparable(const struct es_file *f, struct es_file **files, size_t count) {
    while (count > 0 && !is_comparable(f, files[count - 1]))
        count--;
    return count > 0 ? files[count - 1] : NULL;
}

/* Names with an inner number may be rotations, although they count as logs of their own. */
static bool are_rotations_of_one_log(const struct es_file *f, const struct es_file *other) {
    if (es_is_same_path(f->log, other->log))
        return !es_file_is_current(f) && !es_file_is_current(other);
    return f->kin || other->kin;
}

static bool judge_within_log(struct es_look *look, struct es_file *f, struct es_file **series, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (is_comparable(f, series[i]) && is_named_as_rotation(f, series[i]) &&
            (f->status.modified_us >= series[i]->status.born_us || es_file_has_copied_time(series[i])) &&
            judge_beside_current(look, f, series[i]))
            return true;
    for (size_t i = 0; i < count; i++) {
        struct es_file *other = series[i];

        if (is_comparable(f, other) && are_rotations_of_one_log(f, other) &&
            !es_names_differ_in_date(es_path_name(f->path), es_path_name(other->path)) && is_made_later(f, other) &&
            other->other_path != f->path && judge_beside_rotation(look, f, other))
            return true;
    }
    return false;
}

static bool is_stranger(const struct es_file *f, const struct es_file *other) {
    return other->series != f->series || !fmt_text_equal(es_path_folder(f->log), es_path_folder(other->log));
}

/* Two new files are compared once, when the later one has its turn. */
static void judge_among_strangers(struct es_look *look, size_t index) {
    struct es_file *f = look->files[index];
    bool is_short = f->start.text.bytes <= ES_ALIKE_BYTES;
    size_t compared = 0;

    if (is_short && !es_name_is_compressed(f->path) && !es_file_has_copied_time(f))
        return;
    for (size_t i = 0; i < look->count && compared < STRANGERS_MAX; i++) {
        struct es_file *other = look->files[i];

        if (!is_comparable(f, other) || !is_stranger(f, other))
            continue;
        bool is_new = other->verdict == ES_FILE_IS_NEW;

        if (!may_be_moving_from(f, other) && (is_short || (is_new && (i > index || may_be_moving_from(other, f)))))
            continue;
        const struct es_checkpoints *known = es_file_checkpoints(look, other);

        if (known->count == 0 || !es_checkpoints_agree(&f->start.text.checkpoints, known))
            continue;
        compared++;
        if (judge_beside_stranger(look, f, other))
            return;
    }
}

/* Syncing a large copy may take a minute. If its original has not been truncated by then, the user hears of it. */
static void raise_doubt(const struct es_look *look, struct es_file *f) {
    const struct es_file_record *r = f->record == ES_NO_RECORD ? NULL : es_look_record(look, f->record);

    if (f->doubt == ES_DOUBT_NONE && r && r->flags & ES_FILE_IS_IN_DOUBT) {
        size_t original = es_look_find_record(look, r->original);

        if (original != ES_NO_RECORD && look->views[original].holder)
            note_doubt(f, ES_DOUBT_FOR_NOW, look->views[original].holder);
    }
    if (f->doubt == ES_DOUBT_FOR_NOW && !es_is_recent(f->changed_us, look->now_us, ES_COPYING_US))
        f->doubt = ES_DOUBT_COPY;
}

/* Returns the new file, among those with these indexes, that stands where the heir's record was; or NULL. */
static struct es_file *find_new_in_place(const struct es_look *look, const struct es_file *heir, size_t begin,
                                         size_t end) {
    const struct es_file_record *r = es_look_record(look, heir->record);

    for (size_t i = begin; i < end; i++) {
        struct es_file *f = look->files[i];

        if (es_file_is_unplaced(f) && (i + 1 == end || es_file_is_current(f)) &&
            (es_is_same_path(f->path, r->path) || (r->has_moved_away && es_paths_share_name(f->path, r->path))))
            return f;
    }
    return NULL;
}

void es_files_find_copies(struct es_look *look) {
    for (size_t begin = 0, end; begin < look->count; begin = end) {
        end = es_look_series_end(look, begin);
        for (size_t i = begin; i < end; i++) {
            struct es_file *f = look->files[i];

            bool is_heir = f->verdict == ES_FILE_CONTINUES && !f->is_own;
            struct es_file *in_place = is_heir ? find_new_in_place(look, f, i + 1, end) : NULL;

            if (in_place)
                reconsider_heir(look, f, in_place);
            if (!es_file_is_unplaced(f) || (es_file_is_current(f) && judge_former_copy(look, f)))
                continue;
            struct es_file *before = find_last_comparable(f, look->files + begin, i - begin);

            if (es_file_is_current(f) && before)
                judge_after_rotation(look, f, before);
            if (f->verdict == ES_FILE_MAY_BE_COPY)
                continue;
            if ((es_file_is_current(f) && !f->kin) || !judge_within_log(look, f, look->files + begin, end - begin))
                judge_among_strangers(look, i);
        }
    }
    for (size_t i = 0; i < look->count; i++)
        if (look->files[i]->verdict == ES_FILE_IS_COPY)
            raise_doubt(look, look->files[i]);
}
