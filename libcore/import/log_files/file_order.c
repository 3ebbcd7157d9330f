/* file_order.c: puts the files of a log in the order in which they were written. The time of the last write decides, except
 * where rotation, compression or copying may have changed it. */
#include <stdlib.h>

#include "libcore/import/log_files/file_rules.h"

#define LATE_US (60 * ES_SECOND_US) /* for so long, a program may go on writing to a rotated file */

static int compare_numbers(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

static int by_time(const struct es_file *a, const struct es_file *b) {
    int order = compare_numbers(a->status.modified_us, b->status.modified_us);

    return order != 0 ? order : strverscmp(a->path, b->path);
}

static int by_series_and_time(const void *left, const void *right) {
    const struct es_file *a = *(struct es_file *const *)left, *b = *(struct es_file *const *)right;

    return a->series != b->series ? compare_numbers(a->series, b->series) : by_time(a, b);
}

/* A program that copies a directory goes on to the next file at once. */
static bool was_begun_after_pause(const struct es_file *f, const struct es_file *earlier) {
    return !es_file_has_copied_time(f) && f->status.born_us > earlier->status.modified_us + ES_PAUSE_US;
}

/* A mirror that keeps times gives a file its time only after writing it. */
static bool may_await_its_time(const struct es_file *f, const struct es_file *current) {
    if (es_file_has_copied_time(f))
        return false;
    return es_file_has_copied_time(current) || (es_file_was_renamed(current) && !es_file_was_renamed(f));
}

/* Returns whether a rotation of the log is older than its current file. It is not if the program moves on to ever higher numbers,
 * and leaves the first file as it is. */
static bool precedes_current(const struct es_file *f, const struct es_file *current, bool counts_up) {
    const struct es_file_status *own = &f->status, *other = &current->status;

    if (es_name_is_compressed(f->path) || own->modified_us <= other->modified_us)
        return true;
    if (!es_file_has_copied_time(f) && own->born_us < other->born_us) /* it has got some late lines */
        return true;
    if (may_await_its_time(f, current) && !counts_up)
        return true;
    if (own->born_us >= other->modified_us &&
        other->modified_us > other->born_us + LATE_US) /* no fetch takes so long */
        return false;
    return !counts_up && own->modified_us <= other->modified_us + LATE_US && !was_begun_after_pause(f, current);
}

static bool are_close(const struct es_file *a, const struct es_file *b) {
    return a->status.modified_us <= b->status.modified_us + LATE_US &&
           b->status.modified_us <= a->status.modified_us + LATE_US;
}

/* Returns whether only copying can have given the file its time, so that the time says when it was fetched. */
static bool may_have_time_of_fetch(const struct es_file *f) {
    return !es_file_has_copied_time(f) && (!es_file_was_renamed(f) || f->changed_us < f->status.born_us + ES_PAUSE_US);
}

static bool precedes_rotation(const struct es_file *a, const struct es_file *b, bool counts_up) {
    const char *a_name = es_path_name(a->path), *b_name = es_path_name(b->path);
    bool a_is_packed = es_name_is_compressed(a_name), b_is_packed = es_name_is_compressed(b_name);
    uint64_t a_number, b_number;

    if (a_is_packed != b_is_packed && may_have_time_of_fetch(a_is_packed ? a : b) && are_close(a, b))
        return a_is_packed;
    bool is_time_vague = a->status.modified_us == b->status.modified_us ||
                         (are_close(a, b) && may_have_time_of_fetch(a) && may_have_time_of_fetch(b) &&
                          !was_begun_after_pause(a, b) && !was_begun_after_pause(b, a));

    if (is_time_vague && !counts_up && es_name_generation(a_name, &a_number) && es_name_generation(b_name, &b_number) &&
        a_number != b_number)
        return a_number > b_number;
    return by_time(a, b) < 0;
}

/* app-1.log counts as a log of its own unless it is known to be a rotation of app.log. In case it is one, it comes first if its
 * time may not be that of its lines. */
static bool precedes_its_kin(const struct es_file *f, const struct es_file *other) {
    return f->kin && es_is_same_path(f->kin, other->path) &&
           (es_name_is_compressed(f->path) || may_await_its_time(f, other));
}

static bool precedes(const struct es_file *a, const struct es_file *b, bool counts_up) {
    const char *a_name = es_path_name(a->path), *b_name = es_path_name(b->path);
    bool a_has_date = es_name_date(a_name).at, b_has_date = es_name_date(b_name).at;
    int by_date = es_names_compare_dates(a_name, b_name);

    if (by_date != 0)
        return by_date < 0;
    if (precedes_its_kin(a, b) || precedes_its_kin(b, a))
        return precedes_its_kin(a, b);
    if (!es_is_same_path(a->log, b->log))
        return a_has_date != b_has_date ? a_has_date : by_time(a, b) < 0;
    if (es_file_is_current(b))
        return a_has_date || precedes_current(a, b, counts_up);
    if (es_file_is_current(a))
        return !b_has_date && !precedes_current(b, a, counts_up);
    return precedes_rotation(a, b, counts_up);
}

bool es_file_is_older(const struct es_file *a, const struct es_file *b) {
    const char *a_name = es_path_name(a->path), *b_name = es_path_name(b->path);
    uint64_t a_number, b_number;
    bool has_numbers = es_name_generation(a_name, &a_number) && es_name_generation(b_name, &b_number);

    if (has_numbers ? a_number < b_number : may_have_time_of_fetch(b) && !es_names_differ_in_date(a_name, b_name))
        return false;
    return precedes(a, b, false);
}

/* A numbered file that has appeared while the current one stayed as it was is no rotation of that, but its successor. */
static bool has_counted_up(const struct es_look *look, const struct es_file *current) {
    bool has_first = false;

    if (current->is_own)
        return true;
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = es_look_record(look, k);

        if (r->flags & ES_FILE_WAS_ROTATED || r->original != 0 || !es_is_same_path(r->log, current->log))
            continue;
        if (has_first && !es_is_same_path(r->path, r->log))
            return true;
        has_first |= es_is_same_path(r->path, r->log);
    }
    return false;
}

