/* tree.h: the Merkle tree of RFC 6962 over the entries of all positions. Only the nodes above blocks of leaves are kept;
 * lower ones are computed from the log when they are needed. */
#ifndef ES_PROOF_TREE_H
#define ES_PROOF_TREE_H

#include "libcore/proof/signed_note.h"
#include "libcore/proof/start.h"

#define ES_TREE_BLOCK 1024u

struct es_tree {
    esdb *db;
    struct es_proof_start start;
    struct es_buffer
        upper; /* struct es_hash: the root of each block, and then those of the subtrees that end with it */
    size_t blocks;
    size_t cached;         /* blocks that the file has */
    uint64_t first, count; /* the positions of `entries`, which are part of one block */
    struct fmt_entry entries[ES_TREE_BLOCK];
    struct es_preimages preimage; /* of the newest leaf */
};

struct es_tree *es_tree_new(esdb *db); /* NULL: out of memory */
void es_tree_free(struct es_tree *t);  /* NULL is allowed */

/* An es_slot_visitor that adds the next leaf, or the first of any block. */
int es_tree_add(void *tree, const struct es_slot *s);

/* The cache only saves time, so failures are none. */
void es_tree_load(struct es_tree *t);
void es_tree_save(struct es_tree *t);

/* Computes the root of the leaves from .. to - 1, which must be a node of some tree. */
int es_tree_hash(struct es_tree *t, uint64_t from, uint64_t to, struct es_hash *out, struct esdb_error *err);

/* Computes the hashes of a proof whose kind, number and checkpoint are set. */
int es_tree_prove(struct es_tree *t, struct es_proof *p, struct esdb_error *err);

#endif
