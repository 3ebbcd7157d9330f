#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/append/remote_healing.h"
#include "libcore/files/damage_report.h"
#include "libcore/observe/spans.h"
#include "replicate/fetch/healer_internal.h"

#define SUSPECTS_MAX 4096u      /* the scrub finds the others */
#define ANSWERS_MAX (32u << 20) /* bytes that wait for the thread, whatever a peer sends */
#define BLOCKED_MS 1000u        /* for which appends may wait for healing before the leader hands over */
#define UNBLOCKED_MS 300u       /* a waiting append is tried more often than this */
#define HAND_OVER_MS 60000u     /* between two attempts: the successor may have the same damage */

#define FINDING "damaged_segment"

struct waiting {
    struct rd_client *client;
    uint64_t repair, healed_before;
};

static _Atomic(struct rd_healer *) the_healer;

/* ---- from any thread ---- */

void rd_healer_wait(struct rd_healer *h, uint64_t until_ms) {
    uint64_t now = es_monotonic_ms();
    if (until_ms > now)
        (void)uv_cond_timedwait(&h->wake_thread, &h->mutex, (until_ms - now) * 1000000);
}

void rd_healer_examine(uint64_t segment) {
    struct rd_healer *h = the_healer;
    unsigned char name[sizeof segment];
    if (!h)
        return;
    struct es_buffer *suspects = &h->shared.suspects;
    fmt_put64(name, segment);
    uv_mutex_lock(&h->mutex);
    size_t at = 0;
    while (at < suspects->len && fmt_get64(suspects->at + at) != segment)
        at += sizeof name;
    if (at == suspects->len && at < SUSPECTS_MAX * sizeof name)
        es_buffer_add(suspects, name, sizeof name);
    uv_cond_signal(&h->wake_thread);
    uv_mutex_unlock(&h->mutex);
}

static void take_damage(const esdb *db, uint64_t segment) {
    const struct rd_healer *h = the_healer;
    if (h && db != h->db) /* what the thread finds with that handle, it knows */
        rd_healer_examine(segment);
}

/* ---- reporting ---- */

static void report_news(struct rd_healer *h, const struct rd_heal_news *n) {
    static const struct {
        const char *word, *before, *after;
    } forms[] = {
        [RD_HEAL_DAMAGED] = {"damaged", "found damage in ", ", which will be fetched from a peer: "},
        [RD_HEAL_FAILED] = {"failed", "cannot heal ", " yet: "},
        [RD_HEAL_HEALED] = {"healed", "healed ", " "},
        [RD_HEAL_INTACT] = {"intact", "", " "},
    };
    struct esdb_span span = {.op = "heal", .store = h->host->store, .name = fmt_text(h->host->config->node)};
    char file[ES_NAME_SIZE];
    es_segment_path(n->segment, ES_NAME_LOG, file);
    rd_say(h->host, "%s%s%s%s", forms[n->state].before, file, forms[n->state].after, n->text);
    esdb_telemetry_note(&span, ESDB_FIELDS(ES_WORD("state", forms[n->state].word), ES_COUNT("segment", n->segment)));
    h->must_reopen |= n->state == RD_HEAL_HEALED || n->state == RD_HEAL_INTACT;
}

/* Completes "NODE has ...". */
static void describe_damage(const struct rd_heal_shared *s, struct es_buffer *out) {
    char file[ES_NAME_SIZE];
    es_segment_path(s->newest, ES_NAME_LOG, file);
    if (s->damaged == 1)
        es_buffer_printf(out, "a damaged segment, %s", file);
    else
        es_buffer_printf(out, "%zu damaged segments, the newest %s", s->damaged, file);
    if (s->obstacle[0])
        es_buffer_printf(out, ", which cannot be healed yet: %s", s->obstacle);
    else
        es_buffer_printf(out, ", which is being healed");
}

static void report_state(struct rd_healer *h, const struct rd_heal_shared *s) {
    struct es_buffer text = {0};
    h->host->healing.is_hopeful = s->damaged > 0 && !s->obstacle[0];
    if (s->damaged == 0) {
        rd_finding_clear(h->host, FINDING);
        return;
    }
    describe_damage(s, &text);
    if (es_buffer_check(&text) == 0)
        rd_finding_set(h->host, FINDING, RD_DEGRADED,
                       "keep NODE running, and start any node that is down. Then run esdb-verify --repair on NODE. "
                       "If no node has the segment intact, do not overwrite or delete it: follow \"Damage on every "
                       "node\" in esdb-raftd(8)",
                       "has %.*s", (int)text.len, text.chars);
    es_buffer_release(&text);
}

/* ---- clients ---- */

