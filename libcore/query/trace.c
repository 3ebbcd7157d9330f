#include "libcore/query/trace.h"

#include <errno.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/base/error.h"
#include "libcore/observe/spans.h"

#define CHUNK_SIZE (4u << 10)

/* ---- a set of positions ---- */

int es_trace_set_add(struct es_trace_set *s, uint64_t position) {
    uint32_t n, hash = (uint32_t)fmt_fold(0, position);
    for (uint32_t at = hash; es_hash_index_next(&s->index, hash, &at, &n);)
        if (((const uint64_t *)(const void *)s->positions.at)[n] == position)
            return 0;
    if (es_hash_index_reserve(&s->index) < 0 || es_buffer_add(&s->positions, &position, sizeof position) < 0)
        return -ENOMEM;
    es_hash_index_add(&s->index, hash, s->index.count);
    return 1;
}

void es_trace_set_release(struct es_trace_set *s) {
    es_buffer_release(&s->positions);
    es_hash_index_release(&s->index);
}

/* ---- texts ---- */

static const char *keep(struct esdb_trace *t, struct esdb_text text) {
    if (!t->spare || t->spare_len < text.len) {
        t->spare = es_pool_alloc(&t->pool, CHUNK_SIZE);
        t->spare_len = CHUNK_SIZE;
    }
    if (!t->spare)
        return NULL;
    char *at = memcpy(t->spare, text.at, text.len);
    t->spare += text.len;
    t->spare_len -= text.len;
    return at;
}

static uint32_t find_text(const struct esdb_trace *t, struct esdb_text text, uint32_t hash) {
    uint32_t n;
    for (uint32_t at = hash; es_hash_index_next(&t->by_text, hash, &at, &n);) {
        const struct es_trace_text *x = es_trace_text_at(t, n);
        if (fmt_text_equal((struct esdb_text){x->at, x->len}, text))
            return n;
    }
    return ES_TRACE_NONE;
}

uint32_t es_trace_text_find(const struct esdb_trace *t, struct esdb_text text) {
    return text.len > ES_TRACE_TEXT_MAX ? ES_TRACE_NONE : find_text(t, text, (uint32_t)fmt_checksum(text.at, text.len));
}

/* Returns the number of a text, adding it if it is new. Returns 0 or -ENOMEM. */
static int intern(struct esdb_trace *t, struct esdb_text text, uint32_t *out) {
    if (text.len > ES_TRACE_TEXT_MAX)
        for (text.len = ES_TRACE_TEXT_MAX; text.len > 0 && (text.at[text.len] & 0xc0) == 0x80;)
            text.len--; /* do not split a character */
    uint32_t hash = (uint32_t)fmt_checksum(text.at, text.len);
    *out = find_text(t, text, hash);
    if (*out != ES_TRACE_NONE)
        return 0;
    struct es_trace_text x = {.node = ES_TRACE_NONE, .len = (uint8_t)text.len};
    if (es_hash_index_reserve(&t->by_text) < 0 || !(x.at = keep(t, text)) || es_buffer_add(&t->texts, &x, sizeof x) < 0)
        return -ENOMEM;
    *out = t->by_text.count;
    es_hash_index_add(&t->by_text, hash, *out);
    return 0;
}

/* ---- gathering ---- */

static int queue(struct esdb_trace *t, uint32_t text, enum es_trace_flag flag) {
    struct es_trace_text *x = es_trace_text_at(t, text);
    if (x->flags & flag)
        return 0;
    x->flags |= (uint8_t)flag;
    return es_buffer_add(&t->queue, &text, sizeof text);
}

