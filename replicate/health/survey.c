/* survey.c: answers the questions with which esdb-cluster learns about the nodes.
 *
 *   nodes                 the latest periodic probe of each node
 *   survey MS             probes all nodes now, including removed ones that answer, and waits at most MS
 *   probe MS INDEX NAME   likewise for one node, which reports the checksum of that frame
 *
 * The answer, which cmd/cluster/cluster_view.c parses, is a line about this node and then a line for each node:
 *
 *   NAME LEADER TERM VOTERS TROUBLE...       LEADER is - if there is none
 *   NAME MEMBERSHIP STATE FAILURES CONDITION LEADS 0 INCARNATION TERM COMMITTED INDEX CHECKSUM PROBLEM...
 *
 * The tools of 1.5 expect the column that is always 0.
 * If nothing else is wrong with a node, its condition is its gravest finding. With
 * "detailed " before the question, each node is followed by a line for each finding, with a tab before each field:
 *
 *   SEVERITY WORD PROBLEM... ADVICE... */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "replicate/health/health.h"

#define DETAILED "detailed "

struct rd_survey {
    struct rd_survey *next;
    struct rd_health *h;
    struct rd_client *client;
    bool detailed;
    size_t count, waiting;
    struct rd_probe probes[REP_SERVERS_MAX];
};

/* Texts may come from a peer or contain a path. */
static void mask_controls(struct es_buffer *out, size_t from) {
    for (size_t i = from; i < out->len; i++)
        if (out->at[i] < ' ')
            out->at[i] = '?';
}

static void end_line(struct es_buffer *out, size_t from) {
    mask_controls(out, from);
    es_buffer_add_string(out, "\n");
}

static void add_head(const struct rd_health *h, struct es_buffer *out) {
    const struct rep_server *s;
    struct rd_diagnosis why = {""};
    size_t count = rep_members(h->host->driver, &s);
    rd_is_unhealthy(h, &why);
    es_buffer_printf(out, "%s %s %" PRIu64 " %zu %s", h->host->config->node, rd_leader_name(h->members, "-"),
                     rep_term(h->host->driver), rep_voters(s, count), why.text);
    end_line(out, 0);
}

static const char *membership(const struct rd_members *m, const char *name) {
    const struct rep_server *s = rd_member_named(m, name);
    if (!s)
        return rd_is_removed(m, name) ? "removed" : "none";
    return rd_member_role(m, s);
}

static void add_field(const char *text, struct es_buffer *out) {
    es_buffer_add_string(out, "\t");
    size_t from = out->len;
    es_buffer_add_string(out, text);
    mask_controls(out, from);
}

static void add_findings(const struct rd_findings *all, struct es_buffer *out) {
    for (const struct rd_finding *f = all->at; f < all->at + all->count; f++) {
        add_field(rd_severity_word(f->severity), out);
        add_field(f->word, out);
        add_field(f->problem, out);
        add_field(f->advice, out);
        es_buffer_add_string(out, "\n");
    }
}

static void add_node(const struct rd_health *h, size_t peer, const struct rd_report *r, bool detailed,
                     struct es_buffer *out) {
    const struct rd_finding *gravest = rd_findings_gravest(&r->findings, RD_DEGRADED);
    const struct rd_node_health *n = &h->nodes[peer];
    const char *name = h->members->book.nodes[peer].name;
    const char *word = rd_condition_word(r->condition), *text = rd_condition_text(r->condition);
    size_t from = out->len;
    if (r->condition != RD_OTHER_INCARNATION &&
        rd_net_is_duplicate(h->members->net, peer)) { /* either copy may answer */
        word = "duplicate";
        text = "seems to be running twice: two processes keep connecting with its key";
    } else if (r->condition <= RD_STALLED && h->host->leader == 0 && rd_has_lost_vote(h->members, peer)) {
        word = "lost_vote";
        text = "came back with an empty store, and cannot vote until a leader has added it again";
    } else if (r->condition == RD_OK && gravest) {
        word = gravest->word;
        text = gravest->problem;
    }
    es_buffer_printf(
        out, "%s %s %s %" PRIu64 " %s %d 0 %" PRIx64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIx64 " %s%s%s", name,
        membership(h->members, name), rd_state_word(n->state), n->failures, word, r->leads, r->incarnation, r->term,
        r->committed, r->index, r->checksum, text, r->error[0] ? ": " : "", r->error);
    end_line(out, from);
    if (detailed)
        add_findings(&r->findings, out);
}

