/* tree.h: the Merkle tree of RFC 6962 over the entries of all positions.
 *
 * The log only grows, and removing an event keeps its entry, so a complete subtree never changes. The leaves are
 * therefore divided into blocks, and only the nodes from the roots of complete blocks upwards are kept. Lower nodes are
 * computed from the log when they are needed, which takes reading one block.
 *
 * `upper` has the nodes in the order in which they became complete, so it only grows too. With five blocks:
 *
 *            6
 *        2       5
 *      0   1   3   4   7      the roots of the blocks */
#ifndef ES_PROOF_TREE_H
#define ES_PROOF_TREE_H

#include "libcore/proof/signed_note.h"
#include "libcore/proof/start.h"

#define ES_TREE_BLOCK 1024u

struct es_tree {
    esdb *db;
    struct es_proof_start start;
    struct es_buffer upper; /* struct es_hash, in the order shown above */
    size_t blocks;          /* that `upper` covers */
    size_t cached;          /* blocks that the file has */
    uint64_t first, count;  /* the positions of `entries`, which are part of one block */
    struct fmt_entry entries[ES_TREE_BLOCK];
    struct es_preimages preimage; /* of the newest leaf */
};

struct es_tree *es_tree_new(esdb *db); /* NULL: out of memory */
void es_tree_free(struct es_tree *t);  /* NULL is allowed */

/* An es_slot_visitor that adds the next leaf, or the first of any block. */
int es_tree_add(void *tree, const struct es_slot *s);

/* Read the cache into a tree that has no leaves yet, and write it. It only saves time, so failures are ignored. */
void es_tree_load(struct es_tree *t);
void es_tree_save(struct es_tree *t);

/* Computes the root of the leaves from .. to - 1, which must be a node of some tree. */
int es_tree_hash(struct es_tree *t, uint64_t from, uint64_t to, struct es_hash *out, struct esdb_error *err);

/* Computes the hashes of a proof whose kind, number and checkpoint are set. */
int es_tree_prove(struct es_tree *t, struct es_proof *p, struct esdb_error *err);

#endif
