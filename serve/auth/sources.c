/* sources.c: see sources.h.
 *
 * The definition of a link covers the copies that it has made of users' streams. It does not cover those of an earlier link of
 * the same name, nor its own if they were made from such copies. Those are checked one by one, by the source that each
 * records. A single one refuses the whole request: otherwise a count or a filter would tell of it. */
#include "serve/auth/sources.h"

#include "format/system_streams.h"
#include "libcore/link/provenance.h"
#include "libcore/query/link_snapshot.h"
#include "serve/http/audit.h"
#include "serve/http/server.h"

#define NAMES_MAX 256     /* streams that one request may name */
#define LINK_DEPTH_MAX 16 /* of links that select links */
#define CREATED_ANEW "%s: the link was created anew while it was read"

struct noted_link {
    char name[ESDB_LINK_NAME_MAX + 1];
    uint64_t created_us; /* tells it from other links of this name */
    uint64_t earlier_copies;
    bool is_read;               /* by the request, and not only by another link */
    bool needs_every_copy;      /* its new copies are checked one by one */
    struct es_copy_range reach; /* these two as in the walk that has found it */
    const char *projection;
};

/* The names that an answer depends on. It moves when a link is added. */
struct http_sources {
    const char *subscription; /* NULL: none */
    uint64_t checked_end;     /* what the log says before this position was checked */
    int64_t link_creations;   /* the version of FMT_LINK_CREATIONS_STREAM then */
    size_t link_count;
    struct noted_link links[] __attribute__((counted_by(link_count)));
};

/* How far the copies of some links were found readable with some tokens. It belongs to one handle of a store. */
#define SCANS_KEPT 8
struct http_scans {
    struct scan {
        char token[ESDB_TOKEN_ID_SIZE], link[ESDB_LINK_NAME_MAX + 1];
        struct es_copy_range asked, rest;
    } kept[SCANS_KEPT];
    unsigned oldest;
};

/* A walk from the streams of a query, through links, to the streams of users. */
struct walk {
    struct http_request *r;
    enum esdb_action action;
    struct es_copy_range reach; /* the copies that the request can get at */
    const char *projection;     /* a name whose state, if it has one, it gets as well; NULL: none */
    int depth;
    bool is_copied;       /* the streams are not read by the request, but by a link with a program */
    bool has_predecessor; /* result: they include that of a link whose name an earlier one had */
};

static bool allow_streams(struct walk *w, const struct esdb_query *q);

/* NULL: nothing is watched. */
static struct http_sources *sources_of(const struct http_request *r) {
    return sv_exchange(r)->sources;
}

/* ---- noting names ---- */

/* Comes before a name is looked up, so that no later change is missed. */
static bool watch(struct http_request *r) {
    struct http_sources s = {0};

    if (!sources_of(r) && sv_find_end(r, &s.checked_end, FMT_LINK_CREATIONS_STREAM, &s.link_creations))
        sv_exchange(r)->sources = memcpy(sv_alloc(sizeof s), &s, sizeof s);
    return sources_of(r) != NULL;
}

/* Returns the note for a link. NULL: the name has had another definition during the request, and the answer is a problem. There
 * may have been any number in between, so what was read meanwhile must not leave. */
static struct noted_link *note(struct http_request *r, const struct esdb_link_info *info) {
    struct http_sources *s = sources_of(r);
    struct noted_link link = {.created_us = info->created_us};

    memcpy(link.name, info->name.at, info->name.len);
    for (size_t i = 0; i < s->link_count; i++) {
        if (strcmp(s->links[i].name, link.name) != 0)
            continue;
        if (s->links[i].created_us == link.created_us)
            return &s->links[i];
        sv_unavailable(r, CREATED_ANEW, link.name);
        return NULL;
    }
    s = sv_grow(s, sizeof *s + (s->link_count + 1) * sizeof link);
    sv_exchange(r)->sources = s;
    s->link_count++;
    s->links[s->link_count - 1] = link;
    return &s->links[s->link_count - 1];
}

/* ---- copies ---- */

