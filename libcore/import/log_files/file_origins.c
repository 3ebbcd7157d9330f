/* file_origins.c: finds the path at which the lines of a file were written. A record knows it. For a file that was rotated before
 * it was first seen, the name must do, together with the logs that are known. */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/number.h"
#include "libcore/import/log_files/file_rules.h"

/* A folder in which a log of this name, or its rotations, are found. */
struct known_log {
    struct esdb_text name, folder;
    const char *log;
    struct es_file *file; /* that has this path; NULL: it is known from a record */
    bool is_seen;         /* that record was of a file at the path of the log, so the log is more than a guess */
};

struct known_logs {
    const struct es_look *look;
    struct known_log *at; /* by name, then by folder, then those with a file first */
    size_t count;
};

static int by_place(const struct known_log *a, const struct known_log *b) {
    int order = fmt_text_compare(a->name, b->name);

    return order != 0 ? order : fmt_text_compare(a->folder, b->folder);
}

static int by_place_and_file(const void *left, const void *right) {
    const struct known_log *a = left, *b = right;
    int order = by_place(a, b);

    return order != 0 ? order : !a->file - !b->file;
}

static void add_known(struct known_logs *known, const char *named, const char *placed, const char *log,
                      struct es_file *file) {
    known->at[known->count++] =
        (struct known_log){fmt_text(es_path_name(named)), es_path_folder(placed), log, file, false};
}

static void collect_known(const struct es_look *look, struct known_logs *known) {
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        add_known(known, f->path, f->path, f->log ? f->log : f->path, f);
    }
    for (size_t k = 0; k < look->records->count; k++) {
        const struct es_file_record *r = es_look_record(look, k);

        if (r->folder != 0 || !*r->log || look->views[k].is_void)
            continue;
        add_known(known, r->log, r->log, r->log, NULL);
        known->at[known->count - 1].is_seen = es_is_same_path(r->path, r->log) || r->flags & ES_FILE_WAS_ROTATED;
        add_known(known, r->log, r->path, r->log, NULL);
    }
    qsort(known->at, known->count, sizeof *known->at, by_place_and_file);
}

/* Returns the first entry that is not before this place, which may be the end. */
static const struct known_log *seek(const struct known_logs *known, struct esdb_text name, struct esdb_text folder) {
    const struct known_log wanted = {.name = name, .folder = folder};
    size_t low = 0, high = known->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (by_place(&known->at[middle], &wanted) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return known->at + low;
}

static const struct known_log *find_in(const struct known_logs *known, struct esdb_text name, struct esdb_text folder) {
    const struct known_log *k = seek(known, name, folder);

    return k < known->at + known->count && fmt_text_equal(k->name, name) && fmt_text_equal(k->folder, folder) ? k
                                                                                                              : NULL;
}

static struct esdb_text parent_of(struct esdb_text folder) {
    const char *slash = folder.len > 1 ? memrchr(folder.at, '/', folder.len - 1) : NULL;

    return (struct esdb_text){folder.at, slash ? (size_t)(slash + 1 - folder.at) : 0};
}

/* Rotations may go to a folder below that of their log, or to any folder that has a pattern of its own or is named as an archive. */
static const struct known_log *find_elsewhere(const struct known_logs *known, struct esdb_text name,
                                              const struct es_file *f) {
    const struct known_log *found = find_in(known, name, parent_of(es_path_folder(f->path)));

    if (found)
        return found;
    for (const struct known_log *k = seek(known, name, FMT_TEXT(""));
         k < known->at + known->count && fmt_text_equal(k->name, name); k++) {
        if (k->file && (found || (k->file->pattern == f->pattern && !es_path_is_in_archive(f->path))))
            return NULL;
        if (k->file)
            found = k;
    }
    return found;
}

/* Finds web1/app.log for the folder archive/web1. */
static const struct known_log *find_outside_archive(const struct known_logs *known, struct esdb_text name,
                                                    struct esdb_text folder) {
    const char *end = folder.at + folder.len;
    char rest[PATH_MAX];

    for (const char *at = folder.at, *slash; folder.len < sizeof rest && at < end; at = slash + 1) {
        slash = memchr(at, '/', (size_t)(end - at));
        if (!es_folder_is_archive((struct esdb_text){at, (size_t)(slash - at)}))
            continue;
        const char *rest_end =
            mempcpy(mempcpy(rest, folder.at, (size_t)(at - folder.at)), slash + 1, (size_t)(end - slash - 1));
        const struct known_log *log = find_in(known, name, (struct esdb_text){rest, (size_t)(rest_end - rest)});

        if (log)
            return log;
    }
    return NULL;
}

static bool differ_only_in_digits(struct esdb_text a, struct esdb_text b) {
    for (size_t i = 0, k = 0;; i++, k++) {
        while (i < a.len && fmt_is_digit(a.at[i]))
            i++;
        while (k < b.len && fmt_is_digit(b.at[k]))
            k++;
        if (i == a.len || k == b.len || a.at[i] != b.at[k])
            return i == a.len && k == b.len;
    }
}

/* As web2/old/ is for web1/. */
static bool is_archive_of_neighbour(struct esdb_text archive, struct esdb_text folder) {
    struct esdb_text owner = parent_of(archive);

    return owner.len > 0 && folder.len > 0 && !fmt_text_equal(owner, folder) &&
           fmt_text_equal(parent_of(owner), parent_of(folder));
}

/* A file in another folder may also be of a log of its own, which has the same name. */
static bool has_come_from(const struct es_look *look, struct es_file *f, const struct es_earlier_name *e,
                          const struct known_log *log) {
    if (es_path_is_in_archive(f->path))
        return !is_archive_of_neighbour(es_path_folder(f->path), log->folder);
    if (e->extension.len > 0 || differ_only_in_digits(es_path_folder(f->path), log->folder))
        return false;
    if (f->status.size == 0 || es_file_checkpoints(look, f)->count == 0)
        return false;
    for (const struct es_file_record *r = look->records->at; r < look->records->at + look->records->count; r++)
        if (es_is_same_path(r->path, log->log) && r->text.checkpoints.count > 0 &&
            es_checkpoints_agree(&r->text.checkpoints, &f->start.text.checkpoints))
            return true;
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *other = look->files[i];

        if (other->status.size > 0 && fmt_text_equal(es_path_folder(other->path), es_path_folder(log->log)) &&
            (other == log->file || es_name_may_be_rotation(other->path, log->log, NULL)) &&
            es_file_checkpoints(look, other)->count > 0 &&
            es_checkpoints_agree(es_file_checkpoints(look, other), &f->start.text.checkpoints))
            return true;
    }
    return false;
}

