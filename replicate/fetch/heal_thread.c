/* heal_thread.c: examines the segments that others suspect, heals those that are damaged, and scrubs in between.
 *
 * A segment is identified by the header of the one after it. So the newest damage is healed first, and adjacent damaged
 * or missing segments are healed from the last to the first. Nothing is stored: a node that starts again finds the
 * damage again. */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/files/seams.h"
#include "libcore/files/segment.h"
#include "libcore/index/replaced_files.h"
#include "libcore/log/read_horizon.h"
#include "libcore/observe/pressure_level.h"
#include "libcore/os/calls.h"
#include "libcore/retention/heal_segment.h"
#include "replicate/fetch/healer_internal.h"

#define SCRUB_RATE (64u << 20) /* bytes per second: barely noticeable, and 1 TB in less than five hours */
#define REST_FACTOR 1000u      /* the pause after a scrub, as a multiple of the time that it takes at that rate */
#define REST_MIN_MS 3000u
#define REST_MAX_MS 86400000u
#define RETRY_MIN_MS 25u /* doubles: the peer may be healing the same segment, or may have to be repaired by hand */
#define RETRY_MAX_MS 600000u
#define PATIENCE_MS 2000u /* of a repair, after the last segment that it could heal */
#define LOCK_MS 1000      /* for the compaction lock; shutting down waits that long */

struct retry {
    uint64_t at, pause; /* at 0: now */
};

struct damage {
    uint64_t name;
    struct retry retry;
    char obstacle[RD_HEAL_TEXT_SIZE];
};

struct work {
    struct rd_healer *h;
    esdb *db;
    uint64_t limit;           /* earlier segments are sealed and committed */
    struct es_buffer damaged; /* struct damage, ascending */
    struct es_pace fast, slow;
    struct {
        uint64_t next; /* the segment; 0: between two passes */
        uint64_t bytes, due_us, again_at;
    } scrub;
    bool must_finish; /* es_heal_finish is owed */
    struct retry finish;
    uint64_t repair, repair_until; /* the request that is being served; 0: none */
    int repair_code;
};

/* ---- the list of damaged segments ---- */

static size_t damaged_count(const struct work *w) {
    return w->damaged.len / sizeof(struct damage);
}

static struct damage *damaged_at(const struct work *w, size_t i) {
    return (struct damage *)(void *)w->damaged.at + i;
}

static struct damage *find(const struct work *w, uint64_t name) {
    for (size_t i = 0; i < damaged_count(w); i++)
        if (damaged_at(w, i)->name == name)
            return damaged_at(w, i);
    return NULL;
}

/* Tells the event loop what has happened, and the state after it. */
__attribute__((format(printf, 4, 5))) static void tell(struct work *w, enum rd_heal_state state, uint64_t name,
                                                       const char *format, ...) {
    struct rd_heal_news news = {.state = state, .segment = name};
    struct rd_heal_shared *s = &w->h->shared;
    const struct damage *newest = damaged_count(w) ? damaged_at(w, damaged_count(w) - 1) : &(struct damage){0};
    va_list args;
    va_start(args, format);
    vsnprintf(news.text, sizeof news.text, format, args);
    va_end(args);
    uv_mutex_lock(&w->h->mutex);
    es_buffer_add(&s->news, &news, sizeof news);
    s->damaged = damaged_count(w);
    s->healed += state == RD_HEAL_HEALED;
    s->newest = newest->name;
    memcpy(s->obstacle, newest->obstacle, sizeof s->obstacle);
    if (!s->stopping)
        uv_async_send(&w->h->wake_loop);
    uv_mutex_unlock(&w->h->mutex);
}

static void add_damage(struct work *w, uint64_t name, const struct esdb_error *why) {
    if (find(w, name) || es_buffer_reserve(&w->damaged, sizeof(struct damage)) < 0)
        return;
    size_t i = damaged_count(w);
    w->damaged.len += sizeof(struct damage);
    for (; i > 0 && damaged_at(w, i - 1)->name > name; i--)
        *damaged_at(w, i) = *damaged_at(w, i - 1);
    *damaged_at(w, i) = (struct damage){.name = name};
    tell(w, RD_HEAL_DAMAGED, name, "%s", why->text);
}

static void retry_all(struct work *w) {
    for (size_t i = 0; i < damaged_count(w); i++)
        damaged_at(w, i)->retry = (struct retry){0};
    w->finish = (struct retry){0};
}

static void remove_damage(struct work *w, uint64_t name) {
    struct damage *d = find(w, name);
    if (!d)
        return;
    w->damaged.len -= sizeof *d;
    memmove(d, d + 1, (size_t)(damaged_at(w, damaged_count(w)) - d) * sizeof *d);
}

