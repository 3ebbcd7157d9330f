/* signed_note.h: checkpoints and proofs as text, and all that can be checked without a store. The formats are C2SP's
 * signed-note, tlog-checkpoint and tlog-proof; a consistency proof is the request add-checkpoint of tlog-witness.
 *
 *   a checkpoint                     an inclusion proof        a consistency proof
 *
 *   esdb/STORE_ID/INCARNATION        c2sp.org/tlog-proof@v1    old SIZE
 *   SIZE                             extra EVENT               a line for each hash
 *   ROOT                             index POSITION            an empty line
 *   an empty line                    a line for each hash      a checkpoint
 *   a line for each signature        an empty line
 *                                    a checkpoint
 *
 * Only the first three lines of a checkpoint are signed. The rest of a proof needs no signature: its number and the size
 * of the tree determine which node each hash stands for, and only the true hashes lead to the signed root. */
#ifndef ES_PROOF_SIGNED_NOTE_H
#define ES_PROOF_SIGNED_NOTE_H

#include <assert.h>

#include "format/entry.h"
#include "libcore/base/buffer.h"
#include "libcore/files/handle.h"

#define ES_ORIGIN_ROOM 64
#define ES_PATH_MAX 65
enum { ES_LEAF_PREFIX = 0, ES_NODE_PREFIX = 1 };

struct es_hash {
    unsigned char bytes[FMT_HASH_SIZE];
};
struct es_hash es_leaf_hash(const struct fmt_entry *entry);
struct es_hash es_node_hash(const struct es_hash *left, const struct es_hash *right);

static inline bool es_hash_equal(const struct es_hash *a, const struct es_hash *b) {
    return memcmp(a, b, sizeof *a) == 0;
}

/* Returns how many of at least two leaves are in the left half: the largest power of two below their number. */
static inline uint64_t es_left_size(uint64_t count) {
    assert(count >= 2);
    return UINT64_C(1) << (63 - __builtin_clzll(count - 1));
}

struct es_checkpoint {
    uint64_t size; /* never 0; first, for es_by_number() */
    char origin[ES_ORIGIN_ROOM];
    struct es_hash root;
    struct esdb_text note; /* borrowed: all of its text */
    size_t signed_len;     /* of the first three lines */
};

struct es_proof {
    enum es_proof_kind { ES_CHECKPOINT_ALONE, ES_INCLUSION, ES_CONSISTENCY } kind;
    uint64_t number;        /* the event's position, or the size of the older tree */
    struct esdb_text extra; /* of a parsed inclusion proof, in base64 */
    struct es_hash hashes[ES_PATH_MAX];
    size_t count;
    struct es_checkpoint checkpoint;
};

void es_origin_print(const struct es_settings *s, char out[ES_ORIGIN_ROOM]);

/* Fails with ESDB_ECORRUPT unless the checkpoint is of this store, in whatever incarnation. `name` is for the message. */
int es_checkpoint_belongs(const esdb *db, const struct es_checkpoint *c, const char *name, struct esdb_error *err);

/* These add text to a buffer, which the caller checks. */
void es_checkpoint_sign(const struct es_checkpoint *c, const esdb_key *key, struct es_buffer *out);
void es_verifier_key_print(const struct es_checkpoint *c, const char *did, struct es_buffer *out);
void es_proof_print(const struct es_proof *p, struct esdb_text extra, struct es_buffer *out);

/* Parses text of any kind, which *out borrows. ESDB_ECORRUPT: the message has `name` and the line. */
int es_proof_parse(const char *name, struct esdb_text text, struct es_proof *out, struct esdb_error *err);

/* Returns whether a text begins as a checkpoint or a proof does, or has the signature of one. It may be damaged. */
bool es_resembles_proof(struct esdb_text text);

/* Removes the first of several checkpoints from *rest, with the empty lines after it, and returns it. It is not checked. */
struct esdb_text es_checkpoint_next(struct esdb_text *rest);

bool es_checkpoint_is_signed_by(const struct es_checkpoint *c, const char *did);

/* Lists the nodes whose hashes a proof has, from the root down, which is the reverse of their order there. */
struct es_span {
    uint64_t from, to; /* leaves from .. to - 1 */
};
size_t es_proof_path(const struct es_proof *p, struct es_span out[ES_PATH_MAX]);

/* Return whether the hashes lead to the root of the proof's checkpoint. */
bool es_proof_includes(const struct es_proof *p, const struct fmt_entry *entry);
bool es_proof_extends(const struct es_proof *p, const struct es_checkpoint *old);

#endif
