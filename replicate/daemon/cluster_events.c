/* cluster_events.c: facts that all nodes must agree on, stored as events of the stream "$cluster".
 *
 *   NodeRemoved, NodeAdded   written by `esdb-cluster remove` and `add`. The leader adapts the membership to these and to its
 *                            configuration (members.c), and its successor continues
 *   ClusterFormed            written by the first leader whose configured nodes are all voters. Clients have to wait for that
 *                            once, but not when nodes are replaced or added later. Its event id contains the incarnation, so
 *                            a store that is bootstrapped again waits again
 *   HistoryRestored          written by a node whose store was restored from a backup. Nodes that joined it copy the position into
 *                            their store.yaml, since it determines which history an earlier position belongs to */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replicate/daemon/daemon_internal.h"

#define EVERY_MS 200u
#define WRITING_MS 1000u
#define ID_SIZE 32u

static const struct esdb_text stream = {RD_CLUSTER_STREAM, sizeof RD_CLUSTER_STREAM - 1};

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
    return true;
}

bool rd_is_removed(const struct rd_daemon *d, const char *name) {
    for (size_t i = 0; i < d->cluster.removed_count; i++)
        if (strcmp(d->cluster.removed[i], name) == 0)
            return true;
    return false;
}

static void note(struct rd_cluster_events *w, const char *name, bool removed) {
    size_t i = 0;
    while (i < w->removed_count && strcmp(w->removed[i], name) != 0)
        i++;
    if (removed && i == w->removed_count && i < RD_REMOVED_MAX)
        memcpy(w->removed[w->removed_count++], name, strlen(name) + 1);
    else if (!removed && i < w->removed_count)
        memmove(w->removed[i], w->removed[--w->removed_count], sizeof w->removed[i]);
}

/* Returns the id of an event that is written once per incarnation. */
static struct esdb_text unique_id(const struct rd_daemon *d, const char *prefix, char out[ID_SIZE]) {
    struct rd_log_about about;
    rd_log_about(d->log, &about);
    int n = snprintf(out, ID_SIZE, "%s-%016llx", prefix, (unsigned long long)about.incarnation);
    return (struct esdb_text){out, (size_t)n};
}

static bool equals(struct esdb_text a, struct esdb_text b) {
    return a.len == b.len && memcmp(a.at, b.at, a.len) == 0;
}

/* False: store.yaml could not be written; the event is read again later. */
static bool take_fork(struct rd_daemon *d, const struct esdb_event *e) {
    char data[64] = {0};
    memcpy(data, e->data.at, e->data.len < sizeof data ? e->data.len : sizeof data - 1);
    const char *colon = strchr(data, ':');
    if (colon && rd_log_set_fork(d->log, strtoull(colon + 1, NULL, 10), NULL) < 0)
        return false;
    d->cluster.fork_recorded = true;
    d->cluster.writing_until = 0;
    return true;
}

/* A removed node receives no more events, so it is informed by a new introduction. */
static void inform(struct rd_daemon *d, const char *name) {
    for (size_t i = 0; i < d->config->peer_count; i++)
        if (strcmp(d->config->peers[i].name, name) == 0)
            rd_members_introduce(d, i);
}

static bool read_events(struct rd_daemon *d) {
    struct rd_cluster_events *w = &d->cluster;
    struct esdb_query q;
    esdb_cursor *c;
    struct esdb_event e;
    char ids[2][ID_SIZE];
    struct esdb_text formed = unique_id(d, "formed", ids[0]), restored = unique_id(d, "restored", ids[1]);
    if (!w->db && esdb_open(d->options->store, ESDB_READ, &w->db, NULL) < 0)
        return false;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    q.from_version = w->version;
    if (esdb_cursor_open(w->db, &q, &c, NULL) < 0)
        return false;
    int rc;
    while ((rc = esdb_cursor_next(c, &e, NULL)) == 0) {
        char name[RD_NAME_MAX + 1];
        bool removed = e.event_type.len == 11 && memcmp(e.event_type.at, "NodeRemoved", 11) == 0;
        if (equals(e.event_id, restored) && !take_fork(d, &e))
            break;
        if (name_of(&e, name)) {
            note(w, name, removed);
            inform(d, name);
        }
        w->formed = w->formed || equals(e.event_id, formed);
        w->version = e.version + 1;
    }
    esdb_cursor_close(c);
    return rc == ESDB_END;
}

bool rd_cluster_events_known(struct rd_daemon *d) {
    struct rd_cluster_events *w = &d->cluster;
    uint64_t committed = rep_committed(d->driver), now = rd_now(d);
    if (d->ready && w->term != d->term &&
        w->least_term != d->term) { /* events accepted by earlier leaders must be visible */
        w->least_term = d->term;
        w->least = rep_next_index(d->driver) - 1;
    }
    /* otherwise closed segments without an index would be read completely, which delays everything else */
    if (d->sealing)
        return w->term == d->term;
    bool due = w->committed != committed && now - w->read_at >= EVERY_MS;
    bool first = d->ready && w->term != d->term && committed >= w->least;
    if ((due || first) && read_events(d)) {
        w->committed = committed;
        w->read_at = now;
        if (first)
            w->term = d->term;
    }
    return w->term == d->term;
}

static void record(struct rd_daemon *d, const char *type, const char *id_prefix, struct esdb_text data) {
    char id[ID_SIZE];
    if (rd_now(d) < d->cluster.writing_until)
        return;
    const struct esdb_new_event e = {.stream_id = stream,
                                     .event_type = {type, strlen(type)},
                                     .event_id = unique_id(d, id_prefix, id),
                                     .data = data,
                                     .system = true};
    d->cluster.writing_until = rd_now(d) + WRITING_MS;
    rd_requests_add_own(d->requests, &e, WRITING_MS);
}

void rd_cluster_events_record_formed(struct rd_daemon *d) {
    record(d, "ClusterFormed", "formed", (struct esdb_text){0});
}

void rd_cluster_events_record_fork(struct rd_daemon *d) {
    char data[64];
    uint64_t position;
    if (d->cluster.fork_recorded || d->cluster.read_at == 0 || !rd_log_fork(d->log, &position))
        return;
    int n = snprintf(data, sizeof data, "{\"position\":%llu}", (unsigned long long)position);
    record(d, "HistoryRestored", "restored", (struct esdb_text){data, (size_t)n});
}

void rd_cluster_events_close(struct rd_daemon *d) {
    esdb_close(d->cluster.db);
    d->cluster.db = NULL;
}
