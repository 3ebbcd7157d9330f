/* file_old_records.c: makes up for what the records of version 0.4 lack: whole paths, the knowledge that a file is a copy,
 * and the place at which a logger's reserve of NUL bytes began. */
#include "libcore/import/log_files/file_old_records.h"

#include <stdlib.h>
#include <sys/param.h>

#include "libcore/import/log_files/file_rules.h"

#define OLD_NAME_MAX 99 /* version 0.4 kept so much of a name, in whole characters */
#define OLD_NAME_LEAST (OLD_NAME_MAX - 3)
#define HALF_LINE_MAX 1024 /* each length that is tried has a chance of one in 65,536 to fit by accident */

/* ---- paths ---- */

static uint32_t hash_folder(const char *path) {
    struct esdb_text folder = es_path_folder(path);

    return (uint32_t)XXH64(folder.at, folder.len, 0);
}

static bool is_shortened(const struct es_file_record *r) {
    return strlen(r->path) >= OLD_NAME_LEAST;
}

bool es_path_fits_shortened_name(const char *path, const struct es_file_record *r) {
    return r->folder != 0 && is_shortened(r) && fmt_begins(es_path_name(path), r->path);
}

bool es_file_has_shortened_name(const struct es_file *f, const struct es_file_record *r) {
    return es_path_fits_shortened_name(f->path, r) && hash_folder(f->path) == r->folder;
}

/* Finds the path that the hash of a folder and a name stand for. A shortened name may fit several files, so the inode must decide.
 * The log stays to be found. */
static int complete_path(struct es_look *look, struct es_file_record *r, const uint32_t *folders) {
    const struct es_file *f = NULL;
    struct es_buffer path = {0};

    for (size_t i = 0; i < look->count && !f; i++)
        if (folders[i] == r->folder && (!is_shortened(r) || es_file_is_same(&look->files[i]->status, &r->status)))
            f = look->files[i];
    if (!f)
        return 0;
    es_buffer_add_text(&path, es_path_folder(f->path));
    es_buffer_add_string(&path, is_shortened(r) ? es_path_name(f->path) : r->path);
    char *whole = es_buffer_take(&path);

    if (!whole)
        return -ENOMEM;
    free(r->path);
    r->path = whole;
    r->folder = 0;
    r->log[0] = '\0';
    return 0;
}

int es_old_records_complete_paths(struct es_look *look) {
    uint32_t *folders = es_pool_alloc(&look->memory, (look->count + 1) * sizeof *folders);
    int rc = folders ? 0 : -ENOMEM;

    for (size_t i = 0; rc == 0 && i < look->count; i++)
        folders[i] = hash_folder(look->files[i]->path);
    for (size_t k = 0; rc == 0 && k < look->records->count; k++)
        if (es_look_record(look, k)->folder != 0)
            rc = complete_path(look, es_look_record(look, k), folders);
    return rc;
}

/* ---- copies ---- */

/* Returns whether the file is a copy of the longer text of another record, as far as it has got. */
static bool copies_record(struct es_look *look, struct es_file *f, size_t index) {
    const struct es_file_record *own = es_look_record(look, f->record), *r = es_look_record(look, index);
    struct es_file *holder = look->views[index].holder;
    bool is_of_its_log =
        es_is_same_path(r->log, f->log) ? !es_is_same_path(r->path, r->log) : es_path_fits_shortened_name(f->path, r);

    if (!is_of_its_log || r->gone_us != 0 || r->text.bytes <= own->text.bytes ||
        r->status.modified_us > f->status.born_us)
        return false;
    if (holder) {
        struct es_common_text common;
        enum es_likeness likeness = look->reader.compare(look->reader.context, f, holder, &common);

        return likeness == ES_FIRST_IS_SHORTER || likeness == ES_TEXTS_ARE_EQUAL;
    }
    struct es_probe probe = {.bytes = r->text.bytes, .record = index};

    look->reader.scan(look->reader.context, f, &probe, 1, ES_START_BYTES);
    return probe.fits;
}

/* Only a rotation that had not stopped growing can have been such a copy. */
static bool may_be_unfinished_copy(const struct es_look *look, const struct es_file *f) {
    const struct es_file_record *own = f->is_own ? es_look_record(look, f->record) : NULL;

    return own && !es_is_same_path(own->path, own->log) &&
           (own->state != ES_FILE_FINISHED || f->status.size > own->status.size);
}

/* That version began to import a half-written copy as a file of its own. Going on with that would store the rest twice too. */
void es_old_records_release_copies(struct es_look *look) {
    for (size_t i = 0; i < look->count && look->records->is_of_old_form; i++) {
        struct es_file *f = look->files[i];

        for (size_t k = 0; k < look->records->count && may_be_unfinished_copy(look, f); k++) {
            if (!copies_record(look, f, k))
                continue;
            look->views[f->record].is_void = true;
            es_file_leave_record(look, f);
        }
    }
}

/* ---- reserves ---- */

bool es_old_record_may_count_reserve(const struct es_file_record *r) {
    return r->text.checkpoints.count == 0 && r->text.bytes > 0 && r->text.bytes == r->status.size && r->original == 0 &&
           r->gone_us == 0 && !(r->flags & ES_FILE_HAS_OPEN_END);
}

/* A line enters the hash with 16 bits, so trying them all shows whether the lines before it are those of the record. */
static bool has_lines_of(const struct es_file_record *r, const struct es_input_mark *end) {
    for (uint64_t last_line = 0; last_line <= UINT16_MAX; last_line++)
        if ((es_line_hash_link(end->hash.chain, last_line) & ES_LINE_HASH_MASK) == r->text.hash)
            return true;
    return false;
}

static bool fits_with_zeros(const struct es_file_record *r, struct es_input_mark end) {
    static const char zeros[4096];

    for (uint64_t at = end.bytes; at < r->text.bytes; at += sizeof zeros)
        es_line_hash_add(&end.hash, zeros, (size_t)MIN(sizeof zeros, r->text.bytes - at));
    return es_line_hash_value(&end.hash) == r->text.hash;
}

enum es_reserve es_old_record_drop_reserve(struct es_file_record *r, const struct es_input_mark *end) {
    uint64_t half_line = end->bytes - end->line_start;

    if (end->newlines != r->text.lines || end->bytes >= r->text.bytes || half_line > HALF_LINE_MAX ||
        (half_line == 0 && !has_lines_of(r, end)))
        return ES_RESERVE_IS_ABSENT;
    if (!fits_with_zeros(r, *end))
        return ES_RESERVE_MAY_FOLLOW;
    r->text = es_text_sum_of(end);
    r->status.reserved = r->status.size - end->bytes;
    r->flags |= half_line > 0 ? ES_FILE_HAS_OPEN_END : 0;
    r->is_changed = true;
    return ES_RESERVE_IS_DROPPED;
}
