#include "libcore/token/access.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "format/text/utf8.h"
#include "libcore/append/in_touch.h"
#include "libcore/append/remote.h"
#include "libcore/base/hash_index.h"
#include "libcore/base/number.h"
#include "libcore/base/rfc3339.h"
#include "libcore/log/read_horizon.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/system_events.h"
#include "libcore/token/grant.h"
#include "libcore/token/jwt.h"
#include "libcore/token/withdrawn.h"

#define REASON_MAX 256
#define CONFIRM_TIMEOUT_MS 5000

/* What the records say about one key or token. */
struct subject {
    struct esdb_access_entry entry; /* entry.reason is owned */
    bool trusted;
};

struct esdb_access {
    esdb *db;
    char store[ES_STORE_URI_LEN + 1];
    esdb_cursor *cursor;       /* NULL: nothing is loaded */
    uint64_t end_position;     /* with a cursor: all records before it are loaded */
    struct es_buffer subjects; /* struct subject */
    struct es_hash_index by_id;
};

/* ---- the table ---- */

static uint32_t subject_count(const esdb_access *a) {
    return (uint32_t)(a->subjects.len / sizeof(struct subject));
}

static struct subject *subject_at(const esdb_access *a, uint32_t i) {
    return (struct subject *)(void *)a->subjects.at + i;
}

static uint32_t hash_of(const char *id) {
    return (uint32_t)fmt_checksum(id, strlen(id));
}

static struct subject *find(const esdb_access *a, const char *id) {
    uint32_t hash = hash_of(id), i;
    for (uint32_t at = hash; es_hash_index_next(&a->by_id, hash, &at, &i);)
        if (strcmp(subject_at(a, i)->entry.id, id) == 0)
            return subject_at(a, i);
    return NULL;
}

/* NULL: out of memory. */
static struct subject *find_or_add(esdb_access *a, const char id[ESDB_TOKEN_ID_SIZE]) {
    struct subject *s = find(a, id), added = {0};
    if (s)
        return s;
    memcpy(added.entry.id, id, sizeof added.entry.id);
    if (es_hash_index_reserve(&a->by_id) < 0 || es_buffer_add(&a->subjects, &added, sizeof added) < 0)
        return NULL;
    es_hash_index_add(&a->by_id, hash_of(id), subject_count(a) - 1);
    return subject_at(a, subject_count(a) - 1);
}

static bool is_revoked(const esdb_access *a, const char *id) {
    const struct subject *s = find(a, id);
    return s && s->entry.revoked;
}

static void unload(esdb_access *a) {
    if (a->cursor)
        esdb_cursor_close(a->cursor);
    for (uint32_t i = 0; i < subject_count(a); i++)
        free((void *)subject_at(a, i)->entry.reason);
    es_buffer_release(&a->subjects);
    es_hash_index_release(&a->by_id);
    a->cursor = NULL;
}

/* ---- reading records ---- */

/* Decodes a member of the data; "" if it is not a string that fits. */
static void read_string(const struct esdb_event *e, const char *key, char *out, size_t room) {
    struct esdb_text value;
    bool found = e->data.at && !e->binary && fmt_json_find(e->data, key, &value) && value.at[0] == '"';
    size_t len = found ? fmt_json_decode(value, out, room - 1) : 0;
    out[len == SIZE_MAX ? 0 : len] = '\0';
}

/* Returns a member of the data; 0 if it is not a number of seconds. */
static uint64_t read_seconds(const struct esdb_event *e, const char *key) {
    uint64_t n;
    return es_json_number(e->data, key, &n) && n <= ES_TOKEN_TIME_MAX ? n : 0;
}

