/* truncation_check.c: see truncation_check.h. */
#include "libcore/retention/truncation_check.h"

#include <stdlib.h>
#include <sys/param.h>

#include "libcore/link/readers.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/only_copies.h"
#include "libcore/store/range_check.h"
#include "libcore/subscription/failing.h"

struct findings {
    struct es_name_list names;
    bool has_reader, has_state;
};

struct question {
    esdb *db;
    struct esdb_text stream;
    uint64_t first, before; /* the versions that are to be hidden */
    struct esdb_consent consent;
    struct findings *found;
    uint64_t first_archived; /* from this version up to `first`, it also hides what retention has archived */
};

/* ---- subscriptions and links ---- */

/* ESDB_END: the subscription has parked none of the events. */
static int find_parked(const struct question *q, struct esdb_text name, struct esdb_error *err) {
    struct esdb_parked_entry *list = NULL;
    size_t count = 0;
    bool is_found = false;
    int rc = esdb_parked_list(q->db, name, &list, &count, err);
    for (size_t i = 0; rc >= 0 && !is_found && i < count; i++) {
        struct esdb_parked p;
        char *texts;
        rc = esdb_parked_get(q->db, name, &list[i], &p, &texts, err);
        if (rc != 0)
            continue;
        is_found = fmt_text_equal(p.stream_id, q->stream) && p.version >= q->first && p.version < q->before;
        free(texts);
    }
    free(list);
    if (rc < 0)
        return rc;
    return is_found ? 0 : ESDB_END;
}

/* ESDB_END: none of the events is on record as failing. */
static int find_failing(const struct question *q, struct esdb_text name, struct esdb_error *err) {
    struct es_failing_place place;
    const int rc = es_failing_locate(q->db, name, (struct es_failing_range){.stream = q->stream}, &place, err);
    return rc == 0 && place.version >= q->before ? ESDB_END : rc;
}

/* ESDB_END: the reader's checkpoint has passed those of the events that it selects. */
static int find_unread(const struct question *q, const struct es_named_reader *reader, struct esdb_error *err) {
    struct esdb_query unread = es_selection_with_hidden(reader->selection);
    uint64_t position;
    unread.from_position = reader->position;
    unread.from_version = q->first;
    unread.to_version = q->before - 1;
    if (reader->reads_archives)
        unread.flags = (unread.flags & ~ES_WITH_HIDDEN) | ESDB_WITH_ARCHIVES;
    return es_first_selected(q->db, &unread, q->stream, &position, err);
}

static int ask_reader(const void *context, const struct es_named_reader *reader, struct esdb_error *err) {
    struct question own = *(const struct question *)context, *q = &own;
    const bool is_subscription = reader->kind == ES_READER_SUBSCRIPTION;
    if (reader->reads_archives)
        own.first = own.first_archived;
    if (q->first >= q->before || (!is_subscription && (reader->is_running || reader->kind != ES_READER_LINK)))
        return 0;

    struct question unhandled = *q;
    unhandled.before -= reader->is_running; /* its handler may have just succeeded with the last of the events */
    int rc = reader->is_running ? find_failing(&unhandled, fmt_text(reader->name), err) : find_unread(q, reader, err);
    if (rc == ESDB_END && is_subscription)
        rc = find_parked(&unhandled, fmt_text(reader->name), err);
    if (rc == 0) {
        es_name_list_add(&q->found->names, reader->noun, fmt_text(reader->name));
        q->found->has_reader = true;
    }
    return rc;
}

/* ---- saved states ---- */

/* A projection is also a subscription, and a scavenge overtakes it with the option for those. */
static void note_state(void *context, const struct es_need *need) {
    const struct question *q = context;
    if (need->kind == ES_NEED_PROJECTION && q->consent.ignore_subscriptions)
        return;
    es_name_list_add_state(&q->found->names, es_need_state(need));
    q->found->has_state = true;
}

