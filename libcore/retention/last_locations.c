#include "libcore/retention/last_locations.h"

#include <errno.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"

#define UNKNOWN ""

struct archived_stream {
    struct esdb_text name; /* first, for fmt_text_order() */
    size_t location;
};

struct search {
    esdb *db;
    const struct es_archive_policies *policies;
    struct es_archive_notes notes;
    bool has_notes;
    struct es_last_locations *out;
};

/* ---- whether the stream is still archived ---- */

static int stop_at_removal(void *removal, const struct esdb_event *e) {
    return es_removal_read(e, removal) ? ESDB_END : 0;
}

static int read_last_removal(esdb *db, struct esdb_text stream, struct es_removal *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, stream);
    const struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ESDB_REVERSE);
    *out = (struct es_removal){0};
    const int rc = meta.at ? es_each_event(db, &q, stop_at_removal, out, err) : 0;
    out->stream = stream;
    return rc < 0 ? rc : 0;
}

static bool was_ended_after(const struct es_archive_policies *all, const struct es_removal *r) {
    for (ES_EACH(es_archive_policy, p, all->withdrawn))
        if (p->position > r->position && fmt_is_system(p->pattern) == fmt_is_system(r->stream) &&
            esdb_pattern_match(p->pattern, r->stream))
            return true;
    return false;
}

/* ---- where ---- */

struct wanted_version {
    const struct es_removal *removal;
    bool is_found;
};

static int note_if_last(void *context, const char *key) {
    struct wanted_version *w = context;
    struct es_archive_entry e;
    w->is_found |= es_archive_entry_parse(key, &e, NULL) == 0 &&
                   fmt_text_equal(ES_ARCHIVE_STREAM(&e), w->removal->stream) && e.from <= w->removal->last_version &&
                   w->removal->last_version <= e.to;
    return 0;
}

static bool has_last_archive(esdb *db, const char *directory, const struct es_removal *r) {
    struct wanted_version w = {.removal = r};
    esdb_archive *a;
    if (es_archive_open_checked(db, directory, ESDB_READ, &a, NULL) != 0)
        return false;
    (void)es_archive_keys_of(a, &r->stream, 1, note_if_last, &w, NULL);
    esdb_archive_close(a);
    return w.is_found;
}

/* The record of a removal says only whether its archive is in the store, and archives can be moved. So the location that has the
 * archive comes first. If none shows it, as after it has expired, the records must leave no choice. NULL: the store's own folder. */
static const char *find_location(const struct search *s, const struct es_removal *r) {
    const struct es_archive_place *places = (const void *)s->notes.places.at;
    const bool was_in_store = r->own_before > r->last_version;
    const char *candidate = UNKNOWN;
    size_t candidates = 0;
    if (has_last_archive(s->db, NULL, r))
        return NULL;
    for (size_t i = s->notes.places.len / sizeof *places; i-- > 0;) {
        if (places[i].since > r->position)
            continue;
        if (has_last_archive(s->db, places[i].where, r))
            return places[i].where;
        candidate = places[i].where;
        candidates++;
    }
    if (was_in_store)
        return NULL;
    return candidates == 1 ? candidate : UNKNOWN;
}

/* ---- the list ---- */

/* 0 or -ENOMEM. */
static int add_stream(struct es_last_locations *l, struct esdb_text name, const char *directory) {
    const struct es_archive_policies known = {.in_force = l->locations};
    const struct es_archive_policy *first = (const void *)l->locations.at,
                                   *same = es_archive_policy_at(&known, directory);
    struct archived_stream stream = {name, same ? (size_t)(same - first) : l->locations.len / sizeof *first};
    struct esdb_text copy = {directory, directory ? strlen(directory) + 1 : 0};
    int rc = es_pool_keep(&l->texts, &stream.name);
    if (rc == 0 && !same && directory)
        rc = es_pool_keep(&l->texts, &copy);
    if (rc == 0 && !same)
        rc = es_buffer_add(&l->locations, &(struct es_archive_policy){.directory = copy.at}, sizeof *first);
    return rc == 0 ? es_buffer_add(&l->streams, &stream, sizeof stream) : rc;
}

static int consider(struct search *s, struct esdb_text stream, struct esdb_error *err) {
    struct es_removal last;
    int rc = read_last_removal(s->db, stream, &last, err);
    if (rc != 0 || !last.archived || was_ended_after(s->policies, &last))
        return rc;
    if (!s->has_notes)
        rc = es_archive_notes_load(s->db, &s->notes, err);
    s->has_notes = true;
    if (rc == 0 && add_stream(s->out, stream, find_location(s, &last)) < 0)
        rc = es_fail(err, -ENOMEM, "a plan");
    return rc;
}

int es_last_locations_find(esdb *db, const struct es_buffer *cuts, const struct es_archive_policies *policies,
                           struct es_last_locations *out, struct esdb_error *err) {
    struct search s = {.db = db, .policies = policies, .out = out};
    const size_t size = sizeof(struct archived_stream);
    int rc = 0;
    *out = (struct es_last_locations){0};
    for (ES_EACH(esdb_cut, cut, *cuts))
        if (rc == 0 && cut->before > cut->from && es_is_data_stream(cut->stream_id) &&
            !es_archive_policy_of(policies, cut->stream_id))
            rc = consider(&s, cut->stream_id, err);
    es_archive_notes_release(&s.notes);
    if (out->streams.len > 0)
        qsort(out->streams.at, out->streams.len / size, size, fmt_text_order);
    return rc;
}

void es_last_locations_release(struct es_last_locations *l) {
    es_buffer_release(&l->locations);
    es_buffer_release(&l->streams);
    es_pool_release(&l->texts);
}

const struct es_archive_policy *es_last_location_of(const struct es_last_locations *l, struct esdb_text stream) {
    const struct es_archive_policy *locations = (const void *)l->locations.at;
    const struct archived_stream *found = NULL;
    if (l->streams.len > 0)
        found = bsearch(&stream, l->streams.at, l->streams.len / sizeof *found, sizeof *found, fmt_text_order);
    return found ? &locations[found->location] : NULL;
}

int es_last_location_check(esdb *db, const char *directory, struct esdb_error *err) {
    if (!directory)
        return 0;
    if (strcmp(directory, UNKNOWN) == 0)
        return es_fail(err, ESDB_ENOTFOUND, "no directory of the store shows the last archive");
    if (fmt_begins(directory, "exec:"))
        return es_fail(err, ESDB_EUSAGE, "it used a command, which runs only if you name it");
    if (es_archive_may_leave(db, directory))
        return es_fail(err, ESDB_ECONFLICT, "%s: the store from which this one was restored may still use it",
                       directory);
    return 0;
}
