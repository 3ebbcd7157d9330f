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
    *r = (struct es_replay){list, count};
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

static int reopen_marked(struct es_recorded_answers *r, uint64_t checkpoint, const struct esdb_parked_entry *parked,
                         size_t count) {
    const size_t size = sizeof parked->position, were_open = r->open.len / size;

    for (size_t i = 0; i < count; i++) {
        const uint64_t *position = &parked[i].position;

        if (parked[i].retry && *position >= checkpoint && *position < r->until &&
            (were_open == 0 || !bsearch(position, r->open.at, were_open, size, es_by_number)))
            es_buffer_add(&r->open, position, size);
    }
    if (r->open.len > were_open * size)
        qsort(r->open.at, r->open.len / size, size, es_by_number);
    return es_buffer_check(&r->open);
}

int es_replay_load_answers(struct es_consumer *c) {
    struct esdb_parked_entry *parked;
    size_t count;
    int rc = es_recorded_load(&c->recorded, c->sub, &c->err);

    if (rc != 0 || c->recorded.until <= c->saved)
        return rc;
    if (es_parked_candidates(c->db, es_consumer_name(c), &parked, &count, NULL) != 0)
        return 0; /* the search for retries reports it */
    rc = reopen_marked(&c->recorded, c->saved, parked, count);
    free(parked);
    return rc;
}

void es_replay_release(struct es_replay *r) {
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
