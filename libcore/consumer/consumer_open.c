/* consumer_open.c: finds or creates the requested subscription, and becomes its holder. See consumer.h. */
#include <stdlib.h>
#include <string.h>

#include "libcore/consumer/consumer.h"
#include "libcore/index/time_search.h"
#include "libcore/observe/spans.h"
#include "libcore/subscription/seek.h"
#include "libcore/subscription/subscription.h"

static int refuse(struct es_consumer *c, enum es_refusal why, int code, const char *text) {
    c->refusal = why;
    if (why == ES_REFUSED_SELECTOR) /* programs see only the error, and know this refusal by its stream_id */
        return es_fail_stream(&c->err, code, es_consumer_name(c), "%s", text);
    return es_fail(&c->err, code, "%s: %s", c->o->name, text);
}

int es_consumer_find_start(struct es_consumer *c, uint64_t *position) {
    if (c->o->from_us > 0)
        return es_find_time(c->db, c->o->from_us, position, &c->err);
    if (c->o->from_position == ESDB_FROM_END)
        return esdb_end_position(c->db, position, &c->err);
    *position = c->o->from_position;
    return 0;
}

static int make(struct es_consumer *c) {
    const struct esdb_consume_options *o = c->o;
    struct es_sub_record record = {.parts = o->group ? ESDB_GROUP_PARTS : o->partitions,
                                   .group = o->group,
                                   .owner = ES_SUB_OWNER_CONSUMER,
                                   .park = c->parking.mode};
    int rc;

    if (!o->query)
        return refuse(c, ES_REFUSED_ABSENT, ESDB_ENOTFOUND, "no such subscription");
    if ((rc = es_consumer_find_start(c, &record.start)) != 0)
        return rc;
    if (c->is_dry_run)
        rc = es_sub_draft(c->db, es_consumer_name(c), o->query, &record, &c->sub, &c->err);
    else
        rc = es_sub_create(c->db, es_consumer_name(c), o->query, &record, &c->sub, &c->err);
    c->has_created = rc == 0;
    if (rc == ESDB_ECONFLICT) { /* created by another process meanwhile */
        c->err = (struct esdb_error){0};
        rc = esdb_subscription_open(c->db, es_consumer_name(c), 0, &c->sub, &c->err);
    }
    return rc;
}

/* Compares the requested selector with the recorded one. */
static int compare(struct es_consumer *c, bool *differ) {
    char *json;
    int rc;

    if ((rc = esdb_selector_write(c->o->query, &json, &c->err)) != 0)
        return rc;
    *differ = strcmp(c->sub->record.selector, json) != 0;
    free(json);
    return *differ && !c->o->change ? refuse(c, ES_REFUSED_SELECTOR, ESDB_EUSAGE, "exists with a different selector")
                                    : 0;
}

/* Notes the selector that this process has found or saved, before it waits for other holders. */
static int note_selector(struct es_consumer *c) {
    const struct esdb_subscription_info info = {.selector = fmt_text(c->sub->record.selector)};

    return es_consumer_take_selector(c, &info);
}

/* A selector that was saved while this process waited is newer than its request. The handler must not get events that it has
 * not asked for, and `change` was meant for the selector that was noted, so it must not undo a later deployment. */
static int compare_after_waiting(struct es_consumer *c) {
    bool differ = false;

    if (!c->o->query || strcmp(c->selector, c->sub->record.selector) == 0)
        return 0;

    int rc = compare(c, &differ);

    if (rc != 0 || !differ)
        return rc;
    return es_fail(&c->err, ESDB_EUSAGE,
                   "%s: a different selector was saved while this process waited, and was not replaced: %s", c->o->name,
                   c->sub->record.selector);
}