/* Adds an event unless it is already known, and queues what is linked to it. */
static int take(struct esdb_trace *t, const struct esdb_event *e, unsigned next, struct esdb_error *err) {
    struct es_trace_event x = {
        .position = e->position, .version = e->version, .epoch_us = e->epoch_us, .cause = ES_TRACE_NONE};
    struct esdb_text cause;
    int rc = es_trace_set_add(&t->seen, e->position);
    if (rc == 0)
        return 0;
    if (t->seen.index.count > t->event_max)
        return es_fail(err, ESDB_EUSAGE, "more than %llu events are linked to it", (unsigned long long)t->event_max);
    int has_cause = es_lookup_cause(t->lookup, e, &cause, err);
    if (has_cause < 0)
        return has_cause;
    if (rc > 0)
        rc = intern(t, e->event_id, &x.id);
    if (rc == 0)
        rc = intern(t, e->stream_id, &x.stream);
    if (rc == 0)
        rc = intern(t, e->event_type, &x.type);
    if (rc == 0 && has_cause)
        rc = intern(t, cause, &x.cause);
    if (rc == 0)
        rc = es_buffer_add(&t->events, &x, sizeof x);
    if (rc == 0 && next == ES_TRACE_QUEUED_UP && has_cause)
        rc = queue(t, x.cause, ES_TRACE_QUEUED_UP);
    if (rc == 0 && next == ES_TRACE_QUEUED_DOWN)
        rc = queue(t, x.id, ES_TRACE_QUEUED_DOWN);
    return rc;
}

/* Adds all events with a key. */
static int take_all(struct esdb_trace *t, enum fmt_event_key key, struct esdb_text value, unsigned next,
                    struct esdb_error *err) {
    struct es_found found;
    struct esdb_event e;
    int rc = 0;
    es_found_open(&found, t->lookup, key, value, false, 0, UINT64_MAX);
    while (rc == 0 && (rc = es_found_next(&found, &e, err)) == 0)
        rc = take(t, &e, next, err);
    es_found_close(&found);
    return rc == ESDB_END ? 0 : rc;
}

static int ask_events(struct esdb_trace *t, uint32_t text, unsigned next, struct esdb_error *err) {
    struct es_trace_text *x = es_trace_text_at(t, text);
    x->flags |= ES_TRACE_ASKED;
    return take_all(t, FMT_EVENT_KEY_ID, (struct esdb_text){x->at, x->len}, next, err);
}

/* Processes the queue, including what is added meanwhile, breadth first: at most `levels` (0: all) links from the
 * start. */
static int walk(struct esdb_trace *t, enum es_trace_flag way, uint32_t levels, struct esdb_error *err) {
    size_t level_end = t->queue.len / sizeof(uint32_t);
    uint32_t level = 0;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < t->queue.len / sizeof(uint32_t); i++) {
        if (i == level_end) {
            level_end = t->queue.len / sizeof(uint32_t);
            if (++level == levels)
                break;
        }
        uint32_t text = ((uint32_t *)t->queue.at)[i];
        const struct es_trace_text *x = es_trace_text_at(t, text);
        if (way == ES_TRACE_QUEUED_UP)
            rc = ask_events(t, text, way, err);
        else
            rc = take_all(t, FMT_EVENT_KEY_CAUSATION, (struct esdb_text){x->at, x->len}, way, err);
    }
    t->queue.len = 0;
    return rc;
}

/* Gathers causes, their causes, and so on. The event itself counts as a level. */
static int gather_causes(struct esdb_trace *t, uint32_t id, uint32_t depth_max, struct esdb_error *err) {
    int rc = queue(t, id, ES_TRACE_QUEUED_UP);
    return rc < 0 ? rc : walk(t, ES_TRACE_QUEUED_UP, depth_max ? depth_max + 1 : 0, err);
}

static int gather_effects(struct esdb_trace *t, uint32_t id, uint32_t depth_max, struct esdb_error *err) {
    int rc = ask_events(t, id, 0, err);
    if (rc == 0)
        rc = queue(t, id, ES_TRACE_QUEUED_DOWN);
    return rc < 0 ? rc : walk(t, ES_TRACE_QUEUED_DOWN, depth_max, err);
}

static int gather_graph(struct esdb_trace *t, uint32_t id, struct esdb_error *err) {
    int rc = gather_causes(t, id, 0, err);
    for (size_t i = 0; rc == 0 && i < es_trace_event_count(t); i++)
        rc = queue(t, es_trace_event_at(t, i)->id, ES_TRACE_QUEUED_DOWN);
    return rc < 0 ? rc : walk(t, ES_TRACE_QUEUED_DOWN, 0, err);
}

