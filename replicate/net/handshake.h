/* handshake.h: mutual authentication and key agreement between two nodes, and the encrypted records that follow.
 * WIRE.md sections 2 and 3.
 *
 * No I/O and no allocation; random numbers come from libsodium. There is one state machine per connection:
 *
 *    initiator                                      responder
 *    START --(rd_handshake_start)--> HELLO ------>  WAIT_HELLO
 *    WAIT_ANSWER  <--------------------- ANSWER --  WAIT_PROOF
 *    WAIT_READY  -- PROOF ----------------------->
 *    DONE  <----------------------------- READY --  DONE
 *
 * Any invalid input leads to FAILED: nothing is sent, and the connection must be closed.
 */
#ifndef RD_NET_HANDSHAKE_H
#define RD_NET_HANDSHAKE_H

#include "libcore/replica/peer_protocol.h"
#include "replicate/common/node_config.h"

#define RD_VERSION_MIN ES_PEER_PROTOCOL_OLDEST
#define RD_VERSION_MAX ES_PEER_PROTOCOL_CURRENT

/*   HELLO    0  8 magic "ESDBWIRE"   8 u16 version_min  10 u16 version_max  12 u32 zero
 *           16 32 initiator's identity  48 32 its ephemeral key  80 64 signature
 *   ANSWER   0 u16 version_min  2 u16 version_max  4 u16 version chosen  6 u16 zero
 *            8 32 responder's ephemeral key  40 64 signature
 *   PROOF    0 24 header of the stream from the initiator  24 81 record: signature
 *   READY    0 24 header of the stream from the responder  24 17 record: empty */
#define RD_HELLO_SIZE 144u
#define RD_ANSWER_SIZE 104u
#define RD_PROOF_SIZE (crypto_secretstream_xchacha20poly1305_HEADERBYTES + RD_RECORD_OVERHEAD + crypto_sign_BYTES)
#define RD_READY_SIZE (crypto_secretstream_xchacha20poly1305_HEADERBYTES + RD_RECORD_OVERHEAD)
#define RD_HANDSHAKE_OUT_MAX RD_HELLO_SIZE

/* A record: u32 length, then that many bytes of ciphertext and tag. The length is authenticated, too. */
#define RD_RECORD_OVERHEAD crypto_secretstream_xchacha20poly1305_ABYTES
#define RD_RECORD_HEADER 4u
#define RD_RECORD_DATA_MAX (64u << 10) /* bounds the memory of a connection before it is authenticated */

#define RD_UNKNOWN_KEY "has a key that is not configured here" /* why a caller is rejected */

/* Both directions of an authenticated connection. */
struct rd_channel {
    crypto_secretstream_xchacha20poly1305_state to, from;
};

enum rd_handshake_state {
    RD_HANDSHAKE_START,
    RD_HANDSHAKE_WAIT_HELLO,
    RD_HANDSHAKE_WAIT_ANSWER,
    RD_HANDSHAKE_WAIT_PROOF,
    RD_HANDSHAKE_WAIT_READY,
    RD_HANDSHAKE_DONE,
    RD_HANDSHAKE_FAILED,
};

struct rd_handshake {
    enum rd_handshake_state state;
    const struct rd_identity *self; /* borrowed */
    unsigned char store_id[16];
    uint16_t version_min, version_max; /* supported versions; tests narrow the range */
    uint16_t version;                  /* negotiated version, set from DONE on */
    const unsigned char *known;        /* public keys that may connect, concatenated; borrowed */
    size_t known_count;
    /* May be set after rd_handshake_accept: returns whether a key that is not known may connect all the same. */
    bool (*hears)(void *context, const unsigned char key[RD_KEY_SIZE]);
    void *context;
    bool stranger; /* the peer has such a key */
    unsigned char
        peer[RD_KEY_SIZE]; /* initiator: the intended peer; responder: the authenticated peer, from WAIT_PROOF on */
    /* output to send; the caller takes it after each call */
    unsigned char out[RD_HANDSHAKE_OUT_MAX];
    size_t out_len;
    struct rd_channel channel; /* from DONE on */
    /* internal */
    unsigned char in[RD_HELLO_SIZE]; /* the partially received message */
    size_t in_len;
    unsigned char ephemeral_secret[RD_KEY_SIZE], ephemeral[RD_KEY_SIZE];
    unsigned char transcript[32]; /* of all messages so far */
    unsigned char to_key[32], from_key[32];
};

/* Initiates a connection to the node with the identity `peer` in the store `store_id`. Output: HELLO. */
void rd_handshake_start(struct rd_handshake *h, const struct rd_identity *self, const unsigned char store_id[16],
                        const unsigned char peer[RD_KEY_SIZE]);

/* The same with other protocol versions, for tests. */
void rd_handshake_start_versions(struct rd_handshake *h, const struct rd_identity *self,
                                 const unsigned char store_id[16], const unsigned char peer[RD_KEY_SIZE], uint16_t min,
                                 uint16_t max);

/* Accepts a connection from any of the `count` identities in `known`. No output yet. */
void rd_handshake_accept(struct rd_handshake *h, const struct rd_identity *self, const unsigned char store_id[16],
                         const unsigned char *known, size_t count);

/* Processes input, at most one message: *used of len bytes. Then out must be sent, unless out_len is 0. Returns 0, or
 * ESDB_EDENIED: the peer is not authentic or violates the protocol; close the connection without sending anything. */
int rd_handshake_feed(struct rd_handshake *h, const void *bytes, size_t len, size_t *used, struct esdb_error *err);

/* Wipes all secrets, including the channel. */
void rd_handshake_release(struct rd_handshake *h);

/* ---- records, after DONE ---- */

/* Writes a record with `len` bytes (at most RD_RECORD_DATA_MAX) to `out`, which has room for len + RD_RECORD_HEADER +
 * RD_RECORD_OVERHEAD. `last`: this record ends a message. Returns the size. */
size_t rd_channel_seal(struct rd_channel *c, const void *bytes, size_t len, bool last, unsigned char *out);

/* Returns the size of the record with the given first RD_RECORD_HEADER bytes; 0: invalid. */
size_t rd_record_size(const unsigned char *at);

/* Decrypts a complete record to `out`, which has room for size - RD_RECORD_HEADER - RD_RECORD_OVERHEAD bytes and must
 * not overlap it. *len: bytes written. Returns 0, or ESDB_EDENIED: the record was modified, repeated or reordered;
 * close the connection. */
int rd_channel_open(struct rd_channel *c, const unsigned char *record, size_t size, unsigned char *out, size_t *len,
                    bool *last, struct esdb_error *err);

#endif
