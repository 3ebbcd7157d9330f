/* fold_warning.c: results that are a fair answer for some users and a wrong one for others, which the fold cannot tell apart. */
#include <inttypes.h>
#include <stdio.h>

#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/fold/fold.h"
#include "libcore/index/tombstones.h"
#include "libcore/query/removals.h"

void es_fold_warn_of_init(esdb_fold *f, struct esdb_text stream, uint64_t removed_before) {
    struct es_fold_warning *w = &f->warning;
    if (w->what.code != 0)
        return;
    es_fail_stream(&w->what, ESDB_EINCOMPLETE, stream,
                   "events before version %" PRIu64 " were removed; the initial state takes their place",
                   removed_before);
    snprintf(w->advice, sizeof w->advice, "if that is intended, add --no-snapshot");
}

void es_fold_check_origin(esdb_fold *f, struct esdb_text stream, const struct esdb_snapshot *s) {
    struct es_fold_warning *w = &f->warning;
    char room[ES_FOLD_SIGNATURE_ROOM], pair[sizeof "fold=" + ES_FOLD_SIGNATURE_ROOM];
    if (w->what.code != 0 || fmt_json_get(s->metadata, "fold").at)
        return;
    es_fail_stream(&w->what, ESDB_EINCOMPLETE, stream,
                   "the fold starts from the snapshot of version %" PRIu64
                   ", which a program saved, and which may hold a different kind of state",
                   s->version);
    snprintf(pair, sizeof pair, "fold=%s", es_fold_signature(f, room).at);
    snprintf(w->advice, sizeof w->advice, "--no-snapshot ignores it; if it suits this fold, save it with -m %.100s",
             ES_SHELL_WORD(pair));
}

/* ---- what retention has removed ---- */

struct removal_search {
    esdb_fold *fold;
    esdb *db;
};

/* Returns ESDB_END after a warning. */
static int warn_of_removal(void *context, const struct es_removal *r, struct esdb_error *err) {
    const struct removal_search *search = context;
    esdb_fold *f = search->fold;
    struct es_stream_tombstones tombstones;
    if (r->archived && f->archive.source) /* the fold has failed if the archives lack them */
        return 0;
    int rc = es_tombstones_of(search->db, r->stream, f->end, &tombstones, err);
    if (rc < 0 || tombstones.closed || r->last_version < tombstones.deleted_before) /* they would not count anyway */
        return rc;
    es_fail_stream(&f->warning.what, ESDB_EINCOMPLETE, r->stream,
                   "retention has removed events in the selected range, so the result covers only the remaining ones");
    snprintf(f->warning.advice, sizeof f->warning.advice, "%s--since selects a later range",
             r->archived ? "--with-archive includes archived events; " : "");
    return ESDB_END;
}

int es_fold_check_removals(esdb_fold *f, esdb *db, struct es_stream_filter *streams, const struct esdb_query *q,
                           struct esdb_error *err) {
    struct removal_search search = {f, db};
    struct esdb_query range = *q;
    uint64_t logged_since_us;
    if (f->warning.what.code != 0 || q->limit == 0)
        return 0;
    /* A line is logged before it is appended, so what was appended before this time was not asked for. */
    if (es_json_number(fmt_json_get(q->match, "$log_time"), "since_us", &logged_since_us) &&
        logged_since_us > range.since_us)
        range.since_us = logged_since_us;
    int rc = es_removals_each(db, streams, &range, 0, f->end - 1, warn_of_removal, &search, err);
    return rc < 0 ? rc : 0;
}
