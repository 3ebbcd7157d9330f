/* file_match.c: see file_match.h. */
#include "libcore/import/file_match.h"

#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/base/number.h"

#define SECOND_US UINT64_C(1000000)
#define LATE_US (60 * SECOND_US) /* for so long, a program may go on writing to a rotated file */
#define HOUR_US (3600 * SECOND_US)
#define MONTH_US (HOUR_US * 24 * 30)
#define GONE_KEPT 100
#define GENERATION_MAX 999 /* a larger number in a name is a date */
#define SEPARATORS ".-_"
#define DIGITS "0123456789"

/* ---- names ---- */

static struct esdb_text without_compression(const char *name) {
    static const char *const suffixes[] = {".gz",  ".zst",  ".xz", ".bz2", ".lz4", ".lz",
                                           ".lzo", ".lzma", ".br", ".Z",   ".zip"};
    const char *dot = strrchr(name, '.');

    for (size_t i = 0; dot && i < sizeof suffixes / sizeof *suffixes; i++)
        if (dot[1] == suffixes[i][1] && strcmp(dot, suffixes[i]) == 0)
            return (struct esdb_text){name, (size_t)(dot - name)};
    return fmt_text(name);
}

bool es_file_has_compressed_name(const struct es_file *f) {
    return without_compression(f->name).len < strlen(f->name);
}

/* Of app.log, these are names like app.log.1, app.log-20240305.gz and app.1.log. */
static bool is_rotated_name(const char *name, const char *original) {
    size_t len = strlen(original);

    if (strlen(name) <= len)
        return false;
    if (memcmp(name, original, len) == 0)
        return strchr(SEPARATORS, name[len]) != NULL;
    const char *extension = strrchr(original, '.');
    size_t stem = extension ? (size_t)(extension - original) : len;

    return extension && memcmp(name, original, stem) == 0 && strchr(SEPARATORS, name[stem]) &&
           strspn(name + stem + 1, DIGITS) > 0 && strstr(name + stem + 1, extension);
}

/* Returns whether the names differ only in numbers and compression. */
static bool is_same_log(const struct es_file *a, const struct es_file *b) {
    struct esdb_text x = without_compression(a->name), y = without_compression(b->name);

    for (size_t i = 0, k = 0;; i++, k++) {
        i += strspn(x.at + i, SEPARATORS DIGITS);
        k += strspn(y.at + k, SEPARATORS DIGITS);
        if (i >= x.len || k >= y.len)
            return i >= x.len && k >= y.len && a->folder == b->folder;
        if (x.at[i] != y.at[k])
            return false;
    }
}

/* Finds the 2 of app.log.2.gz. */
static bool find_generation(const struct es_file *f, uint64_t *out) {
    struct esdb_text name = without_compression(f->name);
    const char *dot = memrchr(name.at, '.', name.len);

    return dot && es_digits_parse((struct esdb_text){dot + 1, (size_t)(name.at + name.len - dot - 1)}, out) &&
           *out <= GENERATION_MAX;
}

/* ---- two files ---- */

bool es_file_is_same(const struct es_file_status *a, const struct es_file_status *b) {
    return a->inode == b->inode && a->born_us == b->born_us;
}

bool es_file_is_unchanged(const struct es_file_status *a, const struct es_file_status *b) {
    return es_file_is_same(a, b) && a->size == b->size && a->modified_us == b->modified_us;
}

bool es_file_is_compressed_from(const struct es_file *f, const struct es_file *original) {
    return f != original && f->folder == original->folder && fmt_text_is(without_compression(f->name), original->name);
}

bool es_file_may_be_copy(const struct es_file *f, const struct es_file *original) {
    return f->status.born_us >= original->status.born_us && is_rotated_name(f->name, original->name);
}

bool es_file_is_followed_by(const struct es_file *f, const struct es_file *next) {
    return is_rotated_name(f->name, next->name) || (f != next && next->status.born_us > f->status.modified_us &&
                                                    !is_rotated_name(next->name, f->name) && is_same_log(f, next));
}

/* ---- order ---- */

/* Some programs number their files upwards, so numbers count only where the times are too close to decide. */
static bool is_older_by_name(const struct es_file *a, const struct es_file *b) {
    uint64_t a_us = a->status.modified_us, b_us = b->status.modified_us, a_number, b_number;

    if (is_rotated_name(a->name, b->name))
        return true;
    if (a_us > b_us + LATE_US)
        return false;
    return find_generation(a, &a_number) && find_generation(b, &b_number) && a_number > b_number && is_same_log(a, b);
}

