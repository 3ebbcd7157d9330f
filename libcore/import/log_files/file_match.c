/* file_match.c: see file_match.h. */
#include <assert.h>
#include <stdlib.h>

#include "format/text/encoding.h"
#include "libcore/base/number.h"
#include "libcore/import/log_files/file_rules.h"

#define NOISE_LEAST 512 /* bytes; shred(1) writes whole blocks */
#define NOISE_SAMPLE 4096

bool es_file_is_same(const struct es_file_status *a, const struct es_file_status *b) {
    return a->inode == b->inode && a->born_us == b->born_us;
}

bool es_file_is_unchanged(const struct es_file_status *a, const struct es_file_status *b) {
    return es_file_is_same(a, b) && a->size == b->size && a->modified_us == b->modified_us;
}

bool es_is_recent(uint64_t then_us, uint64_t now_us, uint64_t span_us) {
    return then_us + span_us > now_us && then_us < now_us + span_us;
}

/* Files of records, such as wtmp, pad their fields with NUL bytes. A crash leaves only one run of them in a log. */
static bool has_padded_fields(const unsigned char *at, size_t len) {
    size_t zeros = 0, runs = 0;

    for (size_t i = 1; i < len; i++) {
        zeros += at[i] == '\0';
        runs += i > 2 && at[i - 3] != '\0' && at[i - 2] == '\0' && at[i - 1] == '\0' && at[i] == '\0';
    }
    return runs >= 3 && zeros > len / 2 && !fmt_wide_encoding((const char *)at, len);
}

/* Of random bytes, half are above 127, and a tenth are control characters that no text has. The patterns repeat three bytes,
 * as a line of text may do too. */
bool es_text_is_noise(struct esdb_text start, bool was_overwritten) {
    const unsigned char *at = (const unsigned char *)start.at;
    size_t len = start.len < NOISE_SAMPLE ? start.len : NOISE_SAMPLE, high = 0, control = 0;

    if (has_padded_fields(at, len))
        return true;
    if (len < NOISE_LEAST)
        return false;
    for (size_t i = 0; i < len; i++) {
        high += at[i] > 127;
        control += at[i] != '\0' && at[i] < ' ' && !strchr("\t\n\r\f\b\033", at[i]);
    }
    if (high > len * 2 / 5 && high < len * 3 / 5 && control > len / 25 && control < len / 6)
        return true;
    return was_overwritten && !memchr(at, '\n', len) && memcmp(at, at + 3, len - 3) == 0;
}

/* ---- for all rules ---- */

void es_file_set_log(struct es_file *f, const char *log) {
    f->log = log;
    f->series = es_path_series(f->root ? f->root : log);
}

/* Such a file is of the log that its new path says. */
static bool has_moved_with_folder(const struct es_file *f, const struct es_file_record *r) {
    bool has_its_name = es_is_same_path(es_path_name(f->path), es_path_name(r->path));

    return r->has_moved_away || (has_its_name && !es_is_same_path(f->path, r->path) && !es_path_is_in_archive(f->path));
}

/* app-1.log may have been taken for a rotation by its name and times, but a rotation does not grow. */
static bool has_proved_to_be_current(const struct es_file *f, const struct es_file_record *r) {
    enum es_name_addition addition;

    return !(r->flags & ES_FILE_WAS_ROTATED) && es_file_is_same(&f->status, &r->status) &&
           es_is_same_path(f->path, r->path) && f->status.size > r->status.size &&
           es_name_may_be_rotation(r->path, r->log, &addition) && addition == ES_ADDS_INNER_NUMBER;
}

/* app-1.log.gz shows that app-1.log, which was taken for a log of its own, is related to app.log. */
static void keep_kin(struct es_file *f, const struct es_file_record *r) {
    enum es_name_addition addition;

    if (!f->kin && es_name_may_be_rotation(r->log, f->log, &addition) && addition == ES_ADDS_INNER_NUMBER)
        f->kin = f->root = f->log;
}

void es_file_leave_record(struct es_look *look, struct es_file *f) {
    assert(f->record != ES_NO_RECORD && look->views[f->record].holder == f);
    look->views[f->record].holder = NULL;
    f->verdict = ES_FILE_IS_NEW;
    f->record = ES_NO_RECORD;
    f->is_own = false;
}

