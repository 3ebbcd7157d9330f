/* state.c: encodes and decodes the events of a subscription. FORMAT.md, "Subscriptions". */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/json_path.h"
#include "libcore/base/number.h"
#include "libcore/subscription/subscription.h"

static const char *const types[ES_SUB_KINDS] = {
    [ES_SUB_CREATED] = "$sub-created",       [ES_SUB_CHANGED] = "$sub-changed", [ES_SUB_CLAIMED] = "$sub-claimed",
    [ES_SUB_CHECKPOINT] = "$sub-checkpoint", [ES_SUB_ACKED] = "$sub-acked",     [ES_SUB_SOUGHT] = "$sub-sought",
    [ES_SUB_DROPPED] = "$sub-dropped",       [ES_SUB_REMOVED] = "$sub-removed", [ES_SUB_RENEWED] = "$sub-renewed",
    [ES_SUB_RELEASED] = "$sub-released",
};

const char *es_sub_type(enum es_sub_kind kind) {
    return types[kind];
}

/* ---- writing ---- */

static void put_holder(struct es_buffer *b, const struct es_sub_state *s) {
    if (!s->host[0]) {
        es_put_null(b, "holder");
        return;
    }
    es_put_object(b, "holder");
    es_put_string(b, "host", s->host);
    es_put_number(b, "pid", s->pid);
    es_put_number(b, "since_us", s->since_us);
    es_put_end(b);
}

/* The node is a string: it is beyond the precision of numbers in jq. */
static void put_lease(struct es_buffer *b, const struct es_sub_lease *l) {
    es_put_object(b, "lease");
    es_put_formatted(b, "node", "%016" PRIx64, l->node);
    es_put_number(b, "ms", l->ms);
    es_put_number(b, "renewed", l->renewed);
    es_put_number(b, "began_ms", l->began_ms);
    es_put_number(b, "changed", l->changed);
    es_put_end(b);
}

static void put_counts(struct es_buffer *b, const struct esdb_subscription_counts *c) {
    es_put_object(b, "counts");
    es_put_number(b, "delivered", c->delivered);
    es_put_number(b, "retried", c->retried);
    es_put_number(b, "parked", c->parked);
    es_put_number(b, "dropped", c->dropped);
    if (c->warned)
        es_put_number(b, "warned", c->warned);
    es_put_end(b);
}

static void put_record(struct es_buffer *b, const struct es_sub_record *r) {
    es_put_json(b, "selector", fmt_text(r->selector));
    es_put_number(b, "start", r->start);
    if (r->parts)
        es_put_number(b, r->group ? "group" : "partitions", r->parts);
    if (r->owner != ES_SUB_OWNER_UNKNOWN)
        es_put_bool(b, "projection", r->owner == ES_SUB_OWNER_PROJECTION);
    if (r->park != ES_PARK_EVENT)
        es_put_string(b, "park", es_park_mode_name(r->park));
    if (r->made_since)
        es_put_number(b, "made_since", r->made_since);
    if (r->accepts_removals)
        es_put_bool(b, "accepts_removals", true);
    if (r->reads_archives)
        es_put_bool(b, "archives", true);
    es_put_number(b, "created_us", r->created_us);
}

void es_sub_encode(struct es_buffer *b, const struct es_sub_state *s, const struct es_sub_record *record,
                   const struct es_sub_change *change) {
    es_put_object(b, NULL);
    es_put_number(b, "position", s->position);
    es_put_number(b, "epoch", s->epoch);
    es_put_number(b, "record", s->record);
    es_put_number(b, "checked", s->checked);
    if (s->parked_before_seek)
        es_put_number(b, "parked_before_seek", s->parked_before_seek);
    if (s->link_us)
        es_put_number(b, "link_us", s->link_us);
    put_holder(b, s);
    if (s->lease.node)
        put_lease(b, &s->lease);
    put_counts(b, &s->counts);
    if (record)
        put_record(b, record);
    if (change && change->restates)
        es_put_number(b, "saved_us", s->saved_us);
    if (change && change->kind == ES_SUB_DROPPED) {
        es_put_array(b, "dropped");
        for (size_t i = 0; i < change->dropped_count; i++)
            es_put_number(b, NULL, change->dropped[i]);
        es_put_array_end(b);
    }
    es_put_end(b);
}

/* ---- reading ---- */

/* Parses 16 hexadecimal digits in quotes. */
static bool node_id(struct esdb_text value, uint64_t *out) {
    return value.len == 18 && value.at[0] == '"' && es_index_parse(value.at + 1, out) && *out > 0;
}

