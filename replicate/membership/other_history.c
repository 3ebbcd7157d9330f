/* other_history.c: notices that this node has begun a second history, or is about to, while the first one runs.
 *
 * A node that lost its disk has forgotten its peers, but they keep calling it. So the node that bootstraps a history
 * also listens to callers that it does not know, if they prove that they know its key and the store's id. It trusts them
 * with nothing: it reads the address book and the introduction with which every connection begins, and hangs up.
 *
 *   before --bootstrap   a caller that has a store, and has not removed this node, is a reason to refuse
 *   afterwards           a caller whose book has this node's key as a member's, in another incarnation, is a split
 *                        brain. This node introduces itself to it, so that the other side reports that too. As long
 *                        as it is the only voter, it writes nothing */
#include <stdio.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/base/node_advice.h"
#include "replicate/membership/members.h"
#include "replicate/net/call.h"

#define FINDING "other_history"
#define MEMBER_MS 5000u    /* after its latest call; it calls at least once a second */
#define STRANGER_MS 60000u /* until any other unknown caller is listened to again */
#define TELL_MS 1000u

/* ---- callers ---- */

static struct rd_outsider *find(struct rd_other_history *o, const unsigned char key[RD_KEY_SIZE]) {
    for (struct rd_outsider *c = o->callers; c < o->callers + REP_SERVERS_MAX; c++)
        if (es_monotonic_ms() < c->until && memcmp(c->key, key, RD_KEY_SIZE) == 0)
            return c;
    return NULL;
}

/* Returns the caller's entry, or a new one in place of the one that ends first. */
static struct rd_outsider *enter(struct rd_other_history *o, const unsigned char key[RD_KEY_SIZE]) {
    struct rd_outsider *first = o->callers, *found = find(o, key);
    if (found)
        return found;
    for (struct rd_outsider *c = o->callers; c < o->callers + REP_SERVERS_MAX; c++)
        if (c->until < first->until)
            first = c;
    *first = (struct rd_outsider){.until = es_monotonic_ms() + STRANGER_MS};
    memcpy(first->key, key, RD_KEY_SIZE);
    return first;
}

/* Returns a member of the other history that is calling; NULL: none. */
static const struct rd_outsider *calling_member(const struct rd_other_history *o) {
    uint64_t now = es_monotonic_ms();
    for (const struct rd_outsider *c = o->callers; c < o->callers + REP_SERVERS_MAX; c++)
        if (c->name[0] && now < c->until)
            return c;
    return NULL;
}

bool rd_is_founder(const struct rd_members *m) {
    const struct rep_server *s;
    return m->host->driver && !m->roster.supersedes && rep_members(m->host->driver, &s) > 0 &&
           s[0].id == m->host->raft_id;
}

bool rd_other_history_hears(struct rd_members *m, const unsigned char key[RD_KEY_SIZE]) {
    const struct rd_outsider *c = find(&m->other, key);
    return m->other.bootstrap_at != 0 || (rd_is_founder(m) && (!c || c->name[0]));
}

static const struct rd_record *record_with_key(const struct rd_roster *r, const unsigned char key[RD_KEY_SIZE]) {
    for (const struct rd_record *record = r->records; record < r->records + r->count; record++)
        if (record->has_key && memcmp(record->public_key, key, RD_KEY_SIZE) == 0)
            return record;
    return NULL;
}

void rd_other_history_note(struct rd_members *m, const unsigned char key[RD_KEY_SIZE], const char *host,
                           const struct rd_roster *theirs) {
    const struct rd_record *caller = record_with_key(theirs, key);
    if (m->other.bootstrap_at == 0 && (!rd_is_founder(m) || theirs->incarnation == m->roster.incarnation))
        return;
    if (!caller || !rd_record_is_member(record_with_key(theirs, m->host->options->self->public_key)))
        return;
    struct rd_outsider *c = enter(&m->other, key);
    memcpy(c->name, caller->name, sizeof c->name);
    c->until = es_monotonic_ms() + MEMBER_MS;
    c->address.port = caller->address.port; /* but not the host: a stranger must not direct this node elsewhere */
    snprintf(c->address.host, sizeof c->address.host, "%s", host);
    m->other.any = true;
    c->must_be_told = rd_book_find_key(&m->book, key) == m->book.count;
}