void es_file_take_record(struct es_look *look, struct es_file *f, size_t record) {
    const struct es_file_record *r = es_look_record(look, record);
    struct es_file *before = look->views[record].holder;

    if (before)
        es_file_leave_record(look, before);
    look->views[record].holder = f;
    f->record = record;
    f->verdict = r->original != 0 ? ES_FILE_IS_COPY : ES_FILE_CONTINUES;
    if (r->folder != 0 || !*r->log || has_moved_with_folder(f, r) || has_proved_to_be_current(f, r))
        return;
    if (f->log)
        keep_kin(f, r);
    es_file_set_log(f, r->log);
}

const struct es_checkpoints *es_file_checkpoints(const struct es_look *look, struct es_file *f) {
    if (!f->start.is_known && f->record != ES_NO_RECORD)
        return &es_look_record(look, f->record)->text.checkpoints;
    if (!f->start.is_known)
        look->reader.scan(look->reader.context, f, NULL, 0, ES_START_BYTES);
    return &f->start.text.checkpoints;
}

size_t es_look_find_record(const struct es_look *look, uint64_t id) {
    const struct es_file_records *all = look->records;
    const struct es_file_record *r = all->count > 0 ? bsearch(&id, all->at, all->count, sizeof *r, es_by_number) : NULL;

    return r ? (size_t)(r - all->at) : ES_NO_RECORD;
}

bool es_series_are_listed(const struct es_buffer *list, uint64_t series) {
    const uint64_t *at = (const void *)list->at;

    for (size_t i = 0; i < list->len / sizeof series; i++)
        if (at[i] == series)
            return true;
    return false;
}

void es_look_hold(struct es_look *look, uint64_t series) {
    if (!es_series_are_listed(&look->held_series, series))
        es_buffer_add(&look->held_series, &series, sizeof series);
}

bool es_look_is_patient(const struct es_look *look, uint64_t series) {
    return !look->is_final && !es_series_are_listed(&look->overdue_series, series);
}

size_t es_look_series_end(const struct es_look *look, size_t begin) {
    size_t end = begin + 1;

    while (end < look->count && look->files[end]->series == look->files[begin]->series)
        end++;
    return end;
}

void es_look_release(struct es_look *look) {
    es_buffer_release(&look->overdue_series);
    es_buffer_release(&look->held_series);
    es_buffer_release(&look->moves);
    es_pool_release(&look->memory);
}

/* ---- files with the inode of a record ---- */

static int by_inode(const void *left, const void *right) {
    const struct es_file *a = *(struct es_file *const *)left, *b = *(struct es_file *const *)right;

    return (a->status.inode > b->status.inode) - (a->status.inode < b->status.inode);
}

