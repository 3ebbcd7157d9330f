/* saved_projections.c: see saved_projections.h. */
#include "libcore/retention/saved_projections.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/archive/archive.h"
#include "libcore/base/each.h"
#include "libcore/base/number.h"
#include "libcore/fold/fold.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/lost_versions.h"
#include "libcore/query/one_event.h"
#include "libcore/schema/schema_compare.h"
#include "libcore/store/range_check.h"
#include "libcore/subscription/subscription.h"

static void release(struct es_saved_projection *p) {
    es_stream_filter_release(&p->streams);
    es_buffer_release(&p->made.sources.names);
    esdb_selector_close(p->selector);
}

/* Sets p->must_rebuild if a stream that is in the state has been deleted since. */
static int check_deletions(esdb *db, struct es_saved_projection *p, struct esdb_error *err) {
    struct esdb_query unread = *p->made.query;
    struct es_fold_flaw flaw = {0};
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc != 0)
        return rc;
    unread.from_position = p->made.passed;
    unread.as_of = end - 1;
    rc = es_fold_find_deletion(db, &unread, &flaw, err);
    p->must_rebuild = flaw.kind != ES_NO_FLAW;
    return rc;
}

/* ESDB_END: the next run begins anew anyway. */
static int take_state(const esdb_subscription *sub, struct esdb_text data, struct es_saved_projection *p,
                      struct esdb_error *err) {
    enum es_stale stale = ES_NOT_STALE;
    bool schemas_differ = false;
    uint64_t created_us;
    if (!data.at || !es_json_number(data, "created_us", &created_us) || created_us != sub->record.created_us) {
        p->must_rebuild = p->is_discarded = true;
        if (sub->state.position > sub->record.start)
            p->has_had_state = true;
        else /* the next run is a beginning, for which no earlier consent counts */
            p->made_since = 0;
        return sub->record.owner == ES_SUB_OWNER_PROJECTION && p->has_had_state ? 0 : ESDB_END;
    }
    if (!fmt_text_is(fmt_json_get(data, "selector"), sub->record.selector) ||
        !es_json_number(data, "position", &p->made.position))
        return ESDB_END;
    p->made.passed = MAX(sub->state.position, p->made.position);
    if (es_sources_read(&p->made.sources, data, p->made.query) < 0)
        return es_fail(err, -ENOMEM, "%s", p->name);
    struct es_projection named = p->made; /* *p is yet to be moved, so it cannot point to its own name */
    named.name = fmt_text(p->name);
    int rc = es_projection_check(sub->db, &named, &stale, err);
    if (rc == 0)
        rc = es_schemas_compare(sub->db, p->made.query, p->made.position, &schemas_differ, err);
    p->is_discarded = stale == ES_STALE_BY_ERASURE;
    p->must_rebuild = stale != ES_NOT_STALE || schemas_differ;
    return rc == 0 && !p->must_rebuild ? check_deletions(sub->db, p, err) : rc;
}

static int read_state(const esdb_subscription *sub, struct es_saved_projection *p, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = fmt_name_join(room, FMT_FOLD_PREFIX, fmt_text(p->name));
    struct esdb_event e;
    esdb_cursor *cursor;
    int64_t version;
    int rc = es_stream_version_before(sub->db, stream, UINT64_MAX, &version, err);
    if (rc == 0)
        rc = version < 0 ? ESDB_END : es_stored_event(sub->db, stream, (uint64_t)version, &cursor, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? take_state(sub, fmt_text(NULL), p, err) : rc;
    p->made.saved_us = e.epoch_us;
    rc = take_state(sub, e.data, p, err);
    esdb_cursor_close(cursor);
    return rc;
}

/* ESDB_END: no projection of this name has had a state. */
static int load(esdb *db, struct esdb_text name, bool has_had_state, struct es_saved_projection *p,
                struct esdb_error *err) {
    struct esdb_subscription_info info;
    struct esdb_error why = {0};
    esdb_subscription *sub;
    int rc = esdb_subscription_open(db, name, 0, &sub, &why);
    if (rc != 0)
        return rc == ESDB_ENOTFOUND ? ESDB_END : es_pass_on(err, rc, &why);
    *p = (struct es_saved_projection){.has_had_state = has_had_state};
    snprintf(p->name, sizeof p->name, "%s", sub->name);
    rc = esdb_subscription_info(sub, &info, err);
    if (rc == 0)
        rc = esdb_selector_read(info.selector, &p->selector, err);
    if (rc == 0) {
        p->made.query = esdb_selector_query(p->selector);
        p->made_since = sub->record.made_since;
        p->accepts_removals = sub->record.accepts_removals;
        rc = read_state(sub, p, err);
    }
    if (rc == 0)
        rc = es_stream_filter_init(&p->streams, p->made.query, err);
    if (rc != 0) {
        es_buffer_release(&p->made.sources.names);
        esdb_selector_close(p->selector);
    }
    esdb_subscription_close(sub);
    return rc;
}

int es_saved_projections_load(esdb *db, struct es_buffer *out, struct esdb_error *err) {
    struct esdb_text *streams;
    size_t count;
    int rc = es_stream_names(db, FMT_TEXT(FMT_FOLD_PREFIX), &streams, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        struct es_saved_projection p;
        rc = load(db, fmt_name_after(streams[i], FMT_FOLD_PREFIX), false, &p, err);
        if (rc == 0 && es_buffer_add(out, &p, sizeof p) < 0) {
            release(&p);
            rc = es_fail(err, -ENOMEM, "projections");
        }
    }
    free(streams);
    return rc < 0 ? rc : 0;
}

void es_saved_projections_release(struct es_buffer *all) {
    for (ES_EACH(es_saved_projection, p, *all))
        release(p);
    es_buffer_release(all);
}

/* Returns whether a run would find all that was archived of the events. */
static bool finds_archives(esdb *db, const struct esdb_query *q) {
    esdb_archive *a;
    if (esdb_archive_open(db, NULL, ESDB_SEARCH_ARCHIVES, &a, NULL) != 0)
        return false;
    const bool finds = es_archive_check_deleted(a, q, &(struct es_needed_versions){0}, NULL) == 0 &&
                       esdb_archive_is_whole(a, q, NULL) == 0;
    esdb_archive_close(a);
    return finds;
}

bool es_archives_complete(esdb *db, const struct esdb_query *q) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .reads_archives = true};
    return es_range_check(db, q, &check, NULL) == 0 && finds_archives(db, q);
}