/* Returns what is left to check of a range without an end. */
static struct es_copy_range *rest_of(struct http_request *r, const char *link, const struct es_copy_range *range) {
    struct http_handle *h = sv_exchange(r)->handle;
    const char *token = esdb_token_link(sv_token(r), 0)->id;
    struct scan *scan;

    if (!h->scans)
        h->scans = sv_alloc(sizeof *h->scans);
    for (scan = h->scans->kept; scan < h->scans->kept + SCANS_KEPT; scan++)
        if (strcmp(scan->token, token) == 0 && strcmp(scan->link, link) == 0 && scan->asked.begin == range->begin &&
            scan->asked.which == range->which)
            return &scan->rest;
    scan = &h->scans->kept[h->scans->oldest++ % SCANS_KEPT];
    snprintf(scan->token, sizeof scan->token, "%s", token);
    snprintf(scan->link, sizeof scan->link, "%s", link);
    scan->asked = scan->rest = *range;
    return &scan->rest;
}

/* Checks the copies within reach that the definition does not cover: those below the version `covered`. */
static bool allow_copies(const struct walk *w, const char *link, struct esdb_text stream, uint64_t covered) {
    struct http_request *r = w->r;
    struct es_copy_range range = w->reach;
    int rc = ESDB_END;

    if (w->projection)
        rc = es_projection_first_version(r->db, fmt_text(w->projection), stream, &range.begin, sv_error());
    if (rc < 0)
        return sv_ok(r, rc);
    if (rc == 0)
        range.which = ES_COPIES_EVER;
    if (range.end > covered)
        range.end = covered;
    rc = es_token_check_copies(r->db, sv_token(r), stream, range.end == UINT64_MAX ? rest_of(r, link, &range) : &range,
                               sv_error());
    if (rc == ESDB_EDENIED)
        return sv_deny(r, "%s: the token does not cover the copies that an earlier link has made", link);
    return sv_ok(r, rc);
}

/* ---- links ---- */

/* `inner` is the walk that has allowed the link's selector. */
static bool allow_records(struct walk *w, const struct walk *inner, const esdb_link *link) {
    struct esdb_link_info info;
    struct noted_link *noted;
    struct esdb_text stream;

    esdb_link_info(link, &info);
    noted = note(w->r, &info);
    if (!noted)
        return false;
    noted->earlier_copies = es_link_earlier_copies(link, &stream);
    w->has_predecessor |= inner->has_predecessor || noted->earlier_copies > 0;
    if (w->is_copied)
        return true;
    noted->is_read = true;
    noted->needs_every_copy = info.stream.at && inner->has_predecessor;
    if (w->reach.end == UINT64_MAX) /* not only one record, which stays as it is */
        noted->reach = w->reach;
    if (w->projection)
        noted->projection = w->projection;
    if (noted->needs_every_copy)
        return allow_copies(w, noted->name, stream, UINT64_MAX);
    return noted->earlier_copies == 0 || allow_copies(w, noted->name, stream, noted->earlier_copies);
}

/* A link shows what its sources contain. What is left of one that does not exist may come from any stream. */
static bool allow_link(struct walk *w, struct esdb_text name) {
    struct http_request *r = w->r;
    bool is_restricted = !sv_may_all(r, ESDB_STREAM_READ), is_allowed;
    struct esdb_error err = {0};
    struct esdb_link_info info;
    esdb_selector *sources = NULL;
    esdb_link *link = NULL;
    struct walk inner = *w;
    int rc;

    sv_log_name(r, ESDB_ADMIN_LINK, name); /* the action only says which kind of name it is */
    if (w->depth == LINK_DEPTH_MAX)
        return sv_deny(r, "%.*s: links are nested too deeply", (int)name.len, name.at);
    if (is_restricted && !watch(r))
        return false;
    if ((rc = esdb_link_open(r->db, name, &link, &err)) == 0) {
        esdb_link_info(link, &info);
        rc = esdb_selector_read(info.selector, &sources, &err);
    }
    if (rc == 0) {
        inner.depth++;
        inner.is_copied |= info.stream.at != NULL;
        inner.has_predecessor = false;
        is_allowed =
            allow_streams(&inner, esdb_selector_query(sources)) && (!is_restricted || allow_records(w, &inner, link));
    } else {
        is_allowed =
            sv_allow_pattern(r, ESDB_STREAM_READ, fmt_text("*")) && (rc == ESDB_ENOTFOUND || sv_fail(r, rc, &err));
    }
    esdb_selector_close(sources);
    esdb_link_close(link);
    return is_allowed;
}

