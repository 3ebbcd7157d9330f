/* link_runner.c: serves many links in one process, a step of each in turn.
 *
 *   dormant --(its definition changes)--> waiting --(lock byte, lease, claim)--> served
 *      ^                                   |   ^                                   |
 *      +---(stopped, deleted, no program)--+   +---(error, changed definition)-----+ */
#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/base/warning.h"
#include "libcore/link/link_copier.h"
#include "libcore/observe/pressure_level.h"
#include "libcore/observe/spans.h"
#include "libcore/os/calls.h"

#define WAIT_MS 1000u        /* longest sleep */
#define STANDBY_MS 200u      /* between attempts at a link that has another runner */
#define RETRY_MS 5000u       /* after a failure that is unlikely to pass by itself */
#define TELL_SKIPS_MS 60000u /* between two reports of skipped events */
#define DORMANT UINT64_MAX

struct slot {
    char name[ESDB_LINK_NAME_MAX + 1];
    esdb_link *link;               /* owned; set while the lock byte is held */
    struct es_link_copier *copier; /* owned; set while the link is served */
    uint64_t retry_ms;             /* when to try to serve it */
    int told;                      /* the error that was reported last */
    struct es_lease_seen seen;
    uint64_t skips, tell_skips_ms; /* skipped events that were not reported yet, and when they may be */
    bool was_overtaken;            /* one of them stands for events that retention had removed */
    bool postponed;                /* it is far behind, and memory pressure is critical */
    uint64_t memory_ms;            /* for esdb_memory_tend() */
};

struct runner {
    esdb *db;
    const struct esdb_links_options *o;
    struct es_link_watch watch;
    struct slot *slots; /* owned */
    size_t count;
    uint64_t node, lease_ms; /* 0: the store is not replicated */
    uint64_t copied;
    uint64_t memory_ms; /* for esdb_memory_tend() */
};

__attribute__((format(printf, 2, 3))) static void tell(const struct runner *r, const char *format, ...) {
    char text[800];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (r->o->tell)
        r->o->tell(r->o->context, text);
}

/* ---- one link ---- */

static void let_go(struct runner *r, struct slot *s) {
    es_link_copier_close(s->copier);
    esdb_link_close(s->link);
    s->copier = NULL;
    s->link = NULL;
    es_link_unlock(r->db, s->name);
}

/* Only a runner that stays can watch a lease for its whole length; one that runs once compares clocks. */
static bool is_leased(const struct runner *r, struct slot *s) {
    const struct es_link_checkpoint *c = &s->link->checkpoint;
    if (!es_link_has_foreign_lease(s->link, r->node))
        return false;
    if (r->o->once)
        return es_link_lease_lasts(s->link);
    return es_lease_left_ms(&s->seen, c->node, (uint64_t)c->version, c->lease_ms) > 0;
}

/* A claim is a write, so a single run makes none for a link that has nothing to do. It returns ESDB_END then. */
static int claim(struct runner *r, struct slot *s, struct esdb_error *err) {
    if (r->o->once && es_link_is_idle(s->link))
        return ESDB_END;
    return es_link_copier_open(s->link, &r->watch, r->node, r->lease_ms, &s->copier, err);
}

/* Tries to serve a link. If that returns 0 without a copier, the link is not started. ESDB_END: see claim(). */
static int take(struct runner *r, struct slot *s, struct esdb_error *err) {
    assert(!s->link && !s->copier);
    bool locked = es_link_lock(r->db, s->name);
    int rc = es_link_load(r->db, fmt_text(s->name), &s->link, err);
    if (rc == 0 && es_link_is_started(s->link)) {
        const struct es_link_checkpoint *c = &s->link->checkpoint;
        if (c->is_lost) /* starting over would copy events twice */
            rc = es_fail(err, ESDB_EINCOMPLETE,
                         "its checkpoint is lost; delete it with its stream, and create it again");
        else if (locked && !is_leased(r, s))
            rc = claim(r, s, err);
        else if (c->pid)
            rc = es_fail(err, ESDB_EUNAVAILABLE, "is being run by process %llu on %s", (unsigned long long)c->pid,
                         c->host);
        else
            rc = es_fail(err, ESDB_EUNAVAILABLE, "is being run by another process");
    }
    if (!s->copier)
        let_go(r, s);
    return rc;
}

