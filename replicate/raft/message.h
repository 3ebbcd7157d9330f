/* message.h: the consensus messages between the nodes of a replicated store. message.c defines their encoding; the
 * driver validates their contents.
 *
 * A message does not name its sender: the receiver knows it from the authenticated connection, and passes its id to the
 * driver together with the message. */
#ifndef REP_RAFT_MESSAGE_H
#define REP_RAFT_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Part of the wire format: never renumbered, never reused. */
enum rep_message_type {
    REP_APPEND = 1,
    REP_APPEND_RESULT = 2,
    REP_VOTE = 3,
    REP_VOTE_RESULT = 4,
    REP_TIMEOUT_NOW = 5,
    REP_INSTALL = 6,
    REP_PROBE = 7,
    REP_PROBE_RESULT = 8,
};

/* Consecutive frames as in a log, header and payload, without gaps. Borrowed. */
struct rep_frames {
    const unsigned char *at; /* NULL: none, or not filled in yet */
    size_t len;
    uint32_t count;
};

/* The leader's frames after prev_index; none: a heartbeat. */
struct rep_append {
    uint64_t prev_index, prev_term; /* 0, 0: the frames are the beginning of the log */
    uint64_t prev_checksum;         /* of frame prev_index; 0 if prev_index is 0 */
    uint64_t commit;                /* the leader's commit index */
    struct rep_frames frames;       /* prev_index + 1 and so on */
};

struct rep_append_result {
    uint64_t rejected; /* prev_index of the rejected append; 0: accepted */
    /* newest frame that is durable here and matches the leader's log; if rejected, a hint where to continue */
    uint64_t last;
};

struct rep_vote {
    uint64_t candidate;             /* the sender's raft id */
    uint64_t last_index, last_term; /* of its log */
    bool disrupt;                   /* the election was requested by the leader itself */
    bool pre;                       /* pre-vote: asks only how the vote would go */
};

struct rep_vote_result {
    bool granted;
    bool pre;
};

struct rep_timeout_now {
    uint64_t last_index, last_term; /* of the leader's log */
};

/* The receiver's log ends before the oldest frame that the leader still sends: everything up to last_index must be
 * fetched. */
struct rep_install {
    uint64_t last_index, last_term;
    uint64_t last_checksum;       /* of frame last_index */
    uint64_t configuration_index; /* of the newest membership at or below last_index */
    const unsigned char *configuration;
    size_t configuration_len; /* at most REP_CONFIGURATION_MAX */
};

/* Asks whether the sender still leads this term, for linearizable reads. */
struct rep_probe {
    uint64_t number; /* returned in the answer */
};
struct rep_probe_result {
    uint64_t number;
    bool follows; /* the term of the answering node is message.term */
};

struct rep_message {
    enum rep_message_type type;
    uint64_t term; /* the sender's term; for a pre-vote and its result, the next one */
    union {
        struct rep_append append;
        struct rep_append_result append_result;
        struct rep_vote vote;
        struct rep_vote_result vote_result;
        struct rep_timeout_now timeout_now;
        struct rep_install install;
        struct rep_probe probe;
        struct rep_probe_result probe_result;
    };
};

#define REP_CONFIGURATION_MAX \
    3584u /* encoded membership; must fit into a slot of raft/state together with its header */
#define REP_APPEND_FRAMES_MAX 1024u /* frames per append, which bounds what is in flight to a peer */
#define REP_SERVERS_MAX 16u         /* nodes per store; a larger quorum has no benefit */
#define REP_ADDRESS_MAX 127u        /* bytes of a server's address or name in the membership */

#define REP_APPEND_SIZE_MAX \
    (56u + (64u << 20))                  /* a single frame can be that large; several frames are limited to less */
#define REP_INSTALL_SIZE_MAX (16u << 20) /* 100,000 segments, more than 10 TB */

/* ---- encoding: see message.c ---- */

#define REP_MESSAGE_HEAD 16u /* the bytes that determine type and size */
#define REP_ENCODED_HEAD_MAX 56u

struct rep_bytes {
    const unsigned char *at;
    size_t len;
};

/* An encoded message: a header, followed by a body that refers to the message's memory. */
struct rep_encoded {
    unsigned char head[REP_ENCODED_HEAD_MAX];
    size_t head_len;
    struct rep_bytes body;
    size_t size; /* total size */
};

/* False: the message is too large or of an unknown type. */
bool rep_message_encode(const struct rep_message *m, struct rep_encoded *out);

/* Returns the size recorded in the head of a message, 0: invalid; *type is the type as recorded. Compare the size with
 * rep_message_size_max before allocating memory. */
size_t rep_message_peek(const unsigned char head[REP_MESSAGE_HEAD], unsigned *type);
size_t rep_message_size_max(unsigned type); /* 0: unknown type */

/* Decodes a complete message. Returns NULL and sets *out, which refers to the input, or returns a static description of
 * the fault. The driver verifies the frames of an append. */
const char *rep_message_decode(const unsigned char *at, size_t len, struct rep_message *out);

#endif