static void postpone(struct retry *r) {
    r->pause = r->pause == 0 ? RETRY_MIN_MS : r->pause * 2;
    if (r->pause > RETRY_MAX_MS)
        r->pause = RETRY_MAX_MS;
    r->at = es_monotonic_ms() + r->pause;
}

/* ---- pace ---- */

static bool go_on_fast(void *context, uint64_t bytes) {
    struct work *w = context;
    (void)bytes;
    uv_mutex_lock(&w->h->mutex);
    bool stopping = w->h->shared.stopping;
    uv_mutex_unlock(&w->h->mutex);
    return !stopping;
}

/* Mutex held. */
static bool is_wanted(const struct work *w) {
    const struct rd_heal_shared *s = &w->h->shared;
    return s->stopping || s->suspects.len > 0 || s->has_new_source || s->repairs_asked > s->repairs_done;
}

/* If other work waits, the rest of the segment is read at full speed. */
static bool go_on_slowly(void *context, uint64_t bytes) {
    struct work *w = context;
    uint64_t now_us = es_monotonic_ms() * 1000;
    w->scrub.bytes += bytes;
    w->scrub.due_us = (w->scrub.due_us > now_us ? w->scrub.due_us : now_us) + bytes * 1000000 / SCRUB_RATE;
    uv_mutex_lock(&w->h->mutex);
    if (es_monotonic_ms() < w->scrub.due_us / 1000 && !is_wanted(w))
        rd_healer_wait(w->h, w->scrub.due_us / 1000);
    uv_mutex_unlock(&w->h->mutex);
    return go_on_fast(w, bytes);
}

/* ---- examining ---- */

static void look_at_log(struct work *w) {
    struct es_horizon visible;
    if (es_horizon(w->db, &visible, NULL) == 0 && visible.segment > w->limit) {
        w->limit = visible.segment;
        rd_survive_bad_pages_before(w->limit);
    }
    es_segments_close(w->db);
    es_follow_merges(w->db, UINT64_MAX);
}

/* Returns the first file after a segment; 0: there is none. */
static uint64_t listed_after(const struct work *w, uint64_t name) {
    uint64_t *names;
    size_t count;
    if (es_segment_list(w->db, &names, &count, NULL) < 0)
        return 0;
    size_t at = es_segments_before(names, count, name + 1);
    uint64_t next = at < count ? names[at] : 0;
    free(names);
    return next;
}

static int open_store(const struct work *w, esdb **out, struct esdb_error *err) {
    int rc = esdb_open(w->db->path, ESDB_APPEND, out, err);
    if (rc == 0)
        esdb_set_lock_timeout(*out, LOCK_MS);
    return rc;
}

/* A segment that was damaged may now be a file from a backup. After an error, it still counts as damaged. */
static int adopt(struct work *w, uint64_t name) {
    esdb *db = NULL;
    int rc = open_store(w, &db, NULL);
    if (rc == 0)
        rc = es_heal_adopt(db, name, NULL);
    esdb_close(db);
    w->must_finish = true;
    if (rc < 0)
        return rc;
    remove_damage(w, name);
    w->finish = (struct retry){0};
    w->repair_until = es_monotonic_ms() + PATIENCE_MS;
    tell(w, RD_HEAL_INTACT, name, "is intact again");
    return 0;
}

/* Examines a segment and the header of the next one, and updates the list. Sets *next if it is intact. */
static int examine(struct work *w, uint64_t name, const struct es_pace *pace, uint64_t *next) {
    struct esdb_error why = {0}, why_next = {0};
    struct es_scrubbed s;
    struct fmt_segment header;
    int rc = es_scrub_segment(w->db, name, pace, &s, &why);
    int next_rc = rc == 0 ? es_scrub_header(w->db, s.next, &header, &why_next) : rc;
    if (next_rc == 0 && !es_continues(&header, &s))
        rc = es_fail_segment(&why, ESDB_ECORRUPT, w->db, name, 0, "the segment after it does not continue it");
    if (rc == ESDB_ECORRUPT)
        add_damage(w, name, &why);
    if (rc < 0)
        return rc;
    if (next_rc == ESDB_ECORRUPT && s.next < w->limit)
        add_damage(w, s.next, &why_next);
    *next = s.next;
    return find(w, name) ? adopt(w, name) : 0;
}

/* A suspect may be any frame. Segments that are missing are found from the end of the one before them. */
static void examine_suspect(struct work *w, uint64_t frame) {
    uint64_t *names, next;
    size_t count;
    if (es_segment_list_until(w->db, frame, &names, &count, NULL) < 0)
        return;
    uint64_t name = count > 0 ? names[count - 1] : 1;
    bool lacks_first = count == 0 || names[0] != 1;
    free(names);
    if (lacks_first && w->limit > 1 && !find(w, 1))
        (void)examine(w, 1, &w->fast, &next); /* it notes the damage that it finds */
    if (name < w->limit && !find(w, name))
        (void)examine(w, name, &w->fast, &next);
}