/* Returns the index of the first of the sorted files whose inode is not less than this one. */
static size_t find_inode(const struct es_look *look, uint64_t inode) {
    size_t low = 0, high = look->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (look->files[middle]->status.inode < inode)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* If a fetch pauses after its first lines, these become a new file. Once it goes on, it must be compared with the longer text
 * that was at its path before, or all of that would be imported again. */
static bool has_longer_predecessor(const struct es_look *look, const struct es_file_record *own) {
    for (const struct es_file_record *r = look->records->at; r < own; r++)
        if (r->gone_us != 0 && r->text.bytes > own->text.bytes && r->text.bytes > ES_ALIKE_BYTES &&
            r->text.checkpoints.count > 0 && own->text.checkpoints.count > 0 &&
            es_checkpoints_agree(&r->text.checkpoints, &own->text.checkpoints) && es_is_same_path(r->path, own->path) &&
            !(r->flags & ES_FILE_WAS_ROTATED))
            return true;
    return false;
}

/* A mirror writes each rotation over the next older one. If that had only a greeting, it seems to have grown. */
static bool may_have_got_later_text(const struct es_look *look, const struct es_file *f,
                                    const struct es_file_record *own) {
    if (own->text.bytes > ES_ALIKE_BYTES || own->text.lines == 0 || own->state != ES_FILE_FINISHED ||
        es_is_same_path(own->path, own->log) || !es_is_same_path(f->path, own->path))
        return false;
    for (const struct es_file_record *r = own + 1; r < look->records->at + look->records->count; r++)
        if (r->gone_us == 0 && r->text.bytes > own->text.bytes && r->text.bytes <= f->status.size &&
            r->text.checkpoints.count > 0 && es_checkpoints_agree(&r->text.checkpoints, &own->text.checkpoints) &&
            es_is_same_path(r->log, own->log))
            return true;
    return false;
}

static bool continues_by_inode(const struct es_look *look, struct es_file *f, size_t index) {
    const struct es_file_record *r = es_look_record(look, index);
    bool is_unchanged = es_file_is_unchanged(&f->status, &r->status);

    if (r->original != 0) /* a copy that has changed is judged anew */
        return is_unchanged;
    if (!is_unchanged && r->state == ES_FILE_FINISHED && es_name_is_compressed(r->path)) /* it cannot have grown */
        return false;
    if (f->status.size == 0 ||
        (!is_unchanged && (has_longer_predecessor(look, r) || may_have_got_later_text(look, f, r))))
        return false;
    if (!look->reader.still_fits(look->reader.context, f, index))
        return f->condition == ES_FILE_HAS_MOVED || f->condition == ES_FILE_IS_UNREADABLE;
    return !es_file_was_begun_anew(f, r);
}

/* A copy that has only just been begun looks like any new file, so a file is judged again until some of it is imported. */
static bool has_outgrown_empty_record(const struct es_file *f, const struct es_file_record *r) {
    uint64_t read_bytes = r->state == ES_FILE_UNFINISHED ? 0 : r->status.size;

    return r->text.bytes == 0 && r->gone_us == 0 && r->status.reserved == 0 && f->status.size > read_bytes &&
           (es_is_same_path(f->path, r->path) || !es_is_same_path(r->path, r->log)) &&
           !(r->flags & ES_FILE_WAS_ROTATED);
}

/* An inode that is truncated again and again has had several records, of which only the newest can be its own. */
static void find_own_records(struct es_look *look) {
    if (look->count > 1)
        qsort((void *)look->files, look->count, sizeof(struct es_file *), by_inode);
    for (size_t k = look->records->count; k-- > 0;) {
        const struct es_file_status *status = &es_look_record(look, k)->status;

        for (size_t i = find_inode(look, status->inode); i < look->count && !look->views[k].holder; i++) {
            struct es_file *f = look->files[i];

            if (f->status.inode != status->inode)
                break;
            if (!es_file_is_same(&f->status, status))
                continue;
            bool is_newest = !f->is_own && !f->was_overwritten && f->empty_record == ES_NO_RECORD;

            if (is_newest && has_outgrown_empty_record(f, es_look_record(look, k))) {
                f->empty_record = k;
                look->views[k].is_void = true;
            } else if (is_newest && continues_by_inode(look, f, k)) {
                es_file_take_record(look, f, k);
                f->is_own = true;
            } else {
                f->was_overwritten |= !f->is_own;
                look->views[k].has_lost_inode = true;
            }
        }
    }
}

/* ---- the whole look ---- */

static void read_starts(struct es_look *look) {
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        if (f->verdict != ES_FILE_IS_NEW)
            continue;
        if (f->status.size > 0 && f->condition == ES_FILE_IS_READABLE)
            es_file_checkpoints(look, f);
        if (f->condition == ES_FILE_IS_READABLE && f->start.text.bytes == 0)
            f->verdict = ES_FILE_IS_EMPTY;
    }
}

static void settle_unplaced(struct es_look *look, struct es_file *f) {
    if (f->verdict == ES_FILE_IS_NEW && f->condition != ES_FILE_IS_READABLE)
        f->verdict = ES_FILE_IS_SKIPPED;
    if (f->empty_record == ES_NO_RECORD)
        return;
    struct es_record_view *view = &look->views[f->empty_record];

    if (f->verdict == ES_FILE_IS_NEW) {
        f->record = f->empty_record;
        view->holder = f;
    }
    view->is_awaited = f->record == ES_NO_RECORD || f->verdict == ES_FILE_MAY_BE_START;
}

int es_files_match(struct es_look *look) {
    assert(!look->views);
    if (!(look->views = es_pool_alloc(&look->memory, (look->records->count + 1) * sizeof *look->views)))
        return -ENOMEM;
    for (size_t i = 0; i < look->count; i++)
        look->files[i]->record = look->files[i]->empty_record = ES_NO_RECORD;
    int rc = es_old_records_complete_paths(look);

    if (rc != 0)
        return rc;
    find_own_records(look);
    if ((rc = es_files_find_origins(look)) != 0)
        return rc;
    es_old_records_release_copies(look);
    read_starts(look);
    es_files_sort_by_series(look);
    es_files_find_compressed_copies(look);
    if ((rc = es_files_find_heirs(look)) != 0)
        return rc;
    es_files_sort_by_series(look);
    es_files_find_copies(look);
    for (size_t i = 0; i < look->count; i++)
        settle_unplaced(look, look->files[i]);
    return 0;
}
