/* released_bookmarks.c: see released_bookmarks.h. */
#include "serve/http/released_bookmarks.h"

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/base/number.h"
#include "libcore/index/time_search.h"
#include "libcore/query/one_event.h"
#include "serve/http/syntax.h"

const char *sv_parse_released(const char *text, struct http_released *out) {
    uint64_t store;

    text = sv_parse_digits(text, 16, &store);
    if (!text || *text != '-' || store > UINT32_MAX)
        return NULL;
    out->store = (uint32_t)store;
    return sv_parse_digits(text + 1, 16, &out->epoch_us);
}

static uint32_t store_part(const esdb *db) {
    struct esdb_settings settings;
    const unsigned char *id = settings.store_id;

    esdb_get_settings(db, &settings);
    return (uint32_t)id[12] << 24 | (uint32_t)id[13] << 16 | (uint32_t)id[14] << 8 | id[15];
}

/* Finds the time of the first event of a query. 0: there is none. */
static int time_of(esdb *db, const struct esdb_query *q, uint64_t *epoch_us, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *cursor;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &cursor, err);

    if (rc != 0)
        return rc;
    *epoch_us = esdb_cursor_next(cursor, &e, NULL) == 0 ? e.epoch_us : 0;
    esdb_cursor_close(cursor);
    return 0;
}

/* ESDB_EHISTORY: an event that is later than the time comes before the position. */
static int check_none_later(esdb *db, uint64_t position, uint64_t epoch_us, struct esdb_error *err) {
    uint64_t later;
    int rc = es_find_time(db, epoch_us + 1, &later, err);

    return rc == 0 && later < position ? ESDB_EHISTORY : rc;
}

int sv_check_released_id(esdb *db, uint64_t position, const struct http_released *m, struct esdb_error *err) {
    struct esdb_query q;
    uint64_t epoch_us;
    int rc;

    if (m->store != store_part(db))
        return ESDB_EHISTORY;
    if (position == 0 || m->epoch_us == 0)
        return 0;
    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM;
    q.from_position = q.as_of = position - 1; /* even if it was deleted since */
    rc = time_of(db, &q, &epoch_us, err);
    if (rc != 0)
        return rc;
    if (epoch_us == 0)
        return check_none_later(db, position, m->epoch_us, err);
    return epoch_us == m->epoch_us ? 0 : ESDB_EHISTORY;
}

int sv_check_released_tag(esdb *db, const char *stream, uint64_t version, const struct http_released *m) {
    struct esdb_stream_info info;

    if (m->store != store_part(db))
        return ESDB_EHISTORY;
    if (esdb_stream_info(db, fmt_text(stream), &info, NULL) != 0 || info.last_version != version)
        return 0;
    return info.last_epoch_us == m->epoch_us ? 0 : ESDB_EHISTORY;
}

/* Retention records the time of the last event that it removes. Sets *epoch_us if that has the version. */
static int time_of_removed(esdb *db, const char *stream, uint64_t version, uint64_t *epoch_us, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct esdb_text meta = fmt_name_join(name, FMT_META_PREFIX, fmt_text(stream));
    struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ESDB_REVERSE);
    struct esdb_event e;
    esdb_cursor *cursor;
    uint64_t last;
    int rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, err);

    if (rc != 0)
        return rc;
    while (*epoch_us == 0 && esdb_cursor_next(cursor, &e, NULL) == 0)
        if (es_json_number(e.metadata, "last_version", &last) && last == version)
            es_json_number(e.metadata, "last_epoch_us", epoch_us);
    esdb_cursor_close(cursor);
    return 0;
}

int sv_check_released_offset(esdb *db, const char *stream, uint64_t version, uint64_t epoch_us,
                             struct esdb_error *err) {
    struct esdb_text name = fmt_text(stream);
    struct esdb_stream_info info;
    struct esdb_query q = es_stream_query(&name, 0);
    uint64_t found = 0;
    int rc;

    if (version == 0 || epoch_us == 0)
        return 0;
    if (esdb_stream_info(db, name, &info, NULL) == 0 && info.last_version == version - 1) /* even if it is hidden */
        return info.last_epoch_us == epoch_us ? 0 : ESDB_EHISTORY;
    q.from_version = q.to_version = version - 1;
    rc = time_of(db, &q, &found, err);
    if (rc == 0 && found == 0)
        rc = time_of_removed(db, stream, version - 1, &found, err);
    return rc == 0 && found != 0 && found != epoch_us ? ESDB_EHISTORY : rc;
}
