/* stream.c: see stream.h. */
#include "serve/ds/stream.h"

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "format/tombstone_record.h"
#include "libcore/base/error.h"
#include "libcore/query/one_event.h"
#include "serve/http/bookmarks.h"
#include "serve/http/server.h"

#define RESERVED "__ds"        /* for the protocol's subscriptions */
#define PROLONG_TIMEOUT_MS 250 /* a read does not wait longer for a store that cannot be written */

/* Reads are recorded only four times in a TTL. To make up for that, a stream lives a quarter of its TTL longer. */
#define SLACK_US(ttl_s) ((ttl_s) * (1000000 / 4))

static const struct es_ds_settings defaults = {HTTP_JSON, ES_DS_NEVER, ES_DS_NEVER, false, ""};

/* ---- reading records ---- */

/* Returns whether no older event is needed. */
typedef bool take_event(void *context, const struct esdb_event *e);

/* Passes the events of a system stream before a position to `take`, newest first. */
static int read_back(esdb *db, struct esdb_text stream, uint64_t end_position, take_event *take, void *context,
                     struct esdb_error *err) {
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM | ESDB_REVERSE);
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc;

    if (end_position == 0)
        return 0;
    q.to_position = end_position - 1;
    if ((rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err)) != 0)
        return rc;
    while ((rc = esdb_cursor_next(cursor, &e, err)) == 0 && !take(context, &e))
        continue;
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}

/* Sets the generation that the stream has without a record: it begins after the deleted events. */
static bool take_tombstone(void *context, const struct esdb_event *e) {
    struct ds_stream *s = context;
    uint64_t deleted_before;

    if (!es_json_number(e->data, "deleted_before", &deleted_before))
        return false;
    s->generation.first = s->deleted_before = deleted_before;
    s->tail.position = deleted_before > 0 ? e->position + 1 : 0;
    s->is_forbidden = fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_CLOSED));
    return true;
}

/* A record is void once events of its generation are deleted, by whichever tool. */
static bool take_record(void *context, const struct esdb_event *e) {
    struct ds_stream *s = context;
    struct es_ds_settings recorded;

    s->record = (int64_t)e->version;
    s->record_position = e->position;
    if (!fmt_text_is(e->event_type, ES_DS_STATE) || s->is_forbidden)
        return true;
    struct es_ds_generation g = es_ds_decode_settings(e->data, &recorded);

    if (g.first < s->generation.first)
        return true;
    s->exists = true;
    s->generation = g;
    s->used_us = e->epoch_us;
    s->settings = recorded;
    if (!sv_ds_parse_type(recorded.type, s->settings.type))
        memcpy(s->settings.type, defaults.type, sizeof defaults.type);
    return true;
}

static bool take_foreign(void *context, const struct esdb_event *e) {
    *(bool *)context = !fmt_text_is(e->event_type, DS_EVENT_TYPE);
    return true;
}

static void drop_lifetime(struct ds_stream *s) {
    s->has_lost_lifetime |= s->settings.ttl_s != ES_DS_NEVER || s->settings.expires_us != ES_DS_NEVER;
    s->settings.ttl_s = s->settings.expires_us = ES_DS_NEVER;
}

/* Other tools know nothing of lifetimes, and may append after the end. A reader must not delete what they were told is stored, so
 * the stream then has no end. The messages of the record's own frame have its time; so has every event while the clock is behind. */
static int lift_expiry(esdb *db, struct ds_stream *s, uint64_t newest_us, struct esdb_error *err) {
    bool is_later = newest_us > s->used_us;
    int rc = 0;

    if (newest_us < s->settings.expires_us)
        return 0;
    if (!is_later)
        rc = read_back(db, fmt_text(s->name), s->end_position, take_foreign, &is_later, err);
    if (is_later)
        drop_lifetime(s);
    return rc;
}

static uint64_t expiry_us(const struct ds_stream *s) {
    uint64_t ttl_s = s->settings.ttl_s;

    return ttl_s == ES_DS_NEVER ? s->settings.expires_us : s->used_us + ttl_s * 1000000 + SLACK_US(ttl_s);
}

static bool is_expired(const struct ds_stream *s) {
    return s->exists && es_store_clock_reached(&s->clock) >= expiry_us(s);
}

/* True also if only the leader could tell. */
static bool seems_expired(const struct ds_stream *s) {
    return s->exists && es_store_clock_guess(&s->clock) >= expiry_us(s);
}

/* An undelete after the record counts like an append by another tool. */
static bool take_undelete(void *context, const struct esdb_event *e) {
    struct ds_stream *s = context;

    if (e->position < s->record_position)
        return true;
    if (!fmt_text_is(e->event_type, fmt_tombstone_type(FMT_TOMBSTONE_UNDELETED)))
        return false;
    if (e->epoch_us >= s->settings.expires_us)
        drop_lifetime(s);
    if (e->epoch_us > s->used_us)
        s->used_us = e->epoch_us;
    return true;
}