static void scrub_next(struct work *w) {
    uint64_t name = w->scrub.next, next = 0;
    if (es_segment_stat(w->db, name, ES_NAME_LOG, NULL) == -ENOENT && es_segment_is_covered(w->db, name)) {
        w->scrub.next = listed_after(w, name);
    } else if (name < w->limit) {
        int rc = find(w, name) ? ESDB_ECORRUPT : examine(w, name, w->repair ? &w->fast : &w->slow, &next);
        if (rc < 0 && rc != ESDB_ECORRUPT)
            w->repair_code = rc;
        w->scrub.next = rc == 0 ? next : listed_after(w, name);
    }
    if (w->scrub.next != 0 && w->scrub.next < w->limit)
        return;
    uint64_t rest = w->scrub.bytes * REST_FACTOR / (SCRUB_RATE / 1000);
    if (rest < REST_MIN_MS)
        rest = REST_MIN_MS;
    if (rest > REST_MAX_MS)
        rest = REST_MAX_MS;
    if (!w->repair || w->scrub.again_at <= es_monotonic_ms())
        w->scrub.again_at = es_monotonic_ms() + rest;
    w->scrub.next = w->scrub.bytes = 0;
    w->repair_until = es_monotonic_ms() + PATIENCE_MS;
}

/* ---- healing ---- */

/* Finds the first intact header after a segment. */
static int find_anchor(const struct work *w, uint64_t name, struct fmt_segment *out, struct esdb_error *err) {
    while ((name = listed_after(w, name)) != 0 && name <= w->limit)
        if (es_scrub_header(w->db, name, out, NULL) == 0)
            return 0;
    return es_fail(err, ESDB_EUNAVAILABLE, "no segment after it has an intact header");
}

/* Heals the segment before the anchor: `damaged` itself, or a later one that is missing or has no header. */
static int heal_from(struct work *w, const struct rd_heal_source *source, uint64_t damaged,
                     const struct fmt_segment *anchor, struct esdb_error *err) {
    struct es_healing healing = {.pace = &w->fast, .fd = es_heal_open_copy(w->db, err)};
    esdb *db = NULL;
    int rc = healing.fd < 0 ? healing.fd : rd_heal_fetch(w->h, source->peer, anchor, healing.fd, &healing.name, err);
    if (rc == 0)
        rc = open_store(w, &db, err);
    const uint64_t known = es_heal_name_before(w->db, anchor->first_index);
    const uint64_t first = known > damaged ? known : damaged;
    if (rc == 0 && !es_heal_has_same_ends(db, &healing, first, anchor->first_index)) {
        healing.name = first;
        rc = rd_heal_fetch_spliced(w->h, source->peer, db, &healing, anchor, err);
    }
    healing.is_newest = damaged_at(w, damaged_count(w) - 1)->name <= healing.name;
    if (rc == 0) {
        rc = es_heal_segment(db, &healing, err);
        w->must_finish = true;
    }
    esdb_close(db);
    es_close(&healing.fd);
    if (rc < 0)
        return rc;
    remove_damage(w, healing.name);
    retry_all(w);
    w->repair_until = es_monotonic_ms() + PATIENCE_MS;
    tell(w, RD_HEAL_HEALED, healing.name, "with the copy of %s%s%s", source->name,
         healing.aside[0] ? "; the damaged bytes are kept in " : "", healing.aside);
    return 0;
}

/* Tries each peer. After an error, *why has the obstacles. */
static int heal_from_any(struct work *w, uint64_t name, struct es_buffer *why) {
    struct esdb_error err = {0};
    struct fmt_segment anchor;
    uv_mutex_lock(&w->h->mutex);
    const struct rd_heal_sources sources = w->h->shared.sources;
    uv_mutex_unlock(&w->h->mutex);
    int rc = find_anchor(w, name, &anchor, &err);
    if (rc == 0 && sources.count == 0)
        rc = es_fail(&err, ESDB_EUNAVAILABLE, "no peer is connected");
    if (rc < 0) {
        es_buffer_add_string(why, err.text);
        return rc;
    }
    rc = ESDB_EINVALID;
    for (size_t i = 0; rc == ESDB_EINVALID && i < sources.count; i++) {
        err = (struct esdb_error){0};
        rc = heal_from(w, &sources.at[i], name, &anchor, &err);
        es_buffer_add_string(why, i > 0 ? "; " : "");
        if (rc == ESDB_EINVALID)
            es_buffer_printf(why, "%s ", sources.at[i].name);
        es_buffer_add_string(why, err.text);
    }
    return rc;
}

