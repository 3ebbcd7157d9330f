/* needs_warning.c: tells the user who needed the events. A saved state is named once, however many streams it loses. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/index/link_stream.h"
#include "libcore/query/erased_event.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/retention.h"

#define SUBJECT_ROOM (FMT_STREAM_NAME_MAX + 32)

/* ---- parts of messages ---- */

void es_few_streams_add(struct es_few_streams *f, struct esdb_text stream) {
    if (f->count < ES_FEW_STREAMS)
        f->names[f->count] = stream;
    f->count++;
}

/* Long names must leave room for the rest of the message. */
const char *es_few_streams_print(const struct es_few_streams *f, char out[ES_WARNING_ROOM]) {
    size_t len = 0, named = 0;
    for (; named < MIN(f->count, ES_FEW_STREAMS) && len + f->names[named].len <= FMT_STREAM_NAME_MAX; named++)
        len += (size_t)snprintf(out + len, ES_WARNING_ROOM - len, "%s%.*s", named > 0 ? ", " : "",
                                (int)f->names[named].len, f->names[named].at);
    assert(named > 0);
    if (f->count > named)
        snprintf(out + len, ES_WARNING_ROOM - len, " and %" PRIu64 " other stream%s", f->count - named,
                 f->count - named == 1 ? "" : "s");
    return out;
}

const char *es_name_saver(struct esdb_text fold, char out[ES_SAVER_ROOM]) {
    snprintf(out, ES_SAVER_ROOM, "%s%.*s", fold.len > 0 ? "the fold " : "a program", (int)fold.len, fold.at);
    return out;
}

const char *es_advise_on_unfit(struct esdb_text fold, char out[ES_WARNING_ROOM]) {
    char room[ES_SAVER_ROOM];
    const struct esdb_text kind = {room,
                                   fmt_text_begins(fold, "\"") ? fmt_json_decode(fold, room, sizeof room) : SIZE_MAX};
    if (kind.len > sizeof room)
        snprintf(out, ES_WARNING_ROOM,
                 "let it load the stream from the archives, or convert the state that esdb-snapshot load prints, and "
                 "save a new snapshot");
    else
        snprintf(out, ES_WARNING_ROOM,
                 "run it once with --save-snapshot and, unless the events are archived, with "
                 "--keep-state=%s",
                 ES_SHELL_TEXT(kind));
    return out;
}

/* ---- saved states ---- */

struct noted {
    struct es_need need; /* in the first stream */
    bool is_erased, has_other_streams;
};

struct noting {
    struct es_needs *needs;
    bool erases;
};

static void note(void *context, const struct es_need *need) {
    const struct noting *noting = context;
    struct es_needs *n = noting->needs;
    struct noted added = {.need = *need, .is_erased = noting->erases};
    if (es_kept_states_include(n->spared, es_need_state(need)))
        return;
    added.need.snapshot_kind = FMT_TEXT(""); /* it would not outlive the call */
    for (ES_EACH(noted, known, n->noted)) {
        const bool is_same_stream = fmt_text_equal(known->need.stream, need->stream);
        if (known->need.kind != need->kind || !fmt_text_equal(known->need.name, need->name))
            continue;
        if (noting->erases && need->kind == ES_NEED_SNAPSHOT && !is_same_stream) /* nothing else lists these streams */
            continue;
        known->has_other_streams |= !is_same_stream;
        return;
    }
    if (es_pool_keep(&n->texts, &added.need.name) < 0 || es_pool_keep(&n->texts, &added.need.stream) < 0 ||
        es_buffer_add(&n->noted, &added, sizeof added) < 0)
        es_fail(&n->doubt, -ENOMEM, "saved states");
}

void es_needs_note(struct es_needs *n, const struct es_loss *loss) {
    struct noting noting = {n, loss->kind == ES_LOSS_ERASURE};
    struct esdb_error why = {0};
    if (!es_is_data_stream(loss->stream))
        return;
    const int rc = es_needs_find(n, loss, ES_NEEDS_OF_STATES, note, &noting, &why);
    es_pass_on(&n->doubt, rc, &why);
}

static void warn_of_snapshot(const struct noted *s, const char *streams, bool is_dry_run) {
    const char *advice = "if they are archived, save a new one from the archives with the program that saved the old "
                         "one (for esdb-fold, use --save-snapshot)";
    char saver[ES_SAVER_ROOM];
    es_name_saver(s->need.name, saver);
    if (s->is_erased)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%s: no snapshot %s left of the events before version %" PRIu64 " for %s; %s", streams,
                is_dry_run ? "would be" : "is", s->need.version, saver, advice);
    else
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%s: %s %s no longer continue without the removed events from version %" PRIu64 " on; %s", streams,
                saver, is_dry_run ? "could" : "can", s->need.version,
                is_dry_run ? "let it save a newer snapshot first" : advice);
}

static void warn_of_unfit_snapshot(const struct noted *s, const char *streams, bool is_dry_run) {
    char saver[ES_SAVER_ROOM], advice[ES_WARNING_ROOM];
    es_warn(ES_WARN_AFFECTED_CONSUMERS,
            "%s: %s %s go on without the removed events, because its snapshot was made with other schemas; %s", streams,
            es_name_saver(s->need.name, saver), is_dry_run ? "could not" : "cannot",
            is_dry_run ? "let it save a newer snapshot first" : es_advise_on_unfit(s->need.name, advice));
}

