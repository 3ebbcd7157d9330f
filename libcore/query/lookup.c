#include "libcore/query/lookup.h"

#include <errno.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "format/limits.h"
#include "format/system_streams.h"
#include "libcore/append/in_touch.h"
#include "libcore/files/first_segment.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/unexpired.h"
#include "libcore/log/tail_scan.h"
#include "libcore/os/memory_budget.h"
#include "libcore/query/hidden.h"

static const struct esdb_text members[] = {
    [FMT_EVENT_KEY_CAUSATION] = {"causation_id", 12},
    [FMT_EVENT_KEY_CORRELATION] = {"correlation_id", 14},
};

/* ---- what an event says ---- */

/* Returns the value of a metadata member if it is a string or a number. */
static bool member(const struct esdb_event *e, struct esdb_text key, struct esdb_text *out) {
    struct esdb_text value;
    if (!e->metadata.at || !fmt_json_member(e->metadata, key, &value))
        return false;
    *out = value;
    return (value.at[0] == '"' && value.len > 2) || value.at[0] == '-' || fmt_is_digit(value.at[0]);
}

int es_lookup_cause(struct esdb_lookup *l, const struct esdb_event *e, struct esdb_text *out, struct esdb_error *err) {
    struct esdb_text value;
    if (!member(e, members[FMT_EVENT_KEY_CAUSATION], &value))
        return 0;
    if (value.at[0] != '"') {
        *out = value;
    } else if (!memchr(value.at, '\\', value.len)) {
        *out = (struct esdb_text){value.at + 1, value.len - 2};
    } else {
        l->room.len = 0;
        if (es_buffer_reserve(&l->room, value.len) < 0)
            return es_fail(err, -ENOMEM, "the cause of event %llu", (unsigned long long)e->position);
        *out = (struct esdb_text){(char *)l->room.at, fmt_json_decode(value, (char *)l->room.at, value.len)};
    }
    return out->len > 0;
}

bool esdb_event_names(const struct esdb_event *e, struct esdb_text key, struct esdb_text value) {
    struct esdb_text found;
    if (!member(e, key, &found))
        return false;
    if (found.at[0] == '"')
        return fmt_json_string_equal(found, value);
    return fmt_text_equal(found, value);
}

/* ---- opening ---- */

static int list_segments(struct esdb_lookup *l, struct esdb_error *err) {
    int rc = es_segment_list_until(l->db, l->visible.segment, &l->names, &l->count, err);
    if (rc < 0)
        return rc;
    l->segment = es_calloc(l->count + 1, sizeof *l->segment);
    return l->segment ? 0 : es_fail(err, -ENOMEM, "%s", l->db->path);
}

int esdb_lookup_open(esdb *db, unsigned flags, esdb_lookup **out, struct esdb_error *err) {
    int rc = es_begin_read(db, (struct esdb_text){0}, err);
    if (rc < 0)
        return rc;
    struct esdb_lookup *l = calloc(1, sizeof *l);
    if (!l)
        return es_fail(err, -ENOMEM, "%s", db->path);
    l->db = db;
    l->flags = flags & ESDB_WITH_SYSTEM;
    es_release_replaced(db);
    db->borrowers++;
    rc = es_horizon(db, &l->visible, err);
    if (rc == 0)
        rc = es_tombstones_open_unexpired(db, l->visible.end_position, &l->tombstones, err);
    if (rc == 0)
        rc = list_segments(l, err);
    if (rc < 0) {
        esdb_lookup_close(l);
        return rc;
    }
    l->copies = (struct es_copies){.db = db, .tombstones = l->tombstones};
    l->damage = l->tombstones->damage;
    if (l->count > 0 && l->names[0] > 1)
        (void)es_fail_unconnected(db, l->names[0], 0, &l->damage);
    (void)es_horizon_is_whole(db, &l->visible, &l->damage);
    *out = l;
    return 0;
}

void esdb_lookup_close(esdb_lookup *l) {
    if (!l)
        return;
    l->db->borrowers--;
    es_copies_release(&l->copies);
    es_tombstones_close(l->tombstones);
    es_window_release(&l->window);
    es_buffer_release(&l->room);
    es_pool_release(&l->kept_texts);
    es_buffer_release(&l->kept);
    es_hash_index_release(&l->by_position);
    free(l->names);
    free(l->segment);
    free(l);
}

bool esdb_lookup_is_whole(const esdb_lookup *l, struct esdb_error *err) {
    const bool shows_hidden = l->flags & ES_WITH_HIDDEN; /* then a lost tombstone does not matter */
    const struct esdb_error *damage = l->damage.code || shows_hidden ? &l->damage : &l->tombstones->unnamed.damage;
    return es_pass_on(err, damage->code, damage) == 0;
}

