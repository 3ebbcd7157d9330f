/* archives.c: the part of archives.h that runs on the event loop. It has its own copy of the key lists, so that it can
 * answer while a round is running. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/append/remote_healing.h"
#include "libcore/observe/spans.h"
#include "replicate/archives/archives_internal.h"

#define ROUND_MS 1000u  /* between rounds, unless something is known to have changed */
#define EAGER_MS 200u   /* the same after a commit, which may be an erasure, if rounds are cheap */
#define IDLE_MS 5000u   /* the same in a store without archives */
#define REST_FACTOR 10u /* a long round is followed by a longer rest */
#define STATUS_MS 1000u /* an unchanged status is repeated, since messages may get lost */
#define OFFER_MS 2000u  /* after the latest question of a scavenge that waits */
#define COMPLETE_QUESTION "archives complete "
#define RISK_QUESTION "archives risk "

_Static_assert(ES_CENSUS_NODES_MAX == REP_SERVERS_MAX && ES_CENSUS_NAME_ROOM == RD_NAME_MAX + 1, "the same nodes");

/* Also this node. */
struct peer {
    struct rd_archive_status status; /* its latest one */
    uint64_t raft_id;                /* of the store that sent it; 0: none yet */
    struct rd_key_list list;
    uint64_t answering, answered; /* its requests: when the running round began, and when the last one did */
    bool is_asked_about;
    struct rd_verdict verdict;
    uint64_t sent, sent_at; /* hash of the status that it was sent last */
};

struct rd_archives {
    struct rd_host *host;
    struct rd_members *members;
    struct peer peers[REP_SERVERS_MAX];
    struct rd_download download;
    struct rd_archive_server server;
    struct rd_round round;
    struct rd_suspects suspects; /* for the next round */
    bool checks_completeness;    /* likewise */
    struct rd_completeness completeness;
    uv_thread_t thread;
    bool running, behind;
    bool hurries;               /* the next round begins at once */
    uint64_t began_at, next_at; /* of rounds */
    uint64_t rested_at;         /* from when on new commits are a reason for a round */
    uint64_t committed;         /* when the latest one began */
    uint64_t offered_until, roster_version, received;
};

static struct peer *own(struct rd_archives *a) {
    return &a->peers[a->members->book.self];
}

/* ---- what is known about the nodes ---- */

static bool is_replaced(const struct rd_members *m, const char *name) {
    for (const struct rd_record *r = m->roster.records; r < m->roster.records + m->roster.count; r++)
        if (rd_record_is_member(r) && strcmp(r->replaces, name) == 0)
            return true;
    return false;
}

static bool has_status(const struct rd_archives *a, size_t i) {
    return i == a->members->book.self || a->peers[i].raft_id == a->members->peers[i].raft_id;
}

static enum es_census_state state_of(const struct rd_archives *a, size_t i) {
    const struct rd_members *m = a->members;
    const struct peer *p = &a->peers[i];
    if (!rd_peer_responds(m, i) || (has_status(a, i) && (p->status.flags & RD_ARCHIVES_FAILING)))
        return ES_CENSUS_SILENT;
    if (!has_status(a, i) || !(p->status.flags & RD_ARCHIVES_LISTED) || p->status.digest != p->list.digest)
        return ES_CENSUS_AWAITED;
    return ES_CENSUS_LISTED;
}

/* Returns whether the node has a list to go by, even if it is about to change. */
static bool lists(const struct rd_archives *a, size_t i) {
    return state_of(a, i) >= ES_CENSUS_AWAITED && has_status(a, i) && (a->peers[i].status.flags & RD_ARCHIVES_LISTED);
}

static struct es_census_node describe(const struct rd_archives *a, size_t i) {
    const char *name = a->members->book.nodes[i].name;
    const struct rep_server *s = rd_member_named(a->members, name);
    struct es_census_node n = {.votes = s && s->role == REP_VOTER,
                               .leaves = is_replaced(a->members, name),
                               .state = state_of(a, i),
                               .answered = a->peers[i].status.answered};
    snprintf(n.name, sizeof n.name, "%s", name);
    return n;
}

/* ---- telling the peers ---- */