/* A reader must not reverse an undelete. Events from before the generation never had its lifetime, so with them it has none. */
static int honour_undelete(esdb *db, struct ds_stream *s, struct esdb_error *err) {
    char system[FMT_NAME_ROOM];

    if (s->start < s->generation.first)
        drop_lifetime(s);
    if (!is_expired(s))
        return 0;
    return read_back(db, fmt_name_join(system, FMT_META_PREFIX, fmt_text(s->name)), UINT64_MAX, take_undelete, s, err);
}

/* Others may append meanwhile. The record is read as of the newest message, which it precedes in their frame, so the two
 * fit together. A later deletion voids both. */
static int load(esdb *db, const char *name, struct ds_stream *s, struct esdb_error *err) {
    struct esdb_stream_info info = {0};
    struct esdb_error why = {0};
    char system[FMT_NAME_ROOM];
    int rc;

    *s = (struct ds_stream){.name = name, .settings = defaults, .record = -1};
    if ((rc = esdb_end_position(db, &s->end_position, err)) != 0)
        return rc;
    if ((rc = esdb_stream_info(db, fmt_text(name), &info, &why)) != 0 && rc != ESDB_ENOTFOUND) {
        *err = why;
        return rc;
    }
    uint64_t next = rc == 0 ? info.last_version + 1 : 0;

    if (rc == 0 && info.last_position >= s->end_position)
        s->end_position = info.last_position + 1;
    if (rc != 0 || info.first_version > 0) /* otherwise nothing is deleted */
        rc = read_back(db, fmt_name_join(system, FMT_META_PREFIX, fmt_text(s->name)), UINT64_MAX, take_tombstone, s,
                       err);
    if (rc != 0 || (rc = read_back(db, fmt_name_join(system, FMT_DS_PREFIX, fmt_text(s->name)), s->end_position,
                                   take_record, s, err)) != 0)
        return rc;
    if (s->exists && expiry_us(s) != ES_DS_NEVER)
        es_store_clock_read(&s->clock, db, false);
    s->start = s->tail.version = s->deleted_before;
    if (next <= s->deleted_before)
        return 0;
    s->exists = true;
    s->tail = (struct ds_tail){next, info.last_position + 1};
    if (info.first_version > s->start)
        s->start = info.first_version;
    rc = lift_expiry(db, s, info.last_epoch_us, err);
    if (info.last_epoch_us > s->used_us)
        s->used_us = info.last_epoch_us;
    return rc == 0 ? honour_undelete(db, s, err) : rc;
}

struct producer_search {
    struct ds_producer *producer;
    const struct ds_stream *stream;
};

/* The messages of another generation count again after an undelete. A producer that has only closed it may have left none. */
static bool is_in_force(const struct ds_stream *s, struct es_ds_generation g, const struct ds_producer *p) {
    if (g.first == s->generation.first && g.created == s->generation.created)
        return true;
    return g.first >= s->deleted_before && !(p->at.has_closed && p->at.seq == 0);
}

/* The record says, if possible, what the producer's state became later. */
static void take_lost(const struct ds_stream *s, const struct esdb_event *e, struct ds_producer *p) {
    struct es_ds_progress then = {.epoch = ES_DS_NEVER};
    struct esdb_text later;

    p->is_lost = !e->data.at || !fmt_json_member(e->data, FMT_TEXT("later"), &later) ||
                 es_ds_decode_progress(later, &then).first >= s->deleted_before;
    p->at.epoch = then.epoch;
}

static bool take_producer(void *context, const struct esdb_event *e) {
    const struct producer_search *search = context;
    struct ds_producer *p = search->producer;

    p->record = (int64_t)e->version;
    if (fmt_text_is(e->event_type, FMT_RECORD_LOST)) {
        take_lost(search->stream, e, p);
        return true;
    }
    p->is_known = is_in_force(search->stream, es_ds_decode_progress(e->data, &p->at), p);
    if (p->at.epoch == ES_DS_NEVER)
        p->at.epoch = 0;
    return true;
}

int sv_ds_load_producer(esdb *db, const struct ds_stream *s, const char *id, struct ds_producer *out,
                        struct esdb_error *err) {
    struct producer_search search = {out, s};
    char hash[37];
    /* With its NUL, because names and ids can contain spaces. */
    int rc = esdb_cloudevent_id((struct esdb_text){s->name, strlen(s->name) + 1}, fmt_text(id), hash, err);

    if (rc != 0)
        return rc;
    *out = (struct ds_producer){.record = -1};
    snprintf(out->stream, sizeof out->stream, FMT_DS_PRODUCER_PREFIX "%s", hash);
    return read_back(db, fmt_text(out->stream), s->end_position, take_producer, &search, err);
}