/* ---- keeping events ---- */

#define KEPT_SIZE_MAX (8u << 20)
#define KEPT_EVENT_MAX (64u << 10)

static const struct esdb_event *find_kept(const struct esdb_lookup *l, uint64_t position) {
    const struct esdb_event *kept = (const struct esdb_event *)(const void *)l->kept.at;
    uint32_t number, hash = (uint32_t)fmt_fold(0, position);
    for (uint32_t at = hash; es_hash_index_next(&l->by_position, hash, &at, &number);)
        if (kept[number].position == position)
            return &kept[number];
    return NULL;
}

static void copy_text(struct esdb_text *t, char **to) {
    if (t->len)
        memcpy(*to, t->at, t->len);
    if (t->at)
        t->at = *to;
    *to += t->len;
}

/* Caches a copy, unless there are enough or memory runs out. */
static void keep(struct esdb_lookup *l, const struct esdb_event *e) {
    size_t len = e->stream_id.len + e->event_type.len + e->event_id.len + e->data.len + e->metadata.len +
                 e->data_content_type.len + e->metadata_content_type.len;
    size_t size = sizeof *e + len;
    if (len > KEPT_EVENT_MAX || l->kept_size + size > KEPT_SIZE_MAX || find_kept(l, e->position) ||
        es_hash_index_reserve(&l->by_position) < 0 || es_buffer_reserve(&l->kept, sizeof *e) < 0)
        return;
    struct esdb_event k = *e;
    char *to = es_pool_alloc(&l->kept_texts, len);
    if (!to)
        return;
    copy_text(&k.stream_id, &to);
    copy_text(&k.event_type, &to);
    copy_text(&k.event_id, &to);
    copy_text(&k.data, &to);
    copy_text(&k.metadata, &to);
    copy_text(&k.data_content_type, &to);
    copy_text(&k.metadata_content_type, &to);
    es_buffer_add(&l->kept, &k, sizeof k);
    es_hash_index_add(&l->by_position, (uint32_t)fmt_fold(0, e->position), l->by_position.count);
    l->kept_size += size;
}

/* ---- segments ---- */

/* Records damage once; all other results are returned. */
static int note(struct esdb_lookup *l, int rc, const struct esdb_error *wrong, struct esdb_error *err) {
    return es_pass_on(rc == ESDB_ECORRUPT ? &l->damage : err, rc, wrong);
}

/* Opens the view of a segment; ESDB_ECORRUPT: unreadable, which was recorded. */
static int view_of(struct esdb_lookup *l, size_t i, struct es_view **out, struct esdb_error *err) {
    struct es_lookup_segment *s = &l->segment[i];
    struct esdb_error wrong = {0};
    if (s->is_bad)
        return ESDB_ECORRUPT;
    if (!s->is_open) {
        int rc = es_view_listed(l->db, &l->visible, &l->names[i], &s->view, &wrong);
        s->is_bad = rc == ESDB_ECORRUPT;
        if (rc < 0)
            return note(l, rc, &wrong, err);
        s->is_open = true;
    }
    *out = &s->view;
    return 0;
}

/* Returns 0, ESDB_ENOTFOUND: the event is hidden, ESDB_ECORRUPT (recorded), or other errors. */
static int read_event(struct esdb_lookup *l, struct es_view *v, uint32_t ordinal, struct esdb_event *out,
                      struct esdb_error *err) {
    struct esdb_error wrong = {0};
    struct fmt_event e;
    int rc = es_view_read(v, ordinal, &l->window, &e, &wrong);
    if (rc < 0)
        return note(l, rc, &wrong, err);
    if ((fmt_is_system(e.stream_id) && !(l->flags & ESDB_WITH_SYSTEM)) || e.flags & FMT_EVENT_ERASED ||
        (!(l->flags & ES_WITH_HIDDEN) && es_tombstones_hides(l->tombstones, e.stream_id, e.version)))
        return ESDB_ENOTFOUND;
    es_event_show(&e, v->seg->header.first_position + ordinal, out);
    if (!fmt_is_system(e.stream_id) || l->flags & ES_WITH_HIDDEN)
        return 0;
    bool is_stale;
    rc = es_shown_copy_is_stale(&l->copies, out, &is_stale, err);
    return rc == 0 && is_stale ? ESDB_ENOTFOUND : rc;
}

