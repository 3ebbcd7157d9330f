#include "libcore/consumer/in_flight.h"

#include <assert.h>
#include <errno.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "format/limits.h"
#include "format/text/compare.h"
#include "libcore/os/calls.h"

enum { NAMES_MAX = FMT_STREAM_NAME_MAX + FMT_EVENT_TYPE_MAX + FMT_EVENT_ID_MAX };

struct es_lane {
    uint64_t client;     /* the holder of its events, if taken > 0 */
    uint64_t blocked;    /* the search in which one of its events had to wait, so that later ones wait too */
    uint64_t first_redo; /* if redos > 0: events from this position on wait for those, which they would overtake */
    uint32_t taken, redos;
    bool is_held; /* a client has an event with `holds_lane` */
};

int es_in_flight_init(struct es_in_flight *f, uint32_t lanes) {
    *f = (struct es_in_flight){.lanes = lanes, .due_ms = UINT64_MAX, .lease_ms = UINT64_MAX};
    f->lane = calloc(lanes + 1, sizeof *f->lane);
    return f->lane ? 0 : -ENOMEM;
}

void es_in_flight_release(struct es_in_flight *f) {
    for (struct es_delivery *d = f->oldest, *newer; d; d = newer) {
        newer = d->newer;
        free(d);
    }
    free(f->spare);
    free(f->lane);
}

int es_in_flight_reserve(struct es_in_flight *f) {
    if (!f->spare)
        f->spare = malloc(sizeof *f->spare + NAMES_MAX);
    return f->spare ? 0 : -ENOMEM;
}

/* ---- adding and removing ---- */

uint32_t es_in_flight_lane(const struct es_in_flight *f, struct esdb_text stream_id) {
    return f->lanes > 1 ? esdb_partition(stream_id, f->lanes) - 1 : 0;
}

void es_in_flight_close_gates(struct es_in_flight *f, uint32_t parts) {
    static_assert(ESDB_GROUP_PARTS <= 64, "next_gates has a bit for each partition");
    assert(parts > 0 && parts <= ESDB_GROUP_PARTS);
    f->parts = parts;
    f->next_gates = UINT64_MAX;
}

static void join_partition(struct es_in_flight *f, struct es_delivery *d) {
    d->part = f->parts > 1 ? esdb_partition(d->stream_id, f->parts) - 1 : 0;
    if (d->parked || !(f->next_gates >> d->part & 1))
        return;
    f->next_gates &= ~(UINT64_C(1) << d->part);
    if (!f->gate[d->part])
        f->gate[d->part] = d;
}

static struct esdb_text keep(char **at, struct esdb_text text) {
    struct esdb_text kept = {*at, text.len};

    memcpy(*at, text.at, text.len);
    *at += text.len;
    return kept;
}

struct es_delivery *es_in_flight_add(struct es_in_flight *f, const struct esdb_event *e, bool parked) {
    struct es_delivery *d = malloc(sizeof *d + e->stream_id.len + e->event_type.len + e->event_id.len);
    char *at;

    if (!d) {
        d = f->spare;
        f->spare = NULL;
    }
    if (!d)
        return NULL;
    at = d->text;
    *d = (struct es_delivery){.older = f->newest,
                              .sequence = f->sequences++,
                              .position = e->position,
                              .version = e->version,
                              .epoch_us = e->epoch_us,
                              .lane = es_in_flight_lane(f, e->stream_id),
                              .parked = parked};
    d->stream_id = keep(&at, e->stream_id);
    d->event_type = keep(&at, e->event_type);
    d->event_id = keep(&at, e->event_id);
    join_partition(f, d);
    *(f->newest ? &f->newest->newer : &f->oldest) = d;
    f->newest = d;
    f->count++;
    f->parked += parked;
    if (e->position > f->highest)
        f->highest = e->position;
    f->waiting++;
    if (!f->first_waiting)
        f->first_waiting = d;
    return d;
}

