/* stranded.c: see stranded.h. Also esdb_snapshot_delete(). */
#include "libcore/retention/stranded.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/system_streams.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/warning.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/link/undelete.h"
#include "libcore/retention/needs.h"
#include "libcore/retention/saved_projections.h"
#include "libcore/snapshot/kinds.h"

/* One reader, however many streams it loses. */
struct stranded {
    struct es_snapshot_kind kind; /* as it was in the first of them */
    struct es_few_streams streams;
    struct esdb_text last_stream;
};

struct search {
    struct es_snapshot_kinds before, now;
    struct es_buffer found; /* struct stranded */
    struct es_pool texts;
    struct esdb_text *names; /* of all streams of snapshots, if they were listed */
    struct esdb_error doubt;
    uint64_t restored_end; /* from here on, a restored store records what later scavenges have removed */
};

static struct search search_from(esdb *db, uint64_t end) {
    assert(end > 0);
    return (struct search){.before = {.db = db, .as_of = end - 1}, .now = {.db = db, .as_of = UINT64_MAX}};
}

/* `stream` must outlive the search. 0 or -ENOMEM. */
static int note(struct search *s, const struct es_snapshot_kind *kind, struct esdb_text stream) {
    struct stranded added = {.kind = *kind, .last_stream = stream};
    for (ES_EACH(stranded, known, s->found)) {
        if (known->kind.is_aggregate != kind->is_aggregate || !fmt_text_equal(known->kind.fold, kind->fold))
            continue;
        if (!fmt_text_equal(known->last_stream, stream))
            es_few_streams_add(&known->streams, stream);
        known->last_stream = stream;
        return 0;
    }
    es_few_streams_add(&added.streams, stream);
    const int rc = es_pool_keep(&s->texts, &added.kind.fold);
    return rc < 0 ? rc : es_buffer_add(&s->found, &added, sizeof added);
}

static int compare(struct search *s, struct esdb_text stream, struct esdb_error *err) {
    struct es_stream_tombstones tombstones;
    int rc = es_tombstones_of(s->now.db, stream, UINT64_MAX, &tombstones, err);
    if (rc != 0 || tombstones.truncated_before <= es_stream_begin(stream, &tombstones))
        return rc;
    rc = es_snapshot_kinds_load(&s->now, stream, err);
    if (rc == 0)
        rc = es_snapshot_kinds_load(&s->before, stream, err);
    for (ES_EACH(es_snapshot_kind, kind, s->before.list)) {
        const bool could_start_over = kind->discarded.end > 0 && !es_snapshot_kinds_lack_events(&s->before);
        const bool could_continue =
            !kind->is_replaced && (could_start_over || es_snapshot_is_followed(&s->before, kind->fitting));
        if (rc == 0 && could_continue && !es_snapshot_kinds_serve(&s->now, kind) && note(s, kind, stream) < 0)
            rc = es_fail(err, -ENOMEM, "saved states");
    }
    return rc;
}

/* A stream that cannot be examined does not keep the others from being named. */
static void examine(struct search *s, struct esdb_text stream) {
    struct esdb_error why = {0};
    es_pass_on(&s->doubt, compare(s, stream, &why), &why);
}

static void examine_as_of(struct search *s, struct esdb_text stream, esdb *db, uint64_t as_of) {
    const struct es_snapshot_kinds before = s->before;
    s->before = (struct es_snapshot_kinds){.db = db, .as_of = as_of};
    examine(s, stream);
    es_snapshot_kinds_release(&s->before);
    s->before = before;
}

/* Also compares with the snapshots that the last deletion of the stream has hidden. */
static void examine_with_deleted(struct search *s, struct esdb_text stream) {
    const uint64_t deletion = es_last_deletion(s->before.db, stream);
    examine(s, stream);
    if (deletion > 0)
        examine_as_of(s, stream, s->before.db, deletion - 1);
}

static void examine_all(struct search *s, void (*examine_one)(struct search *s, struct esdb_text stream)) {
    size_t count = 0;
    (void)es_stream_names(s->before.db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &s->names, &count, &s->doubt);
    for (size_t i = 0; i < count; i++) {
        const struct esdb_text stream = fmt_name_after(s->names[i], FMT_SNAPSHOT_PREFIX);
        if (es_snapshot_check_name(stream, NULL) == 0)
            examine_one(s, stream);
    }
}

static void finish(struct search *s) {
    if (s->doubt.code != 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "cannot tell whether a saved state is affected: %s", s->doubt.text);
    es_snapshot_kinds_release(&s->before);
    es_snapshot_kinds_release(&s->now);
    es_buffer_release(&s->found);
    es_pool_release(&s->texts);
    free(s->names);
}

#define KEEPS_STATE(option) "To keep the state as it is, run the projection once with " option ". "

/* other_ways: sentences that each end with a space. */
static void warn_of_projection(struct esdb_text subject, struct esdb_text name, const char *other_ways) {
    es_warn(ES_WARN_AFFECTED_CONSUMERS,
            "%.*s: projection %.*s cannot go on, because it must be rebuilt, and older events were removed. %s%s",
            (int)subject.len, subject.at, (int)name.len, name.at, other_ways, ES_REBUILD_ADVICE);
}

static int warn_of_projections(esdb *db, struct esdb_text stream, const char *other_ways, struct esdb_error *err) {
    struct es_buffer all = {0};
    int rc = es_saved_projections_load(db, &all, err);
    for (ES_EACH(es_saved_projection, p, all)) {
        if (rc == 0 && p->must_rebuild && es_stream_filter_wants(&p->streams, stream))
            rc = es_saved_projection_check(db, p, err);
        if (p->lacks_events)
            warn_of_projection(stream, fmt_text(p->name), other_ways);
    }
    es_saved_projections_release(&all);
    return rc;
}