/* Checks that the subscription is partitioned as requested. If nothing was requested, joins an existing group. */
static int check_parts(struct es_consumer *c, const struct esdb_subscription_info *info) {
    c->shared = c->o->group || (info->group && c->o->partitions == 0);
    if (c->shared ? info->group : info->parts == c->o->partitions && !info->group)
        return 0;
    if (info->group)
        return refuse(c, ES_REFUSED_PARTS, ESDB_EUSAGE, "is shared by a group");
    return refuse(c, ES_REFUSED_PARTS, ESDB_EUSAGE,
                  info->parts ? "has a different number of partitions" : "is not partitioned");
}

/* Changes the subscription as requested. It must be held or, if it is partitioned, none of its partitions may be
 * held. */
static int change(struct es_consumer *c, bool differ) {
    struct es_seek seek = {
        .epoch_us = c->o->from_us, .query = differ ? c->o->query : NULL, .flags = es_consumer_seek_flags(c)};

    if (!es_consumer_seeks(c))
        return differ ? esdb_subscription_change(c->sub, c->o->query, 0, &c->err) : 0;

    int rc = es_consumer_find_start(c, &seek.position);

    return rc != 0 ? rc : es_seek_carry_out(c->sub, &seek, &c->err);
}

/* Returns whether a lease of another host seems to have expired. */
static bool is_lapsing(struct es_consumer *c) {
    struct esdb_subscription_info info;

    return esdb_subscription_info(c->sub, &info, NULL) == 0 && info.lapsing;
}

/* Waits in slices, so that a signal ends it. */
int es_consumer_take(struct es_consumer *c, int (*take)(esdb_subscription *s, int timeout_ms, struct esdb_error *err)) {
    int rc;

    esdb_subscription_set_lease(c->sub, c->o->lease_ms);
    c->sub->given_up = c->given_up;
    c->sub->link_us = c->link.created_us;
    rc = take(c->sub, 0, &c->err);
    while (rc == ESDB_EUNAVAILABLE && !es_consumer_stopped(c) && (c->o->wait || is_lapsing(c))) {
        int timeout_ms = ES_CONSUMER_SLICE_MS;

        if (c->hooks.stand_by)
            c->hooks.stand_by(c->hooks.context, &timeout_ms);
        c->err = (struct esdb_error){0};
        if ((rc = es_consumer_check_store(c)) != 0)
            return rc;
        rc = take(c->sub, timeout_ms, &c->err);
    }
    if (es_consumer_stopped(c))
        return 0;
    if (rc == 0)
        rc = compare_after_waiting(c);
    if (rc == 0 && c->sub->state.lease.ms > 0 && c->hooks.keep_lease)
        rc = c->hooks.keep_lease(c->hooks.context, c->sub, &c->err);
    return rc;
}

static int hold(struct es_consumer *c) {
    int rc = es_consumer_take(c, esdb_subscription_hold);

    if (rc == ESDB_EUNAVAILABLE && c->sub->was_occupied) /* and not because a cluster is unavailable */
        c->refusal = ES_REFUSED_HELD;
    if (rc != 0 || es_consumer_stopped(c) || c->o->once) /* the first change records the holder */
        return rc;
    return esdb_subscription_claim(c->sub, &c->err);
}

/* A node of a cluster may be behind, most of all after it has rejoined. It must catch up before it calls a
 * subscription unknown. */
static int open_existing(struct es_consumer *c) {
    int rc = esdb_subscription_open(c->db, es_consumer_name(c), 0, &c->sub, &c->err);

    if (rc != ESDB_ENOTFOUND || !c->db->settings.replicated || c->o->query) /* creating it asks the leader */
        return rc;
    c->err = (struct esdb_error){0};
    if ((rc = esdb_confirm(c->db, c->db->lock_timeout_ms, &c->err)) != 0)
        return rc;
    return esdb_subscription_open(c->db, es_consumer_name(c), 0, &c->sub, &c->err);
}