static void send_statuses(struct rd_archives *a) {
    const struct rd_members *m = a->members;
    const uint64_t now = es_monotonic_ms();
    struct rd_archive_status status = own(a)->status;
    struct es_buffer message = {0};
    if (now < a->offered_until)
        status.flags |= RD_ARCHIVES_OFFERED;
    for (size_t i = 0; i < m->book.count; i++) {
        struct peer *p = &a->peers[i];
        if (i == m->book.self || !rd_net_is_up(m->net, i) || !rd_is_trusted(m, i)) {
            p->sent = 0;
            continue;
        }
        status.answered = p->answered;
        rd_archive_status_encode(&status, &message);
        const uint64_t hash = fmt_checksum(message.at, message.len);
        if (message.failed || (hash == p->sent && now - p->sent_at < STATUS_MS) ||
            !rd_net_send_bytes(m->net, i, message.at, message.len))
            continue;
        p->sent = hash;
        p->sent_at = now;
    }
    es_buffer_release(&message);
}

/* ---- the result of a round ---- */

static void copy_list(struct rd_key_list *to, const struct rd_key_list *from) {
    assert((from->digest == 0) == (from->keys.len == 0)); /* we compute the digests, also of the peers' lists */
    if (to->digest == from->digest)
        return;
    es_buffer_clear(&to->keys);
    to->digest = es_buffer_add_text(&to->keys, es_buffer_text(&from->keys)) == 0 ? from->digest : 0;
}

static void set_trouble(const struct rd_round *r, char out[RD_ARCHIVE_TROUBLE_SIZE]) {
    const struct esdb_error *why = r->failure.code ? &r->failure : &r->untended;
    out[0] = '\0';
    for (size_t i = 0; !out[0] && i < r->count; i++)
        memcpy(out, r->peers[i].trouble, RD_ARCHIVE_TROUBLE_SIZE);
    if (why->code != 0)
        snprintf(out, RD_ARCHIVE_TROUBLE_SIZE, "cannot maintain its archives: %.200s", why->text);
    for (; *out; out++)
        if ((unsigned char)*out < ' ')
            *out = ' ';
}

/* An only copy keeps the cluster from being healthy only while another node can end that by itself. */
static void report_risk(struct rd_archives *a) {
    const struct es_archive_risk *risk = &a->round.risk;
    size_t others = 0, copiers = 0;
    for (size_t i = 0; i < a->round.count; i++) {
        const struct rd_round_peer *p = &a->round.peers[i];
        others += i != a->round.self && p->is_member;
        copiers += p->is_member && p->is_source && !p->node.leaves;
    }
    if (risk->kind == ES_RISK_NONE || others == 0)
        rd_finding_clear(a->host, "only_archive");
    else
        rd_finding_set(a->host, "only_archive", risk->has_only_copy && copiers > 0 ? RD_DEGRADED : RD_NOTICE,
                       risk->advice, "%s", risk->text);
}

static void report(struct rd_archives *a) {
    const struct rd_round *r = &a->round;
    struct esdb_span span = {.op = "archives", .store = a->host->store, .name = fmt_text(a->host->config->node)};
    if (r->copied > 0)
        rd_say(a->host, "archives copied from other nodes: %" PRIu64, r->copied);
    if (r->changed > 0)
        rd_say(a->host, "archives rewritten or deleted as the log demands: %" PRIu64, r->changed);
    if (r->copied > 0 || r->changed > 0)
        esdb_telemetry_note(&span, ESDB_FIELDS(ES_COUNT("copied", r->copied), ES_COUNT("changed", r->changed)));
    if (own(a)->status.trouble[0] && (r->has_archives || r->files.len > 0))
        rd_finding_set(a->host, "archives_stuck", RD_NOTICE, "remove the cause; NODE keeps trying", "%s",
                       own(a)->status.trouble);
    else
        rd_finding_clear(a->host, "archives_stuck");
    if (r->damage.code != 0)
        rd_finding_set(a->host, "damaged_archive", RD_NOTICE,
                       "NODE replaces it if another node has a copy; otherwise restore the file, or give it up with "
                       "esdb-archive delete",
                       "has a damaged archive, %.200s", r->damage.text);
    else
        rd_finding_clear(a->host, "damaged_archive");
    report_risk(a);
}

