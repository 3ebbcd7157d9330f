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
#include "libcore/os/calls.h"
#include "replicate/node/daemon_internal.h"

#define SAVE_AGAIN_MS 5000u

/* ---- filling the book ---- */

/* Returns a free entry, or that of a node that has left; REP_SERVERS_MAX: none. */
static size_t free_entry(struct rd_daemon *d) {
    if (d->book.count < REP_SERVERS_MAX)
        return d->book.count++;
    size_t i = 0;
    while (i < d->book.count && (i == d->book.self || !rd_has_left(d, d->book.nodes[i].name)))
        i++;
    return i;
}

/* Enters a node or changes its key. Returns its index, or book.count if there is no room. */
static size_t enter(struct rd_daemon *d, const char *name, const unsigned char key[RD_KEY_SIZE],
                    const struct rd_address *address) {
    size_t i = rd_book_find(&d->book, name);
    if (i < d->book.count && (i == d->book.self || memcmp(d->book.nodes[i].public_key, key, RD_KEY_SIZE) == 0))
        return i;
    if (i == d->book.count && rd_is_removed(d, name) && d->book.count == REP_SERVERS_MAX)
        return i;
    if (i == d->book.count && (i = free_entry(d)) == REP_SERVERS_MAX)
        return i;
    struct rd_node *node = &d->book.nodes[i];
    *node = (struct rd_node){.address = *address};
    snprintf(node->name, sizeof node->name, "%s", name);
    memcpy(node->public_key, key, RD_KEY_SIZE);
    d->peers[i] = (struct rd_peer){0};
    return i;
}

/* False: the node has since joined with another key, so the configuration describes its predecessor. */
static bool is_current(const struct rd_daemon *d, const struct rd_peer_config *p) {
    const struct rd_record *record = rd_roster_find(&d->roster, p->name);
    return !record || !record->joined || memcmp(record->public_key, p->public_key, RD_KEY_SIZE) == 0;
}

void rd_contacts_admit(struct rd_daemon *d, const struct rd_peer_config *p) {
    size_t i = is_current(d, p) ? enter(d, p->name, p->public_key, &p->address) : d->book.count;
    if (i == d->book.count || i == d->book.self)
        return;
    d->book.nodes[i].configured = true;
    d->book.nodes[i].removed = rd_is_removed(d, p->name);
    rd_node_prefer_address(&d->book.nodes[i], &p->address);
    if (d->net)
        rd_net_refresh(d->net);
}

void rd_contacts_admit_record(struct rd_daemon *d, const struct rd_record *record) {
    struct rd_peer_config peer = {.address = record->address};
    memcpy(peer.name, record->name, sizeof peer.name);
    memcpy(peer.public_key, record->public_key, RD_KEY_SIZE);
    rd_contacts_admit(d, &peer);
}

void rd_own_address(const struct rd_config *c, struct rd_address *out) {
    *out = c->self < c->peer_count ? c->peers[c->self].address : c->listen;
    if (c->advertise.host[0])
        *out = c->advertise;
    if (strcmp(out->host, "0.0.0.0") == 0 || strcmp(out->host, "::") == 0)
        es_host_name(out->host, sizeof out->host);
}

void rd_contacts_configure(struct rd_daemon *d) {
    rd_own_address(d->config, &d->book.nodes[d->book.self].address);
    for (size_t i = 0; i < d->config->peer_count; i++)
        rd_contacts_admit(d, &d->config->peers[i]);
}

static void enter_record(struct rd_daemon *d, const struct rd_record *record) {
    size_t i = rd_book_find(&d->book, record->name);
    if (record->invitation != RD_NOT_INVITED)
        memcpy(d->book.guests[d->book.guest_count++], record->invitation_key, RD_KEY_SIZE);
    if (record->has_key && (record->joined || i == d->book.count || !d->book.nodes[i].configured))
        enter(d, record->name, record->public_key, &record->address);
}

/* Derives the book's keys from the roster. Members come first, since there may be no room for all former ones. */
static void enter_roster(struct rd_daemon *d) {
    d->book.guest_count = 0;
    for (size_t i = 0; i < d->roster.count; i++)
        if (!d->roster.records[i].removed)
            enter_record(d, &d->roster.records[i]);
    for (size_t i = d->roster.count; i-- > 0;)
        if (d->roster.records[i].removed)
            enter_record(d, &d->roster.records[i]);
    for (size_t i = 0; i < d->book.count; i++)
        d->book.nodes[i].removed = rd_has_left(d, d->book.nodes[i].name);
    if (d->net)
        rd_net_refresh(d->net);
}

/* Returns the book's entry for the node of a record, or book.count. */
static size_t entry_of(const struct rd_daemon *d, const struct rd_record *record) {
    return record->has_key ? rd_book_find_key(&d->book, record->public_key) : d->book.count;
}