static bool allow_streams(struct walk *w, const struct esdb_query *q) {
    struct http_request *r = w->r;
    bool is_allowed = true;

    if (q->flags & ESDB_WITH_SYSTEM)
        return sv_refuse_system(r, fmt_text("--system"));
    if (q->stream_count == 0 || q->flags & (ESDB_ALL | ESDB_REGEX))
        is_allowed = sv_allow_pattern(r, w->action, fmt_text("*"));
    for (size_t i = 0; is_allowed && i < q->stream_count && !(q->flags & ESDB_REGEX); i++) {
        struct esdb_text name = q->streams[i];

        if (r->db && w->action == ESDB_STREAM_READ && fmt_is_link_stream(name))
            is_allowed = allow_link(w, fmt_name_after(name, FMT_LINK_PREFIX));
        else if (q->flags & ESDB_LITERAL)
            is_allowed = sv_allow(r, w->action, name);
        else
            is_allowed = sv_allow_pattern(r, w->action, name);
    }
    return is_allowed;
}

/* ---- admitting ---- */

static struct walk begin_walk(struct http_request *r, enum esdb_action action) {
    struct walk w = {r, action, .reach = {0, UINT64_MAX, ES_COPIES_VISIBLE}};

    if (sv_parameter(r, "as-of"))
        w.reach.which = ES_COPIES_IN_LOG;
    return w;
}

bool sv_allow_query(struct http_request *r, enum esdb_action action, const struct esdb_query *q) {
    struct walk w = begin_walk(r, action);

    return allow_streams(&w, q);
}

bool sv_allow_link(struct http_request *r, const char *name) {
    struct walk w = begin_walk(r, ESDB_STREAM_READ);

    return allow_link(&w, fmt_text(name));
}

bool sv_may_read_archives(struct http_request *r) {
    struct http_sources *s = sources_of(r);
    const size_t count = s ? s->link_count : 0;

    for (size_t i = 0; i < count; i++) {
        const struct noted_link *link = &s->links[i];
        struct es_copy_range all = {0, link->needs_every_copy ? UINT64_MAX : link->earlier_copies, ES_COPIES_EVER};
        char room[FMT_NAME_ROOM];
        const struct esdb_text stream = fmt_name_join(room, FMT_LINK_PREFIX, fmt_text(link->name));

        if (link->is_read && all.end > 0 &&
            es_token_check_copies(r->db, sv_token(r), stream,
                                  all.end == UINT64_MAX ? rest_of(r, link->name, &all) : &all, NULL) != 0)
            return false;
    }
    for (size_t i = 0; i < count; i++) /* for sv_check_sources() */
        s->links[i].reach.which = ES_COPIES_EVER;
    return true;
}

static int check_snapshot_grant(void *r, const struct esdb_query *q, struct esdb_error *err) {
    bool may = !(q->flags & (ESDB_ALL | ESDB_REGEX));

    (void)err;
    for (size_t i = 0; may && i < q->stream_count; i++) {
        if (fmt_is_link_stream(q->streams[i]))
            continue;
        may = q->flags & ESDB_LITERAL ? esdb_token_allows(sv_token(r), ESDB_SNAPSHOT_READ, q->streams[i])
                                      : esdb_token_allows_pattern(sv_token(r), ESDB_SNAPSHOT_READ, q->streams[i]);
    }
    return may ? 0 : ESDB_EDENIED;
}

bool sv_may_read_link_snapshots(struct http_request *r, const char *name) {
    char room[FMT_NAME_ROOM];
    struct esdb_text stream = fmt_name_join(room, FMT_LINK_PREFIX, fmt_text(name));

    return sv_may_all(r, ESDB_SNAPSHOT_READ) ||
           (stream.at && es_link_each_source(r->db, stream, check_snapshot_grant, r, NULL) == 0);
}

