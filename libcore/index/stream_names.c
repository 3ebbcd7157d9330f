#include "libcore/index/stream_names.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/index/segment_view.h"
#include "libcore/log/recover.h"
#include "libcore/os/memory_budget.h"

int es_each_sealed_stream(esdb *db, uint64_t active, struct esdb_text prefix,
                          int (*fn)(void *context, const struct es_directory_stream *s), void *context,
                          struct esdb_error *err) {
    struct es_directory *d;
    struct es_directory_walk *w;
    struct es_directory_stream s;
    int rc = es_directory_get(db, active, &d, err);
    if (rc == 0)
        rc = es_directory_walk_open(d, prefix, &w, err);
    if (rc < 0)
        return rc;
    while ((rc = es_directory_walk_next(w, &s, err)) == 0) {
        if (s.stream_id.len < prefix.len || memcmp(s.stream_id.at, prefix.at, prefix.len) != 0)
            break;
        if ((rc = fn(context, &s)) != 0)
            break;
    }
    es_directory_walk_close(w);
    return rc == ESDB_END ? 0 : rc;
}

/* Adds a name in the same format as es_view_names. */
static int add_name(void *context, const struct es_directory_stream *s) {
    unsigned char len = (unsigned char)s->stream_id.len;
    int rc = es_buffer_add(context, &len, 1);
    return rc == 0 ? es_buffer_add(context, s->stream_id.at, len) : rc;
}

/* Collects the names, each as a length byte and the name, unsorted. */
static int gather(esdb *db, struct esdb_text prefix, bool needs_all, struct es_buffer *names, struct esdb_error *err) {
    struct es_unnamed unnamed = {0};
    struct es_horizon vis;
    struct es_view active;
    int rc = es_horizon(db, &vis, err);
    if (rc == 0)
        rc = es_view_open(db, vis.segment, vis.end_position, &active, err);
    if (rc == 0)
        rc = es_view_list_names(&active, prefix, names, &unnamed, err);
    if (rc == 0 && needs_all)
        rc = es_pass_on(err, unnamed.damage.code, &unnamed.damage);
    if (rc == 0)
        rc = es_each_sealed_stream(db, vis.segment, prefix, add_name, names, err);
    if (rc == 0)
        rc = es_index_is_whole(db, err);
    return rc < 0 ? rc : es_horizon_is_whole(db, &vis, err);
}

static int list_names(esdb *db, struct esdb_text prefix, bool needs_all, struct esdb_text **names, size_t *count,
                      struct esdb_error *err) {
    struct es_buffer found = {0};
    size_t n = 0, kept = 0;
    int rc = gather(db, prefix, needs_all, &found, err);
    for (size_t at = 0; at < found.len; at += 1u + found.at[at])
        n++;
    struct esdb_text *list = rc == 0 ? es_malloc(n * sizeof *list + found.len + 1) : NULL;
    if (list && n > 0) {
        char *bytes = memcpy(list + n, found.at, found.len);
        for (size_t at = 0, i = 0; at < found.len; at += 1u + found.at[at])
            list[i++] = (struct esdb_text){bytes + at + 1, found.at[at]};
        qsort(list, n, sizeof *list, fmt_text_order);
        for (size_t i = 0; i < n; i++)
            if (kept == 0 || !fmt_text_equal(list[kept - 1], list[i]))
                list[kept++] = list[i];
    }
    es_buffer_release(&found);
    if (!list)
        return rc < 0 ? rc : es_fail(err, -ENOMEM, "listing streams");
    *names = list;
    *count = kept;
    return 0;
}

int es_stream_names(esdb *db, struct esdb_text prefix, struct esdb_text **names, size_t *count,
                    struct esdb_error *err) {
    return list_names(db, prefix, true, names, count, err);
}

int es_readable_stream_names(esdb *db, struct esdb_text prefix, struct esdb_text **names, size_t *count,
                             struct esdb_error *err) {
    return list_names(db, prefix, false, names, count, err);
}