static void end_round(struct rd_archives *a) {
    assert(a->running);
    const struct rd_round *r = &a->round;
    struct rd_archive_status *status = &own(a)->status;
    const uint64_t now = es_monotonic_ms(), rest = (now - a->began_at) * REST_FACTOR;
    const uint64_t usual = r->has_archives ? ROUND_MS : IDLE_MS;
    uv_thread_join(&a->thread);
    a->running = false;
    a->hurries |= r->has_more;
    a->rested_at = r->has_archives ? now + EAGER_MS + 10 * rest : UINT64_MAX;
    a->next_at = now + (rest < usual ? usual : rest < 12 * IDLE_MS ? rest : 12 * IDLE_MS);
    for (size_t i = 0; i < r->count; i++) {
        copy_list(&a->peers[i].list, &r->peers[i].list);
        a->peers[i].answered = a->peers[i].answering;
        if (r->peers[i].is_asked_about)
            a->peers[i].verdict = r->peers[i].verdict;
    }
    if (r->checks_completeness)
        a->completeness = r->completeness;
    status->digest = own(a)->list.digest;
    status->answered = own(a)->answered;
    status->flags = r->failure.code != 0 ? RD_ARCHIVES_FAILING : RD_ARCHIVES_LISTED;
    status->flags |= r->risk.has_only_copy ? RD_ARCHIVES_ONLY_COPY : 0;
    set_trouble(r, status->trouble);
    report(a);
}

/* ---- rounds ---- */

static void run_round(void *round) {
    struct rd_round *r = round;
    rd_round_run(r);
    rd_download_end_round(r->download);
}

static void begin_round(struct rd_archives *a) {
    assert(!a->running); /* otherwise a->round belongs to the thread */
    const struct rd_members *m = a->members;
    struct rd_round *r = &a->round;
    r->count = m->book.count;
    r->self = m->book.self;
    r->suspects = a->suspects;
    a->suspects.count = 0;
    r->checks_completeness = a->checks_completeness;
    a->checks_completeness = false;
    r->may_copy = !a->behind && !rd_was_removed(m) && !rd_others_must_wait(m);
    for (size_t i = 0; i < r->count; i++) {
        struct peer *p = &a->peers[i];
        struct rd_round_peer *to = &r->peers[i];
        const bool offers = p->status.flags & RD_ARCHIVES_OFFERED;
        if ((offers && !to->offers) || p->answering != p->status.request || own(a)->answered != own(a)->status.request)
            to->retry_at = 0; /* someone is waiting */
        to->node = describe(a, i);
        to->is_member = !rd_is_removed(m, to->node.name);
        to->is_source = i != r->self && lists(a, i);
        to->offers = offers;
        to->announced = p->status.digest;
        to->is_asked_about = p->is_asked_about;
        p->is_asked_about = false;
        p->answering = p->status.request;
    }
    r->request = r->peers[r->self].node.answered = own(a)->status.request;
    r->peers[r->self].node.state = ES_CENSUS_LISTED;
    a->hurries = false;
    a->committed = rep_committed(a->host->driver);
    a->began_at = es_monotonic_ms();
    a->next_at = a->began_at + ROUND_MS;
    a->running = uv_thread_create(&a->thread, run_round, r) == 0;
}

/* Called after anything that may let the work go on. */
static void go_on(struct rd_archives *a) {
    if (rd_download_serve(&a->download, a->members))
        end_round(a);
    if (!a->running && (a->hurries || es_monotonic_ms() >= a->next_at))
        begin_round(a);
    send_statuses(a);
    for (size_t i = 0; i < a->members->book.count; i++)
        a->members->has_only_archive[i] =
            state_of(a, i) >= ES_CENSUS_AWAITED && (!lists(a, i) || (a->peers[i].status.flags & RD_ARCHIVES_ONLY_COPY));
}

static void woken(uv_async_t *async) {
    struct rd_archives *a = async->data;
    if (!a->host->stopping)
        go_on(a);
}