static size_t stem_length(const char *path) {
    const char *name = es_path_name(path), *dot = strrchr(name, '.');

    return dot ? (size_t)(dot - name) : 0;
}

static bool has_had_inner_numbers(const struct es_file_records *records, const char *log, char separator) {
    enum es_name_addition addition;

    for (const struct es_file_record *r = records->at; r < records->at + records->count; r++)
        if (es_is_same_path(r->log, log) && es_name_may_be_rotation(r->path, log, &addition) &&
            addition == ES_ADDS_INNER_NUMBER && es_path_name(r->path)[stem_length(log)] == separator)
            return true;
    return false;
}

/* app-1.log is a rotation of app.log only if it is compressed, if it was renamed just before app.log began, or if it is older and
 * that log has had such names. */
static bool has_made_way(const struct known_logs *known, const struct es_file *f, const struct known_log *log) {
    const struct es_file *current = log->file;

    if (es_name_is_compressed(f->path) || f->status.size == 0)
        return f->status.size > 0;
    if (!current)
        return es_file_was_renamed(f);
    if (es_file_was_renamed(f) && f->changed_us <= current->status.born_us &&
        f->changed_us + ES_HOUR_US > current->status.born_us)
        return true;
    return f->status.modified_us <= current->status.modified_us &&
           has_had_inner_numbers(known->look->records, log->log, es_path_name(f->path)[stem_length(log->log)]);
}

static struct esdb_text join(const struct es_earlier_name *e, char *room) {
    memcpy(mempcpy(room, e->stem.at, e->stem.len), e->extension.at, e->extension.len);
    return (struct esdb_text){room, e->stem.len + e->extension.len};
}

static bool has_been_current(const struct known_logs *known, const char *path) {
    struct esdb_text name = fmt_text(es_path_name(path)), folder = es_path_folder(path);

    for (const struct known_log *k = find_in(known, name, folder);
         k && k < known->at + known->count && fmt_text_equal(k->name, name) && fmt_text_equal(k->folder, folder); k++)
        if (k->is_seen)
            return true;
    return false;
}