/* ---- writing records ---- */

/* Releases `data`. */
static int add_record(esdb_batch *b, struct esdb_text stream, const char *type, struct es_buffer *data,
                      struct esdb_error *err) {
    const struct esdb_new_event e = {
        .stream_id = stream, .event_type = fmt_text(type), .data = es_buffer_text(data), .system = true};
    int rc = data->failed ? -ENOMEM : esdb_batch_add(b, &e, err);

    es_buffer_release(data);
    return rc;
}

int sv_ds_add_record(esdb_batch *b, const struct ds_stream *s, struct esdb_error *err) {
    struct es_buffer data = {0};
    char name[FMT_NAME_ROOM];

    es_ds_encode_settings(&data, s->generation, &s->settings);
    return add_record(b, fmt_name_join(name, FMT_DS_PREFIX, fmt_text(s->name)), s->exists ? ES_DS_STATE : ES_DS_DELETED,
                      &data, err);
}

int sv_ds_add_producer(esdb_batch *b, const struct ds_stream *s, const struct ds_producer *p, struct esdb_error *err) {
    struct es_buffer data = {0};
    int rc = esdb_batch_expect(b, fmt_text(p->stream), p->record, err);

    if (rc != 0)
        return rc;
    es_ds_encode_progress(&data, s->generation, &p->at);
    return add_record(b, fmt_text(p->stream), ES_DS_PRODUCED, &data, err);
}

/* Any version will do for a stream that has events, so that concurrent appends do not conflict. */
int sv_ds_expect(esdb_batch *b, const struct ds_stream *s, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    int rc = esdb_batch_expect(b, fmt_name_join(name, FMT_DS_PREFIX, fmt_text(s->name)), s->record, err);

    if (rc != 0)
        return rc;
    return esdb_batch_expect(b, fmt_text(s->name), sv_ds_has_events(s) ? ESDB_EXISTS : ESDB_NO_STREAM, err);
}

bool sv_ds_is_outdated(int rc, const struct esdb_error *err) {
    return rc == ESDB_ECONFLICT && err->expected != err->actual;
}

/* Appends the record alone, and waits until this node has it. */
static int save(esdb *db, const struct ds_stream *s, struct esdb_error *err) {
    struct esdb_receipt receipt;
    esdb_batch *b;
    int rc = esdb_batch_open(&b);

    if (rc != 0)
        return rc;
    if ((rc = sv_ds_expect(b, s, err)) == 0 && (rc = sv_ds_add_record(b, s, err)) == 0 &&
        (rc = esdb_append(db, b, s->exists ? 0 : ESDB_USE_RESERVE, &receipt, err)) == 0)
        (void)esdb_wait_position(db, receipt.last_position, HTTP_LOCK_MS,
                                 NULL); /* the append has succeeded in any case */
    esdb_batch_close(b);
    return rc;
}

static int save_deleted(esdb *db, const struct ds_stream *s, struct esdb_error *err) {
    struct ds_stream deleted = *s;

    deleted.exists = false;
    deleted.tail.version = deleted.deleted_before;
    return save(db, &deleted, err);
}

/* The record remains, so that undeleting the stream restores everything; unless its generation has no events, whose deletion
 * would void it. */
int sv_ds_delete(esdb *db, const struct ds_stream *s, struct esdb_error *err) {
    int rc = sv_ds_has_events(s) ? esdb_stream_delete(db, fmt_text(s->name), ESDB_EXISTS, false, NULL, err) : 0;

    return rc == 0 && s->tail.version <= s->generation.first ? save_deleted(db, s, err) : rc;
}

/* ---- lifetimes ---- */

/* Deletes exactly the events that were seen, since the name may be in use again. The record goes too: otherwise an
 * undeleted stream would expire at once. */
static int expire(esdb *db, const struct ds_stream *s, struct esdb_error *err) {
    int rc = 0;

    if (sv_ds_has_events(s))
        rc = esdb_stream_delete(db, fmt_text(s->name), (int64_t)s->tail.version - 1, false, NULL, err);
    if (rc == 0)
        rc = save_deleted(db, s, err);
    return rc == ESDB_ENOTFOUND || sv_ds_is_outdated(rc, err) ? 0 : rc;
}

bool sv_ds_prolong(esdb *db, const struct ds_stream *s, struct esdb_error *why) {
    struct esdb_error err = {0};
    const char *cause = "the server is read-only";

    if (s->settings.ttl_s == ES_DS_NEVER || es_store_clock_guess(&s->clock) < s->used_us + SLACK_US(s->settings.ttl_s))
        return true;
    if (!sv_options.read_only) {
        esdb_set_lock_timeout(db, PROLONG_TIMEOUT_MS);
        int rc = save(db, s, &err);

        esdb_set_lock_timeout(db, HTTP_LOCK_MS);
        if (rc == 0 || rc == ESDB_ECONFLICT) /* after a conflict, somebody else has prolonged it */
            return true;
        cause = err.text[0] ? err.text : esdb_strerror(rc);
    }
    es_fail(why, ESDB_EUNAVAILABLE,
            "%s: the stream may expire although it is being read, because reads cannot be recorded: %s", s->name,
            cause);
    return false;
}