void rd_contacts_open(struct rd_daemon *d) {
    const struct rd_config *c = d->config;
    d->book.self = REP_SERVERS_MAX;
    for (size_t i = 0; i < c->self; i++) /* entries have the order of the configuration */
        rd_contacts_admit(d, &c->peers[i]);
    d->book.self = d->book.count++;
    struct rd_node *self = &d->book.nodes[d->book.self];
    memcpy(self->name, c->node, sizeof self->name);
    memcpy(self->public_key, d->options->self->public_key, RD_KEY_SIZE);
    rd_contacts_configure(d);
    enter_roster(d);
    rd_discovered_load(d);
    for (size_t i = 0; i < d->roster.count; i++) {
        size_t peer = entry_of(d, &d->roster.records[i]);
        if (peer < d->book.count && peer != d->book.self)
            rd_node_add_address(&d->book.nodes[peer], &d->roster.records[i].address);
    }
}

bool rd_is_restored(const struct rd_daemon *d) {
    uint64_t position;
    return rd_log_fork(d->log, &position) && !d->roster.supersedes;
}

/* A backup may have been restored elsewhere together with its configuration. If the nodes in that are meant to join
 * the restored store, they call. */
void rd_contacts_follow_members(struct rd_daemon *d) {
    for (size_t i = 0; i < d->book.count; i++) {
        struct rd_node *node = &d->book.nodes[i];
        node->passive = rd_is_restored(d) && node->configured && !rd_member_named(d, node->name);
        if (rd_has_left(d, node->name)) /* it does not receive the frame that removes it */
            rd_contacts_send(d, i);
    }
    rd_net_refresh(d->net);
    if (!d->roster.finalized)
        rd_contacts_save(d);
}

void rd_contacts_hint(struct rd_daemon *d, size_t peer, const struct rd_address *address) {
    if (peer != d->book.self && rd_node_add_address(&d->book.nodes[peer], address))
        rd_net_call_now(d->net, peer, address);
}

/* ---- saving and sending ---- */

void rd_contacts_roster(const struct rd_daemon *d, struct rd_roster *out) {
    *out = d->roster;
    for (size_t i = 0; i < out->count; i++) {
        size_t peer = entry_of(d, &out->records[i]);
        if (peer < d->book.count)
            out->records[i].address = d->book.nodes[peer].address;
    }
}

struct rd_record rd_contacts_record(const struct rd_daemon *d, size_t peer) {
    const struct rd_node *node = &d->book.nodes[peer];
    struct rd_record record = rd_roster_record(&d->roster, node->name);
    record.has_key = true;
    record.address = node->address;
    memcpy(record.public_key, node->public_key, RD_KEY_SIZE);
    return record;
}

void rd_contacts_full_roster(const struct rd_daemon *d, struct rd_roster *out) {
    *out = d->roster;
    for (size_t i = 0; i < d->book.count; i++) {
        const struct rd_record record = rd_contacts_record(d, i);
        if (!(record.removed && d->book.nodes[i].passive)) /* other members would call it */
            rd_roster_set(out, &record);
    }
}

/* A book that cannot be saved now, for example on a full disk, is saved later. */
void rd_contacts_save(struct rd_daemon *d) {
    struct esdb_error err = {0};
    struct rd_roster roster;
    rd_contacts_roster(d, &roster);
    int rc = d->roster.finalized ? rd_roster_save(d->options->store, RD_BOOK_FILE, &roster, &err) : 0;
    if (rc == 0)
        rc = rd_discovered_save(d, &err);
    bool failed = rc < 0;
    if (failed && d->save_book_at == 0)
        rd_say(d, "cannot save the address book: %s", err.text);
    d->save_book_at = failed ? rd_now(d) + SAVE_AGAIN_MS : 0;
}

void rd_contacts_tick(struct rd_daemon *d) {
    if (d->save_book_at != 0 && rd_now(d) >= d->save_book_at)
        rd_contacts_save(d);
}

void rd_contacts_send(struct rd_daemon *d, size_t peer) {
    unsigned char head[REP_MESSAGE_HEAD] = {0};
    struct es_buffer text = {0};
    struct rd_roster roster;
    if (!d->roster.finalized || rd_net_version(d->net, peer) < RD_VERSION_MEMBERS)
        return;
    rd_contacts_roster(d, &roster);
    es_put_object(&text, NULL);
    if (d->config->advertise.host[0])
        es_put_bool(&text, "advertised", true);
    if (rd_has_left(d, d->book.nodes[peer].name))
        es_put_bool(&text, "receiver_left", true);
    rd_roster_put(&roster, &text);
    rd_put_head(head, RD_BOOK, sizeof head + text.len, 0);
    if (es_buffer_check(&text) == 0)
        rd_net_send(d->net, peer, (struct rep_bytes[]){{head, sizeof head}, {text.at, text.len}}, 2);
    es_buffer_release(&text);
}

