#include "replicate/discovery/discovery.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/error.h"
#include "libcore/os/calls.h"
#include "replicate/discovery/announcement.h"
#include "replicate/discovery/discovery_search.h"
#include "replicate/net/resolve.h"

#define MEMBER_MS (2 * RD_ANNOUNCE_SETTLED_MS)
#define QUIET_MS 60000u /* between log lines about one kind of trouble */

enum trouble {
    UNRESOLVED,
    NO_GROUP,
    NO_SECRET,
    OTHER_TIME,
    REPEATED,
    UNKNOWN_KEY,
    OTHER_CLUSTER,
    NAME_TAKEN,
    TROUBLES
};

struct rd_discovery {
    struct rd_host *host;
    struct rd_members *members;
    const struct rd_founding *founding; /* may be NULL */
    struct rd_secret secret;
    uv_udp_t direct, group;
    struct sockaddr_storage local; /* of `direct` */
    bool in_group;
    struct rd_search *search; /* NULL: none is running */
    struct rd_targets targets;
    uint64_t next_round;
    uint64_t called_at[REP_SERVERS_MAX], answered_at[REP_SERVERS_MAX];
    char member[RD_NAME_MAX + 1];
    uint64_t member_until;
    uint64_t quiet_until[TROUBLES];
    struct rd_discovery_counts counts;
    struct rd_nonces nonces;
    unsigned char in[RD_ANNOUNCEMENT_MAX + 1];
};

__attribute__((format(printf, 3, 4))) static void complain(struct rd_discovery *y, enum trouble trouble,
                                                           const char *format, ...) {
    char text[600];
    va_list args;
    if (es_monotonic_ms() < y->quiet_until[trouble])
        return;
    y->quiet_until[trouble] = es_monotonic_ms() + QUIET_MS;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    rd_say(y->host, "discovery: %s", text);
}

/* ---- socket addresses ---- */

static socklen_t size_of(const struct sockaddr_storage *a) {
    return a->ss_family == AF_INET ? sizeof(struct sockaddr_in) : sizeof(struct sockaddr_in6);
}

/* False: the host is a name. */
static bool to_socket_address(const struct rd_address *a, struct sockaddr_storage *out) {
    return uv_ip4_addr(a->host, a->port, (struct sockaddr_in *)out) == 0 ||
           uv_ip6_addr(a->host, a->port, (struct sockaddr_in6 *)out) == 0;
}

/* ---- sending ---- */

