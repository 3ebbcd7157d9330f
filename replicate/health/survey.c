/* survey.c: answers the questions with which esdb-cluster learns about the nodes.
 *
 *   nodes                 the latest periodic probe of each node
 *   survey MS             probes all nodes now, including removed ones that answer, and waits at most MS
 *   probe MS INDEX NAME   likewise for one node, which reports the checksum of that frame
 *
 * The answer, which cmd/cluster/cluster_view.c parses, is a line about this node and then a line for each node:
 *
 *   NAME LEADER TERM VOTERS TROUBLE...       LEADER is - if there is none
 *   NAME MEMBERSHIP STATE FAILURES CONDITION LEADS OLDER INCARNATION TERM COMMITTED INDEX CHECKSUM PROBLEM... */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "replicate/health/health.h"

#define LINE_SIZE 512u

struct rd_survey {
    struct rd_survey *next;
    struct rd_health *h;
    void *client;
    uint64_t number;
    size_t count, waiting;
    struct rd_probe probes[REP_SERVERS_MAX];
};

struct answer {
    char text[LINE_SIZE * (REP_SERVERS_MAX + 1) + 1];
    size_t len;
};

/* Adds a line, whose texts may come from a peer or contain a path. */
static void add_line(struct answer *a, const char *line) {
    for (; *line; line++)
        a->text[a->len++] = (unsigned char)*line < ' ' ? '?' : *line;
    a->text[a->len++] = '\n';
    a->text[a->len] = '\0';
}

static void add_head(const struct rd_daemon *d, struct answer *a) {
    const struct rep_server *s;
    struct rd_diagnosis why = {""};
    char line[LINE_SIZE];
    size_t voters = 0;
    for (size_t i = rep_members(d->driver, &s); i > 0; i--)
        voters += s[i - 1].role == REP_VOTER;
    rd_is_unhealthy(d, &why);
    snprintf(line, sizeof line, "%s %s %" PRIu64 " %zu %s", d->config->node, rd_leader_name(d, "-"),
             rep_term(d->driver), voters, why.text);
    add_line(a, line);
}

static const char *membership(const struct rd_daemon *d, const char *name) {
    const struct rep_server *s = rd_member_named(d, name);
    if (!s)
        return rd_is_removed(d, name) ? "removed" : "none";
    return rd_member_role(d, s);
}

static void add_node(const struct rd_health *h, size_t peer, const struct rd_report *r, struct answer *a) {
    const struct rd_node_health *n = &h->nodes[peer];
    const char *name = h->d->book.nodes[peer].name;
    const char *word = rd_condition_word(r->condition), *text = rd_condition_text(r->condition);
    char line[LINE_SIZE];
    if (r->condition != RD_OTHER_INCARNATION && rd_net_is_duplicate(h->d->net, peer)) { /* either copy may answer */
        word = "duplicate";
        text = "seems to be running twice: two processes keep connecting with its key";
    } else if (r->condition <= RD_STALLED && h->d->leader == 0 && rd_has_lost_vote(h->d, peer)) {
        word = "lost_vote";
        text = "came back with an empty store, and cannot vote until a leader has added it again";
    }
    snprintf(line, sizeof line,
             "%s %s %s %" PRIu64 " %s %d %d %" PRIx64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIx64 " %s%s%s", name,
             membership(h->d, name), rd_state_word(n->state), n->failures, word, r->leads, r->older, r->incarnation,
             r->term, r->committed, r->index, r->checksum, text, r->error[0] ? ": " : "", r->error);
    add_line(a, line);
}

static void answer_nodes(const struct rd_health *h, void *client, uint64_t number) {
    struct answer a = {.len = 0};
    add_head(h->d, &a);
    for (size_t i = 0; i < h->d->book.count; i++)
        if (i == h->d->book.self || !rd_is_removed(h->d, h->d->book.nodes[i].name))
            add_node(h, i, &h->nodes[i].report, &a);
    rd_client_text(client, number, 0, a.text);
}

void rd_survey_forget(struct rd_health *h, void *client) {
    struct rd_survey **at = &h->surveys;
    while (*at && (*at)->client != client)
        at = &(*at)->next;
    struct rd_survey *s = *at;
    if (!s)
        return;
    *at = s->next;
    for (size_t i = 0; i < s->count; i++)
        rd_probe_cancel(h, &s->probes[i]);
    free(s);
}

static void probed(struct rd_probe *p) {
    struct rd_survey *s = p->context;
    struct answer a = {.len = 0};
    void *client = s->client;
    uint64_t number = s->number;
    if (p->report.condition == RD_OK && p->index == 0) /* failures count only at the configured pace */
        rd_health_note(s->h, p->peer, &p->report);
    if (--s->waiting > 0)
        return;
    add_head(s->h->d, &a);
    for (size_t i = 0; i < s->count; i++)
        add_node(s->h, s->probes[i].peer, &s->probes[i].report, &a);
    rd_survey_forget(s->h, client);
    rd_client_text(client, number, 0, a.text);
}

/* A removed node matters as long as it runs: it may lead a cluster of its own. */
static bool is_surveyed(const struct rd_daemon *d, size_t peer) {
    return peer == d->book.self || !rd_is_removed(d, d->book.nodes[peer].name) || rd_net_is_up(d->net, peer) ||
           (d->peers[peer].raft_id == 0 && d->peers[peer].incarnation != 0);
}

/* name: NULL for all nodes. */
static void start(struct rd_survey *s, const char *name, uint64_t index, uint64_t timeout_ms) {
    const struct rd_daemon *d = s->h->d;
    for (size_t i = 0; i < d->book.count; i++)
        if (name ? strcmp(d->book.nodes[i].name, name) == 0 : is_surveyed(d, i))
            s->probes[s->count++] = (struct rd_probe){.peer = i, .index = index, .done = probed, .context = s};
    s->waiting = s->count;
    for (size_t i = 0; i < s->count; i++)
        rd_probe_start(s->h, &s->probes[i], timeout_ms);
}

bool rd_survey_is_question(const char *question) {
    return strcmp(question, "nodes") == 0 || strncmp(question, "survey ", 7) == 0 ||
           strncmp(question, "probe ", 6) == 0;
}

void rd_survey_add(struct rd_health *h, void *client, uint64_t number, const char *question) {
    if (strcmp(question, "nodes") == 0) {
        answer_nodes(h, client, number);
        return;
    }
    rd_cluster_events_read(h->d); /* a change that was just requested must be waited for, too */
    struct rd_survey *s = calloc(1, sizeof *s);
    char *rest;
    uint64_t timeout_ms = strtoull(strchr(question, ' '), &rest, 10), index = strtoull(rest, &rest, 10);
    if (!s) {
        rd_client_text(client, number, ESDB_EUNAVAILABLE, "out of memory");
        return;
    }
    *s = (struct rd_survey){.next = h->surveys, .h = h, .client = client, .number = number};
    h->surveys = s;
    /* finding a frame can mean walking through a segment, which may take longer than a probe is allowed to */
    if (index == 0 && timeout_ms > h->d->config->health_timeout_ms)
        timeout_ms = h->d->config->health_timeout_ms;
    start(s, *rest == ' ' ? rest + 1 : NULL, index, timeout_ms);
    if (s->count > 0)
        return;
    rd_survey_forget(h, client);
    rd_client_text(client, number, ESDB_EUNAVAILABLE, "no such node");
}
