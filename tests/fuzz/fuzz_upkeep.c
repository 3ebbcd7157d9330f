/* Fuzzes the messages about clocks and disks, and what a leader concludes from them. The input is a series of records: a byte for
 * the peer, the type and the size, and 16 bytes of the message from its number on. Stand-ins replace the cluster. */
#define rep_members stand_in_members
#define rd_member_peer stand_in_peer
#define rd_member_named stand_in_named
#define rd_member_responds stand_in_member_responds
#define rd_peer_responds stand_in_peer_responds
#define rd_hand_over stand_in_hand_over
#define rd_net_is_up stand_in_is_up
#define rd_net_send_number stand_in_send_number
#define rd_net_send_bytes stand_in_send_bytes
#define rd_finding_set stand_in_finding_set
#define rd_finding_clear stand_in_finding_clear
#include <assert.h>
#include <stdlib.h>

#include "replicate/requests/wall_clocks.c" /* NOLINT(bugprone-suspicious-include) */

#define NODES 4u /* this one is the first */
#define RECORD_SIZE 17u

static const struct rep_server servers[NODES] = {
    {1, "a", REP_VOTER}, {2, "b", REP_VOTER}, {3, "c", REP_VOTER}, {4, "d", REP_VOTER}};
static const struct rd_message *asked; /* for the time, and not answered yet */

/* ---- the cluster ---- */

size_t rep_members(const struct rep_driver *d, const struct rep_server **out) {
    (void)d;
    *out = servers;
    return NODES;
}

size_t rd_member_peer(const struct rd_members *m, uint64_t raft_id) {
    (void)m;
    return (size_t)raft_id - 1;
}

const struct rep_server *rd_member_named(const struct rd_members *m, const char *name) {
    (void)m;
    return &servers[name[0] - 'a'];
}

bool rd_member_responds(const struct rd_members *m, const struct rep_server *s) {
    (void)m, (void)s;
    return false; /* so that no conclusion waits for readings */
}

bool rd_peer_responds(const struct rd_members *m, size_t peer) {
    (void)m, (void)peer;
    return true;
}

bool rd_hand_over(struct rd_members *m, const char *reason, rd_suits_fn *is_suitable, const void *context) {
    (void)m;
    assert(reason[0] && !is_suitable(context, 0));
    return is_suitable(context, 1);
}

bool rd_net_is_up(const struct rd_net *net, size_t peer) {
    (void)net, (void)peer;
    return true;
}

bool rd_net_send_number(struct rd_net *net, size_t peer, enum rd_message_type type, uint64_t number) {
    (void)net, (void)number;
    assert(peer > 0 && peer < NODES && type == RD_ASK_TIME);
    return true;
}

bool rd_net_send_bytes(struct rd_net *net, size_t peer, const unsigned char *bytes, size_t len) {
    (void)net;
    assert(asked && peer == asked->peer && len == RD_TIME_SIZE && fmt_get64(bytes + 8) == asked->number);
    asked = NULL;
    return true;
}

void rd_finding_set(struct rd_host *host, const char *word, enum rd_severity severity, const char *advice,
                    const char *problem_format, ...) {
    (void)host, (void)word, (void)severity, (void)advice, (void)problem_format;
}

void rd_finding_clear(struct rd_host *host, const char *word) {
    (void)host, (void)word;
}

/* ---- the messages ---- */

/* With the highest bit, the number is an age, so that an answer can be a recent one. */
static void take(struct rd_wall_clocks *c, const uint8_t record[RECORD_SIZE]) {
    static const enum rd_message_type types[] = {RD_TIME, RD_TIME, RD_ASK_TIME, RD_DISK};
    static const size_t sizes[] = {RD_TIME_SIZE, REP_MESSAGE_HEAD, REP_MESSAGE_HEAD + 1, RD_TIME_SIZE - 1};
    const enum rd_message_type type = types[record[0] >> 2 & 3];
    const uint64_t number = record[0] & 128 ? es_monotonic_us() - fmt_get16(record + 1) : fmt_get64(record + 1);
    const size_t len = sizes[record[0] >> 4 & 3];
    unsigned char *bytes = malloc(len);
    const struct rd_message in = {1 + (record[0] & 3u) % (NODES - 1), type, number, bytes, len};
    assert(bytes);
    rd_put_head(bytes, type, len, number);
    memcpy(bytes + REP_MESSAGE_HEAD, record + 9, len - REP_MESSAGE_HEAD);
    const bool is_valid =
        len == (type == RD_TIME ? RD_TIME_SIZE : REP_MESSAGE_HEAD) && (type != RD_DISK || number <= 1);
    asked = is_valid && type == RD_ASK_TIME ? &in : NULL;
    const char *wrong = type == RD_DISK ? rd_hand_over_take(c->members, &in) : rd_wall_clocks_take(c, &in);
    assert(!wrong == is_valid && !asked);
    free(bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct rd_host host;
    static struct rd_members members;
    struct rd_wall_clocks c = {.host = &host, .members = &members};
    uint64_t skew_us;
    members.book.count = NODES;
    for (size_t i = 0; i < NODES; i++) {
        members.book.nodes[i].name[0] = servers[i].address[0];
        members.peers[i].raft_id = servers[i].id;
    }
    for (; size >= RECORD_SIZE; data += RECORD_SIZE, size -= RECORD_SIZE) {
        take(&c, data);
        rd_wall_clocks_tick(&c);
        (void)rd_wall_clocks_may_stamp(&c);
        (void)rd_wall_clocks_skew(&c, 1, &skew_us);
    }
    return 0;
}
