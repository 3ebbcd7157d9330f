/* Plans as JSON: esdb_plan_write writes a plan for review, esdb_plan_read reads it back to apply it later. */
#include <errno.h>
#include <stdlib.h>

#include "format/limits.h"
#include "format/system_streams.h"
#include "format/text/hex.h"
#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/index/bookmark.h"
#include "libcore/index/bookmark_time.h"
#include "libcore/index/link_stream.h"
#include "libcore/retention/retention.h"

static void put_cut(struct es_buffer *b, const struct esdb_cut *c) {
    es_put_object(b, NULL);
    es_put_text(b, "stream_id", c->stream_id);
    es_put_number(b, "from", c->from);
    es_put_number(b, "to", c->before - 1);
    es_put_number(b, "count", c->before - c->from);
    es_put_number(b, "bytes", c->bytes);
    es_put_end(b);
}

int esdb_plan_write(const esdb_plan *p, char **json, struct esdb_error *err) {
    struct es_buffer b = {0};
    size_t count, listed = 0;
    const struct esdb_cut *cuts = esdb_plan_cuts(p, &count);
    es_put_object(&b, NULL);
    if (p->made.history[0]) {
        es_put_number(&b, "position", p->made.position);
        es_put_string(&b, "history", p->made.history);
        if (p->made_time_us != ES_TIME_UNKNOWN)
            es_put_number(&b, "last_epoch_us", p->made_time_us);
    }
    es_put_hex(&b, "store_id", p->store_id, sizeof p->store_id);
    es_put_bool(&b, "require_snapshot", !p->r.without_snapshot);
    es_put_bool(&b, "ignore_subscriptions", p->r.ignore_subscriptions);
    es_put_bool(&b, "by_policy", p->by_policy && !p->r.require_snapshot);
    if (p->by_size)
        es_put_bool(&b, "by_size", true);
    if ((p->by_size || p->by_policy) && p->r.require_snapshot)
        es_put_bool(&b, "logs_need_snapshot", true);
    es_put_array(&b, "cuts");
    for (size_t i = 0; i < count; i++) {
        if (cuts[i].before == cuts[i].from)
            continue;
        es_buffer_add_string(&b, listed++ ? ",\n  " : "\n  "); /* a line for each, for the reviewer */
        put_cut(&b, &cuts[i]);
    }
    es_put_array_end(&b);
    es_put_end(&b);
    char *text = es_buffer_take(&b);
    if (!text)
        return es_fail(err, -ENOMEM, "a plan");
    *json = text;
    return 0;
}

static bool take_bool(struct esdb_text object, const char *key, bool *out) {
    struct esdb_text value;
    if (!fmt_json_find(object, key, &value))
        return false;
    *out = fmt_text_is(value, "true");
    return *out || fmt_text_is(value, "false");
}

static int take_cut(struct esdb_plan *p, struct esdb_text value, struct esdb_error *err) {
    struct esdb_cut cut = {.holder = {"", 0}};
    char name[FMT_STREAM_NAME_MAX];
    struct esdb_text stream;
    uint64_t to;
    if (!fmt_json_find(value, "stream_id", &stream) || stream.at[0] != '"' ||
        !es_json_number(value, "from", &cut.from) || !es_json_number(value, "to", &to) || to < cut.from)
        return es_fail(err, ESDB_EINVALID, "not a plan: a cut must have stream_id, from and to");
    cut.stream_id = (struct esdb_text){name, fmt_json_decode(stream, name, sizeof name)};
    if (cut.stream_id.len == 0 || cut.stream_id.len > sizeof name || !es_is_data_stream(cut.stream_id))
        return es_fail(err, ESDB_EINVALID, "not a plan: no stream has the name %.*s", (int)stream.len, stream.at);
    (void)es_json_number(value, "bytes", &cut.bytes);
    cut.before = cut.wanted = to + 1;
    return es_plan_add(p, &cut) < 0 ? es_fail(err, -ENOMEM, "a plan") : 0;
}

/* Rejects plans of another history, in which the versions belong to other events. Plans of older releases have no
 * bookmark. */
static int take_history(esdb *db, esdb_plan *p, struct esdb_text all, struct esdb_error *err) {
    struct esdb_bookmark b = {0};
    struct esdb_text text;
    uint64_t time_us = ES_TIME_UNKNOWN;
    if (!es_json_number(all, "position", &b.position) || !fmt_json_find(all, "history", &text))
        return 0;
    if (!es_history_from_json(text, &b))
        return es_fail(err, ESDB_EINVALID, "not a plan: history must be a history mark");
    (void)es_json_number(all, "last_epoch_us", &time_us);
    p->made = b;
    p->made_time_us = time_us;
    return es_bookmark_check_with_time(db, &b, time_us, err);
}

static int take_plan(struct esdb_plan *p, struct esdb_text all, struct esdb_error *err) {
    struct esdb_text id, cuts, cut;
    struct fmt_json_walk w;
    char own[33];
    bool require;
    fmt_hex_print(p->store_id, sizeof p->store_id, own);
    if (!fmt_json_find(all, "store_id", &id) || !fmt_json_find(all, "cuts", &cuts) || cuts.at[0] != '[' ||
        !take_bool(all, "require_snapshot", &require) ||
        !take_bool(all, "ignore_subscriptions", &p->r.ignore_subscriptions))
        return es_fail(err, ESDB_EINVALID,
                       "not a plan: it must have store_id, require_snapshot, ignore_subscriptions and cuts");
    if (!fmt_json_string_equal(id, (struct esdb_text){own, 32}))
        return es_fail(err, ESDB_EINVALID, "the plan is for another store");
    p->r.without_snapshot = !require;
    (void)take_bool(all, "by_policy", &p->by_policy);
    (void)take_bool(all, "by_size", &p->by_size);
    (void)take_bool(all, "logs_need_snapshot", &p->r.require_snapshot);
    p->by_policy |= p->r.require_snapshot && !p->by_size;
    int rc = 0;
    fmt_json_walk_init(&w, cuts);
    while (rc == 0 && fmt_json_element(&w, &cut))
        rc = take_cut(p, cut, err);
    return rc;
}

int esdb_plan_read(esdb *db, struct esdb_text json, esdb_plan **out, struct esdb_error *err) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    esdb_plan *p = es_plan_new(db);
    char *copy = malloc(json.len + 1);
    int rc = p && copy ? 0 : es_fail(err, -ENOMEM, "a plan");
    if (rc == 0 && fmt_json_scan(json.at, json.len, &value, &wrong) != FMT_JSON_OK)
        rc = es_fail(err, ESDB_EINVALID, "not a plan: byte %zu: %s", wrong.offset, wrong.what);
    if (rc == 0) {
        esdb_retention_init(&p->r);
        struct esdb_text all = {copy, fmt_json_strip(&value, copy)};
        rc = take_plan(p, all, err);
        if (rc == 0)
            rc = take_history(db, p, all, err);
    }
    free(copy);
    if (rc < 0) {
        esdb_plan_close(p);
        return rc;
    }
    es_plan_complete(p);
    *out = p;
    return 0;
}