/* Returns whether an event with this id exists. */
static int look_elsewhere(struct esdb_trace *t, uint32_t text, struct esdb_error *err) {
    struct es_trace_text *x = es_trace_text_at(t, text);
    struct esdb_event e;
    if (x->flags & ES_TRACE_ASKED)
        return 0;
    int rc = es_found_first(t->lookup, (struct esdb_text){x->at, x->len}, false, 0, UINT64_MAX, &e, err);
    x->flags |= ES_TRACE_ASKED | (rc == 0 ? ES_TRACE_IN_STORE : 0);
    return rc == ESDB_END ? 0 : rc;
}

static int gather_correlation(struct esdb_trace *t, struct esdb_text id, struct esdb_error *err) {
    int rc = take_all(t, FMT_EVENT_KEY_CORRELATION, id, 0, err);
    for (size_t i = 0; i < es_trace_event_count(t); i++) /* these need not be searched */
        es_trace_text_at(t, es_trace_event_at(t, i)->id)->flags |= ES_TRACE_ASKED;
    for (size_t i = 0; rc == 0 && i < es_trace_event_count(t); i++) {
        uint32_t cause = es_trace_event_at(t, i)->cause;
        if (cause != ES_TRACE_NONE)
            rc = look_elsewhere(t, cause, err);
    }
    return rc;
}

static int gather(struct esdb_trace *t, const struct esdb_trace_query *q, struct esdb_error *err) {
    uint32_t id = ES_TRACE_NONE;
    int rc = 0;
    if (q->id.len > 0 && q->what != ESDB_TRACE_CORRELATION && q->id.len <= ES_TRACE_TEXT_MAX)
        rc = intern(t, q->id, &id);
    if (q->what == ESDB_TRACE_CORRELATION)
        rc = gather_correlation(t, q->id, err);
    else if (id != ES_TRACE_NONE && q->what == ESDB_TRACE_EVENTS)
        rc = ask_events(t, id, 0, err);
    else if (id != ES_TRACE_NONE && q->what == ESDB_TRACE_CAUSES)
        rc = gather_causes(t, id, q->depth_max, err);
    else if (id != ES_TRACE_NONE && q->what == ESDB_TRACE_EFFECTS)
        rc = gather_effects(t, id, q->depth_max, err);
    else if (id != ES_TRACE_NONE)
        rc = gather_graph(t, id, err);
    if (rc == 0 && es_trace_event_count(t) == 0 && t->lookup->damage.code == 0)
        return es_fail(err, ESDB_ENOTFOUND, "no event has this id");
    return rc;
}

int esdb_trace_open(esdb_lookup *l, const struct esdb_trace_query *q, esdb_trace **out, struct esdb_error *err) {
    struct esdb_trace *t = calloc(1, sizeof *t);
    if (!t)
        return es_fail(err, -ENOMEM, "%s", esdb_path(l->db));
    t->lookup = l;
    t->event_max = q->event_max;
    struct esdb_span span = {.op = "causation", .store = esdb_path(l->db)};
    esdb_span_start(&span);
    int rc = gather(t, q, err);
    if (rc == 0)
        rc = es_trace_make(t);
    esdb_span_end(&span, rc, ESDB_FIELDS(ES_COUNT("events", rc == 0 ? t->info.events : 0)));
    if (rc < 0) {
        esdb_trace_close(t);
        return es_fail(err, rc, "%s", esdb_path(l->db));
    }
    *out = t;
    return 0;
}

void esdb_trace_close(esdb_trace *t) {
    if (!t)
        return;
    es_pool_release(&t->pool);
    es_buffer_release(&t->texts);
    es_buffer_release(&t->events);
    es_buffer_release(&t->queue);
    es_trace_set_release(&t->seen);
    es_hash_index_release(&t->by_text);
    free(t);
}
