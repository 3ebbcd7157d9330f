/* consumer_link.c: a link that is deleted and created again may copy its sources a second time. A subscription to its copies notes
 * which link it has read, and warns before it delivers a copy of another. See consumer.h. */
#include <stdio.h>

#include "libcore/base/advice.h"
#include "libcore/consumer/consumer.h"
#include "libcore/link/link.h"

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

    if (is_another && l->record.first_copy > 0 && !l->checkpoint.repeats_nothing) {
        es_warn(
            ES_WARN_SAVED_STATE,
            "%s: has read an earlier link, and continues with the present %s, which may repeat its events; to go on "
            "with a strict job, run it once with %s, or move it with esdb-sub seek",
            c->o->name, l->name, ES_ADVICE("--no-warn saved-state"));
        rc = es_consumer_stop_if_in_doubt(c, position);
    }
    esdb_link_close(l);
    if (rc != 0)
        return rc;
    c->link.is_unsaved |= is_another;
    c->link.created_us = created_us;
    c->link.checked = end;
    return 0;
}

int es_consumer_check_link(struct es_consumer *c, uint64_t position) {
    return c->link.name[0] && position >= c->link.checked ? look_at_link(c, UINT64_MAX, position) : 0;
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
