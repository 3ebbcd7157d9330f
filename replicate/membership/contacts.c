/* contacts.c: keeps the address book (book.h) up to date, saves it, and exchanges it with peers.
 *
 * Names and keys come from the roster and from the configuration. A node receives its peers' roster on every new
 * connection, before any frame, and adopts it if it is newer: it must know a new member before it can receive the log
 * from it.
 *
 * A configured node is called at its configured address, which may be a tunnel that only this host uses, and at one
 * that it advertises itself. For all other nodes, any address that a peer knows is worth trying. */
#include <stdio.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/base/node_advice.h"
#include "libcore/os/calls.h"
#include "replicate/membership/members.h"
#include "replicate/net/resolve.h"

#define SAVE_AGAIN_MS 5000u

/* ---- filling the book ---- */

/* Returns a free entry, or that of a node that has left; REP_SERVERS_MAX: none. */
static size_t free_entry(struct rd_members *m) {
    if (m->book.count < REP_SERVERS_MAX)
        return m->book.count++;
    size_t i = 0;
    while (i < m->book.count && (i == m->book.self || !rd_has_left(m, m->book.nodes[i].name)))
        i++;
    return i;
}

/* Enters a node or changes its key. Returns its index, or book.count if there is no room. */
static size_t enter(struct rd_members *m, const char *name, const unsigned char key[RD_KEY_SIZE],
                    const struct rd_address *address) {
    size_t i = rd_book_find(&m->book, name);
    if (i < m->book.count && (i == m->book.self || memcmp(m->book.nodes[i].public_key, key, RD_KEY_SIZE) == 0))
        return i;
    if (i == m->book.count && rd_is_removed(m, name) && m->book.count == REP_SERVERS_MAX)
        return i;
    if (i == m->book.count && (i = free_entry(m)) == REP_SERVERS_MAX)
        return i;
    struct rd_node *node = &m->book.nodes[i];
    *node = (struct rd_node){.address = *address};
    snprintf(node->name, sizeof node->name, "%s", name);
    memcpy(node->public_key, key, RD_KEY_SIZE);
    m->peers[i] = (struct rd_peer){0};
    return i;
}

/* False: the node has since joined with another key, so the configuration describes its predecessor. */
static bool is_current(const struct rd_members *m, const char *name, const unsigned char key[RD_KEY_SIZE]) {
    const struct rd_record *record = rd_roster_find(&m->roster, name);
    return !record || !record->joined || memcmp(record->public_key, key, RD_KEY_SIZE) == 0;
}

void rd_contacts_admit(struct rd_members *m, const char *name, const unsigned char key[RD_KEY_SIZE],
                       const struct rd_address *address) {
    size_t i = is_current(m, name, key) ? enter(m, name, key, address) : m->book.count;
    if (i == m->book.count || i == m->book.self)
        return;
    m->book.nodes[i].configured = true;
    m->book.nodes[i].removed = rd_is_removed(m, name);
    rd_node_prefer_address(&m->book.nodes[i], address);
    if (m->net)
        rd_net_refresh(m->net);
}

void rd_own_address(const struct rd_config *c, struct rd_address *out) {
    *out = c->self < c->peer_count ? c->peers[c->self].address : c->listen;
    if (c->advertise.host[0])
        *out = c->advertise;
    if (rd_is_wildcard(out))
        es_host_name(out->host, sizeof out->host);
}

void rd_contacts_configure(struct rd_members *m) {
    rd_own_address(m->config, &m->book.nodes[m->book.self].address);
    for (const struct rd_peer_config *p = m->config->peers; p < m->config->peers + m->config->peer_count; p++)
        rd_contacts_admit(m, p->name, p->public_key, &p->address);
}

static void enter_record(struct rd_members *m, const struct rd_record *record) {
    size_t i = rd_book_find(&m->book, record->name);
    if (record->invitation != RD_NOT_INVITED)
        memcpy(m->book.guests[m->book.guest_count++], record->invitation_key, RD_KEY_SIZE);
    if (record->has_key && (record->joined || i == m->book.count || !m->book.nodes[i].configured))
        enter(m, record->name, record->public_key, &record->address);
}

/* Derives the book's keys from the roster. Members come first, since there may be no room for all former ones. */
static void enter_roster(struct rd_members *m) {
    m->book.guest_count = 0;
    for (size_t i = 0; i < m->roster.count; i++)
        if (!m->roster.records[i].removed)
            enter_record(m, &m->roster.records[i]);
    for (size_t i = m->roster.count; i-- > 0;)
        if (m->roster.records[i].removed)
            enter_record(m, &m->roster.records[i]);
    for (size_t i = 0; i < m->book.count; i++)
        m->book.nodes[i].removed = rd_has_left(m, m->book.nodes[i].name);
    if (m->net)
        rd_net_refresh(m->net);
}

/* Returns the book's entry for the node of a record, or book.count. */
static size_t entry_of(const struct rd_members *m, const struct rd_record *record) {
    return record->has_key ? rd_book_find_key(&m->book, record->public_key) : m->book.count;
}

