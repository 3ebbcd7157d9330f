/* policy.c: policies are stored in "$meta:$policy:PATTERN"; the newest event applies. */
#include "libcore/retention/policy.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/limits.h"
#include "format/system_streams.h"
#include "libcore/base/number.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/one_event.h"
#include "libcore/subscription/system_events.h"

#define TYPE "$stream-policy"
#define FOR_LOGS "for_logs" /* absent from policies of older versions, which always require a snapshot */

int esdb_policy_set(esdb *db, const struct esdb_policy *p, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    if (p->pattern.len == 0 || p->pattern.len > FMT_STREAM_ID_MAX)
        return es_fail(err, ESDB_EINVALID, "a pattern must have 1 to %u bytes", FMT_STREAM_ID_MAX);
    const struct fmt_system_stream *row = fmt_system_stream_of(p->pattern);
    if (!es_is_data_stream(p->pattern) && !(row && fmt_is_kept_by_policy(row)))
        return es_fail(err, ESDB_EUSAGE, "%.*s: is a system stream", (int)p->pattern.len, p->pattern.at);
    es_put_object(&data, NULL);
    es_put_number(&data, "max_age_us", p->max_age_us);
    es_put_number(&data, "max_count", p->max_count);
    es_put_number(&data, FOR_LOGS, 1);
    return es_append_record(db, fmt_name_join(name, FMT_POLICY_PREFIX, p->pattern), FMT_TEXT(TYPE), &data,
                            ESDB_USE_RESERVE, err);
}

/* ---- reading ---- */

/* Reads the limits of the newest policy in that stream; they stay 0 if there is none. */
static int read_limits(esdb *db, struct esdb_text stream, struct esdb_policy *p, uint64_t *for_logs,
                       struct esdb_error *err) {
    struct esdb_query q;
    esdb_cursor *c;
    struct esdb_event e;
    esdb_query_init(&q);
    q.types = &FMT_TEXT(TYPE);
    q.type_count = 1;
    int rc = es_newest_event(db, stream, &q, &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    struct esdb_text data = e.binary ? (struct esdb_text){NULL, 0} : e.data;
    (void)es_json_number(data, "max_age_us", &p->max_age_us);
    (void)es_json_number(data, "max_count", &p->max_count);
    (void)es_json_number(data, FOR_LOGS, for_logs);
    esdb_cursor_close(c);
    return 0;
}

int es_policy_read(esdb *db, struct esdb_text pattern, struct esdb_policy *out, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    uint64_t for_logs;
    *out = (struct esdb_policy){.pattern = pattern};
    return read_limits(db, fmt_name_join(room, FMT_POLICY_PREFIX, pattern), out, &for_logs, err);
}

/* The patterns follow the array in one allocation. `for_logs` may be NULL. */
static int read_all(esdb *db, struct esdb_policy **out, size_t *count, struct es_buffer *for_logs,
                    struct esdb_error *err) {
    struct esdb_text *streams;
    size_t stream_count, n = 0;
    int rc = es_stream_names(db, FMT_TEXT(FMT_POLICY_PREFIX), &streams, &stream_count, err);
    if (rc < 0)
        return es_fail(err, rc, "policies");
    size_t size = stream_count * sizeof **out + 1;
    for (size_t i = 0; i < stream_count; i++)
        size += streams[i].len;
    struct esdb_policy *all = malloc(size);
    char *text = all ? (char *)(all + stream_count) : NULL;
    rc = all ? 0 : -ENOMEM;
    for (size_t i = 0; rc == 0 && i < stream_count; i++) {
        struct esdb_policy p = {.pattern = fmt_name_after(streams[i], FMT_POLICY_PREFIX)};
        uint64_t flag = 0;
        rc = p.pattern.len > 0 ? read_limits(db, streams[i], &p, &flag, err) : 0;
        if (!p.max_age_us && !p.max_count)
            continue;
        p.pattern.at = memcpy(text, p.pattern.at, p.pattern.len);
        text += p.pattern.len;
        all[n++] = p;
        if (for_logs)
            rc = es_buffer_add(for_logs, &(unsigned char){flag != 0}, 1);
    }
    free(streams);
    if (rc < 0) {
        free(all);
        return es_fail(err, rc, "policies");
    }
    *out = all;
    *count = n;
    return 0;
}

int esdb_policies(esdb *db, struct esdb_policy **out, size_t *count, struct esdb_error *err) {
    return read_all(db, out, count, NULL, err);
}

int es_policies_load(esdb *db, struct es_policies *out, struct esdb_error *err) {
    *out = (struct es_policies){0};
    int rc = read_all(db, &out->all, &out->count, &out->for_logs, err);
    if (rc == 0 && es_pattern_list_init(&out->patterns, out->all, out->count, sizeof *out->all) < 0)
        rc = es_fail(err, -ENOMEM, "policies");
    if (rc < 0)
        es_policies_release(out);
    return rc;
}

void es_policies_release(struct es_policies *p) {
    es_pattern_list_release(&p->patterns);
    es_buffer_release(&p->for_logs);
    free(p->all);
    *p = (struct es_policies){0};
}

/* ---- applying ---- */

const struct esdb_policy *es_policy_of(const struct es_policies *p, struct esdb_text stream) {
    return es_pattern_list_find(&p->patterns, stream);
}

static int note_version(void *version, const struct esdb_event *e) {
    *(uint64_t *)version = e->version;
    return 0;
}

int es_count_cut(esdb *db, const struct esdb_stream_info *s, uint64_t keep, uint64_t *before, struct esdb_error *err) {
    const uint64_t next = s->last_version + 1;
    const bool has_erased = s->count < next - s->first_version;
    /* The count includes the versions that a salvage has lost, since no record lists them. */
    const bool may_have_lost = db->settings.features_optional & ES_OPTION_SALVAGED && !fmt_is_system(s->stream_id);
    *before = 0;
    if (keep > s->count)
        return 0;
    if (keep == 0 || !(has_erased || may_have_lost)) {
        *before = next - keep;
        return 0;
    }
    /* Only a cursor knows all that is hidden, because the copies of a link vanish with their sources. */
    struct esdb_query q = es_stream_query(&s->stream_id, ESDB_WITH_SYSTEM | ESDB_REVERSE);
    q.to_version = s->last_version;
    q.limit = keep;
    return es_each_event(db, &q, note_version, before, err);
}

int es_age_cut(esdb *db, const struct esdb_policy *p, struct esdb_text stream, uint64_t now_us,
               struct es_time_cache *times, uint64_t *before, struct esdb_error *err) {
    uint64_t position;
    int64_t too_old = -1;
    int rc = 0;
    if (p->max_age_us && p->max_age_us < now_us) {
        rc = es_time_cache_find(times, db, now_us - p->max_age_us, &position, err);
        if (rc == 0)
            rc = es_stream_version_before(db, stream, position, &too_old, err);
    }
    *before = (uint64_t)(too_old + 1);
    return rc;
}

int es_policy_cut(esdb *db, const struct esdb_policy *p, const struct esdb_stream_info *s, uint64_t now_us,
                  struct es_time_cache *times, uint64_t *before, struct esdb_error *err) {
    const uint64_t next = s->last_version + 1;
    uint64_t by_age, by_count = 0;
    int rc = es_age_cut(db, p, s->stream_id, now_us, times, &by_age, err);
    if (rc == 0 && p->max_count)
        rc = es_count_cut(db, s, p->max_count, &by_count, err);
    *before = rc == 0 ? MAX(by_age, by_count) : 0;
    if (*before > next)
        *before = next;
    return rc;
}