static bool is_postponed(struct runner *r, struct slot *s) {
    return s->postponed = esdb_memory_tend(r->db, es_link_copier_position(s->copier), &s->memory_ms);
}

static int step(struct runner *r, struct slot *s, struct esdb_error *err) {
    const struct es_link_checkpoint *c = &s->link->checkpoint;
    uint64_t copies = c->next_copy, skips = c->next_skip, removals = s->link->removals;
    struct esdb_span span = {.op = "link", .store = r->db->path, .name = fmt_text(s->name)};
    uint64_t end;
    if (esdb_telemetry_is_on() && esdb_end_position(r->db, &end, NULL) == 0 && es_link_copier_position(s->copier) < end)
        esdb_span_start(&span); /* an idle link writes no lines */
    int rc = es_link_copier_step(s->copier, err);
    r->copied += c->next_copy - copies;
    s->skips += c->next_skip - skips;
    s->was_overtaken |= s->link->removals > removals;
    if (span.id == 0 && (rc < 0 || c->next_copy != copies || c->next_skip != skips))
        esdb_span_start(&span);
    return esdb_span_end(
        &span, rc, ESDB_FIELDS(ES_COUNT("events", c->next_copy - copies), ES_COUNT("skipped", c->next_skip - skips)));
}

/* Names the link in an error. */
static void describe(const struct slot *s, int code, const struct esdb_error *why, struct esdb_error *out) {
    *out = *why;
    out->code = code;
    if (code == ESDB_ECONFLICT) {
        out->code = ESDB_EUNAVAILABLE;
        snprintf(out->text, sizeof out->text, "%s: was stopped, deleted or taken over by another runner", s->name);
    } else {
        snprintf(out->text, sizeof out->text, "%s: %.300s", s->name, why->text[0] ? why->text : esdb_strerror(code));
    }
}

/* The reasons may quote events, so they stay in the store, where erasure can reach them. */
static void describe_skips(struct slot *s, struct esdb_error *out) {
    *out = (struct esdb_error){0};
    if (s->was_overtaken)
        es_fail(
            out, ESDB_EINCOMPLETE,
            "%s: retention removed events before they were copied; 'esdb-link info --skipped' lists what is missing",
            s->name);
    else
        es_fail(out, ESDB_EINVALID, "%s: skipped %llu event%s; 'esdb-link info --skipped' lists the reasons", s->name,
                (unsigned long long)s->skips, s->skips == 1 ? "" : "s");
    s->was_overtaken = false;
    s->skips = 0;
}

/* ---- the set of links ---- */

static int add_slot(struct runner *r, struct esdb_text name, struct esdb_error *err) {
    for (size_t i = 0; i < r->count; i++)
        if (fmt_text_is(name, r->slots[i].name))
            return 0;
    struct slot *grown = realloc(r->slots, (r->count + 1) * sizeof *grown);
    if (!grown)
        return es_fail(err, -ENOMEM, "links");
    r->slots = grown;
    grown[r->count] = (struct slot){0};
    memcpy(grown[r->count++].name, name.at, name.len);
    return 0;
}

static int add_named(struct runner *r, struct esdb_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < r->o->name_count; i++) {
        esdb_link *l = NULL;
        rc = es_link_load(r->db, r->o->names[i], &l, err);
        if (rc == 0)
            rc = es_link_must_have_program(l, err);
        if (rc == 0)
            rc = add_slot(r, r->o->names[i], err);
        esdb_link_close(l);
    }
    return rc;
}

static int add_all(struct runner *r, struct esdb_error *err) {
    struct esdb_text *names;
    size_t count;
    struct esdb_error why = {0};
    int rc = esdb_link_names(r->db, &names, &count, &why);
    if (rc != ESDB_ECORRUPT)
        es_pass_on(err, rc, &why);
    else if ((rc = es_link_names(r->db, true, &names, &count, err)) == 0)
        tell(r, "a link may be missing: %s", why.text);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = add_slot(r, names[i], err);
    free(names);
    return rc;
}

/* Adds new links, and lets go of those whose definitions have changed. */
static int follow_definitions(struct runner *r, struct esdb_error *err) {
    int rc = es_link_watch_catch_up(&r->watch, err);
    if (rc < 0 || !r->watch.changed)
        return rc;
    r->watch.changed = false;
    for (size_t i = 0; rc == 0 && i < r->count; i++) {
        struct slot *s = &r->slots[i];
        int64_t version;
        s->retry_ms = 0;
        if (!s->copier)
            continue;
        rc = esdb_stream_version_at(r->db, s->link->stream[ES_LINK_DEFINITIONS], UINT64_MAX, &version, err);
        if (rc == 0 && version != s->link->record.version)
            let_go(r, s);
    }
    return rc == 0 && r->o->name_count == 0 ? add_all(r, err) : rc;
}

