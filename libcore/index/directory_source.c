/* directory_source.c: provides the stream directory with the data of an open store. */
#include <stdlib.h>

#include "libcore/files/seams.h"
#include "libcore/index/directory.h"
#include "libcore/index/sealed_index.h"
#include "libcore/index/segment_view.h"

#define LARGE_SEGMENT (8 << 20)

static int segment_index(void *db, uint64_t segment, uint64_t next, bool again, const struct fmt_table **out,
                         struct esdb_error *err) {
    struct es_segment *s;
    int rc = es_segment_open(db, segment, &s, err);
    if (rc == 0)
        rc = again ? es_segment_reindex(db, s, UINT64_MAX, err) : es_segment_index(db, s, UINT64_MAX, err);
    if (rc != 0)
        return rc;
    es_segment_check_listed(db, s, next);
    *out = &s->index.table;
    return 0;
}

static int segment_prev_checksum(void *context, uint64_t segment, uint64_t *out) {
    struct es_segment *s;
    int rc = es_segment_open(context, segment, &s, NULL);
    if (rc == 0)
        *out = s->header.prev_checksum;
    return rc;
}

static bool is_active(esdb *db, const struct es_segment *s) {
    return s->name == db->active.name;
}

void es_segments_rest(esdb *db, bool (*is_needed)(esdb *db, const struct es_segment *s)) {
    if (db->borrowers == 0)
        es_directory_rest(db->directory);
    es_segments_tidy(db, is_needed);
}

static void rest(void *db) {
    es_segments_rest(db, is_active);
}

static struct es_directory_source source_of(esdb *db) {
    return (struct es_directory_source){db, segment_index, segment_prev_checksum, rest, &db->block_cache};
}

int es_directory_active(esdb *db, uint64_t active, struct es_directory **out, struct esdb_error *err) {
    uint64_t *names = NULL;
    size_t count = 0;
    struct es_directory_source source = source_of(db);
    int rc = es_segment_list(db, &names, &count, err);
    const uint64_t first = count > 0 ? names[0] : 0;
    if (!db->directory || first > db->log_begins) /* the handle's own directory may lack a segment that is back */
        db->log_begins = first;
    if (rc == 0)
        rc = es_directory_open(db->tables, names, es_segments_before(names, count, active), active, &source, out, err);
    free(names);
    return rc;
}

/* Returns whether a segment is large and has no index file. Listing all names is then much cheaper than building the index
 * in memory, and sealing writes it without that copy. */
static bool lacks_large_index(const esdb *db, uint64_t name) {
    struct stat st;
    return es_segment_stat(db, name, ES_NAME_INDEX, NULL) != 0 && es_segment_stat(db, name, ES_NAME_LOG, &st) == 0 &&
           st.st_size >= LARGE_SEGMENT;
}

/* Returns the name of the segment after a closed one, according to its index. 0: unknown. */
static uint64_t follower(esdb *db, uint64_t name) {
    const struct fmt_table *t;
    if (lacks_large_index(db, name))
        return 0;
    return segment_index(db, name, 0, false, &t, NULL) == 0 ? t->header.last_index + 1 : 0;
}

/* Opens the directory for the same segments and those closed since, without listing all names. ESDB_ENOTFOUND: they do
 * not lead to `active`. */
static int extend(esdb *db, uint64_t active, struct es_directory **out, struct esdb_error *err) {
    struct es_directory_source source = source_of(db);
    struct es_buffer names = {0};
    size_t count;
    if (!db->directory)
        return ESDB_ENOTFOUND;
    const uint64_t *sealed = es_directory_sealed(db->directory, &count);
    uint64_t last = sealed[count];
    int rc = es_buffer_add(&names, sealed, count * sizeof last);
    while (rc == 0 && last != 0 && last < active) {
        rc = es_buffer_add(&names, &last, sizeof last);
        last = follower(db, last);
    }
    if (rc == 0 && last != active)
        rc = ESDB_ENOTFOUND;
    if (rc == 0)
        rc = es_directory_open(db->tables, (const uint64_t *)(const void *)names.at, names.len / sizeof last, active,
                               &source, out, err);
    es_buffer_release(&names);
    return rc;
}

int es_directory_get(esdb *db, uint64_t active, struct es_directory **out, struct esdb_error *err) {
    if (!db->directory || db->directory_until != active) {
        struct es_directory *fresh;
        int rc = extend(db, active, &fresh, err);
        es_directory_close(db->directory);
        db->directory = NULL;
        if (rc == ESDB_ENOTFOUND)
            rc = es_directory_active(db, active, &fresh, err);
        if (rc < 0)
            return rc;
        db->directory = fresh;
        db->directory_until = active;
    }
    *out = db->directory;
    return 0;
}

int es_sealed_places(esdb *db, uint64_t active, struct esdb_text stream, struct es_place **out, size_t *count,
                     struct esdb_error *err) {
    struct es_directory *d;
    int rc = es_directory_get(db, active, &d, err);
    return rc == 0 ? es_directory_places(d, stream, out, count, err) : rc;
}

int es_stream_places(esdb *db, uint64_t active, struct esdb_text stream, struct es_place **out, size_t *count,
                     struct esdb_error *err) {
    struct es_place *sealed = NULL;
    size_t n = 0;
    int rc = es_sealed_places(db, active, stream, &sealed, &n, err);
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        return rc;
    *out = realloc(sealed, (n + 1) * sizeof *sealed);
    if (!*out) {
        free(sealed);
        return es_fail(err, -ENOMEM, "%s", db->path);
    }
    (*out)[n] = (struct es_place){.segment = active};
    *count = n + 1;
    return 0;
}

void es_directory_tidy(esdb *db, uint64_t active) {
    struct es_directory *d;
    size_t count;
    struct es_directory_source source = source_of(db);
    if (db->tables < 0 || es_seams_behind(db) != 0 || es_directory_get(db, active, &d, NULL) < 0)
        return;
    const uint64_t *names = es_directory_sealed(d, &count);
    (void)es_directory_merge(db->tables, names, count, active, &source, db->mode & 0444,
                             NULL); /* unmerged tables only cost time */
}