int esdb_lookup_get(esdb_lookup *l, uint64_t position, struct esdb_event *out, struct esdb_error *err) {
    struct es_view *v;
    const struct esdb_event *kept = find_kept(l, position);
    if (kept) {
        *out = *kept;
        return 0;
    }
    size_t i = position < l->visible.end_position ? es_segments_until(l->db, l->names, l->count, position) : 0;
    if (i == 0)
        return es_fail(err, ESDB_ENOTFOUND, "no event at position %llu", (unsigned long long)position);
    int rc = view_of(l, --i, &v, err);
    while (rc == 0 && i > 0 && v->seg->header.first_position > position) /* the search could not open it */
        rc = view_of(l, --i, &v, err);
    uint64_t ordinal = rc == 0 ? position - v->seg->header.first_position : 0;
    if (rc == 0)
        rc = ordinal <= UINT32_MAX ? read_event(l, v, (uint32_t)ordinal, out, err) : ESDB_ENOTFOUND;
    return rc == ESDB_ECORRUPT ? es_pass_on(err, rc, &l->damage) : rc;
}

/* ---- finding ---- */

void es_found_open(struct es_found *f, struct esdb_lookup *l, enum fmt_event_key kind, struct esdb_text value,
                   bool reverse, uint64_t from, uint64_t to) {
    *f = (struct es_found){
        .lookup = l, .kind = kind, .value = value, .from = from, .to = to, .reverse = reverse, .high = 0};
    if (value.len == 0 || (kind == FMT_EVENT_KEY_ID && value.len > FMT_EVENT_ID_MAX) || from > to)
        return; /* no segment is left */
    l->window.lone = kind == FMT_EVENT_KEY_ID;
    f->hash = fmt_event_key_hash(kind, value);
    f->high = to < l->visible.end_position ? es_segments_until(l->db, l->names, l->count, to) : l->count;
    f->low = es_first_segment(l->db, l->names, f->high, from);
}

/* Searches the next segment. */
static int enter(struct es_found *f, struct esdb_error *err) {
    struct esdb_lookup *l = f->lookup;
    struct esdb_error wrong = {0};
    size_t i = f->reverse ? --f->high : f->low++;
    f->ordinals.len = f->next = 0;
    f->view = NULL;
    int rc = view_of(l, i, &f->view, err);
    if (rc == 0 && (rc = es_view_keys(f->view, f->hash, &f->ordinals, &wrong)) < 0)
        rc = note(l, rc, &wrong, err);
    if (rc < 0)
        f->view = NULL;
    else if (!f->view->live && l->damage.code == 0)
        (void)es_segment_is_whole(l->db, f->view->seg,
                                  &l->damage); /* the event may be in a part missing from the index */
    return rc == ESDB_ECORRUPT ? 0 : rc;
}

/* Reads the next event suggested by the index, which may be a hash collision. */
static int next_hit(struct es_found *f, struct esdb_event *out, struct esdb_error *err) {
    for (;;) {
        size_t count = f->ordinals.len / sizeof(uint32_t);
        while (f->view && f->next < count) {
            const uint32_t *ordinals = (const uint32_t *)(const void *)f->ordinals.at;
            uint32_t ordinal = ordinals[f->reverse ? count - 1 - f->next : f->next];
            uint64_t position = f->view->seg->header.first_position + ordinal;
            f->next++;
            if (position < f->from || position > f->to)
                continue;
            int rc = read_event(f->lookup, f->view, ordinal, out, err);
            if (rc != ESDB_ENOTFOUND && rc != ESDB_ECORRUPT)
                return rc;
        }
        if (f->low >= f->high)
            return ESDB_END;
        int rc = enter(f, err);
        if (rc < 0)
            return rc;
    }
}

int es_found_next(struct es_found *f, struct esdb_event *out, struct esdb_error *err) {
    for (;;) {
        int rc = next_hit(f, out, err);
        if (rc != 0)
            return rc;
        if (f->kind == FMT_EVENT_KEY_ID ? fmt_text_equal(out->event_id, f->value)
                                        : esdb_event_names(out, members[f->kind], f->value)) {
            keep(f->lookup, out);
            return 0;
        }
    }
}

int es_found_first(struct esdb_lookup *l, struct esdb_text id, bool reverse, uint64_t from, uint64_t to,
                   struct esdb_event *out, struct esdb_error *err) {
    struct es_found found;
    es_found_open(&found, l, FMT_EVENT_KEY_ID, id, reverse, from, to);
    int rc = es_found_next(&found, out, err);
    es_found_close(&found);
    return rc;
}

void es_found_close(struct es_found *f) {
    es_buffer_release(&f->ordinals);
}
