/* undelete.c: esdb_stream_undelete(), which names the subscriptions and links that are past the events that come back.
 * A checkpoint does not say whether they were passed before the deletion or while they were hidden, so nothing is
 * delivered again. A reader that is running may be anywhere after its checkpoint. */
#include "libcore/link/undelete.h"

#include <inttypes.h>
#include <stdlib.h>

#include "libcore/link/link.h"
#include "libcore/link/unreached.h"
#include "libcore/stream/delete.h"
#include "libcore/subscription/subscription.h"

/* The events that are visible again. */
struct returned {
    esdb *db;
    struct esdb_text stream;
    uint64_t last_version;
};

struct reader {
    const char *kind;
    struct esdb_text name;
    const struct esdb_query *selection;
    uint64_t start, end; /* it may have passed the positions from start to before end */
};

static int tell_if_past(const struct returned *r, const struct reader *reader, struct esdb_error *err) {
    struct esdb_query q = *reader->selection;
    uint64_t position = 0;
    if (reader->end <= reader->start)
        return 0;
    q.to_version = r->last_version;
    q.from_position = reader->start;
    q.to_position = reader->end - 1;
    int rc = es_first_selected(r->db, &q, r->stream, &position, err);
    if (rc == 0)
        es_warn(ES_WARN_AFFECTED_CONSUMERS,
                "%.*s: %s %.*s may have passed its events while they were deleted, from position %" PRIu64
                " on, and does not get them again",
                (int)r->stream.len, r->stream.at, reader->kind, (int)reader->name.len, reader->name.at, position);
    return rc < 0 ? rc : 0;
}

/* Opens the subscription, or the partition to which the stream belongs. *out must be closed after an error too. */
static int open_subscription(const struct returned *r, struct esdb_text name, esdb_subscription **out,
                             struct esdb_subscription_info *info, struct esdb_error *err) {
    int rc = esdb_subscription_open(r->db, name, 0, out, err);
    if (rc == 0)
        rc = esdb_subscription_info(*out, info, err);
    if (rc != 0 || info->parts == 0)
        return rc;
    bool is_shared = info->group && info->held; /* other nodes see only the lease of the whole */
    esdb_subscription_close(*out);
    *out = NULL;
    rc = esdb_subscription_open(r->db, name, esdb_partition(r->stream, info->parts), out, err);
    if (rc == 0)
        rc = esdb_subscription_info(*out, info, err);
    info->held |= is_shared;
    return rc;
}

static int check_subscription(const struct returned *r, struct esdb_text name, struct esdb_error *err) {
    struct esdb_subscription_info info;
    esdb_subscription *s = NULL;
    esdb_selector *selector;
    int rc = open_subscription(r, name, &s, &info, err);
    if (rc == 0 && (rc = es_sub_check_owner(s, err)) == ESDB_ECONFLICT)
        rc = ESDB_END; /* a projection, which notices the change and is rebuilt */
    if (rc == 0)
        rc = esdb_selector_read(info.selector, &selector, err);
    if (rc == 0) {
        struct reader reader = {"subscription", name, esdb_selector_query(selector), info.start, info.position};
        if (info.position < info.start) /* it was moved back */
            reader.start = 0;
        if (info.held)
            reader.end = UINT64_MAX;
        rc = tell_if_past(r, &reader, err);
        esdb_selector_close(selector);
    }
    esdb_subscription_close(s);
    return rc;
}

static int check_link(const struct returned *r, struct esdb_text name, struct esdb_error *err) {
    esdb_link *l;
    int rc = esdb_link_open(r->db, name, &l, err);
    if (rc != 0)
        return rc;
    struct reader reader = {"link", name, esdb_selector_query(l->selector), l->record.start, l->checkpoint.position};
    if (es_link_state(l) == ESDB_LINK_RUNNING)
        reader.end = UINT64_MAX;
    if (l->record.program.at)
        rc = tell_if_past(r, &reader, err);
    esdb_link_close(l);
    return rc;
}

typedef int list_names(esdb *db, struct esdb_text **names, size_t *count, struct esdb_error *err);
typedef int check_name(const struct returned *r, struct esdb_text name, struct esdb_error *err);

/* The stream is undeleted by now, so a failure is only a notice too. */
static void check_each(const struct returned *r, const char *kind, list_names *list, check_name *check) {
    struct esdb_error why = {0};
    struct esdb_text *names;
    size_t count;
    if (list(r->db, &names, &count, &why) != 0) {
        es_warn(ES_WARN_AFFECTED_CONSUMERS, "cannot tell whether a %s has passed the events: %s", kind, why.text);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        why.code = 0;
        int rc = check(r, names[i], &why);
        if (rc < 0 && rc != ESDB_ENOTFOUND)
            es_warn(ES_WARN_AFFECTED_CONSUMERS, "cannot tell whether %s %.*s has passed the events: %s", kind,
                    (int)names[i].len, names[i].at, why.text);
    }
    free(names);
}

int es_stream_undelete_if(esdb *db, struct esdb_text stream_id, int64_t expected, struct esdb_receipt *out,
                          struct esdb_error *err) {
    struct returned r = {db, stream_id, UINT64_MAX};
    struct es_stream_tombstones tombstones;
    bool is_name = stream_id.len > 0 && stream_id.len <= FMT_STREAM_ID_MAX;
    if (is_name && es_tombstones_of(db, stream_id, UINT64_MAX, &tombstones, NULL) == 0 && tombstones.deleted_before > 0)
        r.last_version = tombstones.deleted_before - 1;
    int rc = es_stream_undelete(db, stream_id, expected, out, err);
    if (rc != 0)
        return rc;
    check_each(&r, "subscription", esdb_subscription_names, check_subscription);
    check_each(&r, "link", esdb_link_names, check_link);
    return 0;
}

int esdb_stream_undelete(esdb *db, struct esdb_text stream_id, struct esdb_receipt *out, struct esdb_error *err) {
    return es_stream_undelete_if(db, stream_id, ESDB_ANY, out, err);
}