/* A doubt that a strict audience has heard ends the run for all links. */
static bool is_in_doubt(void) {
    return es_audience_check(es_audience(), NULL) != 0;
}

static bool go_on(const struct runner *r, int *wait_ms) {
    *wait_ms = (int)(r->lease_ms > 0 && r->lease_ms / 8 < WAIT_MS ? r->lease_ms / 8 + 1 : WAIT_MS);
    return !is_in_doubt() && (!r->o->go_on || r->o->go_on(r->o->context, wait_ms));
}

/* ---- running until told to end ---- */

static void tell_skips(const struct runner *r, struct slot *s) {
    struct esdb_error what;
    describe_skips(s, &what);
    es_warn_to(r->o->tell, r->o->context,
               what.code == ESDB_EINCOMPLETE ? ES_WARN_REMOVED_EVENTS : ES_WARN_SKIPPED_EVENTS, "%s", what.text);
    s->tell_skips_ms = es_monotonic_ms() + TELL_SKIPS_MS;
}

/* Gives up a link for a while. A conflict is no news: loading the link again shows what has happened. */
static void postpone(struct runner *r, struct slot *s, int code, const struct esdb_error *why) {
    bool passes = code == ESDB_ECONFLICT || code == ESDB_EUNAVAILABLE || code == ESDB_EUNKNOWN;
    struct esdb_error what;
    let_go(r, s);
    s->retry_ms = es_monotonic_ms() + (passes ? STANDBY_MS : RETRY_MS);
    if (code == ESDB_ECONFLICT || code == s->told)
        return;
    describe(s, code, why, &what);
    tell(r, "%s; %s", what.text, code == ESDB_EUNAVAILABLE ? "standing by" : "will try again");
    s->told = code;
}

static void take_turn(struct runner *r, struct slot *s) {
    struct esdb_error why = {0};
    int rc = 0;
    if (!s->copier && es_monotonic_ms() >= s->retry_ms) {
        s->retry_ms = DORMANT;
        rc = take(r, s, &why);
    }
    if (s->copier && !is_postponed(r, s))
        rc = step(r, s, &why);
    if (is_in_doubt())
        return;
    if (rc < 0) {
        postpone(r, s, rc, &why);
    } else if (s->copier && s->told) {
        tell(r, "%s: running", s->name);
        s->told = 0;
    }
    if (s->skips > 0 && es_monotonic_ms() >= s->tell_skips_ms)
        tell_skips(r, s);
}

/* Sleeps until there are new events, unless a link is behind those that the watch has seen. */
static int await_work(const struct runner *r, int wait_ms, struct esdb_error *err) {
    uint64_t now = es_monotonic_ms(), seen = esdb_cursor_position(r->watch.cursor);
    for (size_t i = 0; i < r->count; i++) {
        const struct slot *s = &r->slots[i];
        if (s->copier && !s->postponed && es_link_copier_position(s->copier) < seen)
            return 0;
        if (!s->copier && s->retry_ms < now + (uint64_t)wait_ms)
            wait_ms = s->retry_ms > now ? (int)(s->retry_ms - now) : 0;
    }
    int rc = r->watch.changed ? 0 : esdb_cursor_wait(r->watch.cursor, wait_ms, err);
    return rc == ESDB_END ? 0 : rc;
}

static int serve(struct runner *r, struct esdb_error *err) {
    int rc = 0, wait_ms;
    while (rc == 0 && go_on(r, &wait_ms)) {
        esdb_memory_tend(r->db, UINT64_MAX, &r->memory_ms);
        rc = follow_definitions(r, err);
        for (size_t i = 0; rc == 0 && i < r->count && !is_in_doubt(); i++)
            take_turn(r, &r->slots[i]);
        if (rc == 0 && !is_in_doubt())
            rc = await_work(r, wait_ms, err);
    }
    for (size_t i = 0; i < r->count; i++) {
        struct slot *s = &r->slots[i];
        if (rc == 0 && s->copier) /* all copies are saved already, and a lease also ends by itself */
            (void)es_link_copier_finish(s->copier, NULL);
        if (s->skips > 0)
            tell_skips(r, s);
    }
    return rc;
}