static void answer_repair(const struct rd_healer *h, const struct waiting *w, const struct rd_heal_shared *s) {
    struct es_buffer text = {0};
    unsigned long long healed = s->healed - w->healed_before;
    int code = s->damaged > 0 ? ESDB_ECORRUPT : s->repair_code;
    if (code < 0)
        es_buffer_printf(&text, "%s: ", h->host->store);
    if (healed > 0 || code < 0)
        es_buffer_printf(&text, "healed %llu segment%s from peers", healed, healed == 1 ? "" : "s");
    else
        es_buffer_printf(&text, "no sealed segment needs healing");
    if (s->damaged > 0) {
        es_buffer_printf(&text, ", but still has ");
        describe_damage(s, &text);
    } else if (code < 0) {
        es_buffer_printf(&text, ", but could not examine all segments: %s", esdb_strerror(code));
    }
    rd_client_reply(w->client, code, &text);
}

static size_t waiting_count(const struct rd_healer *h) {
    return h->waiting.len / sizeof(struct waiting);
}

static struct waiting *waiting_at(const struct rd_healer *h, size_t i) {
    return (struct waiting *)(void *)h->waiting.at + i;
}

static struct waiting take_waiting(struct rd_healer *h, size_t i) {
    struct waiting w = *waiting_at(h, i);
    *waiting_at(h, i) = *waiting_at(h, waiting_count(h) - 1);
    h->waiting.len -= sizeof w;
    return w;
}

static void answer_repairs(struct rd_healer *h, const struct rd_heal_shared *s) {
    for (size_t i = 0; i < waiting_count(h);) {
        if (waiting_at(h, i)->repair > s->repairs_done) {
            i++;
            continue;
        }
        const struct waiting w = take_waiting(h, i);
        answer_repair(h, &w, s);
    }
}

bool rd_healer_is_question(const char *question) {
    return strcmp(question, ES_ASK_HEAL) == 0 || fmt_begins(question, ES_ASK_EXAMINE);
}

void rd_healer_ask(struct rd_healer *h, struct rd_client *client, const char *question) {
    struct waiting w = {.client = client};
    uint64_t segment;
    if (fmt_begins(question, ES_ASK_EXAMINE)) {
        bool is_valid = es_index_parse(question + strlen(ES_ASK_EXAMINE), &segment) && segment < UINT64_MAX;
        if (is_valid)
            rd_healer_examine(segment);
        rd_client_text(client, is_valid ? 0 : ESDB_EUSAGE, is_valid ? "" : "not the name of a segment");
        return;
    }
    if (es_buffer_reserve(&h->waiting, sizeof w) < 0) {
        rd_client_text(client, ESDB_EUNAVAILABLE, "out of memory");
        return;
    }
    uv_mutex_lock(&h->mutex);
    w.repair = ++h->shared.repairs_asked;
    w.healed_before = h->shared.healed;
    uv_cond_signal(&h->wake_thread);
    uv_mutex_unlock(&h->mutex);
    es_buffer_add(&h->waiting, &w, sizeof w);
}

void rd_healer_forget(struct rd_healer *h, struct rd_client *client) {
    for (size_t i = waiting_count(h); i-- > 0;)
        if (waiting_at(h, i)->client == client)
            take_waiting(h, i);
}

void rd_healer_put_metrics(struct rd_healer *h, struct es_metrics *m) {
    uv_mutex_lock(&h->mutex);
    uint64_t damaged = h->shared.damaged, healed = h->shared.healed;
    uv_mutex_unlock(&h->mutex);
    es_metrics_put(m, "raft_damaged_segments", "Sealed segments that are damaged, and not healed yet.", damaged);
    es_metrics_put(m, "raft_healed_segments_total", "Segments replaced with a peer's copy.", healed);
}

/* ---- peers ---- */

bool rd_healer_is_message(const struct rd_message *in) {
    return (in->type == RD_MANIFEST || in->type == RD_CHUNK) && in->number & RD_HEAL_NUMBER;
}

const char *rd_healer_take(struct rd_healer *h, const struct rd_message *in) {
    struct rd_heal_shared *s = &h->shared;
    struct rd_manifest m;
    struct rd_chunk c;
    const char *why =
        in->type == RD_CHUNK ? rd_chunk_decode(in->bytes, in->len, &c) : rd_manifest_decode(in->bytes, in->len, &m);
    uv_mutex_lock(&h->mutex);
    if (!why && in->number == s->number && in->peer == s->peer && s->answers.len < ANSWERS_MAX) {
        es_buffer_add(&s->answers, in->bytes, in->len);
        uv_cond_signal(&h->wake_thread);
    }
    uv_mutex_unlock(&h->mutex);
    return why;
}

static void add_source(const struct rd_members *m, size_t peer, struct rd_heal_sources *out) {
    if (peer >= m->book.count || peer == m->book.self || !rd_net_is_up(m->net, peer) || m->peers[peer].raft_id == 0 ||
        !rd_is_trusted(m, peer))
        return;
    out->at[out->count].peer = peer;
    memcpy(out->at[out->count++].name, m->book.nodes[peer].name, RD_NAME_MAX + 1);
}

static unsigned source_bits(const struct rd_heal_sources *sources) {
    unsigned bits = 0;
    for (size_t i = 0; i < sources->count; i++)
        bits |= 1u << sources->at[i].peer;
    return bits;
}