static int apply(esdb_access *a, const struct esdb_event *e) {
    char id[ESDB_TOKEN_ID_SIZE] = "", store[sizeof a->store], reason[REASON_MAX + 1];
    bool revokes = fmt_text_is(e->event_type, ES_REVOKED), trusts = fmt_text_is(e->event_type, ES_ISSUER_TRUSTED);
    read_string(e, "id", id, sizeof id);
    read_string(e, "store", store, sizeof store);
    /* A copy of another store's events brings its revocations along, but not its trust. */
    if (!id[0] ||
        !(revokes || ((trusts || fmt_text_is(e->event_type, ES_ISSUER_DISTRUSTED)) && strcmp(store, a->store) == 0)))
        return 0;
    struct subject *s = find_or_add(a, id);
    if (!s || s->entry.revoked)
        return s ? 0 : -ENOMEM;
    s->trusted = trusts;
    s->entry.revoked = revokes;
    s->entry.epoch_us = e->epoch_us;
    s->entry.max_ttl = read_seconds(e, "max_ttl");
    s->entry.expires = read_seconds(e, "expires");
    read_string(e, "reason", reason, sizeof reason);
    return revokes && reason[0] && !(s->entry.reason = strdup(reason)) ? -ENOMEM : 0;
}

/* Reads new records. After an error it starts over, so that a damaged record is never skipped. */
static int refresh(esdb_access *a, struct esdb_error *err) {
    struct es_horizon visible;
    struct esdb_event e;
    int rc = es_horizon_all(a->db, &visible, err); /* a revocation beyond damage would be missed */
    if (rc == 0 && a->cursor && visible.end_position == a->end_position)
        return 0;
    if (rc == 0 && !a->cursor) {
        const struct esdb_text stream = fmt_text(FMT_TOKENS_STREAM);
        struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
        rc = esdb_cursor_open(a->db, &q, &a->cursor, err);
    }
    while (rc == 0 && (rc = esdb_cursor_next(a->cursor, &e, err)) == 0)
        rc = apply(a, &e);
    if (rc == ESDB_END) {
        a->end_position = visible.end_position;
        return 0;
    }
    unload(a);
    return es_fail(err, rc, "%s: " FMT_TOKENS_STREAM, esdb_path(a->db));
}

int esdb_access_open(esdb *db, esdb_access **out, struct esdb_error *err) {
    esdb_access *a = calloc(1, sizeof *a);
    if (!a)
        return es_fail(err, -ENOMEM, "%s", esdb_path(db));
    a->db = db;
    es_store_uri(db->settings.user.store_id, a->store);
    *out = a;
    return 0;
}

void esdb_access_close(esdb_access *a) {
    if (a)
        unload(a);
    free(a);
}

int esdb_access_list(esdb_access *a, int (*fn)(void *context, const struct esdb_access_entry *e), void *context,
                     struct esdb_error *err) {
    int rc = refresh(a, err);
    for (uint32_t i = 0; rc == 0 && i < subject_count(a); i++)
        if (subject_at(a, i)->entry.revoked || subject_at(a, i)->trusted)
            rc = fn(context, &subject_at(a, i)->entry);
    return rc;
}

/* ---- verifying ---- */

static int check_claims(const esdb_access *a, const struct esdb_token_link *l, uint64_t now, struct esdb_error *err) {
    char when[ES_RFC3339_ROOM];
    if (!es_has_store_uri(l->audience))
        return es_fail(err, ESDB_EDENIED, "token is a delegation to %s, which must sign a token with it", l->audience);
    if (strcmp(l->audience, a->store) != 0)
        return es_fail(err, ESDB_EDENIED, "token is for another store, %s", l->audience);
    if (now < l->not_before)
        return es_fail(err, ESDB_EDENIED, "token is not valid before %s",
                       es_rfc3339_of_seconds((int64_t)l->not_before, when));
    if (now >= l->expires)
        return es_fail(err, ESDB_EDENIED, "token expired at %s", es_rfc3339_of_seconds((int64_t)l->expires, when));
    return 0;
}