/* ---- running once ---- */

/* Processes the events that exist now. */
static int catch_up(struct runner *r, struct slot *s, struct esdb_error *err) {
    uint64_t end = 0;
    int wait_ms, rc = r->node ? esdb_confirm(r->db, r->db->lock_timeout_ms, err) : 0;
    if (rc == 0)
        rc = esdb_end_position(r->db, &end, err);
    if (rc == 0 && !s->copier)
        rc = take(r, s, err);
    if (rc == ESDB_END)
        return 0;
    if (rc == 0 && !s->copier && r->o->name_count > 0)
        rc = es_fail(err, ESDB_EUNAVAILABLE, "the link is stopped");
    while (rc == 0 && s->copier && es_link_copier_position(s->copier) < end && go_on(r, &wait_ms))
        if (is_postponed(r, s))
            es_sleep_ms(ES_PRESSURE_NAP_MS);
        else
            rc = step(r, s, err);
    return rc;
}

/* The first failure is returned, and later ones are reported. */
static void note_failure(const struct runner *r, const struct esdb_error *what, struct esdb_error *first) {
    if (first->code == 0)
        *first = *what;
    else
        tell(r, "%s", what->text);
}

static void give_up(struct runner *r, struct slot *s, int code, const struct esdb_error *why,
                    struct esdb_error *first) {
    struct esdb_error what;
    describe(s, code, why, &what);
    note_failure(r, &what, first);
    let_go(r, s);
    s->retry_ms = DORMANT;
}

/* One link may read another's stream, so passes are repeated while there are new copies, up to the length of the
 * longest possible chain. */
static void pass_through(struct runner *r, struct esdb_error *first) {
    uint64_t copied = UINT64_MAX;
    for (size_t pass = 0; pass < r->count && copied != r->copied; pass++) {
        copied = r->copied;
        for (size_t i = 0; i < r->count; i++) {
            struct slot *s = &r->slots[i];
            struct esdb_error why = {0};
            if (s->retry_ms == DORMANT)
                continue;
            int rc = catch_up(r, s, &why);
            if (rc == ESDB_ECONFLICT) { /* the last frame of a killed runner may have become visible only now */
                let_go(r, s);
                why = (struct esdb_error){0};
                rc = catch_up(r, s, &why);
            }
            if (is_in_doubt())
                return;
            if (rc < 0)
                give_up(r, s, rc, &why, first);
        }
    }
}

static int run_once(struct runner *r, struct esdb_error *err) {
    struct esdb_error first = {0};
    int rc = follow_definitions(r, err);
    if (rc < 0)
        return rc;
    pass_through(r, &first);
    for (size_t i = 0; i < r->count; i++) {
        struct slot *s = &r->slots[i];
        struct esdb_error why = {0};
        if (s->copier && !is_in_doubt() && (rc = es_link_copier_finish(s->copier, &why)) < 0)
            give_up(r, s, rc, &why, &first);
        if (s->skips > 0) {
            describe_skips(s, &why);
            note_failure(r, &why, &first);
        }
    }
    return es_pass_on(err, first.code, &first);
}

int esdb_links_run(esdb *db, const struct esdb_links_options *o, struct esdb_error *err) {
    struct runner r = {.db = db, .o = o};
    if (!(db->flags & ESDB_APPEND))
        return es_fail(err, ESDB_EUSAGE, "%s: was not opened for appending", db->path);
    int rc = es_lease_find_node(db, &r.node, err);
    if (r.node)
        r.lease_ms = o->lease_ms ? o->lease_ms : ESDB_LEASE_MS;
    if (rc == 0 && r.node && (o->once || o->name_count > 0)) /* a link may just have been created on another node */
        rc = esdb_confirm(db, db->lock_timeout_ms, err);
    if (rc == 0)
        rc = es_link_watch_init(&r.watch, db, err);
    if (rc == 0)
        rc = add_named(&r, err);
    if (rc == 0)
        rc = o->once ? run_once(&r, err) : serve(&r, err);
    if (rc == 0)
        rc = es_audience_check(es_audience(), err);
    for (size_t i = 0; i < r.count; i++)
        let_go(&r, &r.slots[i]);
    free(r.slots);
    es_link_watch_release(&r.watch);
    return rc;
}
