/* cluster_events.c: facts that all nodes must agree on, stored as events of the stream "$cluster".
 *
 *   NodeRemoved, NodeAdded   {"name":NODE}: the node is to leave, or to return
 *   ClusterFormed            all configured nodes have become voters. Clients wait for that once, but not when nodes
 *                            are replaced or added later
 *
 * Version 0.1 knows only those. The others carry records of the roster (roster.h), and the first of them finalizes the
 * upgrade. ClusterFormed carries them too if no node runs that version.
 *
 *   ClusterFinalized, ClusterRecovered                                   all records
 *   NodeInvited, InvitationRevoked, NodeJoined, ReplacementRequested     one record
 *
 * One more follows them if the store was restored from a backup, or recovered. Nodes that joined it copy the position
 * into their store.yaml, since it determines which history an earlier position belongs to.
 *
 *   HistoryRestored          {"position":N}
 *
 * Records are appended with an expected version, so each is based on all earlier ones. Events of earlier incarnations
 * came with a backup or a recovery, and describe another cluster: its keys and addresses are ignored. As in version 0.1,
 * its removed names stay removed, because configurations may still list them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/index/bookmark.h"
#include "replicate/node/daemon_internal.h"

#define EVERY_MS 200u
#define WRITING_MS 1000u
#define ID_SIZE 32u

static const struct esdb_text stream = {FMT_CLUSTER_STREAM, sizeof FMT_CLUSTER_STREAM - 1};

/* The data {"name":"NODE"}, as written by esdb-cluster. */
static bool name_of(const struct esdb_event *e, char out[RD_NAME_MAX + 1]) {
    static const char before[] = "{\"name\":\"", after[] = "\"}";
    size_t around = sizeof before - 1 + sizeof after - 1;
    if (e->data.len <= around || e->data.len - around > RD_NAME_MAX ||
        memcmp(e->data.at, before, sizeof before - 1) != 0)
        return false;
    size_t len = e->data.len - around;
    memcpy(out, e->data.at + sizeof before - 1, len);
    out[len] = '\0';
    return rd_is_name(out);
}

/* Returns the id of an event that is written once per incarnation. */
static struct esdb_text unique_id(const struct rd_daemon *d, const char *prefix, char out[ID_SIZE]) {
    int n = snprintf(out, ID_SIZE, "%s-%016llx", prefix, (unsigned long long)d->roster.incarnation);
    return (struct esdb_text){out, (size_t)n};
}

/* False: store.yaml could not be written; the event is read again later. */
static bool take_fork(struct rd_daemon *d, const struct esdb_event *e) {
    char data[64] = {0};
    memcpy(data, e->data.at, e->data.len < sizeof data ? e->data.len : sizeof data - 1);
    const char *colon = strchr(data, ':');
    if (colon && rd_log_set_fork(d->log, strtoull(colon + 1, NULL, 10), NULL) < 0)
        return false;
    d->cluster.fork_recorded = true;
    return true;
}

/* Returns whether the roster has changed. */
static bool apply(struct rd_roster *roster, const struct esdb_event *e) {
    char name[RD_NAME_MAX + 1];
    if (!name_of(e, name))
        return !e->binary && rd_roster_apply(roster, e->data);
    rd_roster_set_removed(roster, name, fmt_text_is(e->event_type, "NodeRemoved"));
    return true;
}

/* Applies an event of an earlier incarnation. A finalized roster has all that these events say. */
static bool inherit(struct rd_daemon *d, const struct esdb_event *e) {
    char name[RD_NAME_MAX + 1];
    if (d->roster.finalized || e->binary)
        return false;
    if (name_of(e, name))
        apply(&d->roster, e);
    else
        rd_roster_apply_removals(&d->roster, e->data);
    d->cluster.inherits_removal = rd_is_removed(d, d->config->node);
    return true;
}

/* False: the event must be read again later. */
static bool take_event(struct rd_daemon *d, const struct esdb_event *e, bool *changed) {
    struct rd_cluster_events *w = &d->cluster;
    struct es_frame_at at;
    char id[ID_SIZE];
    if (fmt_text_equal(e->event_id, unique_id(d, "restored", id)) && !take_fork(d, e))
        return false;
    w->formed = w->formed || fmt_text_equal(e->event_id, unique_id(d, "formed", id));
    w->recovery_recorded = w->recovery_recorded || fmt_text_equal(e->event_id, unique_id(d, "recovered", id));
    if (e->version >= d->roster.version) { /* otherwise a peer's roster included it */
        if (es_frame_at(w->db, e->position, &at, NULL) < 0)
            return false;
        if (at.frame.incarnation == d->roster.incarnation ? apply(&d->roster, e) : inherit(d, e))
            *changed = true;
        w->inherits_removal = w->inherits_removal && rd_is_removed(d, d->config->node);
        d->roster.version = e->version + 1;
    }
    w->version = e->version + 1;
    w->writing_until = 0;
    return true;
}