int es_consumer_find(struct es_consumer *c, bool *differ) {
    struct esdb_subscription_info info;
    int rc = open_existing(c);

    if (rc == ESDB_ENOTFOUND) {
        c->err = (struct esdb_error){0};
        rc = make(c);
    }
    if (rc == 0)
        rc = esdb_subscription_info(c->sub, &info, &c->err);
    if (rc == 0 && c->o->query)
        rc = compare(c, differ);
    if (rc == 0)
        rc = check_parts(c, &info);
    return rc != 0 ? rc : es_consumer_recall_link(c, &info);
}

static int begin(struct es_consumer *c) {
    bool differ = false, divided;
    int rc = es_consumer_find(c, &differ);

    if (rc == 0 && c->o->wait)
        rc = es_consumer_note_parked(c);
    divided = c->shared || c->o->partitions;
    if (rc == 0 && divided)
        rc = change(c, differ);
    if (rc == 0)
        rc = note_selector(c);
    if (rc == 0 && c->o->partitions > 0) { /* from the whole to the partition */
        esdb_subscription_close(c->sub);
        c->sub = NULL;
        rc = esdb_subscription_open(c->db, es_consumer_name(c), c->o->partition, &c->sub, &c->err);
    }
    if (rc == 0 && !c->shared)
        rc = hold(c);
    if (rc != 0 || divided || es_consumer_stopped(c))
        return rc;
    if (differ) /* another process may have made the same change meanwhile */
        rc = compare(c, &differ);
    return rc != 0 ? rc : change(c, differ);
}

/* Call once the subscription is held, so that a run that is refused changes nothing. */
static int agree_on_parking(struct es_consumer *c) {
    esdb_subscription *whole;
    int rc;

    if (c->parking.origin == ES_PARKING_RECALLED)
        c->parking.mode = es_sub_park_mode(c->sub);
    if (c->parking.mode == es_sub_park_mode(c->sub))
        return 0;
    if (c->sub->part == 0)
        return es_sub_save_park_mode(c->sub, c->parking.mode, &c->err);
    if ((rc = esdb_subscription_open(c->db, es_consumer_name(c), 0, &whole, &c->err)) != 0)
        return rc;
    rc = es_sub_save_park_mode(whole, c->parking.mode, &c->err);
    esdb_subscription_close(whole);
    return rc;
}

static int open_subscription(struct es_consumer *c) {
    struct esdb_subscription_info info;
    int rc = begin(c);

    if (rc != 0 || es_consumer_stopped(c) || (rc = agree_on_parking(c)) != 0)
        return rc;
    if (c->shared)
        return es_group_open(c);
    if ((rc = esdb_subscription_info(c->sub, &info, &c->err)) != 0 || (rc = es_consumer_take_selector(c, &info)) != 0)
        return rc;
    c->saved = info.position;
    if ((rc = es_recorded_load(&c->recorded, c->sub, &c->err)) != 0)
        return rc;
    rc = es_replay_load(c);
    return rc != 0 ? rc : es_consumer_open_cursor(c, info.position);
}

int es_consumer_open(struct es_consumer *c) {
    int rc;

    c->span =
        (struct esdb_span){.op = "subscription", .store = c->db->path, .name = es_consumer_name(c), .detached = true};
    esdb_span_start(&c->span);
    rc = open_subscription(c);
    return rc < 0 ? esdb_span_end(&c->span, rc, NULL) : rc;
}

void es_consumer_close(struct es_consumer *c) {
    es_buffer_release(&c->untaken.events);
    es_group_close(c);
    es_queue_close(c);
    esdb_cursor_close(c->put_back.cursor);
    esdb_cursor_close(c->cursor);
    esdb_subscription_close(c->sub);
    esdb_span_end(&c->span, c->failure, ESDB_FIELDS(ES_COUNT("events", c->settled), ES_COUNT("parked", c->parked)));
    es_recorded_release(&c->recorded);
    es_replay_release(&c->replay);
    free(c->selector);
    es_retries_release(&c->retries);
}
