/* cluster_events.c: facts that all nodes must agree on, stored as events of the stream "$cluster".
 *
 *   NodeRemoved, NodeAdded   {"name":NODE}: the node is to leave, or to return
 *   ClusterFormed            all configured nodes have become voters. Clients wait for that once, but not when nodes
 *                            are replaced or added later
 *
 * Version 0.1 wrote only those. The others carry records of the roster (roster.h), and the first of them finalizes the
 * upgrade. ClusterFormed carries them too, unless that version wrote it.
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
 * came with a backup or a recovery, and describe another cluster: its keys and addresses are ignored. Its
 * removed names stay removed, because configurations may still list them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/index/bookmark.h"
#include "libcore/store/store.h"
#include "replicate/membership/members.h"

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
static struct esdb_text unique_id(const struct rd_members *m, const char *prefix, char out[ID_SIZE]) {
    int n = snprintf(out, ID_SIZE, "%s-%016llx", prefix, (unsigned long long)m->roster.incarnation);
    return (struct esdb_text){out, (size_t)n};
}

/* False: store.yaml could not be written; the event is read again later. */
static bool take_fork(struct rd_members *m, const struct esdb_event *e) {
    char data[64] = {0};
    memcpy(data, e->data.at, e->data.len < sizeof data ? e->data.len : sizeof data - 1);
    const char *colon = strchr(data, ':');
    if (colon && rd_log_set_fork(m->host->log, strtoull(colon + 1, NULL, 10), NULL) < 0)
        return false;
    m->cluster.fork_recorded = true;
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
static bool inherit(struct rd_members *m, const struct esdb_event *e) {
    char name[RD_NAME_MAX + 1];
    if (m->roster.finalized || e->binary)
        return false;
    if (name_of(e, name))
        apply(&m->roster, e);
    else
        rd_roster_apply_removals(&m->roster, e->data);
    m->cluster.inherits_removal = rd_is_removed(m, m->config->node);
    return true;
}

/* False: the event must be read again later. */
static bool take_event(struct rd_members *m, const struct esdb_event *e, bool *changed) {
    struct rd_cluster_events *w = &m->cluster;
    struct es_frame_at at;
    char id[ID_SIZE];
    if (fmt_text_equal(e->event_id, unique_id(m, "restored", id)) && !take_fork(m, e))
        return false;
    w->formed = w->formed || fmt_text_equal(e->event_id, unique_id(m, "formed", id));
    w->recovery_recorded = w->recovery_recorded || fmt_text_equal(e->event_id, unique_id(m, "recovered", id));
    if (e->version >= m->roster.version) { /* otherwise a peer's roster included it */
        if (es_frame_at(w->db, e->position, &at, NULL) < 0)
            return false;
        if (at.frame.incarnation == m->roster.incarnation ? apply(&m->roster, e) : inherit(m, e))
            *changed = true;
        w->inherits_removal = w->inherits_removal && rd_is_removed(m, m->config->node);
        m->roster.version = e->version + 1;
    }
    w->version = e->version + 1;
    w->writing_until = 0;
    return true;
}

bool rd_cluster_events_read(struct rd_members *m) {
    struct rd_cluster_events *w = &m->cluster;
    struct esdb_query q;
    esdb_cursor *c;
    struct esdb_event e;
    bool changed = false;
    /* closed segments without an index would be read completely, which delays everything else */
    if (m->host->sealing || (!w->db && esdb_open(m->host->store, ESDB_READ, &w->db, NULL) < 0))
        return false;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    q.from_version = w->version;
    if (esdb_cursor_open(w->db, &q, &c, NULL) < 0)
        return false;
    int rc;
    while ((rc = esdb_cursor_next(c, &e, NULL)) == 0 && take_event(m, &e, &changed))
        continue;
    esdb_cursor_close(c);
    if (!w->has_proofs) /* this also requires proofs in the node's store.yaml */
        (void)es_has_proofs(w->db, &w->has_proofs, NULL);
    if (changed && m->net)
        rd_contacts_changed(m);
    return rc == ESDB_END;
}

void rd_cluster_events_rewind(struct rd_members *m) {
    struct rd_cluster_events *w = &m->cluster;
    if (w->version > m->roster.version) {
        w->version = m->roster.version;
        w->committed = 0;
    }
    w->writing_until = 0;
}

bool rd_cluster_events_known(struct rd_members *m) {
    struct rd_cluster_events *w = &m->cluster;
    uint64_t committed = rep_committed(m->host->driver), now = es_monotonic_ms();
    bool is_new_leader = m->host->ready && w->term != m->host->term;
    if (is_new_leader && w->least_term != m->host->term) { /* events accepted by earlier leaders must be visible */
        w->least_term = m->host->term;
        w->least = rep_next_index(m->host->driver) - 1;
    }
    bool due = w->committed != committed && (now - w->read_at >= EVERY_MS || now < w->writing_until);
    bool first = is_new_leader && committed >= w->least;
    if ((due || first) && rd_cluster_events_read(m)) {
        w->committed = committed;
        w->read_at = now;
        if (first)
            w->term = m->host->term;
    }
    return w->term == m->host->term;
}

/* ---- writing ---- */

/* id_prefix: of an event that is written once per incarnation, or NULL. Releases the data. */
static void record(struct rd_members *m, const char *type, const char *id_prefix, struct es_buffer *data,
                   int64_t expected) {
    char id[ID_SIZE];
    const struct esdb_new_event e = {.stream_id = stream,
                                     .event_type = fmt_text(type),
                                     .event_id = id_prefix ? unique_id(m, id_prefix, id) : (struct esdb_text){0},
                                     .data = es_buffer_text(data),
                                     .system = true};
    if (es_monotonic_ms() >= m->cluster.writing_until && es_buffer_check(data) == 0) {
        m->cluster.writing_until = es_monotonic_ms() + WRITING_MS;
        m->append(m->append_to, &e, expected, WRITING_MS);
    }
    es_buffer_release(data);
}

static int64_t last_version(const struct rd_members *m) {
    return (int64_t)m->roster.version - 1; /* ESDB_NO_STREAM if there is none */
}

static void record_roster(struct rd_members *m, const char *type, const char *id_prefix) {
    struct es_buffer data = {0};
    struct rd_roster roster;
    rd_contacts_full_roster(m, &roster);
    rd_roster_put_event(&roster, &data);
    record(m, type, id_prefix, &data, last_version(m));
}

void rd_cluster_events_record_formed(struct rd_members *m) {
    record_roster(m, "ClusterFormed", "formed");
}

void rd_cluster_events_record_recovery(struct rd_members *m) {
    record_roster(m, "ClusterRecovered", "recovered");
}

void rd_cluster_events_record_fork(struct rd_members *m) {
    struct es_buffer data = {0};
    uint64_t position;
    if (m->cluster.fork_recorded || m->cluster.read_at == 0 || !m->roster.finalized ||
        !rd_log_fork(m->host->log, &position))
        return;
    es_put_object(&data, NULL);
    es_put_number(&data, "position", position);
    es_put_end(&data);
    record(m, "HistoryRestored", "restored", &data, ESDB_ANY);
}

void rd_cluster_events_record_join(struct rd_members *m, const struct rd_record *joined) {
    struct es_buffer data = {0};
    rd_roster_put_change(&m->roster, joined, 1, &data);
    record(m, "NodeJoined", NULL, &data, last_version(m));
}

void rd_cluster_events_record_name(struct rd_members *m, const char *type, const char *name) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_string(&data, "name", name);
    es_put_end(&data);
    record(m, type, NULL, &data, last_version(m));
}

void rd_cluster_events_close(struct rd_members *m) {
    esdb_close(m->cluster.db);
    m->cluster.db = NULL;
}