void rd_archives_tick(struct rd_archives *a, bool behind) {
    a->hurries |= (a->behind && !behind) || a->roster_version != a->members->roster.version;
    a->hurries |= !a->running && rep_committed(a->host->driver) != a->committed && es_monotonic_ms() >= a->rested_at;
    a->behind = behind;
    a->roster_version = a->members->roster.version;
    go_on(a);
}

/* ---- peers ---- */

static void take_status(struct rd_archives *a, size_t from, const struct rd_archive_status *status) {
    struct peer *p = &a->peers[from];
    a->hurries |= !has_status(a, from) || status->digest != p->status.digest || status->request != p->status.request ||
                  status->flags != p->status.flags;
    p->status = *status;
    p->raft_id = a->members->peers[from].raft_id;
    go_on(a);
}

const char *rd_archives_take(struct rd_archives *a, const struct rd_message *in) {
    struct rd_archive_status status;
    struct rd_ask_archive request;
    struct rd_archive_chunk chunk;
    const char *why = NULL;
    if (in->type == RD_ARCHIVE_STATUS && !(why = rd_archive_status_decode(in->bytes, in->len, &status)))
        take_status(a, in->peer, &status);
    if (in->type == RD_ASK_ARCHIVE && !(why = rd_ask_archive_decode(in->bytes, in->len, &request)))
        rd_archive_server_add(&a->server, in->peer, &request, &own(a)->list);
    if (in->type == RD_ARCHIVE_CHUNK && !(why = rd_archive_chunk_decode(in->bytes, in->len, &chunk))) {
        a->received += chunk.bytes.len;
        rd_download_take(&a->download, in->peer, &chunk);
    }
    return why;
}

/* ---- tools ----
 *
 *   archives                    which node has which archives: libcore/archive/archive_cluster.h
 *   archives refresh            the same; all nodes list theirs anew, and the answer has the number of that request
 *   archives offer              the same; for a moment, peers also copy archives whose events are still in the log
 *   archives complete REQUEST   "yes" if the voters and this node have all archives, or else a line that says why not.
 *                               ESDB_EUNAVAILABLE: ask again
 *   archives examine HASH       the archive whose key has that hash may be damaged; the answer is empty
 *   archives risk REQUEST NODE  a line "VERDICT FRESH", and unless that is "safe" the problem and the advice, a line each.
 *                               "copying": it ends by itself; "unsafe". ESDB_EUNAVAILABLE: ask again */

bool rd_archives_is_question(const char *question) {
    return strcmp(question, "archives") == 0 || strcmp(question, "archives refresh") == 0 ||
           strcmp(question, "archives offer") == 0 || fmt_begins(question, RISK_QUESTION) ||
           fmt_begins(question, COMPLETE_QUESTION) || fmt_begins(question, ES_ASK_EXAMINE_ARCHIVE);
}

static int answer_lists(struct rd_archives *a, struct es_buffer *out) {
    const struct rd_members *m = a->members;
    es_buffer_printf(out, "%s %" PRIu64 " %" PRIu64 "\n", m->config->node, own(a)->status.request,
                     a->received + a->server.bytes);
    for (size_t i = 0; i < m->book.count; i++) {
        const struct es_census_node n = describe(a, i);
        if (rd_is_removed(m, n.name))
            continue;
        es_buffer_printf(out, "%s %d %d %u %" PRIu64 " %s\n", n.name, n.votes, n.leaves, n.state, n.answered,
                         rd_peer_responds(m, i) && has_status(a, i) ? a->peers[i].status.trouble : "");
        if (lists(a, i))
            es_buffer_add_text(out, es_buffer_text(&a->peers[i].list.keys));
    }
    return es_buffer_check(out);
}

static const char *verdict_word(const struct es_archive_risk *risk) {
    if (risk->kind == ES_RISK_NOT_COPIED)
        return "copying";
    return risk->kind == ES_RISK_NONE ? "safe" : "unsafe";
}

