#include "libcore/consumer/replay.h"

#include <errno.h>
#include <stdlib.h>

#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/consumer/consumer.h"
#include "libcore/subscription/parked.h"

struct es_replayed {
    uint64_t position; /* first, for es_by_number() */
    bool is_delivering;
};

static struct es_replayed *find(const struct es_replay *r, uint64_t position) {
    if (r->count == 0 || position > r->list[r->count - 1].position)
        return NULL;
    return bsearch(&position, r->list, r->count, sizeof *r->list, es_by_number);
}

static int replace_list(struct es_replay *r, const struct esdb_parked_entry *parked, size_t count) {
    struct es_replayed *list = calloc(count + 1, sizeof *list);

    if (!list)
        return -ENOMEM;
    for (size_t i = 0; i < count; i++)
        list[i] = (struct es_replayed){parked[i].position, es_replay_is_delivering(r, parked[i].position)};
    free(r->list);
    r->list = list;
    r->count = count;
    return 0;
}

int es_replay_load(struct es_consumer *c) {
    struct esdb_parked_entry *parked;
    struct esdb_error why = {0};
    size_t count;
    int rc = es_parked_candidates(c->db, es_consumer_name(c), &parked, &count, &why);

    if (rc == ESDB_ECORRUPT) /* the events before it can be delivered, and the search for retries then reports it */
        return 0;
    if (rc != 0)
        return es_pass_on(&c->err, rc, &why);
    rc = replace_list(&c->replay, parked, count);
    free(parked);
    return rc;
}

static bool contains(const struct es_buffer *positions, size_t len, uint64_t position) {
    return len > 0 && bsearch(&position, positions->at, len / sizeof position, sizeof position, es_by_number);
}

static int reopen_marked(struct es_consumer *c, const struct esdb_parked_entry *parked, size_t count) {
    struct es_buffer *open = &c->recorded.open, *marked = &c->replay.marked;
    const size_t recorded_len = open->len;

    es_buffer_clear(marked);
    for (size_t i = 0; i < count; i++) {
        const uint64_t position = parked[i].position;

        if (!parked[i].retry || position < c->saved || position >= c->recorded.until)
            continue;
        es_buffer_add(marked, &position, sizeof position);
        if (!contains(open, recorded_len, position))
            es_buffer_add(open, &position, sizeof position);
    }
    if (open->len > recorded_len)
        qsort(open->at, open->len / sizeof(uint64_t), sizeof(uint64_t), es_by_number);
    return marked->failed || open->failed ? -ENOMEM : 0;
}

int es_replay_load_answers(struct es_consumer *c) {
    struct esdb_parked_entry *parked;
    size_t count;
    int rc = es_recorded_load(&c->recorded, c->sub, &c->err);

    if (rc != 0 || c->recorded.until <= c->saved)
        return rc;
    if (es_parked_candidates(c->db, es_consumer_name(c), &parked, &count, NULL) != 0)
        return 0; /* the search for retries reports it */
    rc = reopen_marked(c, parked, count);
    free(parked);
    return rc;
}

bool es_replay_is_retry(const struct es_replay *r, uint64_t position) {
    return contains(&r->marked, r->marked.len, position);
}

void es_replay_release(struct es_replay *r) {
    es_buffer_release(&r->marked);
    free(r->list);
}

void es_replay_begin(struct es_replay *r, uint64_t position) {
    struct es_replayed *found = find(r, position);

    if (found)
        found->is_delivering = true;
}

void es_replay_end(struct es_replay *r, uint64_t position) {
    struct es_replayed *found = find(r, position);

    if (found)
        found->is_delivering = false;
}

bool es_replay_is_delivering(const struct es_replay *r, uint64_t position) {
    const struct es_replayed *found = find(r, position);

    return found && found->is_delivering;
}
