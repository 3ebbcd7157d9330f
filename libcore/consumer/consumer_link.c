/* consumer_link.c: a link that is deleted and created again may copy its sources a second time, or leave some out. A subscription
 * to its copies notes which link it has read, and warns before it delivers a copy of another, unless that one begins where the
 * subscription had stopped. See consumer.h. */
#include <stdio.h>

#include "libcore/base/advice.h"
#include "libcore/consumer/consumer.h"
#include "libcore/link/link.h"
#include "libcore/link/recreated.h"

/* Finds the position from which copies may be unread. The checkpoint of a running consumer passes deleted copies like any event
 * that is not selected, so its last copy tells more, unless other members read too, or only jq knows which copies it rejected. */
static int find_unread(struct es_consumer *c, const esdb_link *l, const struct esdb_query *selection, uint64_t *out) {
    const uint32_t parts = c->sub->record.parts;
    struct es_sub_state state;

    *out = c->link.read_end;
    if (*out > 0 && !c->shared && !selection->select.at && !(selection->flags & ESDB_UPCAST))
        return 0;

    const int rc =
        es_sub_load_state(c->sub, parts > 0 ? esdb_partition(l->stream[ES_LINK_COPIES], parts) : 0, &state, &c->err);

    if (rc == 0 && state.position > *out)
        *out = state.position;
    return rc;
}

/* Returns 0 if copies were deleted before the subscription had read them, ESDB_END if not, or an error. */
static int find_lost_copy(struct es_consumer *c, const esdb_link *l, uint64_t *source) {
    esdb_selector *selector;
    uint64_t from;
    int rc = esdb_selector_read(fmt_text(c->sub->record.selector), &selector, &c->err);

    if (rc != 0)
        return rc;
    rc = find_unread(c, l, esdb_selector_query(selector), &from);
    if (rc == 0)
        rc = es_link_find_deleted_copy(l, esdb_selector_query(selector), from, source, &c->err);
    esdb_selector_close(selector);
    return rc;
}

/* The link that the subscription has read is deleted, and `l` is that one or its successor. Returns 0 if it has warned, ESDB_END,
 * or an error. */
static int warn_of_change(struct es_consumer *c, const esdb_link *l) {
    const char *advice = ES_ADVICE("--no-warn saved-state");
    uint64_t source = 0;
    const int lost = find_lost_copy(c, l, &source);

    if (lost < 0 || es_link_begins_with(l, source))
        return lost < 0 ? lost : ESDB_END;
    if (es_link_exists(l) && es_link_may_repeat(l)) {
        es_warn(
            ES_WARN_SAVED_STATE,
            "%s: has read an earlier link, and continues with the present %s, which may repeat its events; to go on "
            "with a strict job, run it once with %s, or move it with esdb-sub seek",
            c->o->name, l->name, advice);
        return 0;
    }

    const bool has_gap = es_link_exists(l) && l->checkpoint.leaves_gap;
    const int rc = has_gap ? 0 : lost;

    if (rc == 0)
        es_warn(
            ES_WARN_SAVED_STATE,
            "%s: has read an earlier link %s, and misses events %s; to get them, create the link again with an earlier "
            "--from; to go on with a strict job, run it once with %s",
            c->o->name, l->name,
            has_gap ? "that were never copied" : "whose copies were deleted before it had read them", advice);
    return rc;
}

/* saved_us: when a subscription that has noted no link last saved its state; UINT64_MAX: that does not matter. */
static int look_at_link(struct es_consumer *c, uint64_t saved_us, uint64_t position) {
    struct esdb_error why = {0};
    esdb_link *l;
    uint64_t end;
    int rc = esdb_end_position(c->db, &end, &why);

    if (rc == 0)
        rc = es_link_load(c->db, fmt_text(c->link.name), &l, &why);
    if (rc == ESDB_EINVALID || rc == ESDB_ECORRUPT) { /* the name is a pattern, or only the copies can still be read */
        c->link.name[0] = '\0';
        return 0;
    }
    if (rc != 0)
        return es_pass_on(&c->err, rc, &why);

    const uint64_t known_us = c->link.created_us, created_us = es_link_exists(l) ? l->record.created_us : known_us;
    const bool is_another = known_us > 0 ? created_us != known_us : created_us > saved_us;
    const bool is_gone = is_another || (known_us > 0 && !es_link_exists(l));

    rc = is_gone ? warn_of_change(c, l) : ESDB_END;
    esdb_link_close(l);

    const bool has_warned = rc == 0;

    if (has_warned)
        rc = es_consumer_stop_if_in_doubt(c, position);
    if (rc < 0)
        return rc;
    c->link.is_unsaved |= is_another || has_warned;
    c->link.created_us = created_us;
    c->link.checked = end;
    return 0;
}

int es_consumer_check_link(struct es_consumer *c, uint64_t position) {
    const int rc = c->link.name[0] && position >= c->link.checked ? look_at_link(c, UINT64_MAX, position) : 0;

    if (rc == 0 && position >= c->link.read_end)
        c->link.read_end = position + 1;
    return rc;
}

/* Returns the name of the link whose copies are all that the query selects, or an empty text. */
static struct esdb_text link_of(const struct esdb_query *q) {
    if (q->stream_count != 1 || q->flags & ESDB_REGEX || !fmt_is_link_stream(q->streams[0]))
        return FMT_TEXT("");
    return fmt_name_after(q->streams[0], FMT_LINK_PREFIX);
}

/* One warning is enough for all partitions, so the newest of their notes counts. */
static int load_note(struct es_consumer *c) {
    for (uint32_t part = 0; part <= c->sub->record.parts; part++) {
        struct es_sub_state state;
        int rc = es_sub_load_state(c->sub, part, &state, &c->err);

        if (rc != 0)
            return rc;
        if (state.link_us > c->link.created_us)
            c->link.created_us = state.link_us;
    }
    return 0;
}

int es_consumer_recall_link(struct es_consumer *c, const struct esdb_subscription_info *info) {
    esdb_selector *selector = NULL;

    /* An invalid selector is about to be replaced, or the cursor reports it. */
    (void)esdb_selector_read(info->selector, &selector, NULL);

    const struct esdb_text recorded = selector ? link_of(esdb_selector_query(selector)) : FMT_TEXT("");
    const struct esdb_text name = c->o->query ? link_of(c->o->query) : recorded;
    const bool continues = fmt_text_equal(name, recorded) && !c->has_created && !es_consumer_seeks(c);

    snprintf(c->link.name, sizeof c->link.name, "%.*s", (int)name.len, name.at);
    esdb_selector_close(selector);
    if (!c->link.name[0])
        return 0;

    int rc = continues ? load_note(c) : 0;

    return rc != 0 ? rc : look_at_link(c, continues ? info->saved_us : UINT64_MAX, info->position);
}