/* Returns the known log whose name is that of `log` without an inner number, or NULL. */
static const char *find_kin(const struct known_logs *known, const char *log) {
    struct es_earlier_name e = {0};
    char room[NAME_MAX + 1];

    while (strlen(es_path_name(log)) < sizeof room && es_name_next_earlier(es_path_name(log), &e)) {
        const struct known_log *kin =
            e.addition == ES_ADDS_INNER_NUMBER ? find_in(known, join(&e, room), es_path_folder(log)) : NULL;

        if (kin)
            return kin->log;
    }
    return NULL;
}

/* As app.log is of app-1-2.log. `kin` may be NULL. */
static const char *find_root(const struct known_logs *known, const char *kin) {
    for (const char *next; kin && (next = find_kin(known, kin)) && strlen(next) < strlen(kin);)
        kin = next;
    return kin;
}

static const char *find_known_origin(const struct known_logs *known, struct es_file *f) {
    const char *name = es_path_name(f->path);
    struct esdb_text folder = es_path_folder(f->path);
    struct es_earlier_name e = {0};
    char room[NAME_MAX + 1];

    while (strlen(name) < sizeof room && es_name_next_earlier(name, &e)) {
        struct esdb_text earlier = join(&e, room);
        const struct known_log *log = find_in(known, earlier, folder);

        if (e.addition == ES_ADDS_INNER_NUMBER && !es_path_is_in_archive(f->path)) {
            if (log && !has_been_current(known, f->path) && has_made_way(known, f, log))
                return log->log;
            continue;
        }
        bool is_certain = log && (log->file || (has_been_current(known, log->log) && !es_path_is_in_archive(log->log)));
        const struct known_log *distant = is_certain ? NULL : find_elsewhere(known, earlier, f);

        if (distant && has_come_from(known->look, f, &e, distant))
            return distant->log;
        if (!is_certain && (distant = find_outside_archive(known, earlier, folder)))
            return distant->log;
        if (log)
            return log->log;
    }
    const struct known_log *plain =
        es_name_is_compressed(name) ? find_in(known, es_name_without_compression(name), folder) : NULL;

    return plain ? plain->log : NULL;
}

/* Without a known log, only what can hardly be part of a name is removed: the 1 of app.log.1, but not that of 10.0.0.1. */
static struct es_earlier_name guess_name(const struct es_file *f) {
    const char *name = es_path_name(f->path);
    bool is_finished = (f->status.size > 0 && es_file_was_renamed(f)) || es_name_is_compressed(name);
    struct es_earlier_name e = {0};

    if (es_name_is_of_svlogd(name))
        return (struct es_earlier_name){FMT_TEXT("current"), FMT_TEXT(""), ES_ADDS_DATE, 0};
    while (es_name_next_earlier(name, &e)) {
        bool is_at_end = e.extension.len == 0 && e.addition != ES_ADDS_LARGE_NUMBER;
        bool is_generation =
            e.addition == ES_ADDS_NUMBER && name[e.stem.len] == '.' && !fmt_is_digit(name[e.stem.len - 1]);

        if ((is_at_end && es_name_has_extension(e.stem)) || (is_finished && is_generation))
            return e;
    }
    return (struct es_earlier_name){es_name_without_compression(name), FMT_TEXT(""), ES_ADDS_NUMBER, 0};
}

/* NULL: out of memory. */
static const char *find_origin(struct es_look *look, const struct known_logs *known, struct es_file *f) {
    const char *log = find_known_origin(known, f);

    f->has_known_log = log != NULL;
    if (log)
        return log;
    struct esdb_text folder = es_path_folder(f->path);
    struct es_earlier_name name = guess_name(f);
    char *path = es_pool_alloc(&look->memory, folder.len + name.stem.len + name.extension.len + 1);

    if (path)
        memcpy(mempcpy(mempcpy(path, folder.at, folder.len), name.stem.at, name.stem.len), name.extension.at,
               name.extension.len);
    return path;
}

static int by_length_of_name(const void *left, const void *right) {
    const struct es_file *a = *(struct es_file *const *)left, *b = *(struct es_file *const *)right;
    size_t x = strlen(es_path_name(a->path)), y = strlen(es_path_name(b->path));

    return (x > y) - (x < y);
}

/* A known file has a shorter name than those that are named after it, so it gets its own log before they ask for that. */
static int name_files(struct es_look *look, struct known_logs *known) {
    if (look->count > 1)
        qsort((void *)look->files, look->count, sizeof(struct es_file *), by_length_of_name);
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        const char *log = f->log ? f->log : find_origin(look, known, f);

        if (!log)
            return -ENOMEM;
        f->kin = find_kin(known, log);
        f->root = find_root(known, f->kin);
        es_file_set_log(f, log);
        known->at[find_in(known, fmt_text(es_path_name(f->path)), es_path_folder(f->path)) - known->at].log = f->log;
    }
    return 0;
}

