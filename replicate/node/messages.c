/* messages.c: passes what arrives from peers to the part of the daemon that handles it. */
#include <string.h>

#include "format/bytes.h"
#include "libcore/append/append_wire.h"
#include "replicate/discovery/founding.h"
#include "replicate/fetch/segment_protocol.h"
#include "replicate/health/health.h"
#include "replicate/node/daemon_internal.h"

static size_t size_max(void *context, unsigned type) {
    (void)context;
    if (type == RD_INTRODUCTION)
        return RD_INTRODUCTION_SIZE;
    if (rd_health_size_max(type))
        return rd_health_size_max(type);
    if (type == RD_BOOK)
        return REP_MESSAGE_HEAD + RD_ROSTER_TEXT_MAX;
    if (type == RD_FOUNDING)
        return RD_FOUNDING_HEAD + RD_FOUNDERS_TEXT_SIZE;
    if (type == RD_COMMITTED)
        return RD_COMMITTED_SIZE;
    if (type == RD_CLOCK || type == RD_ASK_COMMITTED || type == RD_TRANSFER)
        return REP_MESSAGE_HEAD;
    if (type == RD_FORWARD || type == ES_WIRE_ANSWER)
        return ES_WIRE_SIZE_MAX + (type == RD_FORWARD ? RD_FORWARD_HEAD : 0);
    return rd_segment_message_size_max(type) ? rd_segment_message_size_max(type) : rep_message_size_max(type);
}

static bool took_message(void *context, size_t peer, const unsigned char *bytes, size_t len, const char **why) {
    struct rd_daemon *d = context;
    unsigned type = fmt_get16(bytes);
    if (d->stopping)
        return true;
    if (type == RD_INTRODUCTION)
        return rd_members_introduced(d, peer, bytes, len, why);
    if (rd_health_is_message(bytes)) /* even of a removed node, which may lead a cluster of its own */
        return rd_health_take(d->health, peer, bytes, len, why);
    if (!rd_is_trusted(d, peer))
        return true;
    if (type == RD_BOOK)
        return rd_contacts_take(d, peer, bytes, len, why);
    if (type == RD_FOUNDING)
        return rd_founding_take(d->founding, peer, bytes, len, why);
    if (!d->log)
        return true;
    if (d->peers[peer].raft_id == 0) {
        *why = "sent a message before it introduced itself";
        return false;
    }
    d->peers[peer].heard = rd_now(d);
    if (type == RD_CLOCK)
        return rd_clock_take(d, peer, bytes, len, why);
    if (type == RD_TRANSFER) {
        rd_transfer(d, fmt_get64(bytes + 8));
        return true;
    }
    if (type == RD_FORWARD || type == ES_WIRE_ANSWER)
        return rd_requests_take(d->requests, peer, bytes, len, why);
    if (type == RD_ASK_COMMITTED || type == RD_COMMITTED)
        return rd_reads_take(d->reads, peer, bytes, len, why);
    if (type == RD_ASK_MANIFEST || type == RD_ASK_CHUNK)
        return rd_segment_server_take(d->segment_server, peer, bytes, len, type, why);
    if (type == RD_MANIFEST || type == RD_CHUNK)
        return rd_fetch_take(d->fetch, peer, bytes, len, type, why);
    struct rep_message m;
    *why = rep_message_decode(bytes, len, &m);
    if (*why)
        return false;
    const struct rep_disk disk = rd_disk(d);
    int rc = rep_receive_to(d->driver, rd_now(d), d->peers[peer].raft_id, &m, &disk);
    if (d->stopping)
        return true;
    if (rc == REP_EREFUSED) {
        *why = rep_error(d->driver);
        rd_daemon_act(d, 0);
        return false;
    }
    rd_daemon_act(d, rc);
    return true;
}

static void peer_up(void *context, size_t peer) {
    rd_contacts_connected(context, peer);
    rd_members_introduce(context, peer);
}

static void peer_down(void *context, size_t peer) {
    struct rd_daemon *d = context;
    rd_say(d, "lost the connection to %s", d->book.nodes[peer].name);
    d->peers[peer].reports_removal = false;
    rd_requests_down(d->requests, peer);
    rd_reads_down(d->reads, peer);
    rd_fetch_down(d->fetch, peer);
}

static void net_says(void *context, const char *text) {
    rd_say(context, "%s", text);
}

static int took_call(void *context, const unsigned char key[RD_KEY_SIZE], const char *host, const char *request,
                     struct rd_document *reply) {
    struct rd_daemon *d = context;
    if (strncmp(request, "join ", 5) == 0)
        return rd_invitations_redeem(d, key, host, request + 5, reply);
    size_t caller = rd_book_find_key(&d->book, key);
    if (strcmp(request, "log") == 0 && caller < d->book.count)
        return rd_recovery_describe_log(d, caller, reply);
    if (strcmp(request, "roster") == 0 && caller < d->book.count && !rd_is_removed(d, d->book.nodes[caller].name))
        return rd_invitations_welcome(d, reply);
    rd_document_put(reply, "unknown request");
    return ESDB_EUSAGE;
}

struct rd_net_events rd_net_events(struct rd_daemon *d) {
    return (struct rd_net_events){d, size_max, took_message, peer_up, peer_down, net_says, took_call};
}