static void heal(struct work *w, uint64_t name) {
    struct es_buffer why = {0};
    char obstacle[RD_HEAL_TEXT_SIZE];
    uint64_t next;
    if (es_segment_is_covered(w->db, name)) {
        remove_damage(w, name);
        tell(w, RD_HEAL_INTACT, name, "has become part of an earlier segment");
        examine_suspect(w, name);
        return;
    }
    /* a person may have put the file back, or the fault was in the next segment */
    if (find(w, name)->obstacle[0] && examine(w, name, &w->fast, &next) == 0)
        return;
    int rc = heal_from_any(w, name, &why);
    snprintf(obstacle, sizeof obstacle, "%.*s", (int)why.len, why.len ? why.chars : "");
    es_buffer_release(&why);
    if (rc == 0)
        return;
    struct damage *d = find(w, name);
    postpone(&d->retry);
    if (rc == -ECANCELED || strcmp(d->obstacle, obstacle) == 0)
        return;
    memcpy(d->obstacle, obstacle, sizeof obstacle);
    tell(w, RD_HEAL_FAILED, name, "%s", obstacle);
}

static void finish(struct work *w) {
    esdb *db = NULL;
    w->must_finish = open_store(w, &db, NULL) < 0 || es_heal_finish(db, NULL) < 0;
    esdb_close(db);
    postpone(&w->finish);
}

/* ---- what to do next ---- */

/* Takes what the event loop has left. False: the daemon stops. */
static bool take_orders(struct work *w) {
    struct rd_heal_shared *s = &w->h->shared;
    uv_mutex_lock(&w->h->mutex);
    struct es_buffer suspects = s->suspects;
    bool stopping = s->stopping, repairs = w->repair == 0 && s->repairs_asked > s->repairs_done;
    if (repairs || s->has_new_source)
        retry_all(w);
    if (repairs) {
        w->repair = s->repairs_asked;
        w->repair_code = 0;
        w->scrub.next = 1;
        w->scrub.bytes = 0;
    }
    s->suspects = (struct es_buffer){0};
    s->has_new_source = false;
    uv_mutex_unlock(&w->h->mutex);
    if (!stopping)
        look_at_log(w);
    for (size_t at = 0; !stopping && at < suspects.len; at += sizeof(uint64_t))
        examine_suspect(w, fmt_get64(suspects.at + at));
    es_buffer_release(&suspects);
    return !stopping;
}

static void end_repair(struct work *w) {
    struct rd_heal_shared *s = &w->h->shared;
    uv_mutex_lock(&w->h->mutex);
    s->repairs_done = w->repair;
    s->repair_code = w->repair_code;
    if (!s->stopping)
        uv_async_send(&w->h->wake_loop);
    uv_mutex_unlock(&w->h->mutex);
    w->repair = 0;
}

static uint64_t earlier(uint64_t a, uint64_t b) {
    return a < b ? a : b;
}

/* Does one thing, and returns 0; or returns when the next one is due. */
static uint64_t step(struct work *w) {
    uint64_t now = es_monotonic_ms(), due = w->scrub.again_at;
    for (size_t i = damaged_count(w); i-- > 0;) {
        if (damaged_at(w, i)->retry.at <= now) {
            heal(w, damaged_at(w, i)->name);
            return 0;
        }
        due = earlier(due, damaged_at(w, i)->retry.at);
    }
    if (w->must_finish && w->finish.at <= now && !(w->repair && w->scrub.next != 0)) {
        finish(w);
        return 0;
    }
    if (w->must_finish)
        due = earlier(due, w->finish.at);
    if (w->repair && w->scrub.next == 0) {
        if ((damaged_count(w) > 0 || w->must_finish) && now < w->repair_until)
            return earlier(due > now ? due : UINT64_MAX, w->repair_until);
        end_repair(w);
        return 0;
    }
    if (w->scrub.next == 0 && now < w->scrub.again_at)
        return due;
    if (!w->repair && esdb_memory_defers())
        return now + ES_PRESSURE_NAP_MS;
    if (w->scrub.next == 0)
        w->scrub.next = 1;
    scrub_next(w);
    return 0;
}

static void rest(struct work *w, uint64_t until) {
    const struct rd_heal_shared *s = &w->h->shared;
    uv_mutex_lock(&w->h->mutex);
    bool has_repair = w->repair == 0 && s->repairs_asked > s->repairs_done;
    if (!s->stopping && s->suspects.len == 0 && !s->has_new_source && !has_repair)
        rd_healer_wait(w->h, until);
    uv_mutex_unlock(&w->h->mutex);
}

void rd_heal_thread(void *healer) {
    struct rd_healer *h = healer;
    struct work w = {.h = h, .db = h->db, .must_finish = true};
    w.fast = (struct es_pace){go_on_fast, &w};
    w.slow = (struct es_pace){go_on_slowly, &w};
    while (take_orders(&w)) {
        uint64_t due = step(&w);
        if (due != 0)
            rest(&w, due);
    }
    es_buffer_release(&w.damaged);
}
