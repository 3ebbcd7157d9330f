/* lost_selector.c: see lost_selector.h. */
#include "libcore/subscription/lost_selector.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/base/shell_word.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/subscription.h"

/* ESDB_END: it does not exist, or has its record. */
static int load_orphaned_state(esdb_subscription *s, struct esdb_error *err) {
    struct esdb_event record;
    esdb_cursor *cursor;
    int rc = es_sub_load_state(s, 0, &s->state, err);
    if (rc != 0)
        return rc;
    if (s->state.version < 0 || s->state.kind == ES_SUB_REMOVED)
        return ESDB_END;
    rc = es_one_event(s->db, fmt_text(s->stream), (int64_t)s->state.record, &cursor, &record, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    esdb_cursor_close(cursor);
    return ESDB_END;
}

/* The record had their number, but the names of their streams have it too. 0 stays if none has a state. */
static int count_parts(esdb_subscription *s, struct esdb_error *err) {
    for (s->record.parts = ES_SUB_PARTS_MAX; s->record.parts > 0; s->record.parts--)
        for (uint32_t part = 1; part <= s->record.parts; part++) {
            struct es_sub_state state;
            int rc = es_sub_load_state(s, part, &state, err);
            if (rc != 0 || (state.version >= 0 && state.kind != ES_SUB_REMOVED))
                return rc;
        }
    return 0;
}

int es_sub_open_without_selector(esdb *db, struct esdb_text name, esdb_subscription **out, struct esdb_error *err) {
    if (es_sub_check_name(name, NULL) != 0)
        return ESDB_END;
    esdb_subscription *s = calloc(1, sizeof *s);
    if (!s)
        return es_fail(err, -ENOMEM, "subscription");
    s->db = db;
    s->lease_ms = ESDB_LEASE_MS;
    memcpy(s->name, name.at, name.len);
    es_sub_stream(s, 0, s->stream);
    int rc = load_orphaned_state(s, err);
    s->record = (struct es_sub_record){.version = s->state.record, .start = s->state.position};
    if (rc == 0)
        rc = count_parts(s, err);
    if (rc == 0 && !(s->record.selector = strdup("null")))
        rc = es_fail(err, -ENOMEM, "%s", s->name);
    if (rc != 0) {
        esdb_subscription_close(s);
        return rc;
    }
    *out = s;
    return 0;
}

int es_sub_open_even_without_selector(esdb *db, struct esdb_text name, esdb_subscription **out,
                                      struct esdb_error *err) {
    struct esdb_error why = {0};
    int rc = esdb_subscription_open(db, name, 0, out, &why);
    if (rc == ESDB_ECORRUPT && es_sub_open_without_selector(db, name, out, NULL) == 0)
        return 0;
    return es_pass_on(err, rc, &why);
}

int es_sub_explain_lost_selector(esdb *db, struct esdb_text name, struct esdb_error *err) {
    struct esdb_subscription_info info;
    esdb_subscription *s = NULL;
    if (es_sub_open_without_selector(db, name, &s, NULL) == 0 && esdb_subscription_info(s, &info, NULL) == 0)
        es_fail(err, ESDB_ECORRUPT,
                "%s: the record of its selector is missing, as after a restore; run: esdb-sub remove -S %s %s; "
                "then create it again, with --from pos:%" PRIu64 " unless it is a projection",
                s->name, ES_SHELL_WORD(esdb_path(db)), ES_SHELL_OPERAND(s->name), info.position);
    else
        es_fail(err, ESDB_ECORRUPT, "%.*s: the record of its selector is missing", (int)name.len, name.at);
    esdb_subscription_close(s);
    return ESDB_ECORRUPT;
}
