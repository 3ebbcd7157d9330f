/* archive_list.c: keys, and lists of archives. */
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_catalog.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/tombstones.h"

_Static_assert(ESDB_ARCHIVE_KEY_ROOM == FMT_ARCHIVE_KEY_ROOM, "one limit, two names");

/* ---- keys ---- */

size_t esdb_archive_key(struct esdb_text stream_id, uint64_t from, uint64_t to, char out[ESDB_ARCHIVE_KEY_ROOM]) {
    char stream[FMT_STREAM_NAME_MAX];
    size_t len;
    if (stream_id.len == 0 || stream_id.len > FMT_STREAM_NAME_MAX || from > to)
        return 0;
    size_t n = fmt_archive_key(stream_id, from, to, out);
    return fmt_archive_key_parse((struct esdb_text){out, n}, stream, &len, &from, &to) ? n : 0;
}

int esdb_archive_key_parse(struct esdb_text key, char stream_id[256], uint64_t *from, uint64_t *to,
                           struct esdb_error *err) {
    size_t len;
    if (!fmt_archive_key_parse(key, stream_id, &len, from, to))
        return es_fail(err, ESDB_EINVALID, "%.*s: invalid archive key", key.len < 300 ? (int)key.len : 300, key.at);
    stream_id[len] = '\0';
    return 0;
}

/* ---- lists ---- */

struct listing {
    struct es_buffer entries;
    struct es_stream_filter *streams;
};

static int add_entry(void *context, const char *key) {
    struct listing *l = context;
    struct es_archive_entry e = {0};
    if (es_archive_entry_parse(key, &e, NULL) < 0 ||
        (l->streams && !es_stream_filter_wants(l->streams, ES_ARCHIVE_STREAM(&e))))
        return 0;
    return es_buffer_add(&l->entries, &e, sizeof e);
}

static int by_stream_and_version(const void *a, const void *b) {
    const struct es_archive_entry *x = a, *y = b;
    int order = fmt_text_compare(ES_ARCHIVE_STREAM(x), ES_ARCHIVE_STREAM(y));
    if (order == 0)
        order = (x->from > y->from) - (x->from < y->from);
    return order ? order : (x->to > y->to) - (x->to < y->to);
}

int es_archive_entries(esdb_archive *a, struct es_stream_filter *streams, struct es_archive_entry **out, size_t *count,
                       struct esdb_error *err) {
    struct listing l = {.streams = streams};
    int rc = es_archive_keys(a, add_entry, &l, err);
    if (rc < 0) {
        es_buffer_release(&l.entries);
        return rc;
    }
    *out = (struct es_archive_entry *)(void *)l.entries.at;
    *count = l.entries.len / sizeof **out;
    if (*count > 0)
        qsort(*out, *count, sizeof **out, by_stream_and_version);
    return 0;
}

bool es_archive_is_known(esdb_archive *a) {
    if (a->standing == ES_NOT_ASKED)
        a->standing = es_archive_is_in_store(a) || es_archive_is_noted(a) ? ES_KNOWN : ES_UNKNOWN;
    return a->standing == ES_KNOWN;
}

/* A location that the store does not archive to is visited for the archives of others, in order to restore them. */
static bool hides_others(esdb_archive *a) {
    return a->is_only_configured || es_archive_is_known(a);
}

/* A command has to fetch a whole archive to show its manifest, so there a list trusts the keys of versions that the store
 * has removed. */
static bool is_listed(esdb_archive *a, const char *key, struct esdb_text stream, uint64_t to) {
    struct es_stream_tombstones tombstones;
    if (a->command && es_tombstones_of(a->db, stream, UINT64_MAX, &tombstones, NULL) == 0 &&
        to < tombstones.truncated_before)
        return true;
    return !hides_others(a) || !es_archive_is_foreign(a, key);
}

int esdb_archive_exists(esdb_archive *a, const char *key, struct esdb_error *err) {
    struct es_archive_entry e = {0};
    struct esdb_error why = {0};
    int rc = es_archive_holder(a, key, &a, err);
    if (rc < 0)
        return rc;
    rc = es_archive_find(a, key, &why);
    if (rc == ESDB_ENOTFOUND && es_archive_check_mounted(a, err) < 0)
        return ESDB_EUNAVAILABLE;
    if (rc == 0 && es_archive_entry_parse(key, &e, NULL) == 0 && !is_listed(a, key, ES_ARCHIVE_STREAM(&e), e.to))
        return es_fail(err, ESDB_ENOTFOUND, "%s/%s: belongs to another store", a->where, key);
    return es_pass_on(err, rc, &why);
}

int esdb_archive_list(esdb_archive *a, const struct esdb_query *q,
                      int (*fn)(void *context, const char *key, struct esdb_text stream_id, uint64_t from, uint64_t to),
                      void *context, struct esdb_error *err) {
    struct es_stream_filter filter = {0};
    struct es_archive_catalog catalog = {0};
    char previous[FMT_ARCHIVE_KEY_ROOM] = "";
    int rc = q ? es_stream_filter_init(&filter, q, err) : 0;
    if (rc == 0)
        rc = es_archive_catalog_load(a, ES_LOCATION_FORMER, q ? &filter : NULL, &catalog, err);
    if (rc == 0 && catalog.count == 0)
        rc = es_archive_check_mounted(a, err);
    for (size_t i = 0; rc == 0 && i < catalog.count; i++) {
        const struct es_listed_archive *e = &catalog.archives[i];
        char key[FMT_ARCHIVE_KEY_ROOM];
        if (strcmp(es_listed_archive_key(e, key), previous) == 0 || !is_listed(e->location, key, e->stream, e->to))
            continue;
        es_listed_archive_key(e, previous);
        rc = fn(context, key, e->stream, e->from, e->to);
    }
    es_archive_catalog_release(&catalog);
    es_stream_filter_release(&filter);
    return rc;
}

int esdb_archive_verify(esdb_archive *a, const char *key, struct esdb_archive_info *out, struct esdb_error *err) {
    struct es_archive_manifest m = {0};
    enum es_archive_owner owner;
    int rc = es_archive_holder(a, key, &a, err);
    if (rc == 0)
        rc = es_archive_load(a, key, NULL, NULL, &m, err);
    if (rc == 0)
        rc = es_archive_decide_owner(a->db, &m, &owner, err);
    if (rc == 0)
        *out = (struct esdb_archive_info){.from = m.from,
                                          .to = m.to,
                                          .count = m.count,
                                          .first_position = m.first_position,
                                          .last_position = m.last_position,
                                          .first_epoch_us = m.first_epoch_us,
                                          .last_epoch_us = m.last_epoch_us,
                                          .size = m.size,
                                          .own = owner == ES_ARCHIVE_OWN};
    es_archive_manifest_release(&m);
    return rc;
}