static int check_records(const esdb_access *a, const esdb_token *t, struct esdb_error *err) {
    for (size_t i = 0; i < t->count; i++) {
        const struct esdb_token_link *l = &t->jwt[i].link;
        if (is_revoked(a, l->id))
            return es_fail(err, ESDB_EDENIED, "%s %s was revoked", i == 0 ? "token" : "delegation", l->id);
        if (is_revoked(a, l->issuer))
            return es_fail(err, ESDB_EDENIED, "key %s was revoked", l->issuer);
    }
    const char *root = t->jwt[t->count - 1].link.issuer;
    const struct subject *s = find(a, root);
    if (!s || !s->trusted)
        return es_fail(err, ESDB_EDENIED, "issuer %s is not trusted", root);
    if (t->jwt[0].link.expires - t->jwt[0].link.not_before > s->entry.max_ttl + ES_TOKEN_BACKDATING)
        return es_fail(err, ESDB_EDENIED, "token lives longer than the %" PRIu64 " seconds that the store allows",
                       s->entry.max_ttl);
    return 0;
}

/* A node that has never heard of an issuer may just lack the record, as it does while it rejoins. Anybody can cause this error, so
 * it tells nothing about the cluster, and a node without a leader does not wait for one. */
static int catch_up(esdb_access *a, struct esdb_error *err) {
    if (es_check_node(a->db, ES_NODE_LONG_SILENCE_MS, NULL) != 0 ||
        es_check_up_to_date(a->db, ES_NODE_REPORT_MS, NULL) == ESDB_EUNAVAILABLE)
        return es_fail(err, ESDB_EUNAVAILABLE,
                       "this node is not up to date, and cannot tell whether the issuer is trusted");
    return refresh(a, err);
}

int esdb_token_check(esdb_access *a, const esdb_token *t, uint64_t now, struct esdb_error *err) {
    int rc = t->verified ? 0 : es_token_check_chain(t, err);
    if (rc == 0)
        rc = check_claims(a, &t->jwt[0].link, now, err);
    if (rc == 0)
        rc = es_begin_read(a->db, (struct esdb_text){0}, err);
    if (rc == 0)
        rc = refresh(a, err);
    if (rc == 0 && a->db->settings.replicated && !find(a, t->jwt[t->count - 1].link.issuer))
        rc = catch_up(a, err);
    return rc == 0 ? check_records(a, t, err) : rc;
}

int esdb_token_verify(esdb_access *a, struct esdb_text text, uint64_t now, esdb_token **out, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb_token *t;
    int rc = esdb_token_parse(text, &t, &why);
    if (rc < 0)
        return rc == ESDB_EINVALID ? es_fail(err, ESDB_EDENIED, "%s", why.text) : es_fail(err, rc, "token");
    rc = esdb_token_check(a, t, now, err);
    if (rc < 0) {
        esdb_token_free(t);
        return rc;
    }
    t->verified = true;
    *out = t;
    return 0;
}

/* ---- writing records ---- */

/* Needs no expected version: a revocation wins in whichever order it meets other records. */
static int append_record(esdb_access *a, const char *type, const char *id, const struct esdb_access_entry *details,
                         struct esdb_error *err) {
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_string(&data, "id", id);
    es_put_string(&data, "store", a->store);
    if (details->max_ttl)
        es_put_number(&data, "max_ttl", details->max_ttl);
    if (details->expires)
        es_put_number(&data, "expires", details->expires);
    if (details->reason)
        es_put_string(&data, "reason", details->reason);
    int rc = es_append_record(a->db, FMT_TEXT(FMT_TOKENS_STREAM), fmt_text(type), &data, ESDB_USE_RESERVE, err);
    return rc < 0 ? es_fail(err, rc, "%s", esdb_path(a->db)) : 0;
}

/* Finds the current state of an issuer, even on a node that lags behind. *out NULL: it is unknown. */
static int find_issuer(esdb_access *a, const char *did, const struct subject **out, struct esdb_error *err) {
    *out = NULL;
    if (!es_did_parse(did, NULL))
        return es_fail(err, ESDB_EUSAGE, "an issuer must be the did:key of an Ed25519 key (did:key:z6Mk...)");
    int rc = esdb_confirm(a->db, CONFIRM_TIMEOUT_MS, err);
    if (rc == 0)
        rc = refresh(a, err);
    *out = find(a, did);
    return rc;
}

