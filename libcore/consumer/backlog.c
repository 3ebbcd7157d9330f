#include "libcore/consumer/backlog.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "format/limits.h"

enum { BLOCK_SIZE = 1000, BLOCKS_MAX = 65536 };

/* Is followed by the name of the stream. */
struct __attribute__((packed)) entry {
    uint64_t position, version;
    uint16_t len;
};

_Static_assert(sizeof(struct entry) + FMT_STREAM_NAME_MAX <= BLOCK_SIZE, "an entry fits into a block");

struct es_backlog_block {
    struct es_backlog_block *next;
    uint32_t begin, end; /* of the entries; there is at least one */
    char bytes[BLOCK_SIZE];
};

struct es_backlog_lane {
    struct es_backlog_block *first, *last;
};

void es_backlog_release(struct es_backlog *b) {
    for (uint32_t lane = 0; b->lanes && lane < ES_LANES; lane++)
        for (struct es_backlog_block *block = b->lanes[lane].first, *next; block; block = next) {
            next = block->next;
            free(block);
        }
    free(b->lanes);
    free(b->spare);
}

bool es_backlog_is_full(const struct es_backlog *b) {
    return b->blocks >= BLOCKS_MAX;
}

int es_backlog_reserve(struct es_backlog *b) {
    if (!b->lanes)
        b->lanes = calloc(ES_LANES, sizeof *b->lanes);
    if (!b->spare)
        b->spare = malloc(sizeof *b->spare);
    return b->lanes && b->spare ? 0 : -ENOMEM;
}

static void add_block(struct es_backlog *b, struct es_backlog_lane *l) {
    struct es_backlog_block *block = b->spare;

    b->spare = NULL;
    block->next = NULL;
    block->begin = block->end = 0;
    if (l->first)
        l->last->next = block;
    else
        l->first = block;
    l->last = block;
    b->blocks++;
}

void es_backlog_add(struct es_backlog *b, uint32_t lane, const struct esdb_event *e) {
    assert(b->lanes && b->spare && lane < ES_LANES && e->stream_id.len <= FMT_STREAM_NAME_MAX);

    struct entry entry = {e->position, e->version, (uint16_t)e->stream_id.len};
    struct es_backlog_lane *l = &b->lanes[lane];

    if (!l->first || l->last->end + sizeof entry + entry.len > BLOCK_SIZE)
        add_block(b, l);
    memcpy(l->last->bytes + l->last->end, &entry, sizeof entry);
    memcpy(l->last->bytes + l->last->end + sizeof entry, e->stream_id.at, entry.len);
    l->last->end += (uint32_t)sizeof entry + entry.len;
    b->count++;
}

struct es_backlog_event es_backlog_first(const struct es_backlog *b, uint32_t lane) {
    const struct es_backlog_block *block = b->lanes[lane].first;
    const char *at = block->bytes + block->begin;
    struct entry entry;

    memcpy(&entry, at, sizeof entry);
    return (struct es_backlog_event){entry.position, entry.version, {at + sizeof entry, entry.len}};
}

void es_backlog_remove_first(struct es_backlog *b, uint32_t lane) {
    struct es_backlog_block *block = b->lanes[lane].first;

    block->begin += (uint32_t)(sizeof(struct entry) + es_backlog_first(b, lane).stream_id.len);
    b->count--;
    if (block->begin < block->end)
        return;
    b->lanes[lane].first = block->next;
    b->blocks--;
    free(block);
}

uint64_t es_backlog_lane_start(const struct es_backlog *b, uint32_t lane) {
    return b->count > 0 && b->lanes[lane].first ? es_backlog_first(b, lane).position : UINT64_MAX;
}

uint64_t es_backlog_start(const struct es_backlog *b) {
    uint64_t start = UINT64_MAX;

    for (uint32_t lane = 0; b->count > 0 && lane < ES_LANES; lane++)
        if (es_backlog_lane_start(b, lane) < start)
            start = es_backlog_lane_start(b, lane);
    return start;
}
