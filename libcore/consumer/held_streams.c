#include "libcore/consumer/held_streams.h"

#include <errno.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "libcore/query/erasure_notice.h"
#include "libcore/query/hidden.h"
#include "libcore/subscription/parked.h"

struct es_held {
    uint64_t position;
    size_t len;
    char name[];
};

static int compare(const struct es_held *h, struct esdb_text stream_id, uint64_t position) {
    int order = fmt_text_compare((struct esdb_text){h->name, h->len}, stream_id);

    return order ? order : (h->position > position) - (h->position < position);
}

/* Returns the index of the first entry that is not before the given event. */
static size_t find(const struct es_held_streams *h, struct esdb_text stream_id, uint64_t position) {
    size_t from = 0, to = h->count;

    while (from < to) {
        size_t middle = from + (to - from) / 2;

        if (compare(h->list[middle], stream_id, position) < 0)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

int es_held_add(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position) {
    size_t at = find(h, stream_id, position);
    struct es_held **list, *held;

    if (at < h->count && compare(h->list[at], stream_id, position) == 0)
        return 0;
    if (!(list = realloc(h->list, (h->count + 1) * sizeof *list)))
        return -ENOMEM;
    h->list = list;
    if (!(held = malloc(sizeof *held + stream_id.len)))
        return -ENOMEM;
    held->position = position;
    held->len = stream_id.len;
    memcpy(held->name, stream_id.at, stream_id.len);
    memmove(list + at + 1, list + at, (h->count++ - at) * sizeof *list);
    list[at] = held;
    return 0;
}

void es_held_remove(struct es_held_streams *h, struct esdb_text stream_id, uint64_t position) {
    size_t at = find(h, stream_id, position);

    if (at == h->count || compare(h->list[at], stream_id, position) != 0)
        return;
    free(h->list[at]);
    memmove(h->list + at, h->list + at + 1, (--h->count - at) * sizeof *h->list);
}

bool es_held_before(const struct es_held_streams *h, struct esdb_text stream_id, uint64_t position) {
    return find(h, stream_id, position) > find(h, stream_id, 0);
}

/* The notice of an erasure overtakes parked events, so that the consumer does not keep erased data for as long as those wait.
 * That is safe, because what it concerns can never be delivered again. */
bool es_held_blocks(const struct es_held_streams *h, const struct es_consumer *c, struct esdb_text stream_id,
                    struct esdb_text event_type, uint64_t position) {
    return es_held_before(h, stream_id, position) &&
           !(es_cursor_gives_notices(c->cursor) && es_is_notice_type(event_type));
}

int es_held_load(struct es_held_streams *h, struct es_consumer *c) {
    struct esdb_text name = es_consumer_name(c);
    struct esdb_parked_entry *list;
    size_t count;
    int rc = esdb_parked_list(c->db, name, &list, &count, &c->err);

    if (rc != 0)
        return rc;
    es_held_release(h);
    for (size_t i = 0; i < count && rc >= 0; i++) {
        struct esdb_parked p;
        char *texts;

        if (list[i].retry || es_replay_is_delivering(&c->replay, list[i].position))
            continue;
        rc = esdb_parked_get(c->db, name, &list[i], &p, &texts, &c->err);
        if (rc == 0) {
            rc = es_held_add(h, p.stream_id, p.position);
            free(texts);
        }
    }
    free(list);
    return rc < 0 ? rc : 0;
}

static int compare_position(const void *key, const void *entry) {
    uint64_t a = *(const uint64_t *)key, b = ((const struct esdb_parked_entry *)entry)->position;

    return (a > b) - (a < b);
}

/* An event that is to be retried holds its stream until it is in flight. */
static int keep_parked(struct es_held_streams *h, struct es_consumer *c) {
    struct esdb_parked_entry *list;
    size_t count, kept = 0;
    int rc = esdb_parked_list(c->db, es_consumer_name(c), &list, &count, &c->err);

    if (rc != 0)
        return rc;
    for (size_t i = 0; i < h->count; i++) {
        if (count > 0 && bsearch(&h->list[i]->position, list, count, sizeof *list, compare_position))
            h->list[kept++] = h->list[i];
        else
            free(h->list[i]);
    }
    h->count = kept;
    free(list);
    return 0;
}

int es_held_refresh(struct es_held_streams *h, struct es_consumer *c, uint64_t erasures) {
    bool has_changed = erasures != h->erasures;
    uint64_t end;
    int rc = esdb_end_position(c->db, &end, &c->err);

    if (rc == 0 && !has_changed)
        rc = es_parked_any_settled(c->db, es_consumer_name(c), h->checked, &has_changed, &c->err);
    if (rc == 0 && has_changed)
        rc = keep_parked(h, c);
    if (rc != 0)
        return rc;
    h->checked = end;
    h->erasures = erasures;
    return 0;
}

void es_held_release(struct es_held_streams *h) {
    for (size_t i = 0; i < h->count; i++)
        free(h->list[i]);
    free(h->list);
    *h = (struct es_held_streams){0};
}
