/* erase_snapshots.c: see erase_snapshots.h. */
#include "libcore/retention/erase_snapshots.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/base/each.h"
#include "libcore/base/warning.h"
#include "libcore/filter/stream_filter.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/kept_states.h"
#include "libcore/query/one_event.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/stream/origin.h"

#define NAMES_LEN 120 /* once the list of streams is this long, the others are only counted */

struct survey {
    esdb *db;
    const struct es_coverage *archived;
    const struct es_coverage *selected;
    const struct es_buffer *states; /* struct es_saved_state: the user decides on the streams of these */
    struct es_buffer names;         /* of the first streams that have such a snapshot */
    size_t unnamed;                 /* the others */
    struct esdb_error *err;
};

struct stream_survey {
    const struct survey *survey;
    struct esdb_text stream;
    uint64_t hash; /* of the stream, as sets of versions know it */
    struct es_stream_tombstones tombstones;
    uint64_t checked_from, checked_before; /* these versions are known to have been searched */
    bool is_in_doubt;
};

/* Sets *out if the search has missed an event with that version. */
static int was_missed(const struct stream_survey *s, uint64_t version, bool *out) {
    struct es_event_trace trace;
    struct esdb_error why = {0};
    if (es_coverage_overlaps(s->survey->archived, s->hash, version, version) ||
        es_tombstones_in_ranges(s->tombstones.erased, version))
        return 0;
    const int rc = es_stream_trace(s->survey->db, s->stream, version, &trace, &why);
    if (rc < 0 && rc != ESDB_ENOTFOUND)
        return es_pass_on(s->survey->err, rc, &why);
    *out = rc == ESDB_ENOTFOUND || trace.checksum == 0;
    return 0;
}

static int check_snapshot(void *context, const struct esdb_event *record) {
    struct stream_survey *s = context;
    struct fmt_snapshot snapshot;
    if (!es_snapshot_decode(record, &snapshot) || snapshot.deletes ||
        es_coverage_overlaps(s->survey->selected, s->hash, 0, snapshot.version))
        return 0;
    if (snapshot.from != s->checked_from)
        s->checked_from = s->checked_before = snapshot.from;
    const uint64_t before = MIN(snapshot.version + 1, s->tombstones.first_version);
    int rc = 0;
    while (rc == 0 && !s->is_in_doubt && s->checked_before < before)
        rc = was_missed(s, s->checked_before++, &s->is_in_doubt);
    return s->is_in_doubt ? ESDB_END : rc;
}

static int check_stream(struct survey *survey, struct esdb_text records, struct esdb_text stream) {
    const struct esdb_query q = es_stream_query(&records, ESDB_WITH_SYSTEM);
    struct stream_survey s = {survey, stream, .hash = es_origin_name(survey->db->settings.user.store_id, stream)};
    int rc = es_tombstones_of(survey->db, stream, UINT64_MAX, &s.tombstones, survey->err);
    if (rc < 0 || s.tombstones.closed || s.tombstones.first_version == 0)
        return rc;
    rc = es_each_event(survey->db, &q, check_snapshot, &s, survey->err);
    if (s.is_in_doubt && survey->names.len >= NAMES_LEN)
        survey->unnamed++;
    else if (s.is_in_doubt)
        es_buffer_printf(&survey->names, "%s%.*s", survey->names.len > 0 ? ", " : "", (int)stream.len, stream.at);
    return rc;
}

static bool is_decided(const struct survey *s, struct esdb_text stream) {
    for (ES_EACH(es_saved_state, state, *s->states))
        if (fmt_text_equal(state->stream, stream))
            return true;
    return false;
}

static int check_streams(struct survey *s, const struct esdb_query *q) {
    struct es_stream_filter scope;
    struct esdb_text *names = NULL;
    size_t count = 0;
    int rc = es_stream_filter_init(&scope, q, s->err);
    if (rc < 0)
        return rc;
    rc = es_readable_stream_names(s->db, FMT_TEXT(FMT_SNAPSHOT_PREFIX), &names, &count, s->err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct esdb_text stream = fmt_name_after(names[i], FMT_SNAPSHOT_PREFIX);
        if (es_stream_filter_wants(&scope, stream) && !is_decided(s, stream))
            rc = check_stream(s, names[i], stream);
    }
    free(names);
    es_stream_filter_release(&scope);
    return rc;
}

void es_erasing_warn_of_snapshots(const struct es_erasing *x, esdb *db, const struct esdb_query *q) {
    struct esdb_error why = {0};
    struct survey s = {
        .db = db, .archived = &x->pass.listed, .selected = &x->versions, .states = &x->states, .err = &why};
    int rc = check_streams(&s, q);
    if (s.unnamed > 0)
        es_buffer_printf(&s.names, " and %zu more", s.unnamed);
    if (rc == 0 && s.names.failed)
        rc = es_fail(&why, -ENOMEM, "snapshots");
    if (rc < 0)
        es_warn(ES_WARN_REMAINING_COPIES, "cannot tell whether snapshots keep data of removed events: %s", why.text);
    else if (s.names.len > 0)
        es_warn(ES_WARN_REMAINING_COPIES,
                "%.*s: snapshots may keep data that you want erased, because they cover removed events that no "
                "archive has; check them with esdb-snapshot load. To erase a whole stream with its snapshots, run "
                "esdb-stream delete --hard and then esdb-scavenge. To keep the stream, see esdb-scavenge(1)",
                (int)s.names.len, s.names.chars);
    es_buffer_release(&s.names);
}