static int by_age(const void *left, const void *right) {
    const struct es_file *a = *(struct es_file *const *)left, *b = *(struct es_file *const *)right;

    if (a->order_us != b->order_us)
        return a->order_us < b->order_us ? -1 : 1;
    if (a->older_count != b->older_count)
        return a->older_count < b->older_count ? -1 : 1;
    return strverscmp(a->name, b->name);
}

void es_files_sort(struct es_file **files, size_t count) {
    for (size_t i = 0; i < count; i++) {
        struct es_file *f = files[i];

        f->order_us = f->status.modified_us;
        f->older_count = 0;
        for (size_t k = 0; k < count; k++) {
            if (files[k]->status.modified_us + 2 * LATE_US < f->status.modified_us || !is_older_by_name(files[k], f))
                continue;
            f->older_count++;
            if (f->order_us < files[k]->status.modified_us)
                f->order_us = files[k]->status.modified_us;
        }
    }
    if (count > 1)
        qsort((void *)files, count, sizeof(struct es_file *), by_age);
}

/* ---- records ---- */

/* Compression keeps the time of the last write, but some programs keep only its seconds. */
static bool has_time_of(const struct es_file *f, const struct es_file_record *r) {
    uint64_t then_us = r->status.modified_us;

    return f->status.modified_us == then_us || f->status.modified_us == then_us - then_us % SECOND_US;
}

/* After copytruncate, the imported text is in the copy, even if the original begins with the same text again. */
static bool takes_over(const struct es_file *f, const struct es_file *holder, const struct es_file_record *r) {
    return holder->own == holder->record && es_file_may_be_copy(f, holder) &&
           f->status.modified_us >= r->status.modified_us;
}

/* A short text proves little, so the file must also stand where the record's file would stand in the order of rotation. */
static bool is_plausible(struct es_file *const *files, size_t index, const struct es_file_records *records,
                         const struct es_file_record *r) {
    const struct es_file *f = files[index];

    if (r->bytes > ES_ALIKE_BYTES || r->state == ES_FILE_FROM_INPUT || has_time_of(f, r))
        return true;
    bool has_name = r->bytes > 0 && strcmp(f->name, r->name) == 0;
    bool is_rotated = f->is_rotated || es_file_has_compressed_name(f);

    if (has_name && r->gone_us == 0 && !is_rotated) /* it was written anew, as rsync and editors do */
        return true;
    for (size_t k = 0; k < index; k++)
        if (files[k]->record != ES_NO_RECORD && records->at[files[k]->record].id > r->id && is_same_log(files[k], f))
            return false;
    return has_name || is_rotated;
}

static bool is_better(const struct es_file *f, const struct es_file_record *a, const struct es_file_record *b) {
    if (a->bytes != b->bytes)
        return a->bytes > b->bytes;
    if (has_time_of(f, a) != has_time_of(f, b))
        return has_time_of(f, a);
    if ((a->gone_us == 0) != (b->gone_us == 0))
        return a->gone_us == 0;
    return a->id < b->id;
}

void es_files_match(struct es_file *const *files, size_t count, const struct es_file_records *records,
                    struct es_file **holders) {
    for (size_t k = 0; k < records->count; k++)
        holders[k] = NULL;
    for (size_t i = 0; i < count; i++) {
        struct es_file *f = files[i];

        f->record = f->own != ES_NO_RECORD && !holders[f->own] ? f->own : ES_NO_RECORD;
        if (f->record != ES_NO_RECORD)
            holders[f->record] = f;
    }
    for (size_t i = 0; i < count; i++) {
        struct es_file *f = files[i];
        size_t best = ES_NO_RECORD;

        for (size_t n = 0; n < f->fit_count; n++) {
            size_t k = f->fits[n];
            const struct es_file_record *r = &records->at[k];
            bool may_continue = holders[k] ? takes_over(f, holders[k], r) : is_plausible(files, i, records, r);

            if (may_continue && (best == ES_NO_RECORD || is_better(f, r, &records->at[best])))
                best = k;
        }
        if (best == ES_NO_RECORD)
            continue;
        if (holders[best])
            holders[best]->record = ES_NO_RECORD;
        holders[best] = f;
        f->record = best;
    }
}

/* A directory without any of the files may only be unmounted. */
bool es_file_record_has_expired(const struct es_file_record *record, struct es_file *const *files, size_t count,
                                size_t newer_gone, uint64_t now_us) {
    if (record->gone_us == 0 || count == 0 || now_us < record->gone_us + HOUR_US)
        return false;
    for (size_t i = 0; i < count && newer_gone >= GONE_KEPT; i++)
        if (files[i]->folder == record->folder)
            return true;
    return now_us >= record->gone_us + MONTH_US;
}
