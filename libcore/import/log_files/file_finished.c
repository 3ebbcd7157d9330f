/* file_finished.c: judges files that are complete and never rotated, instead of all the rules for logs. A file continues a
 * record if and only if it has the record's path and begins with its text. With that path and another text, it is refused. */
#include <assert.h>
#include <stdlib.h>

#include "libcore/import/log_files/file_rules.h"

#define LATER_SERIES 0 /* of the files that wait for the next look */

struct known_path {
    const char *absolute; /* first, for by_path() */
    size_t record;
    bool is_gone;
};

static int by_path(const void *left, const void *right) {
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

/* An import that began with the rules for logs may have several records with one path. The one that counts comes first. */
static int by_path_and_age(const void *left, const void *right) {
    const struct known_path *a = left, *b = right;
    int order = by_path(a, b);

    if (order == 0)
        order = a->is_gone - b->is_gone;
    return order != 0 ? order : (a->record < b->record) - (a->record > b->record);
}

static int by_spelling(const void *left, const void *right) {
    return strverscmp((*(struct es_file *const *)left)->path, (*(struct es_file *const *)right)->path);
}

static size_t find_record(const struct es_look *look, const struct known_path *known, const struct es_file *f) {
    const char *absolute = look->reader.absolute(look->reader.context, f->path);
    const struct known_path *found =
        bsearch((const void *)&absolute, known, look->records->count, sizeof *known, by_path);

    while (found && found > known && by_path(found, found - 1) == 0)
        found--;
    return found ? found->record : ES_NO_RECORD;
}

static bool has_lost_path(const struct es_file_record *r) {
    return r->folder != 0 || (r->has_moved_away && !r->directory && *r->path != '/');
}

/* Earlier versions did not record the working directory. If their path cannot be found, the inode must stand for it. */
static size_t find_old_record(const struct es_look *look, const struct es_file *f) {
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = es_look_record(look, k);

        if (has_lost_path(r) && !look->views[k].holder && es_file_is_same(&f->status, &r->status))
            return k;
    }
    return ES_NO_RECORD;
}

static void judge_known(struct es_look *look, struct es_file *f) {
    const struct es_file_record *r = es_look_record(look, f->record);

    if (look->reader.still_fits(look->reader.context, f, f->record)) {
        f->verdict = r->original != 0 ? ES_FILE_IS_COPY : ES_FILE_CONTINUES;
        f->is_own = true;
    } else {
        f->verdict = f->condition == ES_FILE_IS_READABLE ? ES_FILE_IS_CHANGED : ES_FILE_IS_SKIPPED;
    }
    look->views[f->record].holder = f;
}

/* Each look begins only so many files, which bounds its memory and the frame of their records. */
static void judge_new(struct es_look *look, struct es_file *f, size_t *begun) {
    if (*begun >= ES_FILES_MAX && !look->is_final) {
        f->series = LATER_SERIES;
        f->is_held = true;
        return;
    }
    if (f->status.size > 0)
        es_file_checkpoints(look, f);
    if (f->condition != ES_FILE_IS_READABLE)
        f->verdict = ES_FILE_IS_SKIPPED;
    else if (f->start.text.bytes == 0)
        f->verdict = ES_FILE_IS_EMPTY;
    else
        ++*begun;
}

static void find_fates(struct es_look *look) {
    for (size_t k = 0; k < look->records->count && !look->is_incomplete; k++) {
        const struct es_file_record *r = es_look_record(look, k);
        struct es_record_view *view = &look->views[k];

        if (!view->holder && !view->is_awaited && r->gone_us == 0)
            view->fate =
                r->state == ES_FILE_FINISHED || view->is_excluded ? ES_RECORD_IS_GONE : ES_RECORD_IS_UNFINISHED;
    }
}

int es_finished_files_match(struct es_look *look) {
    assert(!look->views && look->has_finished_files);
    size_t count = look->records->count, begun = 0;
    bool has_lost_paths = false;
    struct known_path *known = es_pool_alloc(&look->memory, (count + 1) * sizeof *known);

    look->views = es_pool_alloc(&look->memory, (count + 1) * sizeof *look->views);
    if (!known || !look->views || es_old_records_complete_paths(look) != 0)
        return -ENOMEM;
    for (size_t k = 0; k < count; k++) {
        const struct es_file_record *r = es_look_record(look, k);
        const char *absolute = r->folder == 0 ? look->reader.absolute(look->reader.context, r->path) : "";

        known[k] = (struct known_path){absolute, k, r->gone_us != 0};
        has_lost_paths |= has_lost_path(r);
    }
    qsort(known, count, sizeof *known, by_path_and_age);
    qsort((void *)look->files, look->count, sizeof(struct es_file *), by_spelling);
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        f->log = f->path;
        f->series = XXH64(f->path, strlen(f->path), 0);
        f->last_line = ES_LAST_LINE_IS_COMPLETE;
        f->empty_record = ES_NO_RECORD;
        f->record = find_record(look, known, f);
        if (f->record == ES_NO_RECORD && has_lost_paths)
            f->record = find_old_record(look, f);
        if (f->record != ES_NO_RECORD)
            judge_known(look, f);
        else
            judge_new(look, f, &begun);
    }
    return 0;
}

int es_finished_files_conclude(struct es_look *look) {
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        f->is_held |= es_file_is_unsettled(look, f);
        if (f->is_held)
            es_look_hold(look, f->series);
    }
    find_fates(look);
    es_files_find_repeats(look);
    return es_buffer_check(&look->held_series);
}