/* The truncation also hides what retention has archived of the versions. */
static int ask_of_archived(struct question *q, struct es_needs *needs, const struct es_stream_tombstones *t,
                           struct esdb_error *err) {
    const struct es_loss loss = {ES_LOSS_EXPIRY, q->stream, MAX(t->archived_from, t->deleted_before),
                                 MIN(q->before, t->truncated_before), 0};
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .only_archived = true};
    struct esdb_query range = es_stream_query(&q->stream, 0);
    struct esdb_error why = {0};
    if (loss.from >= loss.before)
        return 0;
    range.from_version = loss.from;
    range.to_version = loss.before - 1;
    const int rc = es_range_check(q->db, &range, &check, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    return es_needs_find(needs, &loss, ES_NEEDS_OF_STATES, note_state, q, err);
}

static int ask_states(struct question *q, const struct es_stream_tombstones *t, struct esdb_error *err) {
    const struct es_loss loss = {ES_LOSS_REMOVAL, q->stream, q->first, q->before, 0};
    struct es_needs needs = {.db = q->db};
    int rc = es_needs_find(&needs, &loss, ES_NEEDS_OF_STATES, note_state, q, err);
    if (rc == 0 && !q->found->has_state)
        rc = ask_of_archived(q, &needs, t, err);
    es_needs_release(&needs);
    return rc;
}

/* ---- refusing ---- */

static int refuse(const struct question *q, struct esdb_error *err) {
    struct findings *found = q->found;
    const char *accepts = found->has_reader ? "--ignore-subscriptions" : "--no-require-snapshot";
    if (found->has_reader && found->has_state)
        accepts = "--ignore-subscriptions --no-require-snapshot";
    return es_fail_stream(
        err, ESDB_ENEEDED, q->stream,
        "nothing was truncated, because the events are still needed by %s; let each of these get past the "
        "events first, or accept the loss with %s",
        es_name_list_end(&found->names), accepts);
}

static int refuse_in_doubt(const struct question *q, const char *who, const char *accepts, const struct esdb_error *why,
                           struct esdb_error *err) {
    if (es_is_shortage(why->code))
        return es_pass_on(err, why->code, why);
    return es_fail_stream(err, ESDB_ENEEDED, q->stream,
                          "nothing was truncated: cannot tell whether %s needs the events, which %s accepts: %s", who,
                          accepts, why->text);
}

static int ask_everybody(struct question *q, const struct es_stream_tombstones *t, struct esdb_error *err) {
    const struct es_reader_visit visit = {q->db, q->stream, ask_reader, q};
    struct esdb_error why = {0};
    if (!q->consent.ignore_subscriptions && q->first_archived < q->before && es_check_readers(&visit, &why) < 0)
        return refuse_in_doubt(q, "a subscription or link", "--ignore-subscriptions", &why, err);
    if (!q->consent.without_snapshot && ask_states(q, t, &why) < 0)
        return refuse_in_doubt(q, "a saved state", "--no-require-snapshot", &why, err);
    return q->found->has_reader || q->found->has_state ? refuse(q, err) : 0;
}

int es_truncation_check(esdb *db, struct esdb_text stream, uint64_t before, const struct esdb_consent *consent,
                        struct esdb_error *err) {
    struct findings found = {0};
    struct es_stream_tombstones t;
    int rc = es_tombstones_of(db, stream, UINT64_MAX, &t, err);
    if (rc != 0)
        return rc;
    struct question q = {db,
                         stream,
                         t.first_version,
                         before,
                         consent ? *consent : (struct esdb_consent){0},
                         &found,
                         MIN(t.first_version, MAX(t.archived_from, t.deleted_before))};
    struct es_audience nobody = {0}, *user = es_audience_swap(&nobody); /* the user has not asked for these reads */
    rc = ask_everybody(&q, &t, err);
    es_audience_swap(user);
    es_buffer_release(&found.names.text);
    return rc;
}
