/* stream_tag.c: see stream_tag.h. */
#include "serve/rest/stream_tag.h"

#include "format/system_streams.h"
#include "libcore/index/time_search.h"
#include "libcore/ops/reader_checks.h"
#include "libcore/options/value.h"
#include "libcore/query/one_event.h"
#include "serve/http/bookmarks.h"
#include "serve/http/server.h"
#include "serve/rest/consistency.h"
#include "serve/rest/expect.h"
#include "serve/rest/seen.h"
#include "serve/rest/small_fold.h"
#include "serve/runner/tool.h"

/* ---- the headers ---- */

static const char *query_of(const struct http_request *r) {
    return strchrnul(sv_exchange(r)->raw_target, '?');
}

/* Returns whether the answer can change while the stream does not: with the time, schemas, snapshots, or what jq does. Of the
 * parameters that need the tool, only a few are known to be harmless. */
static bool can_change(const struct http_request *r) {
    if (!fmt_begins(r->route->tool, "esdb-read"))
        return true;
    for (size_t i = 0; i < r->target.pair_count; i++) {
        const char *name = r->target.pairs[i].name;

        if (sv_find_parameter(r->route, name)->flags & ES_BY_TOOL ? !es_has_word("count any exit-status fields", name)
                                                                  : es_has_word("since until upcast", name))
            return true;
    }
    return false;
}

/* `hash` is of the deletions and erasures. Returns whether the client has this answer already. */
static bool set_headers(struct http_request *r, uint64_t version, uint64_t position, uint64_t hash) {
    char number[24], tag[HTTP_BOOKMARK_ROOM];
    struct esdb_bookmark after;

    *es_number_print(number, version) = '\0';
    sv_set_header(r, "Esdb-Version", number);
    sv_make_bookmark(r->db, position, &after);
    hash = sv_hash(hash, query_of(r), strlen(query_of(r)));
    hash = sv_hash(hash, r->type, strlen(r->type));
    sv_print_tag(tag, r->names[0], version, &after, &hash);
    return sv_set_tag(r, tag);
}

/* The tag is then only good for If-Match: no cache may compare it. */
static void forbid_caching(struct http_request *r) {
    sv_set_header(r, "Cache-Control", "no-store");
}

bool sv_tag_stream(struct http_request *r, const struct esdb_stream_info *info, bool reads_archives) {
    const uint64_t numbers[] = {info->first_version, info->count};
    struct esdb_stream_info meta = {0};
    char name[FMT_NAME_ROOM];
    uint64_t changed;
    bool is_known;

    if (!sv_check_read_match(r, (int64_t)info->last_version))
        return false;
    const int rc = esdb_stream_info(r->db, fmt_name_join(name, FMT_META_PREFIX, fmt_text(r->names[0])), &meta, NULL);
    const bool lacks_meta = rc != 0 && rc != ESDB_ENOTFOUND;
    changed = meta.last_position > info->last_position ? meta.last_position : info->last_position;
    is_known = set_headers(r, info->last_version, changed + 1, sv_hash(HTTP_HASH_START, numbers, sizeof numbers));
    /* Under strict, a doubt shows only when the events are read. */
    if (can_change(r) || reads_archives || lacks_meta || r->audience.is_strict)
        forbid_caching(r);
    else if (is_known)
        r->status = 304;
    return true;
}

/* ---- reads by a tool ---- */

/* Returns where the log ended at as-of. UINT64_MAX: that is not in the past, or the tool has an error to report. */
static uint64_t find_past_end(struct http_request *r) {
    const char *as_of = sv_parameter(r, "as-of");
    uint64_t when, past, end;
    bool is_position;

    if (!as_of || es_parse_position_or_time(as_of, &is_position, &when, NULL) != 0)
        return UINT64_MAX;
    past = when + 1;
    if (!is_position && es_find_time(r->db, when + 1, &past, NULL) != 0)
        return UINT64_MAX;
    return esdb_end_position(r->db, &end, NULL) == 0 && past < end ? past : UINT64_MAX;
}

/* Without `absent`, the answer is 404, which takes precedence (RFC 9110, section 13.2.1). False: the answer is a problem. */
static bool check_missing(struct http_request *r) {
    return !sv_parameter(r, "absent") || sv_check_read_match(r, -1);
}

/* The past gets no new events, so the tool needs no limit. */
static void read_past(struct http_request *r, uint64_t end) {
    int64_t version;

    if (esdb_stream_version_at(r->db, fmt_text(r->names[0]), end, &version, NULL) != 0)
        version = -1;
    if (version >= 0 ? !sv_check_read_match(r, version) : !check_missing(r))
        return;
    if (version >= 0)
        set_headers(r, (uint64_t)version, end, HTTP_HASH_START);
    forbid_caching(r);
    sv_run_tool(r);
}

static bool may_read_archives(const struct http_request *r, const struct esdb_stream_info *info) {
    const struct esdb_query q = es_stream_query(&info->stream_id, 0);

    return info->first_version > 0 && !sv_parameter(r, "no-archive") && es_read_needs_archives(r->db, &q);
}

/* What a missing or damaged stream means is left to the tool. */
static void read_present(struct http_request *r) {
    struct esdb_stream_info info;
    int rc = esdb_stream_info(r->db, fmt_text(r->names[0]), &info, sv_error());
    struct http_tool_extras extras = {0};

    if (rc != 0 && rc != ESDB_ENOTFOUND && rc != ESDB_ECORRUPT) {
        sv_ok(r, rc);
        return;
    }
    if (rc == 0 ? !sv_tag_stream(r, &info, may_read_archives(r, &info)) : rc == ESDB_ENOTFOUND && !check_missing(r))
        return;
    if (rc == 0 && sv_fold_small(r, &info))
        return;
    if (rc == 0) {
        /* A fold that is limited gives no state for a stream without events. */
        extras.has_version = info.count > 0 || fmt_begins(r->route->tool, "esdb-read");
        extras.version = (int64_t)info.last_version;
    } else if (rc == ESDB_ENOTFOUND && !sv_parameter(r, "as-of")) {
        extras.has_version = true;
        extras.version = -1;
    }
    if (r->status != 304)
        sv_run_tool_with(r, &extras);
}

static void look_and_run(struct http_request *r) {
    uint64_t past_end;

    if (!sv_catch_up(r, look_and_run) || !sv_see(r))
        return;
    if (!r->names[0])
        sv_run_tool(r);
    else if ((past_end = find_past_end(r)) != UINT64_MAX)
        read_past(r, past_end);
    else
        read_present(r);
}

void sv_read_by_tool(struct http_request *r) {
    if (r->names[0] || sv_parameter(r, "seen"))
        sv_work(r, look_and_run);
    else
        sv_run_tool(r);
}