static void answer_nodes(const struct rd_health *h, struct rd_client *client, bool detailed) {
    struct es_buffer a = {0};
    add_head(h, &a);
    for (size_t i = 0; i < h->members->book.count; i++)
        if (i == h->members->book.self || !rd_is_removed(h->members, h->members->book.nodes[i].name))
            add_node(h, i, &h->nodes[i].report, detailed, &a);
    rd_client_reply(client, 0, &a);
}

void rd_survey_forget(struct rd_health *h, struct rd_client *client) {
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
    struct es_buffer a = {0};
    struct rd_client *client = s->client;
    if (p->report.condition == RD_OK && p->index == 0) /* failures count only at the configured pace */
        rd_health_note(s->h, p->peer, &p->report);
    if (--s->waiting > 0)
        return;
    add_head(s->h, &a);
    for (size_t i = 0; i < s->count; i++)
        add_node(s->h, s->probes[i].peer, &s->probes[i].report, s->detailed, &a);
    rd_survey_forget(s->h, client);
    rd_client_reply(client, 0, &a);
}

/* A removed node matters as long as it runs: it may lead a cluster of its own. */
static bool is_surveyed(const struct rd_members *m, size_t peer) {
    return peer == m->book.self || !rd_is_removed(m, m->book.nodes[peer].name) || rd_net_is_up(m->net, peer) ||
           (m->peers[peer].raft_id == 0 && m->peers[peer].incarnation != 0);
}

/* name: NULL for all nodes. */
static void start(struct rd_survey *s, const char *name, uint64_t index, uint64_t timeout_ms) {
    const struct rd_members *m = s->h->members;
    for (size_t i = 0; i < m->book.count; i++)
        if (name ? strcmp(m->book.nodes[i].name, name) == 0 : is_surveyed(m, i))
            s->probes[s->count++] = (struct rd_probe){.peer = i, .index = index, .done = probed, .context = s};
    s->waiting = s->count;
    for (size_t i = 0; i < s->count; i++)
        rd_probe_start(s->h, &s->probes[i], timeout_ms);
}

/* Returns whether the question begins with DETAILED, and moves past that. */
static bool take_detailed(const char **question) {
    bool detailed = fmt_begins(*question, DETAILED);
    *question += detailed ? strlen(DETAILED) : 0;
    return detailed;
}

bool rd_survey_is_question(const char *question) {
    take_detailed(&question);
    return strcmp(question, "nodes") == 0 || fmt_begins(question, "survey ") || fmt_begins(question, "probe ");
}

void rd_survey_add(struct rd_health *h, struct rd_client *client, const char *question) {
    bool detailed = take_detailed(&question);
    if (strcmp(question, "nodes") == 0) {
        answer_nodes(h, client, detailed);
        return;
    }
    rd_cluster_events_read(h->members); /* a change that was just requested must be waited for, too */
    struct rd_survey *s = calloc(1, sizeof *s);
    char *rest;
    uint64_t timeout_ms = strtoull(strchr(question, ' '), &rest, 10), index = strtoull(rest, &rest, 10);
    if (!s) {
        rd_client_text(client, ESDB_EUNAVAILABLE, "out of memory");
        return;
    }
    *s = (struct rd_survey){.next = h->surveys, .h = h, .client = client, .detailed = detailed};
    h->surveys = s;
    /* finding a frame can mean walking through a segment, which may take longer than a probe is allowed to */
    if (index == 0 && timeout_ms > h->host->config->health_timeout_ms)
        timeout_ms = h->host->config->health_timeout_ms;
    start(s, *rest == ' ' ? rest + 1 : NULL, index, timeout_ms);
    if (s->count > 0)
        return;
    rd_survey_forget(h, client);
    rd_client_text(client, ESDB_EUNAVAILABLE, "no such node");
}
