/* messages.c: passes what arrives from peers and local clients to the part of the daemon that handles it. */
#include <stdlib.h>

#include "libcore/append/append_wire.h"
#include "libcore/append/store_clock.h"
#include "libcore/retention/freed_space.h"
#include "replicate/node/daemon.h"

#define CONFIRM_MAX_MS 3600000u

/* ---- peers ---- */

static size_t size_max(void *context, unsigned type) {
    static const size_t sizes[] = {
        [ES_WIRE_ANSWER] = ES_WIRE_SIZE_MAX,
        [RD_INTRODUCTION] = RD_LONG_INTRODUCTION_SIZE,
        [RD_FORWARD] = RD_FORWARD_HEAD + ES_WIRE_SIZE_MAX,
        [RD_CLOCK] = REP_MESSAGE_HEAD,
        [RD_ASK_COMMITTED] = REP_MESSAGE_HEAD,
        [RD_COMMITTED] = RD_COMMITTED_SIZE,
        [RD_TRANSFER] = REP_MESSAGE_HEAD,
        [RD_DISK] = REP_MESSAGE_HEAD,
        [RD_SYNC_TIME] = REP_MESSAGE_HEAD,
        [RD_BOOK] = REP_MESSAGE_HEAD + RD_ROSTER_TEXT_MAX,
        [RD_PROBE] = RD_PROBE_SIZE,
        [RD_REPORT] = RD_REPORT_HEAD + RD_REPORT_ERROR_SIZE - 1,
        [RD_REPORT_FINDINGS] = RD_REPORT_SIZE_MAX,
        [RD_ASK_TIME] = REP_MESSAGE_HEAD,
        [RD_TIME] = RD_TIME_SIZE,
        [RD_FOUNDING] = RD_FOUNDING_HEAD + RD_FOUNDERS_TEXT_SIZE,
    };
    (void)context;
    if (type < sizeof sizes / sizeof *sizes && sizes[type])
        return sizes[type];
    if (rd_archive_message_size_max(type) > 0)
        return rd_archive_message_size_max(type);
    return type >= RD_ASK_MANIFEST ? rd_segment_message_size_max(type) : rep_message_size_max(type);
}

/* A node without a store joins the first trusted peer that has one. */
static const char *take_introduction(struct rd_daemon *d, const struct rd_message *in) {
    const char *why = rd_members_introduced(&d->members, in);
    if (!why) /* answers travel on the peer's connection, and those for its previous one are lost */
        rd_requests_down(&d->requests, in->peer);
    if (!why && !d->host.log && rd_is_trusted(&d->members, in->peer) && d->members.peers[in->peer].incarnation != 0)
        rd_daemon_join(d, d->members.peers[in->peer].incarnation, d->members.peers[in->peer].segment_size);
    return why;
}

static const char *take_consensus(struct rd_daemon *d, const struct rd_message *in) {
    const struct rep_disk disk = rd_disk(&d->host);
    struct rep_message m;
    const char *why = rep_message_decode(in->bytes, in->len, &m);
    if (why)
        return why;
    if ((m.type == REP_APPEND || m.type == REP_INSTALL) && m.term >= d->host.term)
        d->host.led_at = es_monotonic_ms();
    rd_note_stall(&d->host);
    if (d->host.stopping)
        return NULL;
    int rc = rep_receive_to(d->host.driver, es_monotonic_ms(), d->members.peers[in->peer].raft_id, &m, &disk);
    if (d->host.stopping)
        return NULL;
    rd_act(&d->host, rc == REP_EREFUSED ? 0 : rc);
    return rc == REP_EREFUSED ? rep_error(d->host.driver) : NULL;
}

/* This node has a store, and the peer is trusted and has introduced itself. */
static const char *take_from_member(struct rd_daemon *d, const struct rd_message *in) {
    switch (in->type) {
    case RD_CLOCK:
        return rd_clock_take(&d->members, in);
    case RD_ASK_TIME:
    case RD_TIME:
        return rd_wall_clocks_take(&d->requests.clocks, in);
    case RD_TRANSFER:
        (void)rd_transfer(&d->members, in->number); /* the node that asked sees who leads */
        return NULL;
    case RD_DISK:
        return rd_hand_over_take(&d->members, in);
    case RD_SYNC_TIME:
        return rd_sync_time_take(&d->members, in);
    case RD_ARCHIVE_STATUS:
    case RD_ASK_ARCHIVE:
    case RD_ARCHIVE_CHUNK:
        return rd_archives_take(d->archives, in);
    case RD_FORWARD:
        return rd_requests_take(&d->requests, in);
    case ES_WIRE_ANSWER:
        rd_requests_take_answer(&d->requests, in);
        return NULL;
    case RD_ASK_COMMITTED:
    case RD_COMMITTED:
        return rd_reads_take(&d->reads, in);
    case RD_ASK_MANIFEST:
    case RD_ASK_CHUNK:
        return rd_segment_server_take(d->segment_server, in);
    case RD_MANIFEST:
    case RD_CHUNK:
        return rd_healer_is_message(in) ? rd_healer_take(d->healer, in) : rd_fetch_take(d->fetch, in);
    }
    return take_consensus(d, in);
}

static bool hears(void *context, const unsigned char key[RD_KEY_SIZE]) {
    struct rd_daemon *d = context;
    return rd_other_history_hears(&d->members, key);
}

static bool take_from_stranger(void *context, const unsigned char key[RD_KEY_SIZE], const char *host,
                               const struct rd_message *in) {
    struct rd_daemon *d = context;
    return rd_other_history_take(&d->members, key, host, in);
}

