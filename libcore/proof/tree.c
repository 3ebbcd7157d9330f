#include "libcore/proof/tree.h"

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

static size_t upper_count(size_t blocks) {
    return 2 * blocks - (size_t)__builtin_popcountll(blocks);
}

/* Returns the root of the `count` blocks before `end`; a power of two. */
static const struct es_hash *upper_node(const struct es_tree *t, size_t end, size_t count) {
    return (const struct es_hash *)t->upper.at + upper_count(end - 1) + __builtin_ctzll(count);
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

static int add_block(struct es_tree *t) {
    struct es_hash node = hash_entries(t, 0, ES_TREE_BLOCK);
    t->blocks++;
    for (size_t count = 1;; count *= 2) {
        int rc = es_buffer_add(&t->upper, &node, sizeof node);
        if (rc < 0 || t->blocks % (2 * count) != 0)
            return rc;
        node = es_node_hash(upper_node(t, t->blocks - count, count), &node);
    }
}

int es_tree_add(void *tree, const struct es_slot *s) {
    struct es_tree *t = tree;
    if (s->position % ES_TREE_BLOCK == 0) {
        t->first = s->position;
        t->count = 0;
    }
    assert(s->position == t->first + t->count);
    struct fmt_entry *entry = &t->entries[t->count++];
    const bool counts = s->has_entry && (s->is_present || fmt_entry_has_digest(&s->entry)) &&
                        !es_start_exempts(&t->start, s->position, &s->entry);
    *entry = counts ? s->entry : (struct fmt_entry){0};
    t->preimage.mended = false;
    if (counts && s->is_present && es_digest(&t->preimage, &s->event, s->stored->salt, entry) < 0)
        return -ENOMEM;
    return t->count == ES_TREE_BLOCK && t->first / ES_TREE_BLOCK == t->blocks ? add_block(t) : 0;
}

/* ---- nodes ---- */

int es_tree_hash(struct es_tree *t, uint64_t from, uint64_t to, struct es_hash *out, struct esdb_error *err) {
    const uint64_t count = to - from;
    int rc = 0;
    assert(from < to);
    if (t->blocks < to / ES_TREE_BLOCK)
        rc = es_slots_each(t->db, t->blocks * ES_TREE_BLOCK, to, es_tree_add, t, err);
    else if (count < ES_TREE_BLOCK && (from < t->first || to > t->first + t->count))
        rc = es_slots_each(t->db, from - from % ES_TREE_BLOCK, to, es_tree_add, t, err);
    if (rc < 0)
        return rc;
    if (count < ES_TREE_BLOCK) {
        *out = hash_entries(t, from - t->first, count);
    } else if ((count & (count - 1)) == 0) {
        *out = *upper_node(t, to / ES_TREE_BLOCK, count / ES_TREE_BLOCK);
    } else {
        struct es_hash left, right;
        rc = es_tree_hash(t, from, from + es_left_size(count), &left, err);
        if (rc == 0)
            rc = es_tree_hash(t, from + es_left_size(count), to, &right, err);
        if (rc == 0)
            *out = es_node_hash(&left, &right);
    }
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

/* ---- the cache: the upper nodes, and this ---- */

struct trailer {
    uint64_t start;
    struct esdb_bookmark end; /* of the last block */
    uint64_t checksum;        /* of the nodes */
};

void es_tree_load(struct es_tree *t) {
    struct trailer last;
    int fd = es_openat(t->db->tables, CACHE_FILE, O_RDONLY, 0);
    if (fd >= 0 && es_read_all(fd, CACHE_MAX, &t->upper) == 0 && t->upper.len > sizeof last) {
        const size_t len = t->upper.len - sizeof last;
        memcpy(&last, t->upper.at + len, sizeof last);
        if (len == upper_count(last.end.position / ES_TREE_BLOCK) * FMT_HASH_SIZE && last.start == t->start.position &&
            last.checksum == fmt_checksum(t->upper.at, len) && memchr(last.end.history, '\0', ESDB_HISTORY_SIZE) &&
            esdb_bookmark_check(t->db, &last.end, NULL) == 0)
            t->blocks = t->cached = last.end.position / ES_TREE_BLOCK;
    }
    t->upper.len = upper_count(t->blocks) * FMT_HASH_SIZE;
    es_close(&fd);
}

void es_tree_save(struct es_tree *t) {
    struct trailer last = {.start = t->start.position, .checksum = fmt_checksum(t->upper.at, t->upper.len)};
    if (t->blocks == t->cached || esdb_bookmark_make(t->db, t->blocks * ES_TREE_BLOCK, &last.end, NULL) < 0 ||
        es_buffer_add(&t->upper, &last, sizeof last) < 0)
        return;
    (void)es_create_file(t->db, t->db->tables, CACHE_FILE, t->upper.at, t->upper.len);
    t->upper.len -= sizeof last;
}
