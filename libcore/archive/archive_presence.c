#include "libcore/archive/archive_presence.h"

#include <errno.h>
#include <fcntl.h>

#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/tombstones.h"
#include "libcore/index/unexpired.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
#include "libcore/stream/origin.h"

#define FILE_NAME "archived"
#define FILE_SIZE_MAX (64u << 20)

/* ---- the file ---- */

/* In host byte order. The ranges of a struct es_coverage follow. */
struct header {
    uint64_t checksum;        /* of the rest of the file */
    struct esdb_bookmark end; /* the ranges include all that was archived before it and must still be kept */
};

static uint64_t checksum_of(struct esdb_text file) {
    return fmt_checksum(file.at + sizeof(uint64_t), file.len - sizeof(uint64_t));
}

bool es_presence_decode(struct esdb_text file, struct esdb_bookmark *end, struct esdb_text *ranges) {
    struct header h;
    if (file.len < sizeof h)
        return false;
    memcpy(&h, file.at, sizeof h);
    *end = h.end;
    *ranges = (struct esdb_text){file.at + sizeof h, file.len - sizeof h};
    return memchr(h.end.history, '\0', sizeof h.end.history) && h.checksum == checksum_of(file);
}

static bool load(esdb *db, struct es_coverage *out, struct esdb_bookmark *end) {
    struct es_buffer file = {0};
    struct esdb_text ranges;
    int fd = db->tables < 0 ? -ENOENT : es_openat(db->tables, FILE_NAME, O_RDONLY, 0);
    if (fd < 0)
        return false;
    const bool is_whole = es_read_all(fd, FILE_SIZE_MAX, &file) == 0 &&
                          es_presence_decode(es_buffer_text(&file), end, &ranges) &&
                          es_buffer_add_text(&out->ranges, ranges) == 0;
    es_close(&fd);
    es_buffer_release(&file);
    return is_whole && esdb_bookmark_check(db, end, NULL) == 0;
}

static void save(esdb *db, const struct es_coverage *listed, uint64_t end) {
    struct es_buffer file = {0};
    struct header h = {0};
    if (!(db->flags & ESDB_APPEND) || db->tables < 0 || esdb_bookmark_make(db, end, &h.end, NULL) < 0)
        return;
    es_buffer_add(&file, &h, sizeof h);
    es_buffer_add_text(&file, es_buffer_text(&listed->ranges));
    if (!file.failed) {
        h.checksum = checksum_of(es_buffer_text(&file));
        memcpy(file.at, &h, sizeof h);
        (void)es_create_file(db, db->tables, FILE_NAME, file.at, file.len);
    }
    es_buffer_release(&file);
}

/* ---- comparing with it ---- */

struct expected {
    esdb *db;
    struct es_coverage remembered, newer;
};

static int add_removal(void *context, const struct es_removal *r, struct esdb_error *err) {
    struct expected *x = context;
    (void)err;
    if (r->archived)
        es_coverage_put(&x->newer, es_origin_name(x->db->settings.user.store_id, r->stream), r->first_version,
                        r->last_version);
    return es_buffer_check(&x->newer.ranges);
}

/* Without the file, all records of the log are new. */
static int find_expected(struct expected *x, uint64_t end) {
    struct es_stream_filter streams;
    struct esdb_bookmark since;
    struct esdb_query all;
    if (!load(x->db, &x->remembered, &since)) {
        es_coverage_release(&x->remembered);
        since.position = 0;
    }
    if (since.position >= end)
        return 0;
    esdb_query_init(&all);
    all.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    int rc = es_stream_filter_init(&streams, &all, NULL);
    if (rc < 0)
        return rc;
    rc = es_removals_each(x->db, &streams, &all, since.position, end - 1, add_removal, x, NULL);
    es_stream_filter_release(&streams);
    return rc;
}

static bool has_expected(const struct es_coverage *listed, const struct expected *x) {
    return es_coverage_includes(listed, &x->remembered) && es_coverage_includes(listed, &x->newer);
}

/* A key becomes narrower when the first or last event of its archive is erased. */
static int add_erased(esdb *db, struct es_coverage *listed) {
    struct es_tombstones *t;
    int rc = es_tombstones_open_unexpired(db, UINT64_MAX, &t, NULL);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < t->slots; i++) {
        if (t->slot[i].erased == 0)
            continue;
        const struct esdb_text stream = es_tombstones_name(t, &t->slot[i]);
        const uint64_t name = es_origin_name(db->settings.user.store_id, stream);
        size_t count;
        for (const struct es_version_range *r = es_tombstones_ranges(t, stream, &count); count-- > 0; r++)
            es_coverage_put(listed, name, r->from, r->to);
    }
    es_tombstones_close(t);
    return es_coverage_join(listed, NULL);
}

static bool lacks_only_given_up(esdb *db, const struct es_coverage *listed) {
    struct es_archive_rules rules;
    struct es_archive_entry first;
    int rc = es_archive_rules_load(db, &rules, NULL);
    if (rc == 0)
        rc = es_coverage_find_missing(listed, &rules, &first, NULL);
    es_archive_rules_release(&rules);
    return rc == 0;
}

