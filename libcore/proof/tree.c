#include "libcore/proof/tree.h"

#include <assert.h>
#include <fcntl.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/os/calls.h"

#define CACHE_FILE "tree"
#define CACHE_MAX UINT32_MAX /* bytes, for 68 billion events */

struct es_tree *es_tree_new(esdb *db) {
    struct es_tree *t = calloc(1, sizeof *t);
    if (t)
        t->db = db;
    return t;
}

void es_tree_free(struct es_tree *t) {
    if (!t)
        return;
    es_buffer_release(&t->upper);
    es_buffer_release(&t->start.exempt);
    es_preimages_release(&t->preimage);
    free(t);
}

static bool is_power_of_two(uint64_t n) {
    return __builtin_popcountll(n) == 1;
}

/* Returns the number of upper nodes. Each set bit of `blocks` is a complete subtree: n blocks with 2n - 1 nodes. */
static size_t upper_count(size_t blocks) {
    return 2 * blocks - (size_t)__builtin_popcountll(blocks);
}

/* Returns the root of the `count` blocks before block `end`. */
static const struct es_hash *upper_node(const struct es_tree *t, size_t end, size_t count) {
    assert(is_power_of_two(count) && end % count == 0);
    assert(count <= end && end <= t->blocks);
    const struct es_hash *nodes = (const struct es_hash *)t->upper.at;
    const size_t last_block_at = upper_count(end - 1);
    const size_t height = (size_t)__builtin_ctzll(count);
    return &nodes[last_block_at + height];
}

/* ---- the current block ---- */

/* Returns the root of `count` entries of the current block (RFC 6962, section 2.1). */
static struct es_hash hash_entries(const struct es_tree *t, size_t from, size_t count) {
    assert(count > 0 && from + count <= t->count);
    if (count == 1)
        return es_leaf_hash(&t->entries[from]);
    const size_t left_count = es_left_size(count);
    const struct es_hash left = hash_entries(t, from, left_count);
    const struct es_hash right = hash_entries(t, from + left_count, count - left_count);
    return es_node_hash(&left, &right);
}

/* Adds the root of the current block, and then the root of each subtree that this block completes. */
static int add_block(struct es_tree *t) {
    assert(t->upper.len == upper_count(t->blocks) * FMT_HASH_SIZE);
    struct es_hash node = hash_entries(t, 0, ES_TREE_BLOCK);
    t->blocks++;
    for (size_t count = 1;; count *= 2) {
        int rc = es_buffer_add(&t->upper, &node, sizeof node);
        if (rc < 0)
            return rc;
        const bool is_right_child = t->blocks % (2 * count) == 0;
        if (!is_right_child)
            return 0;
        const struct es_hash *left = upper_node(t, t->blocks - count, count);
        node = es_node_hash(left, &node);
    }
}

/* Returns whether the leaf of a position is the null entry (FORMAT.md, "Proofs"). */
static bool is_null_leaf(const struct es_tree *t, const struct es_slot *s) {
    if (!s->has_entry)
        return true;
    if (!s->is_present && !fmt_entry_has_digest(&s->entry))
        return true;
    return es_start_exempts(&t->start, s->position, &s->entry);
}

int es_tree_add(void *tree, const struct es_slot *s) {
    struct es_tree *t = tree;
    if (s->position % ES_TREE_BLOCK == 0) {
        t->first = s->position;
        t->count = 0;
    }
    assert(s->position == t->first + t->count);
    assert(t->count < ES_TREE_BLOCK);

    struct fmt_entry *entry = &t->entries[t->count++];
    t->preimage.mended = false;
    if (is_null_leaf(t, s))
        *entry = (struct fmt_entry){0};
    else if (es_slot_entry(s, &t->preimage, entry) < 0)
        return -ENOMEM;

    const bool is_next_block = t->first / ES_TREE_BLOCK == t->blocks; /* an older one may be read again */
    if (t->count == ES_TREE_BLOCK && is_next_block)
        return add_block(t);
    return 0;
}

/* ---- nodes ---- */