/* No fetch explains a file that follows the current one by more than a minute, so the others follow it too. */
static bool is_left_behind(const struct es_file *current, struct es_file **files, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (es_is_same_path(files[i]->log, current->log) && !are_close(files[i], current) &&
            !precedes_current(files[i], current, false))
            return true;
    return false;
}

static bool is_placed_by_name(const struct es_file *f, const struct es_file *other) {
    if (es_file_is_current(other))
        return es_name_date(es_path_name(f->path)).at || es_name_is_compressed(f->path);
    return es_names_compare_dates(es_path_name(f->path), es_path_name(other->path)) != 0;
}

static bool is_begun(const struct es_look *look, const struct es_file *f) {
    return f->verdict == ES_FILE_CONTINUES && es_look_record(look, f->record)->text.bytes > 0;
}

/* What has been begun comes first, in the order in which it was found. */
static bool comes_before(const struct es_look *look, const struct es_file *a, const struct es_file *b, bool counts_up) {
    bool a_is_begun = is_begun(look, a), b_is_begun = is_begun(look, b);

    if (!es_is_same_path(a->log, b->log) || is_placed_by_name(a, b) || is_placed_by_name(b, a))
        return precedes(a, b, counts_up);
    if (a_is_begun && b_is_begun)
        return es_look_record(look, a->record)->id < es_look_record(look, b->record)->id;
    return a_is_begun || (!b_is_begun && precedes(a, b, counts_up));
}

/* The rules need not be transitive, which qsort() would require. The files are nearly in order, so inserting is quick. */
static void sort_series(const struct es_look *look, struct es_file **files, size_t count) {
    bool counts_up = false;

    for (size_t i = 0; count > 1 && i < count; i++)
        if (es_file_is_current(files[i]) && !es_name_date(es_path_name(files[i]->path)).at)
            counts_up = has_counted_up(look, files[i]) || is_left_behind(files[i], files, count);
    for (size_t i = 1; i < count; i++) {
        struct es_file *f = files[i];
        size_t k = i;

        for (; k > 0 && comes_before(look, f, files[k - 1], counts_up); k--)
            files[k] = files[k - 1];
        files[k] = f;
    }
}

void es_files_sort_by_series(struct es_look *look) {
    if (look->count > 1)
        qsort((void *)look->files, look->count, sizeof(struct es_file *), by_series_and_time);
    for (size_t begin = 0, end; begin < look->count; begin = end) {
        end = es_look_series_end(look, begin);
        sort_series(look, look->files + begin, end - begin);
    }
}

static int by_order(const void *left, const void *right) {
    const struct es_file *a = *(struct es_file *const *)left, *b = *(struct es_file *const *)right;

    if (a->order_us != b->order_us)
        return compare_numbers(a->order_us, b->order_us);
    return a->rank != b->rank ? compare_numbers(a->rank, b->rank) : strverscmp(a->path, b->path);
}

void es_files_sort_by_time(struct es_look *look) {
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];
        const struct es_file *before = i > 0 && look->files[i - 1]->series == f->series ? look->files[i - 1] : NULL;
        bool is_delayed = before && before->order_us >= f->status.modified_us;

        f->order_us = is_delayed ? before->order_us : f->status.modified_us;
        f->rank = is_delayed ? before->rank + 1 : 0;
    }
    if (look->count > 1)
        qsort((void *)look->files, look->count, sizeof(struct es_file *), by_order);
}
