#include "libcore/archive/locations/locations.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/archive/locations/recorded_places.h"
#include "libcore/base/each.h"
#include "libcore/files/handle.h"
#include "libcore/query/one_event.h"

/* Without memory, it sets list->all.failed. */
static void add(struct es_locations *list, const char *where, enum es_location_kind kind) {
    struct esdb_text copy = {where, strlen(where) + 1};
    const bool is_recorded = kind == ES_LOCATION_FORMER;
    for (ES_EACH(es_location, known, list->all)) {
        if (strcmp(known->where, where) == 0) {
            known->is_recorded |= is_recorded;
            return;
        }
    }
    if (kind > ES_LOCATION_POLICY && fmt_begins(where, "exec:"))
        kind = ES_LOCATION_COMMAND;
    if (es_pool_keep(&list->texts, &copy) < 0)
        list->all.failed = true;
    else if (es_buffer_add(&list->all, &(struct es_location){copy.at, kind, is_recorded}, sizeof(struct es_location)) ==
             0)
        list->count++;
}

static int add_policies(esdb *db, struct es_locations *list, struct esdb_error *err) {
    struct es_archive_policies policies;
    const int rc = es_archive_policies_load(db, &policies, err);
    for (ES_EACH(es_archive_policy, p, policies.in_force))
        if (p->directory)
            add(list, p->directory, ES_LOCATION_POLICY);
    es_archive_policies_release(&policies);
    return rc;
}

static int take_record(void *places, const struct esdb_event *e) {
    return es_places_apply(places, e);
}

static int add_recorded(esdb *db, struct es_locations *list, struct esdb_error *err) {
    const struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_ARCHIVES_STREAM), ESDB_WITH_SYSTEM);
    struct es_buffer places = {0};
    const int rc = es_each_event(db, &q, take_record, &places, err);
    const struct es_archive_place *recorded = (void *)places.at;
    for (size_t i = places.len / sizeof *recorded; i-- > 0;)
        add(list, recorded[i].where, ES_LOCATION_FORMER);
    es_places_release(&places);
    return rc < 0 ? es_fail(err, rc, "%s", db->path) : 0;
}

struct leaving {
    char hash[ES_PLACE_HASH_ROOM];
    bool has_left;
};

static int note_if_left(void *context, const struct esdb_event *e) {
    struct leaving *l = context;
    struct esdb_text place;
    l->has_left = !e->binary && fmt_text_is(e->event_type, ES_PLACE_LOST) && fmt_json_find(e->data, "place", &place) &&
                  fmt_json_string_equal(place, fmt_text(l->hash));
    return l->has_left ? ESDB_END : 0;
}

/* The erasures of a restored store no longer reach a configured directory that it has left to its original, so nor do its reads. */
static bool is_left_to_original(esdb *db, const char *configured) {
    struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_ARCHIVES_STREAM), ESDB_WITH_SYSTEM);
    struct leaving l = {0};
    if (!(db->settings.features_optional & ES_OPTION_INHERITS) || fmt_begins(configured, "exec:"))
        return false;
    q.from_position = db->settings.restored_position;
    es_place_hash(configured, l.hash);
    (void)es_each_event(db, &q, note_if_left, &l, NULL);
    return l.has_left;
}

int es_locations_load(esdb *db, const char *configured, struct es_locations *out, struct esdb_error *err) {
    char own[PATH_MAX];
    *out = (struct es_locations){0};
    snprintf(own, sizeof own, "%s/" ES_ARCHIVE_FOLDER, db->path);
    add(out, own, ES_LOCATION_OWN);
    const int of_policies = add_policies(db, out, err);
    if (configured && !is_left_to_original(db, configured))
        add(out, configured, ES_LOCATION_CONFIGURED);
    const int of_records = add_recorded(db, out, err);
    if (out->all.failed)
        return es_fail(err, -ENOMEM, "archives");
    return of_policies < 0 ? of_policies : of_records;
}

void es_locations_release(struct es_locations *list) {
    es_buffer_release(&list->all);
    es_pool_release(&list->texts);
}