bool sv_allow_named(struct http_request *r, enum esdb_action action) {
    struct esdb_text streams[NAMES_MAX];
    struct esdb_query q = {.streams = streams};
    struct walk w = begin_walk(r, action);
    const char *name, *link = sv_parameter(r, "link");

    q.flags = (sv_parameter(r, "all") ? ESDB_ALL : 0) | (sv_parameter(r, "regex") ? ESDB_REGEX : 0) |
              (sv_parameter(r, "literal") ? ESDB_LITERAL : 0);
    if (q.flags & ESDB_REGEX && q.flags & ESDB_LITERAL)
        return sv_invalid(r, "--regex and --literal are mutually exclusive");
    if (link && (q.flags || sv_parameter(r, "stream")))
        return sv_invalid(r, "--link cannot be used with a STREAM, --all, --system, --literal or --regex");
    if (link && r->db && action == ESDB_STREAM_READ)
        return allow_link(&w, fmt_text(link));
    for (size_t at = 0; (name = sv_next_parameter(r, "stream", &at)) != NULL;) {
        if (q.stream_count == NAMES_MAX)
            return sv_invalid(r, "more than %d streams; use a pattern", NAMES_MAX);
        streams[q.stream_count++] = fmt_text(name);
    }
    return allow_streams(&w, &q);
}

/* For a record that tells of the event with this version. */
static bool allow_version(struct http_request *r, struct esdb_text stream, uint64_t version) {
    struct walk w = {r, ESDB_STREAM_READ, .reach = {version, version + 1, ES_COPIES_EVER}};

    return allow_streams(&w, &(struct esdb_query){.streams = &stream, .stream_count = 1, .flags = ESDB_LITERAL});
}

/* ---- subscriptions ---- */

void sv_unwatch_subscription(const struct http_request *r) {
    if (sources_of(r))
        sources_of(r)->subscription = NULL;
}

static bool allow_selected(struct http_request *r, const struct esdb_query *selected) {
    struct walk w = begin_walk(r, ESDB_STREAM_READ);

    w.projection = sources_of(r) ? sources_of(r)->subscription : NULL;
    return allow_streams(&w, selected);
}

int sv_read_selector(esdb *db, const char *name, esdb_selector **out, struct esdb_error *err) {
    struct esdb_subscription_info info;
    esdb_subscription *s;
    int rc = esdb_subscription_open(db, fmt_text(name), 0, &s, err);

    if (rc != 0)
        return rc;
    if ((rc = esdb_subscription_info(s, &info, err)) == 0)
        rc = esdb_selector_read(info.selector, out, err);
    esdb_subscription_close(s);
    return rc;
}

/* For each event, the list has the name of its stream with a NUL, and its version. */
bool sv_list_parked(struct http_request *r, struct es_buffer *streams) {
    struct esdb_text name = fmt_text(r->names[0]);
    struct es_buffer found = {0};
    struct esdb_parked_entry *list = NULL;
    struct esdb_error err = {0};
    size_t count = 0;
    int rc = esdb_end_position(r->db, &r->parked_end, &err);

    if (rc == 0)
        rc = esdb_parked_list_before(r->db, name, r->parked_end, &list, &count, &err);
    for (size_t i = 0; rc >= 0 && i < count; i++) {
        struct esdb_parked p;
        char *texts;

        if ((rc = esdb_parked_get(r->db, name, &list[i], &p, &texts, &err)) != 0)
            continue;
        es_buffer_add(&found, p.stream_id.at, p.stream_id.len);
        es_buffer_add(&found, "", 1);
        es_buffer_add(&found, (const char *)&p.version, sizeof p.version);
        free(texts);
    }
    free(list);
    if (rc >= 0)
        rc = es_buffer_check(&found);
    es_buffer_release(rc < 0 ? &found : streams);
    if (rc < 0)
        return sv_fail(r, rc, &err);
    *streams = found;
    return true;
}