/* Tries the cheapest explanation first. False if in doubt. */
static bool is_complete(esdb *db, struct es_coverage *listed, uint64_t end) {
    struct expected x = {.db = db};
    bool has_all = false;
    if (es_coverage_join(listed, NULL) == 0 && find_expected(&x, end) == 0) {
        has_all = has_expected(listed, &x);
        if (!has_all && add_erased(db, listed) == 0)
            has_all = has_expected(listed, &x) || lacks_only_given_up(db, listed);
    }
    es_coverage_release(&x.remembered);
    es_coverage_release(&x.newer);
    return has_all;
}

/* ---- the audit ---- */

static int judge(const struct es_archive_audit *audit, struct esdb_error *err) {
    for (size_t i = 0; i < audit->place_count; i++)
        if (audit->places[i].state == ES_PLACE_UNREACHABLE && audit->counts[ES_AUDIT_UNSEEN] > 0)
            return es_fail(err, ESDB_EINCOMPLETE, "not examined: %s", audit->places[i].why.text);
    for (size_t i = 0; i < audit->finding_count; i++)
        if (audit->findings[i].kind == ES_AUDIT_MISSING)
            return es_fail(err, ESDB_EINCOMPLETE,
                           "not examined: a missing archive%s may have events to erase; put it back, or give it up: "
                           "esdb-archive delete --lost %s",
                           audit->counts[ES_AUDIT_MISSING] > 1 ? ", one of several," : "",
                           ES_SHELL_OPERAND(audit->findings[i].key));
    return 0;
}

static int audit_as_of(esdb *db, uint64_t end, struct es_archive_audit *out, struct esdb_error *err) {
    struct es_audit_request request = {.depth = ES_AUDIT_KEYS, .asks_nodes = true, .as_of_end = end};
    struct es_buffer places = {0};
    for (const esdb_archive *a = db->archives; a; a = a->next)
        es_buffer_add(&places, &a->where, sizeof a->where);
    request.places = (const char *const *)(const void *)places.at;
    request.place_count = places.len / sizeof *request.places;
    int rc = places.failed ? es_fail(err, -ENOMEM, "archives") : es_archive_audit(db, &request, out, err);
    es_buffer_release(&places);
    return rc;
}

int es_archives_audit_open(esdb *db, struct es_archive_audit *out, struct esdb_error *err) {
    return audit_as_of(db, 0, out, err);
}

static int audit_open_places(esdb *db, struct esdb_error *err) {
    struct es_archive_audit audit = {0};
    int rc = es_archives_audit_open(db, &audit, err);
    if (rc == 0)
        rc = judge(&audit, err);
    es_archive_audit_release(&audit);
    return rc;
}

int es_archives_check_listed(esdb *db, struct es_coverage *listed, uint64_t end, struct esdb_error *err) {
    if (!is_complete(db, listed, end))
        return audit_open_places(db, err);
    save(db, listed, end);
    return 0;
}

int es_archives_check_present(esdb *db, struct esdb_error *err) {
    struct es_coverage listed = {0};
    struct es_buffer keys = {0};
    uint64_t end = 0;
    int rc = esdb_end_position(db, &end, err);
    if (rc == 0)
        rc = es_key_list_of_store(db, &keys, err);
    for (esdb_archive *a = db->archives; rc == 0 && a; a = a->next)
        if (!es_archive_is_in_store(a))
            rc = es_key_list_of(a, &keys, err);
    if (rc == 0)
        rc = es_coverage_add(&listed, db, es_buffer_text(&keys), err);
    if (rc == 0)
        rc = es_archives_check_listed(db, &listed, end, err);
    es_coverage_release(&listed);
    es_buffer_release(&keys);
    return rc;
}

/* ---- archives that are no longer expected ---- */

/* Returns whether something that may have been archived was erased or permanently deleted from a position on. */
static bool has_erased_truncated(esdb *db, uint64_t position) {
    struct esdb_event e;
    esdb_cursor *c;
    bool found = false;
    if (es_open_erasures(db, position, &c, NULL) < 0)
        return false;
    while (!found && esdb_cursor_next(c, &e, NULL) == 0) {
        struct es_stream_tombstones before;
        uint64_t version = 0; /* a permanent deletion has none */
        (void)es_json_number(e.data, "version", &version);
        found = es_tombstones_of(db, fmt_name_after(e.stream_id, FMT_META_PREFIX), position, &before, NULL) == 0 &&
                version < before.truncated_before;
    }
    esdb_cursor_close(c);
    return found;
}

void es_archives_warn_of_missing(esdb *db, uint64_t position) {
    const struct es_coverage nothing = {0};
    struct es_archive_audit before = {0};
    struct es_archive_rules now = {0};
    if (!has_erased_truncated(db, position))
        return;
    int rc = audit_as_of(db, position, &before, NULL);
    if (rc == 0 && before.counts[ES_AUDIT_MISSING] > 0)
        rc = es_archive_rules_load(db, &now, NULL);
    for (size_t i = 0; rc == 0 && i < before.finding_count; i++) {
        const struct es_audit_finding *f = &before.findings[i];
        struct es_archive_entry e;
        if (f->kind == ES_AUDIT_MISSING && es_archive_entry_parse(f->key, &e, NULL) == 0 &&
            !es_coverage_lacks(&nothing, &now, &e))
            es_warn(ES_WARN_INCOMPLETE_ERASURE,
                    "the archive %s is missing, so its events could not be erased from it. The store no "
                    "longer expects it; if you find it, delete it",
                    f->key);
    }
    es_archive_rules_release(&now);
    es_archive_audit_release(&before);
}