static void warn_of_projection(const struct noted *p, const char *streams, bool is_dry_run) {
    const char *cause = "it has not folded the removed events";
    const char *advice = ES_REBUILD_ADVICE;
    if (p->is_erased)
        cause = "an erasure discards its state, and older events that it was computed from were removed";
    else if (p->need.kind == ES_NEED_REBUILD)
        cause = "it is waiting to be rebuilt from the removed events";
    if (is_dry_run && !p->is_erased)
        advice = "Run it first.";
    es_warn(ES_WARN_AFFECTED_CONSUMERS, "%s: the projection %.*s %s go on, because %s. %s", streams,
            (int)p->need.name.len, p->need.name.at, is_dry_run ? "could not" : "cannot", cause, advice);
}

void es_needs_warn(const struct es_needs *n, bool is_dry_run) {
    for (ES_EACH(noted, state, n->noted)) {
        char streams[SUBJECT_ROOM];
        snprintf(streams, sizeof streams, "%.*s%s", (int)state->need.stream.len, state->need.stream.at,
                 state->has_other_streams ? " and other streams" : "");
        if (state->need.kind == ES_NEED_SNAPSHOT)
            warn_of_snapshot(state, streams, is_dry_run);
        else if (state->need.kind == ES_NEED_UNFIT_SNAPSHOT)
            warn_of_unfit_snapshot(state, streams, is_dry_run);
        else
            warn_of_projection(state, streams, is_dry_run);
    }
    if (n->doubt.code != 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "cannot tell whether a saved fold or projection needs the events: %s",
                n->doubt.text);
}

void es_needs_warn_of_plan(esdb *db, esdb_plan *p, bool is_dry_run) {
    struct es_needs needs = {.db = db};
    if (!p->r.without_snapshot)
        return;
    if (is_dry_run)
        (void)es_plan_load_locations(db, p, &needs.doubt);
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        const struct es_loss loss = es_plan_loss_of(p, cut);
        es_needs_note(&needs, &loss);
    }
    es_needs_warn(&needs, is_dry_run);
    es_needs_release(&needs);
}

static int note_erasure(void *context, const struct esdb_event *record) {
    struct es_needs *needs = context;
    const struct esdb_text stream = fmt_name_after(record->stream_id, FMT_META_PREFIX);
    struct es_erased_event erased;
    needs->spared = es_kept_states_of(record);
    if (!fmt_is_system(stream) && es_erased_event_read(record, &erased))
        es_needs_note(needs,
                      &(struct es_loss){ES_LOSS_ERASURE, stream, erased.version, erased.version + 1, erased.epoch_us});
    return 0;
}

void es_needs_warn_of_erasures(esdb *db, uint64_t position) {
    const struct esdb_query records = es_erasures_query(position);
    struct es_needs needs = {.db = db};
    struct esdb_error why = {0};
    const int rc = es_each_event(db, &records, note_erasure, &needs, &why);
    es_pass_on(&needs.doubt, rc, &why);
    es_needs_warn(&needs, false);
    es_needs_release(&needs);
}

/* ---- size limits ---- */

static void warn_of_holder(const struct esdb_cut *cut, uint64_t count) {
    char until[SUBJECT_ROOM + 80] = "a newer snapshot covers them (--no-require-snapshot removes them)";
    if (cut->held == ESDB_HELD_BY_SUBSCRIPTION)
        snprintf(until, sizeof until, "the subscription %.*s has processed them (--ignore-subscriptions removes them)",
                 (int)cut->holder.len, cut->holder.at);
    else if (cut->held == ESDB_HELD_BY_PROJECTION)
        snprintf(until, sizeof until, "the projection %.*s has run", (int)cut->holder.len, cut->holder.at);
    else if (cut->holder.len > 0)
        snprintf(until, sizeof until,
                 "the kind of snapshot '%.*s' is saved again or deleted (esdb-snapshot delete --kind)",
                 (int)cut->holder.len, cut->holder.at);
    es_warn_once(ES_WARN_BACKLOG,
                 "the size limit takes younger events of other streams, because %.*s keeps %" PRIu64
                 " older event%s until %s",
                 (int)cut->stream_id.len, cut->stream_id.at, count, count == 1 ? "" : "s", until);
}

int es_needs_warn_of_holder(esdb *db, const esdb_plan *candidates, uint64_t position, struct esdb_error *err) {
    const struct esdb_cut *largest = NULL;
    uint64_t most = 0;
    for (ES_EACH(esdb_cut, cut, candidates->cuts)) {
        int64_t last;
        if (cut->held == ESDB_HELD_NOT)
            continue;
        const int rc = es_stream_version_before(db, cut->stream_id, position, &last, err);
        if (rc < 0)
            return rc;
        const uint64_t due = MIN((uint64_t)(last + 1), cut->wanted);
        if (due > cut->before + most) {
            most = due - cut->before;
            largest = cut;
        }
    }
    if (largest)
        warn_of_holder(largest, most);
    return 0;
}
