/* scavenge_erase.c: esdb-scavenge --erase. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/scavenge/scavenge.h"
#include "format/limits.h"
#include "format/system_streams.h"

static void show_failed(void *context, const char *key, const struct esdb_error *why) {
    (void)key;
    *(bool *)context = true;
    cmd_message("%s", why->text);
}

static struct esdb_text source_of(const struct cmd_scavenge_request *q) {
    return q->source ? cmd_text(q->source) : (struct esdb_text){NULL, 0};
}

/* Erases events from archives, and adds the number with ids[i] to counts[i]. Returns an exit status. */
static int erase_archived(esdb_archive *a, const struct cmd_scavenge_request *q, const struct esdb_text *ids,
                          uint64_t *counts) {
    struct esdb_error err = {0};
    bool told = false;
    uint64_t *here = cmd_alloc((q->id_count + 1) * sizeof *here);
    int rc = esdb_archive_erase_all(a, ids, q->id_count, source_of(q), cmd_text(q->reason ? q->reason : ""), here,
                                    show_failed, &told, &err);
    for (size_t i = 0; i < q->id_count; i++)
        counts[i] += here[i];
    free(here);
    if (rc < 0 && !told)
        cmd_report(rc, &err);
    if (rc < 0)
        cmd_message("%s%s: may still be in archives in %s", q->ids[0], q->id_count > 1 ? " and others" : "",
                    esdb_archive_where(a));
    return rc < 0 ? esdb_exit_status(rc) : 0;
}

/* Erases from the log all ids, or only those found in archives. Sets found[i] on a match. */
static int erase_logged(esdb *db, const struct cmd_scavenge_request *q, const struct esdb_text *ids,
                        const uint64_t *archived, bool *found, struct esdb_error *err) {
    struct esdb_text reason = cmd_text(q->reason ? q->reason : "");
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < q->id_count; i++) {
        struct esdb_error why = {0};
        if (archived && archived[i] == 0)
            continue;
        rc = esdb_event_erase_from(db, ids[i], source_of(q), reason, NULL, &why);
        found[i] |= rc == 0;
        if (rc == ESDB_ENOTFOUND)
            rc = 0;
        else if (rc < 0)
            *err = why;
    }
    return rc;
}

/* Returns whether the stream has a snapshot that covers all its versions below `before`. */
static bool is_covered(esdb *db, struct esdb_text stream, uint64_t before) {
    const struct esdb_snapshot_query q = {before - 1, UINT64_MAX, UINT64_MAX, true};
    struct esdb_snapshot s;
    int rc = esdb_snapshot_load(db, stream, &q, &s, NULL);
    if (rc == 0)
        esdb_snapshot_release(&s);
    return rc == 0;
}

/* Warns if the stream had snapshots, and its state can no longer be computed without archives. */
static void warn_if_uncovered(esdb *db, struct esdb_text stream) {
    struct esdb_stream_info info, snapshots;
    char name[FMT_STREAM_NAME_MAX + 16];
    snprintf(name, sizeof name, FMT_SNAPSHOT_PREFIX "%.*s", (int)stream.len, stream.at);
    if (esdb_stream_info(db, stream, &info, NULL) == 0 && info.first_version > 0 &&
        esdb_stream_info(db, cmd_text(name), &snapshots, NULL) == 0 && !is_covered(db, stream, info.first_version))
        cmd_message("warning: %.*s: no snapshot is left of the events before version %llu; if they were archived, "
                    "esdb-fold --with-archive --save-snapshot makes a new one",
                    (int)stream.len, stream.at, (unsigned long long)info.first_version);
}

/* Checks the streams in which events were erased from a position on. */
static void check_snapshots(esdb *db, uint64_t position) {
    const struct esdb_text all = cmd_text(FMT_META_PREFIX "*"), type = cmd_text("$event-erased");
    const size_t prefix = all.len - 1;
    char last[FMT_STREAM_NAME_MAX];
    struct esdb_text stream = {last, 0};
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.streams = &all;
    q.types = &type;
    q.stream_count = q.type_count = 1;
    q.from_position = position;
    if (esdb_cursor_open(db, &q, &c, NULL) < 0)
        return;
    while (esdb_cursor_next(c, &e, NULL) == 0) {
        const char *name = e.stream_id.at + prefix;
        size_t len = e.stream_id.len - prefix;
        if (len == stream.len && memcmp(name, last, len) == 0)
            continue;
        memcpy(last, name, stream.len = len);
        warn_if_uncovered(db, stream);
    }
    esdb_cursor_close(c);
}

int cmd_erase_events(esdb *db, esdb_archive *const places[2], const struct cmd_scavenge_request *q, int *status,
                     struct esdb_error *err) {
    struct esdb_text *ids = cmd_alloc(q->id_count * sizeof *ids);
    uint64_t *archived = cmd_alloc(q->id_count * sizeof *archived);
    bool *found = cmd_alloc(q->id_count * sizeof *found), missing = false;
    char(*made)[37] = cmd_alloc(q->id_count * sizeof *made); /* event_id has no room for long ids of CloudEvents */
    for (size_t i = 0; i < q->id_count; i++) {
        ids[i] = cmd_text(q->ids[i]);
        if (q->source && ids[i].len > FMT_EVENT_ID_MAX && esdb_cloudevent_id(source_of(q), ids[i], made[i], NULL) == 0)
            ids[i] = cmd_text(made[i]);
    }
    uint64_t begin = 0;
    int rc = esdb_end_position(db, &begin, err);
    if (rc == 0)
        rc = erase_logged(db, q, ids, NULL, found, err);
    for (int i = 0; rc == 0 && i < 2 && places[i]; i++) {
        int failed = erase_archived(places[i], q, ids, archived);
        *status = failed ? failed : *status;
    }
    if (rc == 0)
        rc = erase_logged(db, q, ids, archived, found, err);
    for (size_t i = 0; rc == 0 && *status == 0 && i < q->id_count; i++)
        if (!found[i] && archived[i] == 0) {
            missing = true;
            cmd_message("%s: no such event", q->ids[i]);
        }
    if (rc == 0)
        check_snapshots(db, begin);
    *status = missing ? 4 : *status;
    free(ids);
    free(made);
    free(archived);
    free(found);
    return rc;
}