/* Reads from the log what the tree lacks for the node above the leaves from .. to - 1. */
static int read_leaves(struct es_tree *t, uint64_t from, uint64_t to, struct esdb_error *err) {
    const bool lacks_blocks = t->blocks < to / ES_TREE_BLOCK;
    if (lacks_blocks)
        return es_slots_each(t->db, t->blocks * ES_TREE_BLOCK, to, es_tree_add, t, err);

    const bool needs_entries = to - from < ES_TREE_BLOCK;
    const bool has_entries = from >= t->first && to <= t->first + t->count;
    if (!needs_entries || has_entries)
        return 0;
    const uint64_t block_start = from - from % ES_TREE_BLOCK;
    return es_slots_each(t->db, block_start, to, es_tree_add, t, err);
}

int es_tree_hash(struct es_tree *t, uint64_t from, uint64_t to, struct es_hash *out, struct esdb_error *err) {
    assert(from < to);
    int rc = read_leaves(t, from, to, err);
    if (rc < 0)
        return rc;

    const uint64_t count = to - from;
    if (count < ES_TREE_BLOCK) {
        *out = hash_entries(t, from - t->first, count);
        return 0;
    }
    if (is_power_of_two(count)) {
        *out = *upper_node(t, to / ES_TREE_BLOCK, count / ES_TREE_BLOCK);
        return 0;
    }

    const uint64_t middle = from + es_left_size(count);
    struct es_hash left, right;
    rc = es_tree_hash(t, from, middle, &left, err);
    if (rc == 0)
        rc = es_tree_hash(t, middle, to, &right, err);
    if (rc == 0)
        *out = es_node_hash(&left, &right);
    return rc;
}

int es_tree_prove(struct es_tree *t, struct es_proof *p, struct esdb_error *err) {
    struct es_span path[ES_PATH_MAX];
    int rc = 0;
    p->count = es_proof_path(p, path);
    for (size_t i = 0; rc == 0 && i < p->count; i++)
        rc = es_tree_hash(t, path[i].from, path[i].to, &p->hashes[p->count - 1 - i], err);
    return rc;
}

/* ---- the cache: a file with the upper nodes, followed by a trailer ---- */

struct trailer {
    uint64_t start;           /* the position of "$proofs-started" */
    struct esdb_bookmark end; /* of the last block */
    uint64_t checksum;        /* of the nodes */
};

/* Returns how many blocks a cache file covers, or 0 if it is damaged or belongs to another history. */
static size_t count_cached_blocks(const struct es_tree *t, struct esdb_text file) {
    struct trailer trailer;
    if (file.len <= sizeof trailer)
        return 0;
    const size_t nodes_len = file.len - sizeof trailer;
    memcpy(&trailer, file.at + nodes_len, sizeof trailer);

    const size_t blocks = trailer.end.position / ES_TREE_BLOCK;
    if (nodes_len != upper_count(blocks) * FMT_HASH_SIZE)
        return 0;
    if (trailer.start != t->start.position)
        return 0;
    if (trailer.checksum != fmt_checksum(file.at, nodes_len))
        return 0;
    if (!memchr(trailer.end.history, '\0', ESDB_HISTORY_SIZE))
        return 0;
    if (esdb_bookmark_check(t->db, &trailer.end, NULL) != 0)
        return 0;
    return blocks;
}

void es_tree_load(struct es_tree *t) {
    assert(t->blocks == 0 && t->upper.len == 0);
    int fd = es_openat(t->db->tables, CACHE_FILE, O_RDONLY, 0);
    if (fd < 0)
        return;
    if (es_read_all(fd, CACHE_MAX, &t->upper) == 0)
        t->cached = count_cached_blocks(t, es_buffer_text(&t->upper));
    t->blocks = t->cached;
    t->upper.len = upper_count(t->blocks) * FMT_HASH_SIZE;
    es_close(&fd);
}

void es_tree_save(struct es_tree *t) {
    assert(t->cached <= t->blocks);
    if (t->blocks == t->cached)
        return;
    struct trailer trailer = {.start = t->start.position, .checksum = fmt_checksum(t->upper.at, t->upper.len)};
    if (esdb_bookmark_make(t->db, t->blocks * ES_TREE_BLOCK, &trailer.end, NULL) < 0)
        return;
    if (es_buffer_add(&t->upper, &trailer, sizeof trailer) < 0)
        return;
    (void)es_create_file(t->db, t->db->tables, CACHE_FILE, t->upper.at, t->upper.len);
    t->upper.len -= sizeof trailer;
}
