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