void rd_contacts_open(struct rd_members *m) {
    const struct rd_config *c = m->config;
    m->book.self = REP_SERVERS_MAX;
    for (size_t i = 0; i < c->self; i++) /* entries have the order of the configuration */
        rd_contacts_admit(m, c->peers[i].name, c->peers[i].public_key, &c->peers[i].address);
    m->book.self = m->book.count++;
    struct rd_node *self = &m->book.nodes[m->book.self];
    memcpy(self->name, c->node, sizeof self->name);
    memcpy(self->public_key, m->host->options->self->public_key, RD_KEY_SIZE);
    rd_contacts_configure(m);
    enter_roster(m);
    rd_discovered_load(m);
    for (size_t i = 0; i < m->roster.count; i++) {
        size_t peer = entry_of(m, &m->roster.records[i]);
        if (peer < m->book.count && peer != m->book.self)
            rd_node_add_address(&m->book.nodes[peer], &m->roster.records[i].address);
    }
}

bool rd_is_restored(const struct rd_members *m) {
    uint64_t position;
    return rd_log_fork(m->host->log, &position) && !m->roster.supersedes;
}

/* A backup may have been restored elsewhere together with its configuration. If the nodes in that are meant to join
 * the restored store, they call. */
void rd_contacts_follow_members(struct rd_members *m) {
    for (size_t i = 0; i < m->book.count; i++) {
        struct rd_node *node = &m->book.nodes[i];
        node->passive = rd_is_restored(m) && node->configured && !rd_member_named(m, node->name);
        if (rd_has_left(m, node->name)) /* it does not receive the frame that removes it */
            rd_contacts_send(m, i);
    }
    rd_net_refresh(m->net);
    if (!m->roster.finalized)
        rd_contacts_save(m);
}

void rd_contacts_hint(struct rd_members *m, size_t peer, const struct rd_address *address) {
    if (peer != m->book.self && rd_node_add_address(&m->book.nodes[peer], address))
        rd_net_call_now(m->net, peer, address);
}

/* ---- saving and sending ---- */

void rd_contacts_roster(const struct rd_members *m, struct rd_roster *out) {
    *out = m->roster;
    for (size_t i = 0; i < out->count; i++) {
        size_t peer = entry_of(m, &out->records[i]);
        if (peer < m->book.count)
            out->records[i].address = m->book.nodes[peer].address;
    }
}

struct rd_record rd_contacts_record(const struct rd_members *m, size_t peer) {
    const struct rd_node *node = &m->book.nodes[peer];
    struct rd_record record = rd_roster_record(&m->roster, node->name);
    record.has_key = true;
    record.address = node->address;
    memcpy(record.public_key, node->public_key, RD_KEY_SIZE);
    return record;
}

void rd_contacts_full_roster(const struct rd_members *m, struct rd_roster *out) {
    *out = m->roster;
    for (size_t i = 0; i < m->book.count; i++) {
        const struct rd_record record = rd_contacts_record(m, i);
        if (!(record.removed && m->book.nodes[i].passive)) /* other members would call it */
            rd_roster_set(out, &record);
    }
}

/* A book that cannot be saved now, for example on a full disk, is saved later. */
void rd_contacts_save(struct rd_members *m) {
    struct esdb_error err = {0};
    struct rd_roster roster;
    if (m->host->disk.hangs) { /* and the event loop would, too */
        m->save_book_at = es_monotonic_ms() + SAVE_AGAIN_MS;
        return;
    }
    rd_contacts_roster(m, &roster);
    int rc = m->roster.finalized ? rd_roster_save(m->host->store, RD_BOOK_FILE, &roster, &err) : 0;
    if (rc == 0)
        rc = rd_discovered_save(m, &err);
    bool failed = rc < 0;
    if (failed && m->save_book_at == 0)
        rd_say(m->host, "cannot save the address book: %s", err.text);
    m->save_book_at = failed ? es_monotonic_ms() + SAVE_AGAIN_MS : 0;
}

void rd_contacts_tick(struct rd_members *m) {
    rd_other_history_tick(m);
    if (m->save_book_at != 0 && es_monotonic_ms() >= m->save_book_at)
        rd_contacts_save(m);
}

void rd_contacts_send(struct rd_members *m, size_t peer) {
    unsigned char head[REP_MESSAGE_HEAD] = {0};
    struct es_buffer text = {0};
    struct rd_roster roster;
    if (!m->roster.finalized || !rd_net_is_up(m->net, peer))
        return;
    rd_contacts_roster(m, &roster);
    es_put_object(&text, NULL);
    if (m->config->advertise.host[0])
        es_put_bool(&text, "advertised", true);
    if (rd_has_left(m, m->book.nodes[peer].name))
        es_put_bool(&text, "receiver_left", true);
    rd_roster_put(&roster, &text);
    rd_put_head(head, RD_BOOK, sizeof head + text.len, 0);
    if (es_buffer_check(&text) == 0)
        rd_net_send(m->net, peer, (struct rep_bytes[]){{head, sizeof head}, {text.at, text.len}}, 2);
    es_buffer_release(&text);
}