bool rd_cluster_events_read(struct rd_daemon *d) {
    struct rd_cluster_events *w = &d->cluster;
    struct esdb_query q;
    esdb_cursor *c;
    struct esdb_event e;
    bool changed = false;
    /* closed segments without an index would be read completely, which delays everything else */
    if (d->sealing || (!w->db && esdb_open(d->options->store, ESDB_READ, &w->db, NULL) < 0))
        return false;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    q.from_version = w->version;
    if (esdb_cursor_open(w->db, &q, &c, NULL) < 0)
        return false;
    int rc;
    while ((rc = esdb_cursor_next(c, &e, NULL)) == 0 && take_event(d, &e, &changed))
        continue;
    esdb_cursor_close(c);
    if (changed && d->net)
        rd_contacts_changed(d);
    return rc == ESDB_END;
}

void rd_cluster_events_rewind(struct rd_daemon *d) {
    struct rd_cluster_events *w = &d->cluster;
    if (w->version > d->roster.version) {
        w->version = d->roster.version;
        w->committed = 0;
    }
    w->writing_until = 0;
}

bool rd_cluster_events_known(struct rd_daemon *d) {
    struct rd_cluster_events *w = &d->cluster;
    uint64_t committed = rep_committed(d->driver), now = rd_now(d);
    if (d->ready && w->term != d->term &&
        w->least_term != d->term) { /* events accepted by earlier leaders must be visible */
        w->least_term = d->term;
        w->least = rep_next_index(d->driver) - 1;
    }
    bool due = w->committed != committed && (now - w->read_at >= EVERY_MS || now < w->writing_until);
    bool first = d->ready && w->term != d->term && committed >= w->least;
    if ((due || first) && rd_cluster_events_read(d)) {
        w->committed = committed;
        w->read_at = now;
        if (first)
            w->term = d->term;
    }
    return w->term == d->term;
}

/* ---- writing ---- */

/* id_prefix: of an event that is written once per incarnation, or NULL. Releases the data. */
static void record(struct rd_daemon *d, const char *type, const char *id_prefix, struct es_buffer *data,
                   int64_t expected) {
    char id[ID_SIZE];
    const struct esdb_new_event e = {.stream_id = stream,
                                     .event_type = fmt_text(type),
                                     .event_id = id_prefix ? unique_id(d, id_prefix, id) : (struct esdb_text){0},
                                     .data = es_buffer_text(data),
                                     .system = true};
    if (rd_now(d) >= d->cluster.writing_until && es_buffer_check(data) == 0) {
        d->cluster.writing_until = rd_now(d) + WRITING_MS;
        rd_requests_add_own(d->requests, &e, expected, WRITING_MS);
    }
    es_buffer_release(data);
}

static int64_t last_version(const struct rd_daemon *d) {
    return (int64_t)d->roster.version - 1; /* ESDB_NO_STREAM if there is none */
}

static void record_roster(struct rd_daemon *d, const char *type, const char *id_prefix) {
    struct es_buffer data = {0};
    struct rd_roster roster;
    rd_contacts_full_roster(d, &roster);
    rd_roster_put_event(&roster, &data);
    record(d, type, id_prefix, &data, last_version(d));
}

void rd_cluster_events_record_formed(struct rd_daemon *d) {
    for (size_t i = 0; i < d->book.count; i++) {
        if (i == d->book.self || rd_is_removed(d, d->book.nodes[i].name) || d->peers[i].version >= RD_VERSION_MEMBERS)
            continue;
        record(d, "ClusterFormed", "formed", &(struct es_buffer){0}, ESDB_ANY);
        return;
    }
    record_roster(d, "ClusterFormed", "formed");
}

void rd_cluster_events_record_recovery(struct rd_daemon *d) {
    record_roster(d, "ClusterRecovered", "recovered");
}

void rd_cluster_events_record_fork(struct rd_daemon *d) {
    struct es_buffer data = {0};
    uint64_t position;
    if (d->cluster.fork_recorded || d->cluster.read_at == 0 || !d->roster.finalized || !rd_log_fork(d->log, &position))
        return;
    es_put_object(&data, NULL);
    es_put_number(&data, "position", position);
    es_put_end(&data);
    record(d, "HistoryRestored", "restored", &data, ESDB_ANY);
}

void rd_cluster_events_record_join(struct rd_daemon *d, const struct rd_record *joined) {
    struct es_buffer data = {0};
    rd_roster_put_change(&d->roster, joined, 1, &data);
    record(d, "NodeJoined", NULL, &data, last_version(d));
}

void rd_cluster_events_record_name(struct rd_daemon *d, const char *type, const char *name) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_string(&data, "name", name);
    es_put_end(&data);
    record(d, type, NULL, &data, last_version(d));
}

void rd_cluster_events_close(struct rd_daemon *d) {
    esdb_close(d->cluster.db);
    d->cluster.db = NULL;
}