void es_in_flight_remove(struct es_in_flight *f, struct es_delivery *d) {
    f->look.reached = NULL;
    if (f->unselected == d)
        f->unselected = NULL;
    if (f->gate[d->part] == d)
        f->gate[d->part] = NULL;
    assert(d->client ? f->lane[d->lane].taken > 0 : f->waiting > 0);
    if (d->client)
        f->lane[d->lane].taken--;
    else
        f->waiting--;
    if (d->client && d->holds_lane)
        f->lane[d->lane].is_held = false;
    if (d->client && d->is_suspect)
        f->suspects--;
    if (f->first_waiting == d)
        f->first_waiting = d->newer;
    *(d->older ? &d->older->newer : &f->oldest) = d->newer;
    *(d->newer ? &d->newer->older : &f->newest) = d->older;
    f->lane[d->lane].redos -= d->redo;
    f->parked -= d->parked;
    if (--f->count == 0) {
        f->is_unordered = false;
        f->highest = 0;
    }
    free(d);
}

/* older: NULL moves it to the front. */
static void move_behind(struct es_in_flight *f, struct es_delivery *d, struct es_delivery *older) {
    *(d->older ? &d->older->newer : &f->oldest) = d->newer;
    *(d->newer ? &d->newer->older : &f->newest) = d->older;
    d->older = older;
    d->newer = older ? older->newer : f->oldest;
    *(d->older ? &d->older->newer : &f->oldest) = d;
    *(d->newer ? &d->newer->older : &f->newest) = d;
}

void es_in_flight_sort(struct es_in_flight *f) {
    struct es_delivery *moved = NULL; /* last. The next one usually belongs right behind it */

    for (struct es_delivery *d = f->oldest, *newer; d; d = newer) {
        newer = d->newer;
        if (!d->older || d->older->position <= d->position)
            continue;

        struct es_delivery *later = moved && moved->position < d->position ? moved : f->oldest;

        while (later->position <= d->position)
            later = later->newer;
        move_behind(f, d, later->older);
        moved = d;
    }
    for (struct es_delivery *d = f->oldest; d; d = d->newer)
        d->sequence = f->sequences++;
    f->first_waiting = f->oldest;
    f->look.reached = NULL;
}

/* ---- clients ---- */

static bool fits(const struct es_delivery *d, const struct es_delivery *with) {
    return !with || (d->batch == with->batch && !d->alone && !with->alone);
}

static bool is_behind_gate(const struct es_in_flight *f, const struct es_delivery *d) {
    return f->gate[d->part] && f->gate[d->part]->sequence < d->sequence;
}

static bool lane_serves(const struct es_lane *lane, uint64_t client) {
    return lane->taken == 0 || (lane->client == client && !lane->is_held);
}

static bool lane_allows(const struct es_lane *lane, const struct es_delivery *d, uint64_t client) {
    return lane_serves(lane, client) && (lane->redos == 0 || d->position < lane->first_redo);
}

static void begin_look(struct es_in_flight *f, uint64_t client, const struct es_delivery *with) {
    f->looks++;
    f->due_ms = UINT64_MAX;
    while (f->first_waiting && f->first_waiting->client)
        f->first_waiting = f->first_waiting->newer;
    f->look = (struct es_worker_look){client, with, f->first_waiting};
}

struct es_delivery *es_in_flight_next(struct es_in_flight *f, uint64_t client, const struct es_delivery *with,
                                      uint64_t now_ms) {
    if (!f->look.reached || f->look.client != client || f->look.with != with || now_ms >= f->due_ms)
        begin_look(f, client, with);
    for (struct es_delivery *d = f->look.reached; d; d = d->newer) {
        struct es_lane *lane = &f->lane[d->lane];

        f->look.reached = d;
        if (d->client || d == f->unselected || (f->lanes && lane->blocked == f->looks))
            continue;
        if (d->not_before_ms <= now_ms && fits(d, with) && !is_behind_gate(f, d) &&
            (!f->lanes || lane_allows(lane, d, client)))
            return d;
        if (d->not_before_ms > now_ms && d->not_before_ms < f->due_ms)
            f->due_ms = d->not_before_ms;
        lane->blocked = f->looks;
    }
    return NULL;
}