/* Returns a socket connected to the target, or -errno. Its source address is one on which this node listens. */
static int connect_to(const struct rd_discovery *y, const struct sockaddr_storage *target) {
    const struct rd_address own = rd_host_of((const struct sockaddr *)&y->local);
    struct sockaddr_storage source;
    if (target->ss_family == AF_INET6 && y->local.ss_family == AF_INET)
        return -EAFNOSUPPORT;
    int fd = socket(target->ss_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -errno;
    bool bound = rd_is_wildcard(&own) || /* binding also chooses the interface for multicast */
                 (to_socket_address(&own, &source) && bind(fd, (struct sockaddr *)&source, size_of(&source)) == 0);
    if (bound && connect(fd, (const struct sockaddr *)target, size_of(target)) == 0)
        return fd;
    int rc = -errno;
    es_close(&fd);
    return rc;
}

/* Failures are not reported: the next round repeats the announcement. */
static void announce(struct rd_discovery *y, const struct sockaddr_storage *target) {
    const struct rd_node *self = &y->members->book.nodes[y->members->book.self];
    struct rd_announcement a = {.time_us = es_clock_us(),
                                .incarnation = y->host->log ? y->members->roster.incarnation : 0,
                                .address = y->host->config->advertise};
    unsigned char bytes[RD_ANNOUNCEMENT_MAX];
    struct sockaddr_storage source;
    socklen_t len = sizeof source;
    int fd = connect_to(y, target);
    if (fd >= 0 && getsockname(fd, (struct sockaddr *)&source, &len) == 0) {
        if (!a.address.host[0]) {
            a.address = rd_host_of((struct sockaddr *)&source);
            a.address.port = y->host->config->listen.port;
        }
        randombytes_buf(&a.nonce, sizeof a.nonce);
        memcpy(a.name, self->name, sizeof a.name);
        memcpy(a.public_key, self->public_key, RD_KEY_SIZE);
        send(fd, bytes, rd_announcement_encode(&a, &y->secret, bytes), 0);
    }
    if (fd >= 0)
        es_close(&fd);
}

/* False: the address must be looked up first. */
static bool announce_at(struct rd_discovery *y, const struct rd_address *address) {
    struct sockaddr_storage target;
    bool numeric = to_socket_address(address, &target);
    if (numeric)
        announce(y, &target);
    return numeric;
}

/* The network may come up after the daemon, so joining the group is tried until it succeeds. */
static void join_group(struct rd_discovery *y) {
    const struct rd_address *group = &y->host->config->discovery.multicast;
    const struct rd_address own = rd_host_of((const struct sockaddr *)&y->local);
    const char *interface = y->local.ss_family == AF_INET ? own.host : NULL;
    int rc = y->in_group ? 0 : uv_udp_set_membership(&y->group, group->host, interface, UV_JOIN_GROUP);
    y->in_group = rc == 0;
    if (rc < 0)
        complain(y, NO_GROUP, "cannot join the multicast group %s: %s; add a route for it, or listen on one address",
                 group->host, uv_strerror(rc));
}

/* A backup may have been restored together with the configuration of the cluster that it came from. The node on which
 * that happened is the oldest member. It addresses only its own members, and answers nodes that announce themselves. */
static bool only_answers(const struct rd_members *m) {
    return rd_is_founder(m) && rd_is_restored(m);
}

/* The same holds for a store that is about to be bootstrapped. */
static bool is_paused(const struct rd_members *m) {
    return m->other.bootstrap_at != 0 && m->other.has_store;
}

/* Adds the names that must be looked up to the query. */
static void announce_as_configured(struct rd_discovery *y, struct rd_search_query *query) {
    const struct rd_discovery_config *c = &y->host->config->discovery;
    memcpy(query->service.host, c->dns, sizeof query->service.host);
    if (c->multicast.host[0])
        announce_at(y, &c->multicast);
    for (size_t i = 0; i < c->host_count; i++)
        if (!announce_at(y, &c->hosts[i]))
            query->hosts[query->host_count++] = c->hosts[i];
    query->required = query->host_count;
}

/* A member that is not connected in both directions may not know where this node is, so it is a target too. */
static void run_round(struct rd_discovery *y) {
    const struct rd_members *m = y->members;
    struct rd_search_query query = {.service.port = y->host->config->listen.port};
    bool seeking = !y->host->log || y->host->leader == 0;
    if (y->host->config->discovery.multicast.host[0])
        join_group(y);
    if (!only_answers(m))
        announce_as_configured(y, &query);
    for (size_t i = 0; i < y->targets.count; i++)
        announce(y, &y->targets.at[i]);
    for (size_t i = 0; i < m->book.count; i++) {
        const struct rd_node *node = &m->book.nodes[i];
        if (i == m->book.self || node->removed || node->passive ||
            (rd_net_is_up(m->net, i) && rd_net_caller(m->net, i).version != 0))
            continue;
        seeking = true;
        if (!announce_at(y, &node->address))
            query.hosts[query.host_count++] = node->address;
    }
    if (!query.service.host[0] && query.host_count == 0)
        y->targets.count = 0;
    else if (!y->search)
        y->search = rd_search_start(&query);
    y->next_round = es_monotonic_ms() + (seeking ? RD_ANNOUNCE_SEEKING_MS : RD_ANNOUNCE_SETTLED_MS);
}

static bool is_target(const struct rd_targets *t, const struct sockaddr_storage *a) {
    for (size_t i = 0; i < t->count; i++)
        if (memcmp(&t->at[i], a, size_of(a)) == 0)
            return true;
    return false;
}

/* While the name service fails, the last addresses stay in use. */
static void take_search(struct rd_discovery *y) {
    struct rd_targets found;
    if (!y->search || !rd_search_take(y->search, &found))
        return;
    y->search = NULL;
    if (found.failure[0])
        complain(y, UNRESOLVED, "cannot resolve %s; trying again", found.failure);
    for (size_t i = 0; i < found.count; i++)
        if (!is_target(&y->targets, &found.at[i]))
            announce(y, &found.at[i]);
    if (found.count > 0 || !found.failure[0])
        y->targets = found;
}

void rd_discovery_tick(struct rd_discovery *y) {
    if (!y || is_paused(y->members))
        return;
    take_search(y);
    if (es_monotonic_ms() >= y->next_round)
        run_round(y);
}

/* ---- receiving ---- */

/* The net tries old addresses in turn, and each may take until the handshake times out. */
static void take_hint(struct rd_discovery *y, size_t peer, const struct rd_address *address) {
    rd_contacts_hint(y->members, peer, address);
    if (rd_net_is_up(y->members->net, peer) || rd_address_equal(rd_net_address(y->members->net, peer), address) ||
        es_monotonic_ms() - y->called_at[peer] < y->host->config->handshake_timeout_ms)
        return;
    y->called_at[peer] = es_monotonic_ms();
    rd_net_call_now(y->members->net, peer, address);
}

/* sender: where its datagram came from, for a node that advertises a host name. */
static void answer(struct rd_discovery *y, size_t peer, const struct rd_announcement *a, struct rd_address sender) {
    if (rd_net_caller(y->members->net, peer).version != 0 ||
        es_monotonic_ms() - y->answered_at[peer] < RD_ANNOUNCE_SEEKING_MS / 2)
        return;
    y->answered_at[peer] = es_monotonic_ms();
    sender.port = a->address.port;
    if (!announce_at(y, &a->address))
        announce_at(y, &sender);
}

/* A known node is called all the same: it stops if it is from before a recovery, and otherwise both report the split. */
static bool is_of_another_cluster(const struct rd_members *m, const struct rd_announcement *a, bool known) {
    return m->host->log && a->incarnation != 0 && a->incarnation != m->roster.incarnation && !known;
}

/* A key from the configuration or from an invitation is never replaced, nor that of a node that is running. */
static bool is_name_taken(const struct rd_members *m, const char *name) {
    const struct rd_record *record = rd_roster_find(&m->roster, name);
    size_t peer = rd_book_find(&m->book, name);
    return rd_is_configured(m, name) || (record && record->joined) || peer == m->book.self ||
           rd_net_is_up(m->net, peer);
}

static void admit(struct rd_discovery *y, const struct rd_announcement *a, const char *address) {
    struct rd_members *m = y->members;
    bool known = rd_book_find(&m->book, a->name) < m->book.count;
    rd_contacts_admit(m, a->name, a->public_key, &a->address);
    if (rd_book_find_key(&m->book, a->public_key) == m->book.count) {
        complain(y, UNKNOWN_KEY, "no room for %s at %s: a cluster has at most %u nodes", a->name, address,
                 (unsigned)REP_SERVERS_MAX);
        return;
    }
    if (rd_member_named(m, a->name))
        rd_contacts_save(m);
    rd_say(y->host, "discovery: found %s at %s%s", a->name, address, known ? ", with a new key" : "");
    announce_at(y, &a->address);
}

/* False: it is from a stranger. */
static bool take_announcement(struct rd_discovery *y, const struct rd_announcement *a,
                              const struct rd_address *sender) {
    struct rd_members *m = y->members;
    char address[RD_ADDRESS_TEXT_SIZE];
    size_t peer = rd_book_find_key(&m->book, a->public_key);
    rd_address_print(&a->address, address);
    if (a->incarnation != 0) {
        memcpy(y->member, a->name, sizeof y->member);
        y->member_until = es_monotonic_ms() + MEMBER_MS;
    }
    if (is_of_another_cluster(m, a, peer < m->book.count)) {
        complain(y, OTHER_CLUSTER,
                 "ignoring %s at %s, which has a different incarnation of this store; give each cluster its own secret",
                 a->name, address);
    } else if (peer < m->book.count) {
        take_hint(y, peer, &a->address);
        if (only_answers(m))
            answer(y, peer, a, *sender);
        return true;
    } else if (!y->host->config->join_secret_file[0]) {
        complain(y, UNKNOWN_KEY, "ignoring %s at %s, whose key is unknown here; to add it, run esdb-cluster invite %s",
                 a->name, address, a->name);
    } else if (is_name_taken(m, a->name)) {
        complain(y, NAME_TAKEN, "ignoring %s at %s: a node with another key has that name", a->name, address);
    } else {
        if (a->incarnation != 0 || !rd_founding_excludes(y->founding, a->name))
            admit(y, a, address);
        return true;
    }
    return false;
}

static void received(uv_udp_t *socket, ssize_t n, const uv_buf_t *buf, const struct sockaddr *from, unsigned flags) {
    struct rd_discovery *y = socket->data;
    struct rd_announcement a;
    (void)buf;
    (void)flags;
    if (n < 0 || !from || is_paused(y->members))
        return;
    const struct rd_address sender = rd_host_of(from);
    if (!rd_announcement_decode(y->in, (size_t)n, &y->secret, &a)) {
        y->counts.strangers++;
        complain(y, NO_SECRET, "ignoring a datagram from %s, which has another secret or store_id", sender.host);
        return;
    }
    if (memcmp(a.public_key, y->host->options->self->public_key, RD_KEY_SIZE) == 0)
        return;
    enum rd_freshness freshness = rd_nonces_check(&y->nonces, &a, es_clock_us());
    if (freshness == RD_UNTIMELY)
        complain(y, OTHER_TIME,
                 "ignoring an announcement of %s from %s: it is a replay, or the clocks differ by over %u s", a.name,
                 sender.host, RD_CLOCK_SKEW_S);
    else if (freshness == RD_REPEATED)
        complain(y, REPEATED, "ignoring a repeated announcement of %s from %s", a.name, sender.host);
    if (freshness != RD_FRESH)
        y->counts.replays++;
    else if (take_announcement(y, &a, &sender))
        y->counts.accepted++;
    else
        y->counts.strangers++;
}

static void allocate(uv_handle_t *h, size_t suggested, uv_buf_t *buf) {
    struct rd_discovery *y = h->data;
    (void)suggested;
    *buf = uv_buf_init((char *)y->in, sizeof y->in);
}

const char *rd_discovery_member(const struct rd_discovery *y) {
    return y && es_monotonic_ms() < y->member_until ? y->member : NULL;
}

struct rd_discovery_counts rd_discovery_counts(const struct rd_discovery *y) {
    return y->counts;
}

/* ---- starting and stopping ---- */

static int listen_at(struct rd_discovery *y, uv_udp_t *socket, const struct rd_address *a, unsigned flags) {
    struct addrinfo *found;
    int rc = rd_resolve(a, SOCK_DGRAM, AI_PASSIVE, &found);
    if (rc != 0)
        return es_fail(y->host->err, ESDB_EUSAGE, "discovery: %s: %s", a->host, gai_strerror(rc));
    rc = uv_udp_bind(socket, found->ai_addr, flags);
    freeaddrinfo(found);
    if (rc == 0)
        rc = uv_udp_recv_start(socket, allocate, received);
    return rc < 0 ? es_fail(y->host->err, rc, "discovery: UDP port %u of %s", a->port, a->host) : 0;
}

int rd_discovery_open(struct rd_members *m, const struct rd_founding *founding, struct rd_discovery **out) {
    const struct rd_config *c = m->config;
    if (!rd_config_secret_file(c))
        return 0;
    struct rd_discovery *y = *out = calloc(1, sizeof *y);
    if (!y)
        return es_fail(m->host->err, -ENOMEM, "discovery");
    int len = sizeof y->local;
    y->host = m->host;
    y->members = m;
    uv_udp_init(&m->host->loop, &y->direct);
    uv_udp_init(&m->host->loop, &y->group);
    y->direct.data = y->group.data = y;
    y->founding = founding;
    int rc = rd_secret_load(rd_config_secret_file(c), c->store_id, &y->secret, m->host->err);
    if (rc == 0)
        rc = listen_at(y, &y->direct, &c->listen, 0);
    if (rc == 0)
        uv_udp_getsockname(&y->direct, (struct sockaddr *)&y->local, &len);
    if (rc == 0 && c->discovery.multicast.host[0]) /* nodes on one host share the port */
        rc = listen_at(y, &y->group, &c->discovery.multicast, UV_UDP_REUSEADDR);
    return rc;
}

void rd_discovery_close(struct rd_discovery *y) {
    if (!y)
        return;
    uv_close((uv_handle_t *)&y->direct, NULL);
    uv_close((uv_handle_t *)&y->group, NULL);
    rd_search_drop(y->search);
    y->search = NULL;
    sodium_memzero(&y->secret, sizeof y->secret);
}