/* ---- schemas ---- */

static void warn_of_unfit(const struct stranded *state, const char *way_back) {
    char streams[ES_WARNING_ROOM], saver[ES_SAVER_ROOM], advice[ES_WARNING_ROOM];
    es_warn(ES_WARN_AFFECTED_CONSUMERS,
            "%s: %s cannot go on, because its snapshot was made with other schemas, and older events were removed. "
            "To undo the change, %s. Otherwise, %s",
            es_few_streams_print(&state->streams, streams), es_name_saver(state->kind.fold, saver), way_back,
            es_advise_on_unfit(state->kind.fold, advice));
}

void es_warn_of_stranded_by_schemas(esdb *db, uint64_t end, const char *way_back) {
    if (end == 0)
        return;
    struct search s = search_from(db, end);
    examine_all(&s, examine);
    for (ES_EACH(stranded, state, s.found))
        warn_of_unfit(state, way_back);
    finish(&s);
}

/* ---- restores ---- */

/* A reader counts if it could go on at the end of the backup, or at the restored point. */
static void examine_restored(struct search *s, struct esdb_text stream) {
    examine_with_deleted(s, stream);
    if (s->restored_end > 0)
        examine_as_of(s, stream, s->now.db, s->restored_end - 1);
}

/* Takes the names from the backup, because the restored store may have no state at all of a projection. */
static int warn_of_restored_projections(esdb *from, esdb *to, struct esdb_error *err) {
    struct esdb_text *streams;
    size_t count;
    int rc = es_stream_names(from, FMT_TEXT(FMT_FOLD_PREFIX), &streams, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct esdb_text name = fmt_name_after(streams[i], FMT_FOLD_PREFIX);
        struct esdb_error why = {0};
        bool is_stranded;
        rc = es_projection_is_stranded(to, name, &is_stranded, &why);
        rc = rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why); /* the restore has reported a lost selector */
        if (is_stranded)
            warn_of_projection(FMT_TEXT("the restored store"), name, "");
    }
    free(streams);
    return rc;
}

void es_warn_of_stranded_by_restore(esdb *from, esdb *to, uint64_t end) {
    struct search s = {
        .before = {.db = from, .as_of = UINT64_MAX}, .now = {.db = to, .as_of = UINT64_MAX}, .restored_end = end};
    struct esdb_error why = {0};
    examine_all(&s, examine_restored);
    for (ES_EACH(stranded, state, s.found)) {
        char streams[ES_WARNING_ROOM], saver[ES_SAVER_ROOM];
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%s: %s cannot go on in the restored store, which has neither a snapshot for it nor the older events; "
                "if they are archived, let it save a new one from the archives, or else restore to a later point%s",
                es_few_streams_print(&state->streams, streams), es_name_saver(state->kind.fold, saver),
                state->kind.fold.len > 0 ? ". If the fold was changed after this point, repeat --keep-state" : "");
    }
    es_pass_on(&s.doubt, warn_of_restored_projections(from, to, &why), &why);
    finish(&s);
}

/* ---- one stream ---- */

static void warn_of_hidden(const struct search *s, const char *cause) {
    for (ES_EACH(stranded, state, s->found)) {
        char stream[FMT_STREAM_ID_MAX + 1] = "", saver[ES_SAVER_ROOM];
        const struct es_snapshot_place lost = state->kind.fitting;
        memcpy(stream, state->streams.names[0].at, state->streams.names[0].len);
        if (lost.end == 0) {
            es_warn(ES_WARN_AFFECTED_CONSUMERS,
                    "%s: %s cannot go on, because an erasure has discarded its snapshot, and older events were removed",
                    stream, es_name_saver(state->kind.fold, saver));
            continue;
        }
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%s: %s cannot go on, because its snapshot of version %" PRIu64 " %s, and older events were removed. "
                "To print that state, run: esdb-snapshot load --as-of pos:%" PRIu64 " --at %" PRIu64 " -S %s %s",
                stream, es_name_saver(state->kind.fold, saver), lost.end - 1, cause, lost.position, lost.end - 1,
                ES_SHELL_WORD(esdb_path(s->now.db)), ES_SHELL_OPERAND(stream));
    }
}

int esdb_snapshot_delete(esdb *db, struct esdb_text stream_id, uint64_t first, uint64_t last, size_t *count,
                         struct esdb_error *err) {
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = es_snapshot_delete(db, stream_id, first, last, count, err);
    if (rc != 0 || end == 0)
        return rc;
    struct search s = search_from(db, end);
    examine(&s, stream_id);
    warn_of_hidden(&s, "is deleted");
    finish(&s);
    return 0;
}

void es_warn_of_stranded_by_deletion(esdb *db, struct esdb_text stream) {
    struct esdb_error why = {0};
    if (warn_of_projections(db, stream, "To undo the deletion, use esdb-stream undelete. " KEEPS_STATE("--no-snapshot"),
                            &why) < 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "cannot tell whether a saved state is affected: %s", why.text);
}

void es_warn_of_stranded_by_undeletion(esdb *db, struct esdb_text stream, uint64_t end) {
    struct esdb_error why = {0};
    struct search s = search_from(db, end);
    examine_with_deleted(&s, stream);
    warn_of_hidden(&s, "does not count for the undeleted stream");
    es_pass_on(&s.doubt, warn_of_projections(db, stream, KEEPS_STATE("--keep-state"), &why), &why);
    finish(&s);
}