void rd_contacts_changed(struct rd_members *m) {
    enter_roster(m);
    rd_contacts_save(m);
    for (size_t i = 0; i < m->book.count; i++) {
        rd_contacts_send(m, i);
        if (m->peers[i].told_removed != rd_is_removed(m, m->book.nodes[i].name)) /* it receives no more events */
            rd_members_introduce(m, i);
    }
}

void rd_contacts_connected(struct rd_members *m, size_t peer) {
    struct rd_node *node = &m->book.nodes[peer];
    char text[RD_ADDRESS_TEXT_SIZE];
    if (rd_node_prefer_address(node, rd_net_address(m->net, peer))) {
        rd_say(m->host, "%s is now at %s", node->name, rd_address_print(&node->address, text));
        rd_contacts_save(m);
    }
    rd_contacts_send(m, peer);
}

/* ---- receiving ---- */

static void take_addresses(struct rd_members *m, size_t from, const struct rd_roster *theirs, bool advertised) {
    for (size_t i = 0; i < theirs->count; i++) {
        struct rd_address address = theirs->records[i].address;
        size_t peer = entry_of(m, &theirs->records[i]);
        if (peer == m->book.count || (m->book.nodes[peer].configured && !(peer == from && advertised)))
            continue;
        rd_contacts_hint(m, peer, &address);
        if (peer != from || advertised || rd_net_is_up(m->net, peer))
            continue;
        /* it may only know its host name, which need not resolve here */
        snprintf(address.host, sizeof address.host, "%s", rd_net_caller(m->net, from).host);
        rd_node_add_address(&m->book.nodes[peer], &address);
    }
}

int rd_fail_superseded(struct rd_members *m, const struct rd_roster *newer) {
    char command[RD_COMMAND_SIZE];
    const struct rd_record *self = rd_roster_find(newer, m->config->node);
    if (strcmp(newer->recovered_by, m->config->node) == 0)
        return es_fail(m->host->err, ESDB_EUSAGE, "%s: its recovery was interrupted; run esdb-raftd --recover again",
                       m->host->store);
    if (rd_record_is_member(self))
        return es_fail(
            m->host->err, ESDB_EUSAGE,
            "%s: the cluster was recovered on %s, which ended this store's history; run %s --rejoin. " ES_REJOIN_LOSS,
            m->host->store, newer->recovered_by, rd_own_command(m->host, command));
    return es_fail(m->host->err, ESDB_EUSAGE,
                   "%s: the cluster was recovered on %s without this node, so this store must not run again. To use "
                   "this host, run esdb-cluster invite %s on %s, and %s --rejoin --join FILE here. " ES_REJOIN_LOSS,
                   m->host->store, newer->recovered_by, m->config->node, newer->recovered_by,
                   rd_own_command(m->host, command));
}

static bool is_newer(const struct rd_members *m, const struct rd_roster *theirs) {
    if (theirs->incarnation != m->roster.incarnation)
        return !m->host->log && theirs->incarnation != m->roster.supersedes;
    return theirs->version > m->roster.version || !m->roster.finalized;
}

static void note_departure(struct rd_members *m, uint64_t version) {
    if (version < m->roster.version || !rd_is_removed(m, m->config->node))
        return;
    if (m->left_in == 0)
        rd_say(m->host, "this node was removed from the cluster and receives no more events; it can be stopped");
    m->left_in = version;
}

const char *rd_contacts_take(struct rd_members *m, const struct rd_message *in) {
    const struct esdb_text text = {(const char *)in->bytes + REP_MESSAGE_HEAD, in->len - REP_MESSAGE_HEAD};
    char room[RD_ROSTER_TEXT_MAX];
    struct rd_roster theirs;
    const struct esdb_text object = rd_json_object(text, room);
    if (!rd_roster_parse(object, &theirs))
        return "sent an invalid address book";
    if (m->host->log && theirs.supersedes == m->roster.incarnation) {
        /* so that it is refused at once when it starts again */
        (void)rd_roster_save(m->host->store, RD_BOOK_FILE, &theirs, NULL);
        rd_stop(m->host, rd_fail_superseded(m, &theirs));
        return NULL;
    }
    rd_other_history_note(m, m->book.nodes[in->peer].public_key, rd_net_caller(m->net, in->peer).host, &theirs);
    if (is_newer(m, &theirs)) {
        m->roster = theirs;
        rd_cluster_events_rewind(m);
        rd_contacts_changed(m);
    }
    if (theirs.incarnation != m->roster.incarnation)
        return NULL;
    take_addresses(m, in->peer, &theirs, rd_json_is_true(object, "advertised"));
    if (rd_json_is_true(object, "receiver_left"))
        note_departure(m, theirs.version);
    return NULL;
}