/* Sets *out if events that the projection has yet to fold were removed or truncated, and the archives do not have them. */
static int find_unread_lack(esdb *db, const struct es_saved_projection *p, bool *out, struct esdb_error *err) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED};
    struct esdb_query unread = *p->made.query;
    struct esdb_error why = {0};
    unread.from_position = p->made.passed;
    const int rc = es_range_check(db, &unread, &check, &why);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    *out = !es_archives_complete(db, &unread);
    return 0;
}

static bool has_archived_events(esdb *db, const struct esdb_query *q) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED, .only_archived = true};
    return es_range_check(db, q, &check, NULL) == ESDB_EINCOMPLETE;
}

/* excepted: as for es_projection_check_whole(). Like a rebuild, this does not miss events of types that are not selected. */
static int find_lack(esdb *db, const struct es_saved_projection *p, const char *excepted, bool *out,
                     struct esdb_error *err) {
    const struct esdb_query *q = p->made.query;
    struct esdb_error why = {0};
    const int rc = es_projection_check_whole(db, q, p->made_since, false, excepted, &why);
    /* A rebuild also reads what was archived before the state began. */
    *out = rc == 0 && p->made_since > 0 && has_archived_events(db, q) && !finds_archives(db, q);
    if (rc != ESDB_EINCOMPLETE)
        return es_pass_on(err, rc, &why);
    if (es_projection_check_whole(db, q, p->made_since, true, excepted, NULL) == 0)
        *out = !finds_archives(db, q);
    else
        *out = q->type_count == 0 || es_may_select_system(q) || !es_archives_complete(db, q);
    return 0;
}

int es_saved_projection_check(esdb *db, struct es_saved_projection *p, struct esdb_error *err) {
    const int rc = p->is_checked ? 0 : find_lack(db, p, "", &p->lacks_events, err);
    p->is_checked = rc == 0;
    return rc;
}

int es_saved_projection_lacks_others(esdb *db, const struct es_saved_projection *p, struct esdb_text stream, bool *out,
                                     struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    snprintf(name, sizeof name, "%.*s", (int)stream.len, stream.at);
    return find_lack(db, p, name, out, err);
}

int es_projection_is_stranded(esdb *db, struct esdb_text name, bool *out, struct esdb_error *err) {
    struct es_saved_projection p;
    int rc = load(db, name, true, &p, err);
    *out = false;
    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = p.must_rebuild ? find_lack(db, &p, "", out, err) : find_unread_lack(db, &p, out, err);
    release(&p);
    return rc;
}

int es_projection_began_late(esdb *db, struct esdb_text name, bool *out, struct esdb_error *err) {
    struct es_range_check check = {.reason = ESDB_LACK_REMOVED};
    struct esdb_error why = {0};
    struct es_saved_projection p;
    int rc = load(db, name, false, &p, err);
    *out = false;
    if (rc != 0)
        return rc < 0 ? rc : 0;
    if (p.made_since > 0 && !p.accepts_removals) {
        struct esdb_query then = *p.made.query;
        then.as_of = p.made_since - 1;
        rc = es_range_check(db, &then, &check, &why);
    }
    release(&p);
    *out = rc == ESDB_EINCOMPLETE;
    return *out ? 0 : es_pass_on(err, rc, &why);
}
