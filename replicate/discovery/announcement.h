/* announcement.h: the datagram with which a node says where it is, and the secret that authenticates it. WIRE.md
 * section 7.
 *
 *     0   8  magic "ESDBHERE"
 *     8  u64 the sender's wall clock, in microseconds since 1970
 *    16  u64 nonce
 *    24  u64 incarnation of its store; 0: it has none
 *    32  32  its public key
 *    64      "NAME HOST:PORT"
 *   end  32  HMAC-SHA-256 of all that precedes it */
#ifndef RD_DISCOVERY_ANNOUNCEMENT_H
#define RD_DISCOVERY_ANNOUNCEMENT_H

#include "replicate/common/node_config.h"

#define RD_ANNOUNCEMENT_HEAD 64u
#define RD_ANNOUNCEMENT_MAX \
    (RD_ANNOUNCEMENT_HEAD + RD_NAME_MAX + 1 + RD_ADDRESS_TEXT_SIZE + crypto_auth_hmacsha256_BYTES)
#define RD_ANNOUNCE_SEEKING_MS 1000u /* between announcements while a node is missing, */
#define RD_ANNOUNCE_SETTLED_MS 5000u /* and otherwise */
#define RD_CLOCK_SKEW_S 60u          /* an announcement is valid for this long before and after its time */
#define RD_NONCES_MAX 8192u          /* several minutes of announcements from 16 nodes */

struct rd_announcement {
    uint64_t time_us, nonce, incarnation;
    unsigned char public_key[RD_KEY_SIZE];
    char name[RD_NAME_MAX + 1];
    struct rd_address address;
};

struct rd_secret {
    unsigned char key[crypto_auth_hmacsha256_KEYBYTES];
};

/* Derives the key for this store from the file's contents. ESDB_EDENIED: other users have access to the file;
 * ESDB_EUSAGE: it is missing, too short or too long. */
int rd_secret_load(const char *file, const unsigned char store_id[16], struct rd_secret *out, struct esdb_error *err);

/* Returns the size. */
size_t rd_announcement_encode(const struct rd_announcement *a, const struct rd_secret *secret,
                              unsigned char out[RD_ANNOUNCEMENT_MAX]);
/* False: not an announcement under this secret; *out is undefined. */
bool rd_announcement_decode(const unsigned char *bytes, size_t len, const struct rd_secret *secret,
                            struct rd_announcement *out);

/* The announcements received lately. Starts zeroed. */
struct rd_nonces {
    struct {
        uint64_t nonce, time_us;
    } seen[RD_NONCES_MAX];
    size_t next;
    uint64_t forgotten_us; /* the latest time among those that had to make room */
};

enum rd_freshness { RD_FRESH, RD_REPEATED, RD_UNTIMELY };
/* Checks an announcement, and remembers it if it is fresh. */
enum rd_freshness rd_nonces_check(struct rd_nonces *n, const struct rd_announcement *a, uint64_t now_us);

#endif