void sv_ds_warn_of_lost_lifetime(const struct ds_stream *s) {
    if (s->has_lost_lifetime)
        es_warn(ES_WARN_IGNORED_OPTION,
                "the stream no longer expires, because events outside its lifetime were appended or undeleted");
}

int sv_ds_wait_ms(const struct ds_stream *s, int max_ms) {
    uint64_t now = es_store_clock_reached(&s->clock), expires_us = s->settings.expires_us;
    uint64_t us = expires_us > now ? expires_us - now : 0;

    if (s->settings.ttl_s != ES_DS_NEVER)
        us = SLACK_US(s->settings.ttl_s);
    return us / 1000 < (uint64_t)max_ms ? (int)(us / 1000) + 1 : max_ms;
}

/* ---- requests ---- */

/* Headers that must not be ignored: a request that changes a stream is refused unless its route takes them. */
static const char binding_headers[] =
    "Stream-Forked-From, Stream-Fork-Offset, Stream-Fork-Sub-Offset, Stream-TTL, "
    "Stream-Expires-At, Stream-Seq, Producer-Id, Producer-Epoch, Producer-Seq, Idempotency-Key";

bool sv_ds_admit(struct http_request *r) {
    const char *name = r->names[0];

    /* Clients choose content types and contents, so a browser must not run, show or embed what it gets from here. */
    sv_set_header(r, "Content-Security-Policy", "sandbox; default-src 'none'");
    sv_set_header(r, "Cross-Origin-Resource-Policy", "same-origin");
    if (strlen(name) > FMT_STREAM_ID_MAX || fmt_has_control(name, strlen(name)))
        return sv_problem(r, 400, ES_EXIT_INVALID, "a stream's name has at most %u bytes, and no control characters",
                          FMT_STREAM_ID_MAX);
    if (fmt_text_is((struct esdb_text){name, strcspn(name, "/")}, RESERVED))
        return sv_invalid(r, "the subscriptions of Durable Streams are not supported; see /subscriptions");
    return strcmp(r->route->method, "GET") == 0 || sv_check_headers(r, binding_headers);
}

bool sv_ds_load(struct http_request *r, struct ds_stream *out) {
    uint64_t deadline_ms = es_monotonic_ms() + HTTP_LOCK_MS;
    struct esdb_error err = {0};
    int rc = load(r->db, r->names[0], out, &err);

    if (rc == 0 && seems_expired(out)) { /* in a cluster, it may have been prolonged through another node */
        if (!sv_confirm(r))
            return false;
        rc = load(r->db, r->names[0], out, &err);
    }
    while (rc == 0 && is_expired(out)) {
        if (sv_options.read_only || (rc = expire(r->db, out, &err)) != 0) {
            out->exists = false; /* only a PUT needs it to be really gone */
            return strcmp(r->route->method, "PUT") != 0 || sv_fail(r, rc, &err);
        }
        err.code = 0;
        rc = load(r->db, r->names[0], out, &err);
        if (rc == 0 && is_expired(out) && es_monotonic_ms() >= deadline_ms)
            return sv_unavailable(r, "%s: has expired, but is still being appended to; try again", out->name);
    }
    return rc == 0 || sv_fail(r, rc, &err);
}

void sv_ds_make_offset(esdb *db, const struct ds_stream *s, uint64_t version, uint64_t position,
                       struct ds_offset *out) {
    *out = (struct ds_offset){
        .version = version, .follows_event = version > s->deleted_before, .stream = sv_name_hash(s->name)};
    sv_make_bookmark(db, position, &out->bookmark);
}

void sv_ds_set_offset(struct http_request *r, const struct ds_stream *s, const struct ds_offset *offset) {
    char text[DS_OFFSET_ROOM];

    sv_set_header(r, "Stream-Next-Offset", sv_ds_put_offset(text, offset));
    if (s->settings.is_closed && offset->version >= s->tail.version)
        sv_set_header(r, "Stream-Closed", "true");
}

void sv_ds_set_tail(struct http_request *r, const struct ds_stream *s) {
    struct ds_offset offset;

    sv_ds_make_offset(r->db, s, s->tail.version, s->tail.position, &offset);
    sv_ds_set_offset(r, s, &offset);
    sv_ds_warn_of_lost_lifetime(s);
}

bool sv_ds_not_found(struct http_request *r) {
    return sv_problem(r, 404, ES_EXIT_NOT_FOUND, "%s: no such stream", r->names[0]);
}