/* ---- before the bootstrap ---- */

int rd_refuse_bootstrap(struct rd_members *m, const char *member) {
    char command[RD_COMMAND_SIZE], how[RD_COMMAND_SIZE + 2 * RD_NAME_MAX + 64];
    rd_own_command(m->host, command);
    if (m->config->join_secret_file[0])
        snprintf(how, sizeof how, "run %s", command);
    else
        snprintf(how, sizeof how, "run esdb-cluster invite %s on a member, and %s --join FILE here", m->config->node,
                 command);
    return es_fail(m->host->err, ESDB_EUSAGE,
                   "%s: not bootstrapped, because its cluster is still running on %s. To return to it, %s%s. To "
                   "start anew, stop all its nodes first, or use a new key%s",
                   m->host->store, member, m->other.has_store ? "move this store away, " : "", how,
                   m->config->join_secret_file[0] ? " and secret" : "");
}

bool rd_other_history_take(struct rd_members *m, const unsigned char key[RD_KEY_SIZE], const char *host,
                           const struct rd_message *in) {
    const struct esdb_text text = {(const char *)in->bytes + REP_MESSAGE_HEAD, in->len - REP_MESSAGE_HEAD};
    const struct rd_outsider *c = enter(&m->other, key);
    char room[RD_ROSTER_TEXT_MAX];
    struct rd_roster theirs;
    if (in->type == RD_BOOK && rd_roster_parse(rd_json_object(text, room), &theirs))
        rd_other_history_note(m, key, host, &theirs);
    else if (m->other.bootstrap_at != 0 && rd_introduces_cluster(in))
        rd_stop(m->host, rd_refuse_bootstrap(m, c->name[0] ? c->name : host));
    return c->name[0] != '\0';
}

/* ---- afterwards ---- */

bool rd_other_history_forbids(const struct rd_members *m, struct rd_diagnosis *out) {
    const struct rep_server *s;
    const struct rd_outsider *c = m->other.any ? calling_member(&m->other) : NULL;
    size_t count = c ? rep_members(m->host->driver, &s) : 0;
    if (count == 0 || rep_voters(s, count) > 1)
        return false;
    return rd_diagnose(
        out, "this node was bootstrapped, but its earlier cluster is still running on %s; " ES_SPLIT_PROCEDURE,
        c->name);
}

static void tell_work(uv_work_t *work) {
    const struct rd_members *m = work->data;
    const struct rd_other_history *o = &m->other;
    rd_send_once(m->host->options->self, m->host->options->config->store_id, o->told.key, &o->told.address,
                 (struct rep_bytes){o->introduction, sizeof o->introduction}, TELL_MS);
}

static void tell_done(uv_work_t *work, int status) {
    struct rd_members *m = work->data;
    (void)status;
    m->other.telling = false;
}

/* The callers take turns, so that one that cannot be reached does not keep this from the others. */
static void tell_next(struct rd_members *m) {
    struct rd_other_history *o = &m->other;
    for (size_t i = 0; !o->telling && i < REP_SERVERS_MAX; i++) {
        struct rd_outsider *c = &o->callers[o->turn++ % REP_SERVERS_MAX];
        if (!c->must_be_told)
            continue;
        c->must_be_told = false;
        o->told = *c;
        rd_own_introduction(m, o->introduction);
        o->work.data = m;
        o->telling = uv_queue_work(&m->host->loop, &o->work, tell_work, tell_done) == 0;
    }
}

void rd_other_history_tick(struct rd_members *m) {
    const struct rd_outsider *c = m->host->driver ? calling_member(&m->other) : NULL;
    m->other.any = c != NULL;
    if (!c) {
        rd_finding_clear(m->host, FINDING);
        return;
    }
    rd_finding_set(m->host, FINDING, RD_SPLIT_BRAIN, ES_SPLIT_PROCEDURE,
                   "was bootstrapped, but its earlier cluster is still running on %s, at %s", c->name, c->address.host);
    tell_next(m);
}
