/* link_info.c: what readers learn about links. */
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/index/stream_names.h"
#include "libcore/link/link.h"
#include "libcore/link/link_lag.h"
#include "libcore/os/calls.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"

#define SPEED_LASTS_US 5000000u /* a busy runner saves more often than this */

int esdb_link_open(esdb *db, struct esdb_text name, esdb_link **out, struct esdb_error *err) {
    esdb_link *l;
    int rc = es_link_load(db, name, &l, err);
    if (rc < 0)
        return rc;
    rc = es_link_must_exist(l, err);
    if (rc < 0)
        esdb_link_close(l);
    else
        *out = l;
    return rc;
}

int es_link_names(esdb *db, bool accepts_damage, struct esdb_text **names, size_t *count, struct esdb_error *err) {
    const struct esdb_text prefix = fmt_text(FMT_LINK_DEFINITION_PREFIX);
    struct esdb_text *all;
    size_t all_count, kept = 0;
    int rc = accepts_damage ? es_readable_stream_names(db, prefix, &all, &all_count, err)
                            : es_stream_names(db, prefix, &all, &all_count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < all_count; i++) {
        struct esdb_text name = {all[i].at + prefix.len, all[i].len - prefix.len};
        esdb_link *l = NULL;
        rc = esdb_link_open(db, name, &l, NULL);
        esdb_link_close(l);
        if (rc != ESDB_ENOTFOUND && rc != ESDB_EINVALID) /* other errors are reported when the link is opened */
            all[kept++] = name;
    }
    *names = all;
    *count = kept;
    return 0;
}

int esdb_link_names(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err) {
    return es_link_names(db, false, names, count, err);
}

int es_link_open_sources(const esdb_link *l, const struct es_link_checkpoint *from, uint64_t step_max,
                         esdb_cursor **out, struct esdb_error *err) {
    struct esdb_bookmark bookmark = {.position = from->position, .checked = from->checked};
    struct esdb_query q = *esdb_selector_query(l->selector);
    q.select = (struct esdb_text){0};
    q.flags |= ES_ALLOWS_MISTAKES; /* one link must not stop the others of its runner */
    q.flags |= ESDB_FOLLOW | (from->reads_archives ? ESDB_WITH_ARCHIVES : 0);
    q.step_max = step_max;
    return esdb_cursor_resume(l->db, &q, &bookmark, 0, out, err);
}

void esdb_link_info(const esdb_link *l, struct esdb_link_info *out) {
    const struct es_link_record *r = &l->record;
    const struct es_link_checkpoint *c = &l->checkpoint;
    *out = (struct esdb_link_info){.name = fmt_text(l->name),
                                   .selector = r->selector,
                                   .program = r->program,
                                   .stream = r->program.at ? l->stream[ES_LINK_COPIES] : (struct esdb_text){0},
                                   .state = es_link_state(l),
                                   .start = r->start,
                                   .created_us = r->created_us,
                                   .position = c->position,
                                   .copied = c->next_copy - r->first_copy,
                                   .skipped = c->next_skip - r->first_skip,
                                   .last_position = c->last_position,
                                   .last_epoch_us = c->last_epoch_us,
                                   .host = fmt_text(c->host),
                                   .pid = c->pid};
    bool may_run = out->state == ESDB_LINK_RUNNING || out->state == ESDB_LINK_STARTED;
    if (may_run && es_clock_us() < c->saved_us + SPEED_LASTS_US)
        out->events_per_second = c->events_per_second;
}

int es_link_lag_up_to(const esdb_link *l, uint64_t max, struct es_link_lag *out, struct esdb_error *err) {
    struct es_link_lag lag = {0};
    struct esdb_error why = {0};
    struct esdb_event e;
    esdb_cursor *c = NULL;
    int rc = l->record.program.at ? es_link_open_sources(l, &l->checkpoint, 0, &c, err) : ESDB_END;
    while (rc == 0 && (lag.events < max || lag.epoch_us == 0)) {
        rc = esdb_cursor_next(c, &e, &why);
        if (rc == 0 && lag.epoch_us == 0) {
            lag.epoch_us = e.epoch_us;
            lag.position = e.position;
        }
        if (rc == ESDB_EINVALID || rc == ESDB_EINCOMPLETE) /* it is yet to be recorded as skipped */
            rc = why.code = 0;
        lag.events += rc == 0;
    }
    es_pass_on(err, why.code, &why);
    esdb_cursor_close(c);
    if (rc < 0)
        return rc;
    *out = lag;
    return 0;
}

int esdb_link_lag(const esdb_link *l, uint64_t *events, uint64_t *epoch_us, struct esdb_error *err) {
    struct es_link_lag lag;
    const int rc = es_link_lag_up_to(l, UINT64_MAX, &lag, err);
    if (rc < 0)
        return rc;
    *events = lag.events;
    *epoch_us = lag.epoch_us;
    return 0;
}

int esdb_link_skipped(const esdb_link *l, void (*fn)(void *context, struct esdb_text json), void *context,
                      struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&l->stream[ES_LINK_SKIPS], 0);
    struct esdb_event e;
    esdb_cursor *c = NULL;
    q.from_version = l->record.first_skip;
    int rc = esdb_cursor_resume(l->db, &q, NULL, 0, &c, err);
    while (rc == 0 && (rc = esdb_cursor_next(c, &e, err)) == 0)
        if (e.data.at && !e.binary)
            fn(context, e.data);
    esdb_cursor_close(c);
    return rc == ESDB_END ? 0 : rc;
}