void rd_contacts_changed(struct rd_daemon *d) {
    enter_roster(d);
    rd_contacts_save(d);
    for (size_t i = 0; i < d->book.count; i++) {
        rd_contacts_send(d, i);
        if (d->peers[i].told_removed != rd_is_removed(d, d->book.nodes[i].name)) /* it receives no more events */
            rd_members_introduce(d, i);
    }
}

void rd_contacts_connected(struct rd_daemon *d, size_t peer) {
    struct rd_node *node = &d->book.nodes[peer];
    char text[RD_ADDRESS_TEXT_SIZE];
    if (rd_node_prefer_address(node, rd_net_address(d->net, peer))) {
        rd_say(d, "%s is now at %s", node->name, rd_address_print(&node->address, text));
        rd_contacts_save(d);
    }
    rd_contacts_send(d, peer);
}

/* ---- receiving ---- */

static void take_addresses(struct rd_daemon *d, size_t from, const struct rd_roster *theirs, bool advertised) {
    for (size_t i = 0; i < theirs->count; i++) {
        struct rd_address address = theirs->records[i].address;
        size_t peer = entry_of(d, &theirs->records[i]);
        if (peer == d->book.count || (d->book.nodes[peer].configured && !(peer == from && advertised)))
            continue;
        rd_contacts_hint(d, peer, &address);
        if (peer != from || advertised || rd_net_is_up(d->net, peer))
            continue;
        /* it may only know its host name, which need not resolve here */
        snprintf(address.host, sizeof address.host, "%s", rd_net_caller(d->net, from).host);
        rd_node_add_address(&d->book.nodes[peer], &address);
    }
}

int rd_fail_superseded(struct rd_daemon *d, const struct rd_roster *newer) {
    char command[RD_COMMAND_SIZE];
    const struct rd_record *self = rd_roster_find(newer, d->config->node);
    if (strcmp(newer->recovered_by, d->config->node) == 0)
        return es_fail(d->err, ESDB_EUSAGE, "%s: its recovery was interrupted; run esdb-raftd --recover again",
                       d->options->store);
    if (rd_record_is_member(self))
        return es_fail(d->err, ESDB_EUSAGE,
                       "%s: the cluster was recovered on %s, which ended this store's history; run %s --rejoin",
                       d->options->store, newer->recovered_by, rd_own_command(d, command));
    return es_fail(d->err, ESDB_EUSAGE,
                   "%s: the cluster was recovered on %s without this node, so this store must not run again. To use "
                   "this host, run esdb-cluster invite %s on %s, and %s --rejoin --join FILE here",
                   d->options->store, newer->recovered_by, d->config->node, newer->recovered_by,
                   rd_own_command(d, command));
}

static bool is_newer(const struct rd_daemon *d, const struct rd_roster *theirs) {
    if (theirs->incarnation != d->roster.incarnation)
        return !d->log && theirs->incarnation != d->roster.supersedes;
    return theirs->version > d->roster.version || !d->roster.finalized;
}

static void note_departure(struct rd_daemon *d, uint64_t version) {
    if (version < d->roster.version || !rd_is_removed(d, d->config->node))
        return;
    if (d->left_in == 0)
        rd_say(d, "this node was removed from the cluster and receives no more events; it can be stopped");
    d->left_in = version;
}

const char *rd_contacts_take(struct rd_daemon *d, const struct rd_message *in) {
    const struct esdb_text text = {(const char *)in->bytes + REP_MESSAGE_HEAD, in->len - REP_MESSAGE_HEAD};
    char room[RD_ROSTER_TEXT_MAX];
    struct rd_roster theirs;
    const struct esdb_text object = rd_json_object(text, room);
    if (!rd_roster_parse(object, &theirs))
        return "sent an invalid address book";
    if (d->log && theirs.supersedes == d->roster.incarnation) {
        rd_roster_save(d->options->store, RD_BOOK_FILE, &theirs,
                       NULL); /* so that it is refused at once when it starts again */
        rd_daemon_stop(d, rd_fail_superseded(d, &theirs));
        return NULL;
    }
    if (is_newer(d, &theirs)) {
        d->roster = theirs;
        rd_cluster_events_rewind(d);
        rd_contacts_changed(d);
    }
    if (theirs.incarnation != d->roster.incarnation)
        return NULL;
    take_addresses(d, in->peer, &theirs, rd_json_is_true(object, "advertised"));
    if (rd_json_is_true(object, "receiver_left"))
        note_departure(d, theirs.version);
    return NULL;
}