int esdb_access_trust(esdb_access *a, const char *did, uint64_t max_ttl, struct esdb_error *err) {
    const struct esdb_access_entry details = {.max_ttl = max_ttl ? max_ttl : ESDB_TOKEN_TTL_MAX};
    const struct subject *s;
    if (details.max_ttl < ESDB_TOKEN_TTL_MIN || details.max_ttl > ES_TOKEN_TIME_MAX)
        return es_fail(err, ESDB_EUSAGE, "the longest lifetime must be between 60 seconds and 8000 years");
    int rc = find_issuer(a, did, &s, err);
    if (rc < 0 || (s && s->trusted && s->entry.max_ttl == details.max_ttl))
        return rc;
    if (s && s->entry.revoked)
        return es_fail(err, ESDB_ECONFLICT, "key %s was revoked and cannot be trusted again", did);
    return append_record(a, ES_ISSUER_TRUSTED, did, &details, err);
}

int esdb_access_distrust(esdb_access *a, const char *did, struct esdb_error *err) {
    const struct subject *s;
    int rc = find_issuer(a, did, &s, err);
    if (rc == 0 && (!s || !s->trusted))
        rc = es_fail(err, ESDB_ENOTFOUND, "issuer %s is not trusted", did);
    return rc < 0 ? rc : append_record(a, ES_ISSUER_DISTRUSTED, did, &(struct esdb_access_entry){0}, err);
}

static int revoke_id(esdb_access *a, const char *id, uint64_t expires, const char *reason, struct esdb_error *err) {
    if (!es_is_token_id(id) && !es_did_parse(id, NULL))
        return es_fail(err, ESDB_EUSAGE, "expected the did:key of an Ed25519 key or the id of a token");
    if (reason && (strlen(reason) > REASON_MAX || !fmt_utf8_valid(reason, strlen(reason), NULL)))
        return es_fail(err, ESDB_EUSAGE, "a reason must be UTF-8 of at most %d bytes", REASON_MAX);
    if (refresh(a, NULL) == 0 && is_revoked(a, id)) /* unreadable records must not prevent a revocation */
        return 0;
    return append_record(a, ES_REVOKED, id, &(struct esdb_access_entry){.expires = expires, .reason = reason}, err);
}

int esdb_access_revoke(esdb_access *a, const char *id, const char *reason, struct esdb_error *err) {
    return revoke_id(a, id, 0, reason, err);
}

int esdb_access_revoke_token(esdb_access *a, const esdb_token *t, const char *reason, struct esdb_error *err) {
    const struct esdb_token_link *l = &t->jwt[0].link;
    bool here = strcmp(l->audience, a->store) == 0;
    for (size_t i = 0; i < l->grant_count; i++)
        here |= strncmp(l->grants[i].resource, a->store, ES_STORE_URI_LEN) == 0;
    if (!here)
        return es_fail(err, ESDB_EUSAGE, "token is for another store, %.*s", ES_STORE_URI_LEN, l->grants[0].resource);
    return revoke_id(a, l->id, l->expires, reason, err);
}

/* ---- restoring ---- */

static int take(esdb_access *to, const struct subject *later, struct esdb_error *err) {
    const struct esdb_access_entry *e = &later->entry;
    const struct subject *s = find(to, e->id);
    if (e->revoked)
        return s && s->entry.revoked ? 0 : append_record(to, ES_REVOKED, e->id, e, err);
    if (!s || !s->trusted)
        return 0;
    if (!later->trusted)
        return append_record(to, ES_ISSUER_DISTRUSTED, e->id, &(struct esdb_access_entry){0}, err);
    return e->max_ttl < s->entry.max_ttl ? append_record(to, ES_ISSUER_TRUSTED, e->id, e, err) : 0;
}

int es_revocations_take(esdb *from, esdb *to, struct esdb_error *err) {
    esdb_access *source = NULL, *target = NULL;
    int rc = esdb_access_open(from, &source, err);
    if (rc == 0)
        rc = esdb_access_open(to, &target, err);
    if (rc == 0)
        rc = refresh(source, err);
    if (rc == 0)
        rc = refresh(target, err);
    for (uint32_t i = 0; rc == 0 && i < subject_count(source); i++)
        rc = take(target, subject_at(source, i), err);
    esdb_access_close(source);
    esdb_access_close(target);
    return rc;
}
