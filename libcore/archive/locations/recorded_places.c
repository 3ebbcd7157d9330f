#include "libcore/archive/locations/recorded_places.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/files/handle.h"
#include "libcore/files/known_place.h"

char *es_archive_canonical(const char *where) {
    const bool is_path = where[0] && !fmt_begins(where, "exec:") && !strstr(where, "://");
    char *path = is_path ? es_resolve_path(where) : NULL;
    return path ? path : strdup(where);
}

char *es_archive_own_place(const esdb *db) {
    char *folder, *path;
    if (asprintf(&folder, "%s/archive", db->path) < 0)
        return NULL;
    path = es_archive_canonical(folder);
    free(folder);
    return path;
}

const char *es_place_hash(const char *place, char out[ES_PLACE_HASH_ROOM]) {
    snprintf(out, ES_PLACE_HASH_ROOM, "%016" PRIx64, (uint64_t)fmt_checksum(place, strlen(place)));
    return out;
}

static int take_place(struct es_buffer *places, struct esdb_text where, uint64_t position) {
    const struct es_archive_place p = {.where = calloc(1, where.len + 1), .position = position, .since = position};
    if (!p.where)
        return -ENOMEM;
    fmt_json_decode(where, p.where, where.len);
    if (!p.where[0] || es_buffer_add(places, &p, sizeof p) < 0)
        free(p.where);
    return es_buffer_check(places);
}

static void take_lost_place(struct es_buffer *places, struct esdb_text named) {
    struct es_archive_place *kept = (void *)places->at;
    char hash[ES_PLACE_HASH_ROOM];
    size_t count = 0;
    for (ES_EACH(es_archive_place, p, *places)) {
        if (fmt_json_string_equal(named, fmt_text(es_place_hash(p->where, hash))))
            free(p->where);
        else
            kept[count++] = *p;
    }
    places->len = count * sizeof *kept;
}

int es_places_apply(struct es_buffer *places, const struct esdb_event *e) {
    struct esdb_text value;
    if (e->binary)
        return 0;
    if (fmt_json_find(e->data, "where", &value))
        return take_place(places, value, e->position);
    if (fmt_text_is(e->event_type, ES_PLACE_LOST) && fmt_json_find(e->data, "place", &value))
        take_lost_place(places, value);
    return 0;
}

void es_places_release(struct es_buffer *places) {
    for (ES_EACH(es_archive_place, p, *places))
        free(p->where);
    es_buffer_release(places);
}
