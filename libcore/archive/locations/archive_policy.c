/* archive_policy.c: an archive policy is stored beside the limits of its pattern, in "$meta:$policy:PATTERN". It has an event type
 * of its own. */
#include "libcore/archive/locations/archive_policy.h"

#include <errno.h>
#include <stdlib.h>

#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/archive/locations/recorded_places.h"
#include "libcore/base/each.h"
#include "libcore/base/json_writer.h"
#include "libcore/files/handle.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/stream_names.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/system_events.h"

#define TYPE "$archive-policy"
#define ARCHIVE "archive"
#define INHERITED "inherited"

int es_archive_check_directory(const esdb *db, const char *directory, struct esdb_error *err) {
    struct stat st;
    if (directory[0] != '/')
        return es_fail(err, ESDB_EUSAGE, "'%s': an archive policy can name only the path of a directory", directory);
    int fd = es_open_directory(directory);
    if (fd == -ENOENT)
        return es_fail(err, ESDB_ENOTFOUND, "%s: no such archive directory; mount its disk, or create it", directory);
    if (fd < 0)
        return es_fail(err, fd, "%s", directory);
    const int rc = es_fstat(fd, &st);
    const enum es_fs fs = es_fs_of(fd);
    es_close(&fd);
    if (rc < 0)
        return es_fail(err, rc, "%s", directory);
    if (st.st_uid != db->uid && (fs == ES_FS_NETWORK || fs == ES_FS_FUSE))
        return es_fail(err, ESDB_EDENIED,
                       "%s: does not belong to the store's owner; give it to user %u with chown on the server, and if "
                       "the share squashes that user, export it with anonuid=%u",
                       directory, (unsigned)db->uid, (unsigned)db->uid);
    if (st.st_uid != db->uid)
        return es_fail(err, ESDB_EDENIED,
                       "%s: does not belong to the store's owner; mount its disk, or give it to user %u with chown",
                       directory, (unsigned)db->uid);
    return 0;
}

/* ---- writing ---- */

static int append(esdb *db, struct esdb_text pattern, bool archives, const char *directory, bool stays_inherited,
                  struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    if (pattern.len == 0 || pattern.len > FMT_STREAM_ID_MAX)
        return es_fail(err, ESDB_EINVALID, "a pattern must have 1 to %u bytes", FMT_STREAM_ID_MAX);
    if (!es_is_data_stream(pattern))
        return es_fail(err, ESDB_EUSAGE, "%.*s: is a system stream, which cannot be archived", (int)pattern.len,
                       pattern.at);
    es_put_object(&data, NULL);
    if (directory)
        es_put_string(&data, ARCHIVE, directory);
    else
        es_put_bool(&data, ARCHIVE, archives);
    if (stays_inherited)
        es_put_bool(&data, INHERITED, true);
    return es_append_record(db, fmt_name_join(name, FMT_POLICY_PREFIX, pattern), FMT_TEXT(TYPE), &data,
                            ESDB_USE_RESERVE, err);
}

int es_archive_policy_record(esdb *db, struct esdb_text pattern, const char *directory, bool stays_inherited,
                             struct esdb_error *err) {
    return append(db, pattern, true, directory, stays_inherited, err);
}

int es_archive_policy_withdraw(esdb *db, struct esdb_text pattern, struct esdb_error *err) {
    return append(db, pattern, false, NULL, false, err);
}

/* ---- reading ---- */

/* A record that cannot be understood stays in force, so that it keeps the events. Returns 0 or -ENOMEM. */
static int take_record(struct es_archive_policies *all, const struct esdb_event *e) {
    const struct esdb_text data = e->binary ? FMT_TEXT("{}") : e->data, value = fmt_json_get(data, ARCHIVE);
    struct es_archive_policy p = {.pattern = fmt_name_after(e->stream_id, FMT_POLICY_PREFIX),
                                  .position = e->position,
                                  .stays_inherited = fmt_text_is(fmt_json_get(data, INHERITED), "true")};
    if (es_pool_keep(&all->texts, &p.pattern) < 0)
        return -ENOMEM;
    if (fmt_text_is(value, "false"))
        return es_buffer_add(&all->withdrawn, &p, sizeof p);
    if (!fmt_text_is(value, "true")) {
        char *directory = es_pool_alloc(&all->texts, value.len + 1);
        if (!directory)
            return -ENOMEM;
        const size_t len = value.len > 0 && value.at[0] == '"' ? fmt_json_decode(value, directory, value.len) : 0;
        p.directory = len == strlen(directory) ? directory : "";
    }
    return es_buffer_add(&all->in_force, &p, sizeof p);
}

static int read_newest(esdb *db, struct esdb_text stream, struct es_archive_policies *all, struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *c;
    esdb_query_init(&q);
    q.types = &FMT_TEXT(TYPE);
    q.type_count = 1;
    int rc = es_newest_event(db, stream, &q, &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    rc = take_record(all, &e);
    esdb_cursor_close(c);
    return rc;
}

/* After a failure, *out has the policies that were read before it. */
static int load(esdb *db, const struct esdb_text *streams, size_t count, struct es_archive_policies *out,
                struct esdb_error *err) {
    const size_t size = sizeof(struct es_archive_policy);
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = read_newest(db, streams[i], out, err);
    const int listed = es_pattern_list_init(&out->patterns, out->in_force.at, out->in_force.len / size, size);
    return rc < 0 ? rc : listed;
}

int es_archive_policies_load(esdb *db, struct es_archive_policies *out, struct esdb_error *err) {
    struct esdb_text *streams = NULL;
    size_t count = 0;
    *out = (struct es_archive_policies){0};
    int rc = es_readable_stream_names(db, FMT_TEXT(FMT_POLICY_PREFIX), &streams, &count, err);
    if (rc == 0)
        rc = load(db, streams, count, out, err);
    free(streams);
    return rc < 0 ? es_fail(err, rc, "archive policies") : 0;
}

int es_archive_policies_load_one(esdb *db, struct esdb_text pattern, struct es_archive_policies *out,
                                 struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text stream = fmt_name_join(room, FMT_POLICY_PREFIX, pattern);
    *out = (struct es_archive_policies){0};
    const int rc = load(db, &stream, 1, out, err);
    return rc < 0 ? es_fail(err, rc, "archive policies") : 0;
}

void es_archive_policies_release(struct es_archive_policies *all) {
    es_pattern_list_release(&all->patterns);
    es_buffer_release(&all->in_force);
    es_buffer_release(&all->withdrawn);
    es_pool_release(&all->texts);
}

const struct es_archive_policy *es_archive_policy_of(const struct es_archive_policies *all, struct esdb_text stream) {
    return es_pattern_list_find(&all->patterns, stream);
}

const struct es_archive_policy *es_archive_policy_at(const struct es_archive_policies *all, const char *directory) {
    for (ES_EACH(es_archive_policy, p, all->in_force))
        if (directory && p->directory ? strcmp(directory, p->directory) == 0 : directory == p->directory)
            return p;
    return NULL;
}

bool es_archive_is_by_policy(esdb *db, const char *where) {
    struct es_archive_policies all;
    bool is_found = false;
    (void)es_archive_policies_load(db, &all, NULL);
    for (ES_EACH(es_archive_policy, p, all.in_force)) {
        if (!p->directory || es_archive_check_directory(db, p->directory, NULL) < 0)
            continue;
        char *place = es_archive_canonical(p->directory);
        is_found |= place && strcmp(place, where) == 0;
        free(place);
    }
    es_archive_policies_release(&all);
    return is_found;
}
