/* node_config.h: the configuration of a node, a YAML file described in esdb-raftd(8). Parsing does no I/O. */
#ifndef RD_COMMON_NODE_CONFIG_H
#define RD_COMMON_NODE_CONFIG_H

#include <sodium.h>
#include <sys/socket.h>

#include "libcore/esdb.h"
#include "replicate/raft/message.h"

#define RD_CONFIG_SIZE_MAX (64u << 10)
#define RD_KEY_SIZE 32u    /* Ed25519 public key, X25519 key */
#define RD_NAME_MAX 63u    /* a domain name label; used as the address in the membership (REP_ADDRESS_MAX) */
#define RD_HOST_MAX 255u   /* RFC 1035 */
#define RD_PATH_SIZE 1024u /* of a file named in the configuration, including the NUL */

/* HOST:PORT, [IPV6]:PORT. */
struct rd_address {
    char host[RD_HOST_MAX + 1]; /* "": not set. Without brackets */
    uint16_t port;
};

struct rd_peer_config {
    char name[RD_NAME_MAX + 1];
    struct rd_address address;
    unsigned char public_key[RD_KEY_SIZE];
};

struct rd_discovery_config {
    char dns[RD_HOST_MAX + 1];                /* "": none */
    struct rd_address multicast;              /* host "": none */
    struct rd_address hosts[REP_SERVERS_MAX]; /* "static" */
    size_t host_count;
    char secret_file[RD_PATH_SIZE]; /* "": none */
};

struct rd_config {
    char node[RD_NAME_MAX + 1];
    char store[RD_PATH_SIZE];    /* "": not set, use -S */
    char key_file[RD_PATH_SIZE]; /* file with the node's secret key */
    unsigned char store_id[16];
    struct rd_address listen;
    struct rd_address advertise; /* where peers reach this node; host "": not set */
    struct rd_address metrics;   /* host "": none */
    /* The configured nodes; the log may name more. This node may be among them (index self, otherwise peer_count). */
    struct rd_peer_config peers[REP_SERVERS_MAX];
    size_t peer_count, self;
    struct rd_discovery_config discovery;
    char join_secret_file[RD_PATH_SIZE]; /* "": none */
    /* milliseconds */
    uint64_t election_timeout_ms, heartbeat_ms, handshake_timeout_ms;
    uint64_t disk_timeout_ms; /* after which an outstanding sync counts as hanging */
    /* probes of the other nodes */
    uint64_t health_interval_ms, health_timeout_ms, health_failures;
    /* limits */
    uint64_t connections_max;   /* connections in total, including unauthenticated ones */
    uint64_t clients_max;       /* of the local socket */
    uint64_t send_buffer_bytes; /* queued for one peer */
    /* part of the log's end from which peers catch up frame by frame; further back, they fetch segments */
    uint64_t trail_bytes;
    uint64_t fetch_rate_bytes; /* per second, for segments sent to peers */
};

/* Parses `text`. Relative paths start at the directory of `file`, which is also used in messages. ESDB_EUSAGE:
 * "FILE:LINE:COLUMN: FIELD: reason". *out is written only on success. */
int rd_config_parse(const char *file, const char *text, size_t len, struct rd_config *out, struct esdb_error *err);

/* Reads and parses the file. ESDB_EDENIED: it is world-writable, so that anyone could add a node. */
int rd_config_load(const char *file, struct rd_config *out, struct esdb_error *err);

/* Returns the file with the secret for announcements; NULL: this node takes no part in discovery. */
const char *rd_config_secret_file(const struct rd_config *c);

/* ESDB_EUSAGE: this node's public key contradicts the list of peers. */
int rd_config_check_key(const struct rd_config *c, const unsigned char key[RD_KEY_SIZE], struct esdb_error *err);

/* Reads at most room bytes from fd. Returns the length, room + 1 if there is more, or -errno. */
ssize_t rd_read_all(int fd, char *at, size_t room);

/* Creates a file that must not exist, durably and never in part. Returns 0 or -errno. */
int rd_create_file(const char *file, const char *text, size_t len, mode_t mode);

bool rd_is_name(const char *text); /* of a node */

/* Parses "HOST:PORT" as in the configuration. False: invalid. */
bool rd_address_parse(const char *text, struct rd_address *out);

#define RD_ADDRESS_TEXT_SIZE (RD_HOST_MAX + 9u)
const char *rd_address_print(const struct rd_address *a, char out[RD_ADDRESS_TEXT_SIZE]); /* returns out */
bool rd_address_equal(const struct rd_address *a, const struct rd_address *b);

/* ---- node_key.c ---- */

/* To be called once per process, before any use of keys. ESDB_EUNAVAILABLE: no random numbers. */
int rd_crypto_begin(struct esdb_error *err);

/* The identity of a node. rd_identity_release wipes the secret key. */
struct rd_identity {
    unsigned char public_key[crypto_sign_PUBLICKEYBYTES];
    unsigned char secret_key[crypto_sign_SECRETKEYBYTES];
};
void rd_identity_release(struct rd_identity *id);

/* Allocates an identity for a long-lived process, in memory that is excluded from core dumps and swap. NULL: out of
 * memory. */
struct rd_identity *rd_identity_new(void);
void rd_identity_free(struct rd_identity *id); /* wipes the key; NULL is allowed */

#define RD_KEY_TEXT_SIZE sodium_base64_ENCODED_LEN(RD_KEY_SIZE, sodium_base64_VARIANT_ORIGINAL)
void rd_key_print(const unsigned char key[RD_KEY_SIZE], char out[RD_KEY_TEXT_SIZE]);
bool rd_key_parse(const char *text, unsigned char out[RD_KEY_SIZE]);

/* rd_read_all of a file. ESDB_EDENIED: it is not a regular one, or has one of the `forbidden` permissions. */
ssize_t rd_read_secret(const char *file, mode_t forbidden, char *at, size_t room);

/* Generates an identity and writes its secret key to `file`, which must not exist, durably and with mode 0600. */
int rd_key_create(const char *file, struct rd_identity *out, struct esdb_error *err);

/* Reads it. ESDB_EDENIED: others than its owner have access to it; ESDB_EUSAGE: not a key. Release it with
 * rd_identity_release. */
int rd_key_load(const char *file, struct rd_identity *out, struct esdb_error *err);

/* For fsGroup, the kubelet lets the pod's group read and write everything on a volume. Sets the key's mode back to 0600, and
 * returns true, if the process owns it, its mode is 0660, and its group is one of the process's and may read and write the
 * directory too. Such a group could replace the key anyway. */
bool rd_key_restore_mode(const char *file);

#endif