static const char *take_message(void *context, const struct rd_message *in) {
    struct rd_daemon *d = context;
    if (d->host.stopping)
        return NULL;
    if (d->members.other.bootstrap_at != 0 && (in->type == RD_BOOK || (in->type == RD_INTRODUCTION && in->number))) {
        take_from_stranger(d, d->members.book.nodes[in->peer].public_key, rd_net_caller(d->members.net, in->peer).host,
                           in);
        return NULL; /* a node that is to be bootstrapped joins no cluster */
    }
    if (in->type == RD_INTRODUCTION)
        return take_introduction(d, in);
    if (rd_health_is_message(in)) /* even of a removed node, which may lead a cluster of its own */
        return rd_health_take(&d->health, in);
    if (!rd_is_trusted(&d->members, in->peer))
        return NULL;
    if (in->type == RD_BOOK)
        return rd_contacts_take(&d->members, in);
    if (in->type == RD_FOUNDING)
        return rd_founding_take(d->founding, in);
    if (!d->host.log)
        return NULL;
    if (d->members.peers[in->peer].raft_id == 0)
        return "sent a message before it introduced itself";
    d->members.peers[in->peer].heard = es_monotonic_ms();
    return take_from_member(d, in);
}

static void peer_up(void *context, size_t peer) {
    struct rd_daemon *d = context;
    rd_contacts_connected(&d->members, peer);
    rd_members_introduce(&d->members, peer);
}

static void peer_down(void *context, size_t peer) {
    struct rd_daemon *d = context;
    rd_say(&d->host, "lost the connection to %s", d->members.book.nodes[peer].name);
    d->members.peers[peer].reports_removal = false;
    rd_requests_down(&d->requests, peer);
    rd_reads_down(&d->reads, peer);
    rd_fetch_down(d->fetch, peer);
}

static void net_says(void *context, const char *text) {
    struct rd_daemon *d = context;
    rd_say(&d->host, "%s", text);
}

static int take_call(void *context, const unsigned char key[RD_KEY_SIZE], const char *host, const char *request,
                     struct es_buffer *reply) {
    struct rd_daemon *d = context;
    if (fmt_begins(request, "join "))
        return rd_invitations_redeem(&d->members, key, host, request + 5, reply);
    size_t caller = rd_book_find_key(&d->members.book, key);
    if (strcmp(request, "log") == 0 && caller < d->members.book.count)
        return rd_recovery_describe_log(&d->members, caller, reply);
    if (fmt_begins(request, "stopping ") && caller < d->members.book.count)
        return rd_last_words_take(&d->members, caller, request + FMT_LEN("stopping "));
    if (strcmp(request, "roster") == 0 && caller < d->members.book.count &&
        !rd_is_removed(&d->members, d->members.book.nodes[caller].name))
        return rd_invitations_welcome(&d->members, reply);
    es_buffer_printf(reply, "unknown request");
    return ESDB_EUSAGE;
}

struct rd_net_events rd_net_events(struct rd_daemon *d) {
    return (struct rd_net_events){d,        size_max,  take_message, peer_up,           peer_down,
                                  net_says, take_call, hears,        take_from_stranger};
}

/* ---- local clients ---- */

static void take_append(void *context, struct rd_client *client, const unsigned char *bytes, size_t len) {
    struct rd_daemon *d = context;
    rd_requests_add(&d->requests, client, bytes, len);
}

static void answer_closed(struct rd_daemon *d, struct rd_client *client) {
    struct es_buffer answer = {0};
    const bool holds = d->host.log && rd_log_holds_replaced(d->host.log, d->members.cluster.db, d->host.sealing);
    if (holds)
        es_buffer_printf(&answer, "replaced files are still open");
    rd_client_reply(client, holds ? ESDB_EUNAVAILABLE : 0, &answer);
}

static void take_question(void *context, struct rd_client *client, const char *question) {
    struct rd_daemon *d = context;
    if (fmt_begins(question, "confirm ")) {
        uint64_t ms = strtoull(question + 8, NULL, 10);
        rd_reads_add(&d->reads, client, ms < CONFIRM_MAX_MS ? ms : CONFIRM_MAX_MS);
    } else if (strcmp(question, ES_CLOCK_QUESTION) == 0) {
        rd_wall_clocks_answer(&d->requests.clocks, client);
    } else if (strcmp(question, ES_WIRE_IN_TOUCH) == 0) {
        rd_answer_in_touch(&d->members, client);
    } else if (strcmp(question, ES_CLOSED_QUESTION) == 0) {
        answer_closed(d, client);
    } else if (rd_healer_is_question(question)) {
        rd_healer_ask(d->healer, client, question);
    } else if (rd_survey_is_question(question)) {
        rd_survey_add(&d->health, client, question);
    } else {
        struct es_buffer answer = {0};
        int code = rd_archives_is_question(question) ? rd_archives_answer(d->archives, question, &answer)
                                                     : rd_status_answer(&d->health, question, &answer);
        rd_client_reply(client, code, &answer);
    }
}

static void forget_client(void *context, struct rd_client *client) {
    struct rd_daemon *d = context;
    rd_requests_forget(&d->requests, client);
    rd_reads_forget(&d->reads, client);
    rd_survey_forget(&d->health, client);
    rd_healer_forget(d->healer, client);
}

struct rd_client_events rd_client_events(struct rd_daemon *d) {
    return (struct rd_client_events){d, take_append, take_question, forget_client};
}
