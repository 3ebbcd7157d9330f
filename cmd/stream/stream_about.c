/* stream_about.c: esdb-stream info, version and exists. */
#include "cmd/select/archive_option.h"
#include "cmd/stream/stream_actions.h"
#include "libcore/ops/stream_count.h"

static void put_time(struct cmd_out *out, const char *label, uint64_t epoch_us) {
    char text[CMD_TIME_ROOM];
    cmd_out_printf(out, "%-10s %.*s\n", label, (int)cmd_put_time(text, epoch_us), text);
}

static void put_info(struct cmd_out *out, const struct esdb_stream_info *s, bool json) {
    if (json) {
        struct es_buffer *b = cmd_record();
        es_put_text(b, "stream_id", s->stream_id);
        es_put_number(b, "count", s->count);
        es_put_number(b, "first_version", s->first_version);
        es_put_number(b, "last_version", s->last_version);
        es_put_number(b, "first_position", s->first_position);
        es_put_number(b, "last_position", s->last_position);
        es_put_number(b, "first_epoch_us", s->first_epoch_us);
        es_put_number(b, "last_epoch_us", s->last_epoch_us);
        cmd_print_record(b);
        return;
    }
    cmd_out_printf(out, "%-10s ", "stream");
    cmd_out_plain(out, s->stream_id);
    cmd_out_printf(out, "\n%-10s %llu\n%-10s %llu..%llu\n%-10s %llu..%llu\n", "events", (unsigned long long)s->count,
                   "versions", (unsigned long long)s->first_version, (unsigned long long)s->last_version, "positions",
                   (unsigned long long)s->first_position, (unsigned long long)s->last_position);
    put_time(out, "first", s->first_epoch_us);
    put_time(out, "last", s->last_epoch_us);
}

/* Checks whether later versions that existed at that time may have been removed since. */
static int check_removed(esdb *db, const char *stream, int64_t version, uint64_t end) {
    struct esdb_text name = fmt_text(stream);
    struct esdb_error err = {0};
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | ESDB_WITH_SYSTEM;
    q.streams = &name;
    q.stream_count = 1;
    q.as_of = end - 1;
    q.from_version = (uint64_t)(version + 1);
    esdb_archive *archives = NULL;
    int rc = esdb_past_is_whole(db, &q, &err);
    if (rc == 1 && cmd_archive_open_all(db, &archives, NULL) == 0)
        rc = esdb_past_is_whole_archived(db, archives, &q, &err);
    esdb_archive_close(archives);
    if (rc == 1 && es_is_accepted(ES_WARN_REMOVED_EVENTS))
        return 0;
    if (rc == 1)
        cmd_message("--at: %s", err.text);
    return rc == 1 ? ES_EXIT_INCOMPLETE : cmd_report(rc, &err);
}

/* Raises *version to that of the newest archived event up to the time. Returns an exit status. */
static int find_archived_version(esdb *db, const char *stream, uint64_t at_us, int64_t *version) {
    struct esdb_text name = fmt_text(stream);
    struct esdb_error err = {0};
    esdb_cursor *cursor = NULL;
    struct esdb_event e;
    struct esdb_query q;
    esdb_query_init(&q);
    q.flags = ESDB_LITERAL | ESDB_WITH_SYSTEM | ESDB_REVERSE;
    q.streams = &name;
    q.stream_count = 1;
    q.from_version = (uint64_t)(*version + 1);
    q.until_us = at_us;
    q.limit = 1;
    if (esdb_range_lacks(db, &q, ESDB_LACK_ARCHIVED, NULL) == 0)
        return 0;
    q.flags |= ESDB_WITH_ARCHIVES;
    int rc = esdb_cursor_resume(db, &q, NULL, 0, &cursor, &err);
    if (rc == 0 && (rc = esdb_cursor_next(cursor, &e, &err)) == 0) {
        *version = (int64_t)e.version;
        rc = esdb_cursor_next(cursor, &e, &err); /* its end reports a missing archive */
    }
    esdb_cursor_close(cursor);
    return cmd_report(rc == ESDB_END ? 0 : rc, &err);
}

static int put_version_at(esdb *db, const char *stream, uint64_t at_us) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_error err = {0};
    uint64_t end;
    int64_t version;
    int rc = esdb_position_at(db, at_us == UINT64_MAX ? at_us : at_us + 1, &end, &err);
    if (rc == 0)
        rc = esdb_stream_version_at(db, fmt_text(stream), end, &version, &err);
    if (rc != 0)
        return cmd_report(rc, &err);
    int status = find_archived_version(db, stream, at_us, &version);
    if (status == 0 && end > 0)
        status = check_removed(db, stream, version, end);
    if (status == 0)
        cmd_out_printf(out, "%lld\n", (long long)version);
    return status;
}

/* Handles each stream in turn. A missing one sets the exit status, but does not affect the others. */
int cmd_stream_about(esdb *db, const struct cmd_stream_request *r, char **streams, int count) {
    struct cmd_out *out = cmd_stdout();
    int status = 0;
    if (r->has_at)
        return put_version_at(db, streams[0], r->at_us);
    for (int i = 0; i < count; i++) {
        struct esdb_stream_info info;
        struct esdb_error err = {0};
        int rc = esdb_stream_info(db, fmt_text(streams[i]), &info, &err);
        if (rc == 0)
            rc = es_stream_recount(db, &info, &err);
        if (rc == ESDB_ENOTFOUND && r->action == EXISTS) {
            status = status ? status : ES_EXIT_NOT_FOUND;
        } else if (rc != 0) {
            int failed = cmd_report(rc, &err);
            status = status ? status : failed;
        } else if (r->action == INFO) {
            if (!r->json && i > 0)
                cmd_out_add(out, "\n", 1);
            put_info(out, &info, r->json);
        } else if (r->action == VERSION) {
            cmd_out_printf(out, "%llu\n", (unsigned long long)info.last_version);
        }
    }
    return status;
}