/* Version 0.4 did not record logs. */
static int name_records(struct es_look *look, const struct known_logs *known, bool *has_named) {
    for (size_t k = 0; k < look->records->count; k++) {
        struct es_file_record *r = es_look_record(look, k);
        struct es_file *holder = look->views[k].holder;
        struct es_file then = {.path = r->path, .pattern = holder ? holder->pattern : 0};

        if (r->folder != 0 || *r->log || !*r->path)
            continue;
        const char *log =
            holder && es_is_same_path(holder->path, r->path) ? holder->log : find_origin(look, known, &then);

        if (!log || es_file_record_set_path(&r->log, log) != 0)
            return -ENOMEM;
        if (holder)
            es_file_set_log(holder, r->log);
        *has_named = true;
    }
    return 0;
}

/* The logs that the records have got are better evidence than the names had been. */
static int name_files_again(struct es_look *look, struct known_logs *known) {
    for (size_t i = 0; i < look->count; i++)
        if (!look->files[i]->is_own)
            look->files[i]->log = NULL;
    known->count = 0;
    collect_known(look, known);
    return name_files(look, known);
}

/* Unlike es_path_series(), this tells api/app-2024-03-05.log, which may be a log of its own, from app.log. */
static uint64_t hash_kind_of_name(const char *path) {
    return es_path_series(path) + (es_name_date(es_path_name(path)).at != NULL);
}

/* Gives the file the series of a log of its name in a folder above it, if there is one. `series`: of all paths, sorted. */
static int join_series_above(struct es_look *look, struct es_file *f, const uint64_t *series) {
    struct esdb_text folder = es_path_folder(f->log);
    char above[PATH_MAX];

    while (folder.len > 1) {
        folder = parent_of(folder);
        snprintf(above, sizeof above, "%.*s%s", (int)folder.len, folder.at, es_path_name(f->log));
        uint64_t wanted = hash_kind_of_name(above);

        if (!bsearch(&wanted, series, look->count, sizeof *series, es_by_number))
            continue;
        struct esdb_text root = {above, strlen(above) + 1};

        if (es_pool_keep(&look->memory, &root) != 0)
            return -ENOMEM;
        f->root = root.at;
        es_file_set_log(f, f->log);
        break;
    }
    return 0;
}

/* Returns whether the file is a rotation of a log that exists. */
static bool has_live_log(const struct known_logs *known, const struct es_file *f) {
    const struct known_log *log = find_in(known, fmt_text(es_path_name(f->log)), es_path_folder(f->log));

    return !es_file_is_current(f) && log && log->file;
}

/* People sort the files of past days into folders. Without evidence such a file keeps its own name, but it takes its place in the
 * order of the log. */
static int order_sorted_files(struct es_look *look, const struct known_logs *known) {
    uint64_t *series = es_pool_alloc(&look->memory, (look->count + 1) * sizeof *series);
    int rc = 0;

    if (!series)
        return -ENOMEM;
    for (size_t i = 0; i < look->count; i++)
        series[i] = hash_kind_of_name(look->files[i]->path);
    qsort(series, look->count, sizeof *series, es_by_number);
    for (size_t i = 0; rc == 0 && i < look->count; i++) {
        struct es_file *f = look->files[i];

        if (!f->root && es_name_date(es_path_name(f->path)).at && !has_live_log(known, f))
            rc = join_series_above(look, f, series);
    }
    return rc;
}

int es_files_find_origins(struct es_look *look) {
    struct known_logs known = {
        .look = look,
        .at = es_pool_alloc(&look->memory, (look->count + 2 * look->records->count + 1) * sizeof *known.at)};

    if (!known.at)
        return -ENOMEM;
    collect_known(look, &known);
    bool has_named_records = false;
    int rc = name_files(look, &known);

    if (rc == 0)
        rc = name_records(look, &known, &has_named_records);
    if (rc == 0 && has_named_records)
        rc = name_files_again(look, &known);
    if (rc == 0)
        rc = order_sorted_files(look, &known);
    for (size_t k = 0; rc == 0 && k < look->records->count; k++) {
        const char *log = es_look_record(look, k)->log, *root = find_root(&known, find_kin(&known, log));

        look->views[k].series = es_path_series(root ? root : log);
    }
    return rc;
}