bool es_in_flight_is_open(const struct es_in_flight *f, uint32_t lane, uint64_t client) {
    const struct es_lane *l = &f->lane[lane];

    return l->blocked != f->looks && lane_serves(l, client);
}

bool es_in_flight_holds_suspect(const struct es_in_flight *f, uint64_t client) {
    for (const struct es_delivery *d = f->suspects > 0 ? f->oldest : NULL; d; d = d->newer)
        if (d->is_suspect && d->client == client)
            return true;
    return false;
}

void es_in_flight_lease(struct es_in_flight *f, struct es_delivery *d, uint64_t lease_ms) {
    uint64_t now = lease_ms < UINT64_MAX ? es_monotonic_ms() : 0;

    if (ckd_add(&d->until_ms, now, lease_ms))
        d->until_ms = UINT64_MAX;
    if (d->until_ms < f->lease_ms)
        f->lease_ms = d->until_ms;
}

void es_in_flight_give(struct es_in_flight *f, struct es_delivery *d, uint64_t client, uint64_t lease_ms) {
    assert(client != 0 && d->client == 0 && f->waiting > 0);
    d->client = f->lane[d->lane].client = client;
    d->attempts++;
    f->suspects += d->is_suspect;
    f->lane[d->lane].taken++;
    f->lane[d->lane].is_held |= d->holds_lane;
    f->waiting--;
    es_in_flight_lease(f, d, lease_ms);
}

void es_in_flight_return(struct es_in_flight *f, struct es_delivery *d, uint64_t not_before_ms) {
    assert(d->client != 0 && f->lane[d->lane].taken > 0 && f->waiting < f->count);
    f->lane[d->lane].taken--;
    f->waiting++;
    f->suspects -= d->is_suspect;
    if (d->holds_lane)
        f->lane[d->lane].is_held = false;
    d->client = 0;
    f->lane[d->lane].redos -= d->redo;
    d->redo = false;
    d->not_before_ms = not_before_ms;
    f->look.reached = NULL;
    if (not_before_ms < f->due_ms)
        f->due_ms = not_before_ms;
    if (!f->first_waiting || d->sequence < f->first_waiting->sequence)
        f->first_waiting = d;
}

void es_in_flight_redo_behind(struct es_in_flight *f, const struct es_delivery *d) {
    struct es_lane *lane = &f->lane[d->lane];

    for (struct es_delivery *i = f->lanes ? d->newer : NULL; i; i = i->newer) {
        if (i->redo || i->client != d->client || !fmt_text_equal(i->stream_id, d->stream_id))
            continue;
        i->redo = true;
        if (lane->redos++ == 0 || i->position < lane->first_redo)
            lane->first_redo = i->position;
    }
}

struct es_delivery *es_in_flight_find(const struct es_in_flight *f, uint64_t client, uint64_t position) {
    for (struct es_delivery *d = f->oldest; d; d = d->newer)
        if (d->position == position && d->client == client)
            return d;
    return NULL;
}

struct es_delivery *es_in_flight_expired(struct es_in_flight *f, uint64_t now_ms) {
    if (now_ms < f->lease_ms)
        return NULL;
    f->lease_ms = UINT64_MAX;
    for (struct es_delivery *d = f->oldest; d; d = d->newer) {
        if (!d->client)
            continue;
        if (d->until_ms < f->lease_ms)
            f->lease_ms = d->until_ms;
        if (d->until_ms <= now_ms)
            return d;
    }
    return NULL;
}

uint64_t es_in_flight_checkpoint(const struct es_in_flight *f, uint64_t position) {
    for (const struct es_delivery *d = f->parked < f->count ? f->oldest : NULL; d; d = d->newer) {
        if (d->parked)
            continue;
        if (d->position < position)
            position = d->position;
        if (!f->is_unordered)
            break;
    }
    return position;
}
