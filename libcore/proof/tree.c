#include "libcore/proof/tree.h"

#include <fcntl.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/os/calls.h"

#define PENDING_MAX (128u << 10) /* bytes that stay in the processor's cache */
#define CACHE_FILE "tree"

struct es_tree *es_tree_new(esdb *db) {
    struct es_tree *t = calloc(1, sizeof *t);
    if (t)
        t->db = db;
    return t;
}

static void forget_levels(struct es_tree *t) {
    for (int i = 0; i < ES_TREE_LEVELS; i++)
        es_buffer_release(&t->level[i]);
}

void es_tree_free(struct es_tree *t) {
    if (!t)
        return;
    forget_levels(t);
    es_buffer_release(&t->start.exempt);
    es_preimages_release(&t->pending);
    free(t);
}

static size_t block_count(const struct es_tree *t) {
    return t->level[0].len / FMT_HASH_SIZE;
}

/* ---- the current block ---- */

static void finish_digests(struct es_tree *t) {
    for (size_t i = 0, at = 0; i < t->job_count; i++) {
        t->jobs[i].at = t->pending.text.at + at;
        at += t->jobs[i].len;
    }
    es_sha256_many(t->jobs, t->job_count);
    t->job_count = t->pending.text.len = 0;
}

/* Sets the first nodes to the hashes of a byte followed by each of the items. */
static void hash_each(struct es_tree *t, unsigned char prefix, const void *items, size_t size, size_t count) {
    for (size_t i = 0; i < count; i++) {
        t->inputs[i][0] = prefix;
        memcpy(t->inputs[i] + 1, (const char *)items + i * size, size);
        t->jobs[i] = (struct es_sha256_job){t->inputs[i], 1 + size, t->nodes[i].bytes};
    }
    es_sha256_many(t->jobs, count);
}

static struct es_hash hash_entries(struct es_tree *t, size_t from, size_t count) {
    assert(count > 0 && from + count <= t->count);
    finish_digests(t);
    hash_each(t, ES_LEAF_PREFIX, t->entries + from, sizeof *t->entries, count);
    for (; count > 1; count = (count + 1) / 2) {
        hash_each(t, ES_NODE_PREFIX, t->nodes, 2 * FMT_HASH_SIZE, count / 2);
        if (count % 2 == 1)
            t->nodes[count / 2] = t->nodes[count - 1];
    }
    return t->nodes[0];
}

static int add_block(struct es_tree *t) {
    struct es_hash node = hash_entries(t, 0, ES_TREE_BLOCK);
    for (struct es_buffer *level = t->level;; level++) {
        int rc = es_buffer_add(level, &node, sizeof node);
        if (rc < 0 || level->len % (2 * sizeof node) != 0)
            return rc;
        node = es_node_hash((const struct es_hash *)(level->at + level->len) - 2, &node);
    }
}

int es_tree_add(void *tree, const struct es_slot *s) {
    struct es_tree *t = tree;
    if (s->position % ES_TREE_BLOCK == 0) {
        t->first = s->position;
        t->count = t->job_count = t->pending.text.len = 0;
    }
    assert(s->position == t->first + t->count);
    struct fmt_entry *entry = &t->entries[t->count++];
    const bool counts = s->has_entry && (s->is_present || fmt_entry_has_digest(&s->entry)) &&
                        !es_start_exempts(&t->start, s->position, &s->entry);
    *entry = counts ? s->entry : (struct fmt_entry){0};
    t->pending.mended = false;
    if (counts && s->is_present) {
        const size_t before = t->pending.text.len;
        if (es_preimage_add(&t->pending, &s->event, s->stored->salt) < 0)
            return -ENOMEM;
        t->jobs[t->job_count++] = (struct es_sha256_job){NULL, t->pending.text.len - before, entry->digest};
    }
    if (t->pending.text.len > PENDING_MAX)
        finish_digests(t);
    return t->count == ES_TREE_BLOCK && t->first / ES_TREE_BLOCK == block_count(t) ? add_block(t) : 0;
}

/* ---- nodes ---- */

int es_tree_hash(struct es_tree *t, uint64_t from, uint64_t to, struct es_hash *out, struct esdb_error *err) {
    const uint64_t count = to - from;
    int rc = 0;
    assert(from < to);
    if (block_count(t) < to / ES_TREE_BLOCK)
        rc = es_slots_each(t->db, block_count(t) * ES_TREE_BLOCK, to, es_tree_add, t, err);
    else if (count < ES_TREE_BLOCK && (from < t->first || to > t->first + t->count))
        rc = es_slots_each(t->db, from - from % ES_TREE_BLOCK, to, es_tree_add, t, err);
    if (rc < 0)
        return rc;
    if (count < ES_TREE_BLOCK) {
        *out = hash_entries(t, from - t->first, count);
    } else if ((count & (count - 1)) == 0) {
        *out = ((const struct es_hash *)t->level[__builtin_ctzll(count / ES_TREE_BLOCK)].at)[from / count];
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

/* ---- the cache: this header, and the levels from the lowest up ---- */

struct header {
    uint64_t checksum, start;
    struct esdb_bookmark end; /* of the last block */
};

static uint64_t checksum_of(const struct es_tree *t, const struct header *h) {
    uint64_t sum = fmt_checksum(&h->end, sizeof h->end);
    for (const struct es_buffer *level = t->level; level->len > 0; level++)
        sum = fmt_fold(sum, fmt_checksum(level->at, level->len));
    return sum;
}

static bool read_cache(struct es_tree *t, int fd) {
    struct header h;
    uint64_t end, at = sizeof h;
    if (es_pread(fd, &h, sizeof h, 0) != sizeof h || esdb_end_position(t->db, &end, NULL) < 0 || h.end.position > end)
        return false;
    for (size_t i = 0, count = h.end.position / ES_TREE_BLOCK; count > 0; i++, count /= 2) {
        const size_t len = count * FMT_HASH_SIZE;
        if (es_buffer_reserve(&t->level[i], len) < 0 || es_pread(fd, t->level[i].at, len, at) != (ssize_t)len)
            return false;
        t->level[i].len = len;
        at += len;
    }
    return h.checksum == checksum_of(t, &h) && h.start == t->start.position &&
           memchr(h.end.history, '\0', ESDB_HISTORY_SIZE) && esdb_bookmark_check(t->db, &h.end, NULL) == 0;
}

void es_tree_load(struct es_tree *t) {
    int fd = es_openat(t->db->tables, CACHE_FILE, O_RDONLY, 0);
    if (fd < 0)
        return;
    if (!read_cache(t, fd))
        forget_levels(t);
    t->cached = block_count(t);
    es_close(&fd);
}

void es_tree_save(struct es_tree *t) {
    struct header h = {.start = t->start.position};
    struct es_buffer file = {0};
    if (block_count(t) == t->cached || esdb_bookmark_make(t->db, block_count(t) * ES_TREE_BLOCK, &h.end, NULL) < 0)
        return;
    h.checksum = checksum_of(t, &h);
    es_buffer_add(&file, &h, sizeof h);
    for (int i = 0; i < ES_TREE_LEVELS; i++)
        es_buffer_add_text(&file, es_buffer_text(&t->level[i]));
    if (!file.failed)
        (void)es_create_file(t->db, t->db->tables, CACHE_FILE, file.at, file.len);
    es_buffer_release(&file);
}
