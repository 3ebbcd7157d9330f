/* policy.c: policies are stored in "$meta:$policy:PATTERN"; the newest event applies. */
#include "libcore/retention/policy.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "format/limits.h"
#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/append/second_look.h"
#include "libcore/base/number.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/segment_view.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/size_limit.h"
#include "libcore/subscription/system_events.h"

#define TYPE "$stream-policy"
#define FOR_LOGS "for_logs" /* absent from policies of older versions, which always require a snapshot */
#define LOGS_TYPE "$log-policy"
#define LOGS "logs"

/* ---- writing ---- */

static int check_length(struct esdb_text pattern, struct esdb_error *err) {
    if (pattern.len == 0 || pattern.len > FMT_STREAM_ID_MAX)
        return es_fail(err, ESDB_EINVALID, "a pattern must have 1 to %u bytes", FMT_STREAM_ID_MAX);
    return 0;
}

int es_refuse_zero_under(struct esdb_text other, struct esdb_text pattern, const char *kind, const char *remedy,
                         struct esdb_error *err) {
    if (fmt_text_equal(other, pattern) || fmt_is_system(other) != fmt_is_system(pattern) ||
        !esdb_pattern_match(other, pattern))
        return 0;
    return es_fail(err, ESDB_EUSAGE,
                   "%.*s: a limit of 0 would not exempt it from the %s of %.*s. To keep its events, %s; to drop its "
                   "own limits, use esdb-stream set --remove",
                   (int)pattern.len, pattern.at, kind, (int)other.len, other.at, remedy);
}

int es_policy_check(esdb *db, const struct esdb_policy *p, struct esdb_error *err) {
    struct esdb_policy *others = NULL;
    size_t count = 0;
    int rc = check_length(p->pattern, err);
    if (rc != 0)
        return rc;
    const struct fmt_system_stream *row = fmt_system_stream_of(p->pattern);
    if (!es_is_data_stream(p->pattern) && !(row && fmt_is_kept_by_policy(row)))
        return es_fail(err, ESDB_EUSAGE, "%.*s: is a system stream", (int)p->pattern.len, p->pattern.at);
    if (!p->max_age_us && !p->max_count)
        rc = esdb_policies(db, &others, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = es_refuse_zero_under(others[i].pattern, p->pattern, "policy",
                                  "give it a limit that it never reaches, such as --max-age 36500d", err);
    free(others);
    return rc;
}

static int record_policy(esdb *db, const struct esdb_policy *p, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_number(&data, "max_age_us", p->max_age_us);
    es_put_number(&data, "max_count", p->max_count);
    es_put_number(&data, FOR_LOGS, 1);
    return es_append_record(db, fmt_name_join(name, FMT_POLICY_PREFIX, p->pattern), FMT_TEXT(TYPE), &data,
                            ESDB_USE_RESERVE, err);
}

int esdb_policy_set(esdb *db, const struct esdb_policy *p, struct esdb_error *err) {
    const int rc = es_policy_check(db, p, err);
    return rc == 0 ? record_policy(db, p, err) : rc;
}

static int record_logs(esdb *db, struct esdb_text pattern, bool are_logs, struct esdb_error *err) {
    char name[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_bool(&data, LOGS, are_logs);
    return es_append_record(db, fmt_name_join(name, FMT_POLICY_PREFIX, pattern), FMT_TEXT(LOGS_TYPE), &data,
                            ESDB_USE_RESERVE, err);
}

int esdb_policy_declare_logs(esdb *db, struct esdb_text pattern, struct esdb_error *err) {
    const int rc = check_length(pattern, err);
    if (rc == 0 && !es_is_data_stream(pattern))
        return es_fail(err, ESDB_EUSAGE, "%.*s: is a system stream, which has no snapshots", (int)pattern.len,
                       pattern.at);
    return rc == 0 ? record_logs(db, pattern, true, err) : rc;
}

/* The declaration goes first, so that no scavenge applies it together with a broader policy. */
int esdb_policy_remove(esdb *db, struct esdb_text pattern, struct esdb_error *err) {
    struct esdb_policy old;
    uint64_t max_size = 0;
    bool is_declared = false;
    int rc = check_length(pattern, err);
    if (rc == 0)
        rc = es_confirm_before_look(db, err);
    if (rc == 0)
        rc = es_policy_read(db, pattern, &old, err);
    if (rc == 0)
        rc = es_size_limit_read(db, pattern, &max_size, err);
    if (rc == 0)
        rc = es_log_declaration_read(db, pattern, &is_declared, err);
    if (rc != 0)
        return rc;
    const bool has_policy = old.max_age_us || old.max_count;
    if (!has_policy && !max_size && !is_declared)
        return es_fail(err, ESDB_ENOTFOUND, "%.*s: has no limits of its own; esdb-stream set lists the patterns",
                       (int)pattern.len, pattern.at);
    if (is_declared)
        rc = record_logs(db, pattern, false, err);
    if (rc == 0 && max_size)
        rc = es_size_limit_record(db, &(struct esdb_size_limit){.pattern = pattern}, err);
    return rc == 0 && has_policy ? record_policy(db, &(struct esdb_policy){.pattern = pattern}, err) : rc;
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

int es_log_declaration_read(esdb *db, struct esdb_text pattern, bool *is_declared, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_query q;
    esdb_cursor *c;
    struct esdb_event e;
    esdb_query_init(&q);
    q.types = &FMT_TEXT(LOGS_TYPE);
    q.type_count = 1;
    *is_declared = false;
    const int rc = es_newest_event(db, fmt_name_join(room, FMT_POLICY_PREFIX, pattern), &q, &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    *is_declared = !e.binary && fmt_text_is(fmt_json_get(e.data, LOGS), "true");
    esdb_cursor_close(c);
    return 0;
}

int es_log_declarations_load(esdb *db, struct es_log_declarations *out, struct esdb_error *err) {
    size_t stream_count = 0;
    *out = (struct es_log_declarations){0};
    int rc = es_stream_names(db, FMT_TEXT(FMT_POLICY_PREFIX), &out->all, &stream_count, err);
    for (size_t i = 0; rc == 0 && i < stream_count; i++) {
        const struct esdb_text pattern = fmt_name_after(out->all[i], FMT_POLICY_PREFIX);
        bool is_declared = false;
        if (pattern.len > 0)
            rc = es_log_declaration_read(db, pattern, &is_declared, err);
        if (is_declared)
            out->all[out->count++] = pattern;
    }
    if (rc == 0)
        rc = es_pattern_list_init(&out->patterns, out->all, out->count, sizeof *out->all);
    return rc < 0 ? es_fail(err, rc, "policies") : 0;
}

void es_log_declarations_release(struct es_log_declarations *d) {
    es_pattern_list_release(&d->patterns);
    free(d->all);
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