static int answer_risk(struct rd_archives *a, const char *arguments, struct es_buffer *out) {
    char *name;
    const uint64_t request = strtoull(arguments, &name, 10);
    const size_t i = rd_book_find(&a->members->book, name + (*name == ' '));
    if (i == a->members->book.count) /* the request to remove it will be refused, or it never had an address */
        return es_buffer_add_string(out, "safe 1\n");
    const struct rd_verdict *v = &a->peers[i].verdict;
    const bool is_known = v->request != 0 && v->request >= request;
    if (!is_known || !v->is_fresh || v->risk.kind != ES_RISK_NONE)
        a->peers[i].is_asked_about = a->hurries = true;
    go_on(a);
    if (!is_known || v->failure.code != 0) {
        es_buffer_add_string(out, is_known ? v->failure.text : "this node has not listed its archives yet");
        return ESDB_EUNAVAILABLE;
    }
    es_buffer_printf(out, "%s %d\n", verdict_word(&v->risk), v->is_fresh);
    if (v->risk.kind != ES_RISK_NONE)
        es_buffer_printf(out, "%s\n%s\n", v->risk.text, v->risk.advice);
    return es_buffer_check(out);
}

static int answer_complete(struct rd_archives *a, uint64_t request, struct es_buffer *out) {
    const struct rd_completeness *c = &a->completeness;
    const bool is_known = c->request != 0 && c->request >= request;
    if (is_known && c->why.code == 0)
        return es_buffer_add_string(out, "yes");
    a->checks_completeness = a->hurries = true;
    if (is_known) {
        const char *trouble = c->node < REP_SERVERS_MAX ? a->peers[c->node].status.trouble : "";
        es_buffer_printf(out, "%s%s%s", c->why.text, trouble[0] ? "; it " : "", trouble);
    } else {
        es_buffer_add_string(out, "this node has not listed its archives yet");
    }
    go_on(a);
    return is_known ? es_buffer_check(out) : ESDB_EUNAVAILABLE;
}

static int add_suspect(struct rd_archives *a, const char *hash) {
    if (a->suspects.count < RD_SUSPECTS_MAX)
        a->suspects.hashes[a->suspects.count++] = strtoull(hash, NULL, 16);
    a->hurries = true; /* the next tick begins a round */
    return 0;
}

int rd_archives_answer(struct rd_archives *a, const char *question, struct es_buffer *out) {
    if (fmt_begins(question, COMPLETE_QUESTION))
        return answer_complete(a, strtoull(question + FMT_LEN(COMPLETE_QUESTION), NULL, 10), out);
    if (fmt_begins(question, ES_ASK_EXAMINE_ARCHIVE))
        return add_suspect(a, question + FMT_LEN(ES_ASK_EXAMINE_ARCHIVE));
    if (fmt_begins(question, RISK_QUESTION))
        return answer_risk(a, question + FMT_LEN(RISK_QUESTION), out);
    if (strcmp(question, "archives refresh") == 0) {
        own(a)->status.request = own(a)->status.request ? own(a)->status.request + 1 : es_clock_us();
        a->hurries = true;
    } else if (strcmp(question, "archives offer") == 0) {
        a->offered_until = es_monotonic_ms() + OFFER_MS;
        a->hurries = true;
    }
    go_on(a);
    return answer_lists(a, out);
}

/* ---- opening and closing ---- */

int rd_archives_open(struct rd_members *m, struct rd_archives **out) {
    struct rd_archives *a = calloc(1, sizeof *a);
    if (!a || rd_download_init(&a->download, &m->host->loop, woken, a) < 0) {
        free(a);
        return -ENOMEM;
    }
    a->host = m->host;
    a->members = m;
    a->behind = true;
    a->round.store = m->host->store;
    a->round.download = &a->download;
    rd_archive_server_init(&a->server, m);
    *out = a;
    return 0;
}

void rd_archives_close(struct rd_archives *a) {
    if (!a)
        return;
    rd_download_close(&a->download);
    uv_close((uv_handle_t *)&a->server.later, NULL);
}

void rd_archives_free(struct rd_archives *a) {
    if (!a)
        return;
    if (a->running)
        uv_thread_join(&a->thread);
    for (size_t i = 0; i < REP_SERVERS_MAX; i++)
        es_buffer_release(&a->peers[i].list.keys);
    es_buffer_release(&a->server.message);
    rd_round_release(&a->round);
    rd_download_release(&a->download);
    free(a);
}
