/* withdrawn.c: see withdrawn.h. Unlike access.c, it needs no cryptography, so every tool can link it. */
#include "libcore/token/withdrawn.h"

#include <string.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/base/error.h"

static int check_event(const struct esdb_event *e, const char *ids, struct esdb_error *err) {
    char id[ESDB_TOKEN_ID_SIZE];
    struct esdb_text value;
    if (!e->data.at || e->binary || !fmt_json_find(e->data, "id", &value) || value.at[0] != '"')
        return 0;
    size_t len = fmt_json_decode(value, id, sizeof id);
    if (len == SIZE_MAX)
        return 0;
    for (const char *at = ids + strspn(ids, " "); *at; at += strspn(at, " ")) {
        const struct esdb_text word = {at, strcspn(at, " ")};
        at += word.len;
        if (!fmt_text_equal(word, (struct esdb_text){id, len}))
            continue;
        if (fmt_text_is(e->event_type, ES_REVOKED))
            return es_fail(err, ESDB_EDENIED, "%.*s was revoked", (int)len, id);
        if (fmt_text_is(e->event_type, ES_ISSUER_DISTRUSTED) && *at == '\0')
            return es_fail(err, ESDB_EDENIED, "issuer %.*s is not trusted", (int)len, id);
    }
    return 0;
}

int es_check_withdrawn(esdb *db, int64_t version, const char *ids, struct esdb_error *err) {
    const struct esdb_text stream = FMT_TEXT(FMT_TOKENS_STREAM);
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | ESDB_WITH_SYSTEM;
    q.streams = &stream;
    q.stream_count = 1;
    q.from_version = (uint64_t)(version + 1);
    int rc = esdb_cursor_open(db, &q, &cursor, err);
    if (rc < 0)
        return rc;
    while (rc == 0 && (rc = esdb_cursor_next(cursor, &e, err)) == 0)
        rc = check_event(&e, ids, err);
    esdb_cursor_close(cursor);
    return rc < 0 ? rc : 0;
}