static bool allow_each(struct http_request *r, const struct es_buffer *streams) {
    uint64_t version;

    for (size_t at = 0; at < streams->len; at += strlen(streams->chars + at) + 1 + sizeof version) {
        struct esdb_text name = fmt_text(streams->chars + at);

        memcpy(&version, name.at + name.len + 1, sizeof version);
        if (!allow_version(r, name, version))
            return false;
    }
    return true;
}

static bool may_read_each(const struct http_request *r, const struct es_buffer *streams) {
    for (size_t at = 0; at < streams->len; at += strlen(streams->chars + at) + 1 + sizeof(uint64_t))
        if (!sv_may(r, ESDB_STREAM_READ, fmt_text(streams->chars + at)))
            return false;
    return true;
}

bool sv_allow_parked(struct http_request *r) {
    struct es_buffer streams = {0};
    bool is_allowed = sv_list_parked(r, &streams) && allow_each(r, &streams);

    es_buffer_release(&streams);
    return is_allowed;
}

bool sv_allow_listed_parked(struct http_request *r, struct es_buffer *list) {
    return may_read_each(r, list) || (sv_list_parked(r, list) && allow_each(r, list));
}

bool sv_allow_selector(struct http_request *r, bool *exists) {
    esdb_selector *selector;

    if (!sv_is_owner(r)) {
        if (!watch(r))
            return false;
        sources_of(r)->subscription = r->names[0];
    }
    int rc = sv_read_selector(r->db, r->names[0], &selector, sv_error());

    if (exists)
        *exists = rc != ESDB_ENOTFOUND;
    if (rc != 0)
        return (exists && !*exists) || sv_ok(r, rc);
    bool is_allowed = allow_selected(r, esdb_selector_query(selector));

    esdb_selector_close(selector);
    return is_allowed;
}

/* ---- checking again ---- */

static int allow_new_selector(void *r, const struct esdb_query *selected) {
    return allow_selected(r, selected) ? 0 : ESDB_EDENIED;
}

/* Not only the present one: a tool may have used any of them. */
static bool check_selectors(struct http_request *r) {
    const struct http_sources *s = sources_of(r);
    struct esdb_error err = {0};
    int rc = es_selectors_since(r->db, fmt_text(s->subscription), s->checked_end, allow_new_selector, r, &err);

    if (rc < 0 && err.code != 0)
        sv_fail(r, rc, &err);
    return rc == 0;
}

static bool check_links(struct http_request *r, bool any_is_new) {
    for (size_t i = 0; i < sources_of(r)->link_count; i++) {
        struct noted_link link = sources_of(r)->links[i];
        struct walk w = {r, ESDB_STREAM_READ, .reach = link.reach, .projection = link.projection};

        if (link.is_read && (any_is_new || link.needs_every_copy) && !allow_link(&w, fmt_text(link.name)))
            return false;
    }
    return true;
}

bool sv_check_sources(struct http_request *r) {
    const struct http_sources before = *sources_of(r);
    int64_t link_creations = before.link_creations;
    uint64_t end;

    if (!sv_find_end(r, &end, before.link_count > 0 ? FMT_LINK_CREATIONS_STREAM : NULL, &link_creations))
        return false;
    if (end == before.checked_end)
        return true;
    if ((before.subscription && !check_selectors(r)) || !check_links(r, link_creations != before.link_creations))
        return false;
    sources_of(r)->checked_end = end;
    sources_of(r)->link_creations = link_creations;
    return true;
}

int sv_check_copy(const struct http_request *r, const struct esdb_event *e, struct esdb_error *err) {
    const struct http_sources *s = sources_of(r);

    for (size_t i = 0; s && i < s->link_count && fmt_is_link_stream(e->stream_id); i++) {
        const struct noted_link *link = &s->links[i];

        if (e->version < link->earlier_copies &&
            fmt_text_is(fmt_name_after(e->stream_id, FMT_LINK_PREFIX), link->name)) {
            snprintf(err->text, sizeof err->text, CREATED_ANEW, link->name);
            return err->code = ESDB_EUNAVAILABLE;
        }
    }
    return 0;
}