/* An incomplete lease is ignored. */
static void find_lease(struct esdb_text data, struct es_sub_state *s) {
    struct esdb_text lease = fmt_json_get(data, "lease");
    struct es_sub_lease l = {0};
    if (node_id(fmt_json_get(lease, "node"), &l.node) && es_json_number(lease, "ms", &l.ms) &&
        es_json_number(lease, "renewed", &l.renewed) && es_json_number(lease, "began_ms", &l.began_ms) &&
        es_json_number(lease, "changed", &l.changed))
        s->lease = l;
    else
        s->lease = (struct es_sub_lease){.changed = (uint64_t)s->version};
}

static bool find_kind(struct esdb_text type, enum es_sub_kind *out) {
    for (int k = 0; k < ES_SUB_KINDS; k++)
        if (fmt_text_is(type, types[k])) {
            *out = (enum es_sub_kind)k;
            return true;
        }
    return false;
}

/* Earlier versions did not write the member. To them, no removal was a loss for a subscription at position 0. */
static uint64_t find_checked(const struct esdb_event *e) {
    uint64_t checked, position;
    if (es_json_number(e->data, "checked", &checked))
        return checked;
    return es_json_number(e->data, "position", &position) && position == 0 ? e->position : 0;
}

bool es_sub_decode(const struct esdb_event *e, struct es_sub_state *out) {
    struct es_sub_state s = {.version = (int64_t)e->version};
    struct esdb_text data = e->data;
    if (!e->data.at || e->binary || !find_kind(e->event_type, &s.kind) ||
        !es_json_number(data, "position", &s.position) || !es_json_number(data, "epoch", &s.epoch) ||
        !es_json_number(data, "record", &s.record))
        return false;
    if (!es_json_number(data, "saved_us", &s.saved_us)) /* only a restated one is older than its event */
        s.saved_us = e->epoch_us;
    struct esdb_text holder = fmt_json_get(data, "holder"), counts = fmt_json_get(data, "counts");
    struct esdb_text host = fmt_json_get(holder, "host");
    if (host.len > 2 && host.at[0] == '"') {
        size_t len = fmt_json_decode(host, s.host, sizeof s.host - 1);
        s.host[len < sizeof s.host ? len : 0] = '\0';
        (void)es_json_number(holder, "pid", &s.pid);
        (void)es_json_number(holder, "since_us", &s.since_us);
    }
    s.checked = find_checked(e);
    (void)es_json_number(data, "parked_before_seek", &s.parked_before_seek);
    (void)es_json_number(data, "link_us", &s.link_us);
    find_lease(data, &s);
    (void)es_json_number(counts, "delivered", &s.counts.delivered);
    (void)es_json_number(counts, "retried", &s.counts.retried);
    (void)es_json_number(counts, "parked", &s.counts.parked);
    (void)es_json_number(counts, "dropped", &s.counts.dropped);
    (void)es_json_number(counts, "warned", &s.counts.warned);
    *out = s;
    return true;
}

static enum es_park_mode find_park_mode(struct esdb_text data) {
    struct esdb_text value = fmt_json_get(data, "park");
    for (enum es_park_mode mode = 0; mode < ES_PARK_MODES && value.len > 2; mode++)
        if (fmt_text_is((struct esdb_text){value.at + 1, value.len - 2}, es_park_mode_name(mode)))
            return mode;
    return ES_PARK_EVENT;
}

int es_sub_decode_record(const struct esdb_event *e, struct es_sub_record *out) {
    struct esdb_text data = e->data, selector = fmt_json_get(data, "selector");
    struct es_sub_record r = {.version = e->version};
    uint64_t parts = 0;
    if (!e->data.at || e->binary || !selector.at || selector.at[0] != '{' || !es_json_number(data, "start", &r.start) ||
        !es_json_number(data, "created_us", &r.created_us))
        return -EINVAL;
    r.checked = find_checked(e);
    r.group = es_json_number(data, "group", &parts);
    if (!r.group)
        (void)es_json_number(data, "partitions", &parts);
    if (parts > ES_SUB_PARTS_MAX)
        return -EINVAL;
    r.parts = (uint32_t)parts;
    struct esdb_text projection = fmt_json_get(data, "projection");
    if (projection.at)
        r.owner = fmt_text_is(projection, "true") ? ES_SUB_OWNER_PROJECTION : ES_SUB_OWNER_CONSUMER;
    r.park = find_park_mode(data);
    (void)es_json_number(data, "made_since", &r.made_since);
    r.accepts_removals = fmt_text_is(fmt_json_get(data, "accepts_removals"), "true");
    r.reads_archives = fmt_text_is(fmt_json_get(data, "archives"), "true");
    r.selector = strndup(selector.at, selector.len);
    if (!r.selector)
        return -ENOMEM;
    *out = r;
    return 0;
}
