#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/json_path.h"
#include "libcore/base/buffer.h"
#include "libcore/base/json_put.h"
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

static int put_holder(struct es_buffer *b, const struct es_sub_state *s) {
    if (!s->host[0])
        return es_buffer_add_string(b, ",\"holder\":null");
    int rc = es_buffer_add_string(b, ",\"holder\":{\"host\":");
    if (rc == 0)
        rc = es_splice_string(b, (struct esdb_text){s->host, strlen(s->host)});
    return rc == 0 ? es_buffer_printf(b, ",\"pid\":%" PRIu64 ",\"since_us\":%" PRIu64 "}", s->pid, s->since_us) : rc;
}

/* The node is a string: it is beyond the precision of numbers in jq. */
static int put_lease(struct es_buffer *b, const struct es_sub_lease *l) {
    return es_buffer_printf(b,
                            ",\"lease\":{\"node\":\"%016" PRIx64 "\",\"ms\":%" PRIu64 ",\"renewed\":%" PRIu64
                            ",\"began_ms\":%" PRIu64 ",\"changed\":%" PRIu64 "}",
                            l->node, l->ms, l->renewed, l->began_ms, l->changed);
}

static int put_counts(struct es_buffer *b, const struct esdb_subscription_counts *c) {
    int rc = es_buffer_printf(
        b, ",\"counts\":{\"delivered\":%" PRIu64 ",\"retried\":%" PRIu64 ",\"parked\":%" PRIu64 ",\"dropped\":%" PRIu64,
        c->delivered, c->retried, c->parked, c->dropped);
    if (rc == 0 && c->warned)
        rc = es_splice_member(b, "warned", c->warned);
    return rc == 0 ? es_buffer_add_string(b, "}") : rc;
}

static int put_record(struct es_buffer *b, const struct es_sub_record *r) {
    int rc = es_buffer_add_string(b, ",\"selector\":");
    if (rc == 0)
        rc = es_buffer_add(b, r->selector, r->selector_len);
    if (rc == 0)
        rc = es_splice_member(b, "start", r->start);
    if (rc == 0 && r->parts)
        rc = es_splice_member(b, r->group ? "group" : "partitions", r->parts);
    if (rc == 0 && r->owner != ES_SUB_OWNER_UNKNOWN)
        rc = es_buffer_printf(b, ",\"projection\":%s", r->owner == ES_SUB_OWNER_PROJECTION ? "true" : "false");
    if (rc == 0 && r->made_since)
        rc = es_splice_member(b, "made_since", r->made_since);
    return rc == 0 ? es_splice_member(b, "created_us", r->created_us) : rc;
}

int es_sub_encode(struct es_buffer *b, const struct es_sub_state *s, const struct es_sub_record *record,
                  const char *more) {
    b->len = 0;
    int rc = es_buffer_printf(b, "{\"position\":%" PRIu64 ",\"epoch\":%" PRIu64 ",\"record\":%" PRIu64, s->position,
                              s->epoch, s->record);
    if (rc == 0)
        rc = es_splice_member(b, "checked", s->checked);
    if (rc == 0)
        rc = put_holder(b, s);
    if (rc == 0 && s->lease.node)
        rc = put_lease(b, &s->lease);
    if (rc == 0)
        rc = put_counts(b, &s->counts);
    if (rc == 0 && record)
        rc = put_record(b, record);
    if (rc == 0 && more)
        rc = es_buffer_add_string(b, more);
    return rc == 0 ? es_buffer_add_string(b, "}") : rc;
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

/* Earlier versions do not write the member. To them, no removal was a loss for a subscription at position 0. */
static uint64_t find_checked(const struct esdb_event *e) {
    uint64_t checked, position;
    if (es_json_number(e->data, "checked", &checked))
        return checked;
    return es_json_number(e->data, "position", &position) && position == 0 ? e->position : 0;
}

bool es_sub_decode(const struct esdb_event *e, struct es_sub_state *out) {
    struct es_sub_state s = {.version = (int64_t)e->version};
    struct esdb_text data = {e->data.at, e->data.len};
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
    find_lease(data, &s);
    (void)es_json_number(counts, "delivered", &s.counts.delivered);
    (void)es_json_number(counts, "retried", &s.counts.retried);
    (void)es_json_number(counts, "parked", &s.counts.parked);
    (void)es_json_number(counts, "dropped", &s.counts.dropped);
    (void)es_json_number(counts, "warned", &s.counts.warned);
    *out = s;
    return true;
}

int es_sub_decode_record(const struct esdb_event *e, struct es_sub_record *out) {
    struct esdb_text data = {e->data.at, e->data.len}, selector = fmt_json_get(data, "selector");
    struct es_sub_record r = {.version = e->version};
    uint64_t parts = 0;
    if (!e->data.at || e->binary || !selector.at || selector.at[0] != '{' || !es_json_number(data, "start", &r.start) ||
        !es_json_number(data, "created_us", &r.created_us))
        return -EINVAL;
    r.checked = find_checked(e);
    r.group = es_json_number(data, "group", &parts);
    if (!r.group)
        (void)es_json_number(data, "partitions", &parts);
    r.parts = (uint32_t)(parts < UINT32_MAX ? parts : UINT32_MAX);
    struct esdb_text projection = fmt_json_get(data, "projection");
    if (projection.at)
        r.owner = fmt_text_is(projection, "true") ? ES_SUB_OWNER_PROJECTION : ES_SUB_OWNER_CONSUMER;
    (void)es_json_number(data, "made_since", &r.made_since);
    r.selector_len = selector.len;
    r.selector = malloc(selector.len + 1);
    if (!r.selector)
        return -ENOMEM;
    memcpy(r.selector, selector.at, selector.len);
    r.selector[selector.len] = '\0';
    *out = r;
    return 0;
}