/* The leader comes last, because load on it delays appends. */
static void update_sources(struct rd_healer *h) {
    const struct rd_members *m = h->members;
    struct rd_heal_sources now = {0};
    size_t leader = rd_member_peer(m, h->host->leader);
    for (size_t i = 0; i < m->book.count; i++)
        if (i != leader)
            add_source(m, i, &now);
    add_source(m, leader, &now);
    uv_mutex_lock(&h->mutex);
    unsigned before = source_bits(&h->shared.sources);
    h->shared.sources = now;
    h->shared.has_new_source |= (source_bits(&now) & ~before) != 0;
    if (source_bits(&now) != before)
        uv_cond_signal(&h->wake_thread);
    uv_mutex_unlock(&h->mutex);
}

/* ---- the event loop ---- */

static void reopen(struct rd_healer *h) {
    if (h->must_reopen)
        h->must_reopen = !rd_log_close_healed(h->host->log, h->host->sealing);
}

static void woken(uv_async_t *async) {
    struct rd_healer *h = async->data;
    uv_mutex_lock(&h->mutex);
    struct rd_heal_shared s = h->shared;
    h->shared.requests = h->shared.news = (struct es_buffer){0};
    uv_mutex_unlock(&h->mutex);
    const struct rd_heal_request *r = (const void *)s.requests.at;
    const struct rd_heal_news *n = (const void *)s.news.at;
    for (size_t i = 0; i < s.requests.len / sizeof *r; i++)
        rd_net_send_bytes(h->members->net, r[i].peer, r[i].bytes, sizeof r[i].bytes);
    for (size_t i = 0; i < s.news.len / sizeof *n; i++)
        report_news(h, &n[i]);
    es_buffer_release(&s.requests);
    es_buffer_release(&s.news);
    reopen(h);
    report_state(h, &s);
    answer_repairs(h, &s);
}

/* Appends that need a damaged segment wait for it. If that takes long, another node serves them sooner. */
static void help_appends(struct rd_healer *h) {
    uint64_t now = es_monotonic_ms(), blocked_at = h->host->healing.blocked_at;
    if (!h->host->leads || blocked_at == 0 || now - blocked_at > UNBLOCKED_MS) {
        h->blocked_since = 0;
        return;
    }
    h->must_reopen = true; /* compaction, or a person, may have replaced the file */
    if (h->blocked_since == 0)
        h->blocked_since = now;
    if (now - h->blocked_since < BLOCKED_MS || (h->handed_over_at != 0 && now - h->handed_over_at < HAND_OVER_MS))
        return;
    if (rd_hand_over(h->members, "appends wait for a damaged segment", NULL, NULL))
        h->handed_over_at = now;
}

void rd_healer_tick(struct rd_healer *h) {
    update_sources(h);
    reopen(h);
    help_appends(h);
}

/* ---- beginning and end ---- */

int rd_healer_open(struct rd_members *m, struct rd_healer **out) {
    struct rd_healer *h = calloc(1, sizeof *h);
    int rc = h ? uv_mutex_init(&h->mutex) : -ENOMEM;
    if (rc < 0)
        goto err_allocated;
    rc = uv_cond_init(&h->wake_thread);
    if (rc < 0)
        goto err_mutex;
    rc = uv_async_init(&m->host->loop, &h->wake_loop, woken);
    if (rc < 0)
        goto err_cond;
    h->host = m->host;
    h->members = m;
    h->wake_loop.data = h;
    the_healer = *out = h;
    es_send_damage_to(take_damage);
    return 0;
err_cond:
    uv_cond_destroy(&h->wake_thread);
err_mutex:
    uv_mutex_destroy(&h->mutex);
err_allocated:
    free(h);
    return es_fail(m->host->err, rc, "the healer");
}

int rd_healer_start(struct rd_healer *h) {
    esdb *db;
    int rc = esdb_open(h->host->store, ESDB_READ, &db, h->host->err);
    if (rc < 0)
        return rc;
    h->db = db;
    rc = uv_thread_create(&h->thread, rd_heal_thread, h);
    h->runs = rc == 0;
    return rc < 0 ? es_fail(h->host->err, rc, "cannot start the thread that heals") : 0;
}

void rd_healer_close(struct rd_healer *h) {
    if (!h)
        return;
    uv_mutex_lock(&h->mutex);
    h->shared.stopping = true;
    uv_cond_signal(&h->wake_thread);
    uv_mutex_unlock(&h->mutex);
    uv_close((uv_handle_t *)&h->wake_loop, NULL);
}

void rd_healer_free(struct rd_healer *h) {
    if (!h)
        return;
    if (h->runs)
        uv_thread_join(&h->thread);
    the_healer = NULL;
    esdb_close(h->db);
    es_buffer_release(&h->shared.suspects);
    es_buffer_release(&h->shared.answers);
    es_buffer_release(&h->shared.requests);
    es_buffer_release(&h->shared.news);
    es_buffer_release(&h->waiting);
    uv_cond_destroy(&h->wake_thread);
    uv_mutex_destroy(&h->mutex);
    free(h);
}
