/* Retention policies limit the number and age of a stream's events. They are stored in "$meta:$policy:PATTERN"; the
 * newest event applies. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/limits.h"
#include "format/system_streams.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/index/stream_names.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/retention.h"
#include "libcore/snapshot/snapshot.h"
#include "libcore/store/store.h"
#include "libcore/subscription/subscription.h"

#define PREFIX_LEN (sizeof FMT_POLICY_PREFIX - 1)
#define TYPE "$stream-policy"
#define FOR_LOGS "for_logs" /* absent from policies of older versions, which always require a snapshot */

int esdb_policy_set(esdb *db, const struct esdb_policy *p, struct esdb_error *err) {
    char name[FMT_STREAM_NAME_MAX], data[128];
    if (p->pattern.len == 0 || p->pattern.len > FMT_STREAM_ID_MAX)
        return es_fail(err, ESDB_EINVALID, "a pattern must have 1 to %u bytes", FMT_STREAM_ID_MAX);
    const struct fmt_system_stream *row = fmt_system_stream_of(p->pattern);
    if (fmt_is_system(p->pattern) && !(row && fmt_is_kept_by_policy(row)))
        return es_fail(err, ESDB_EUSAGE, "%.*s: is a system stream", (int)p->pattern.len, p->pattern.at);
    memcpy(name, FMT_POLICY_PREFIX, PREFIX_LEN);
    memcpy(name + PREFIX_LEN, p->pattern.at, p->pattern.len);
    int len = snprintf(data, sizeof data, "{\"max_age_us\":%llu,\"max_count\":%llu,\"" FOR_LOGS "\":1}",
                       (unsigned long long)p->max_age_us, (unsigned long long)p->max_count);
    struct esdb_new_event e = {.stream_id = {name, PREFIX_LEN + p->pattern.len},
                               .event_type = {TYPE, sizeof TYPE - 1},
                               .data = {data, (size_t)len},
                               .system = true};
    return es_append_one(db, &e, ESDB_USE_RESERVE, err);
}

/* ---- reading ---- */

/* Reads the newest policy of that stream, if it sets a limit. */
static int read_one(esdb *db, struct esdb_text stream, struct es_buffer *list, struct es_buffer *names,
                    struct es_buffer *for_logs, struct esdb_error *err) {
    struct esdb_query q;
    esdb_cursor *c;
    struct esdb_event e;
    struct esdb_text type = {TYPE, sizeof TYPE - 1};
    esdb_query_init(&q);
    q.types = &type;
    q.type_count = 1;
    int rc = es_newest_event(db, stream, &q, &c, &e, err);
    if (rc != 0)
        return rc == ESDB_END ? 0 : rc;
    struct esdb_policy p = {.pattern = {NULL, stream.len - PREFIX_LEN}};
    struct esdb_text data = e.binary ? (struct esdb_text){NULL, 0} : e.data;
    uint64_t flag;
    (void)es_json_number(data, "max_age_us", &p.max_age_us);
    (void)es_json_number(data, "max_count", &p.max_count);
    (void)es_json_number(data, FOR_LOGS, &flag);
    esdb_cursor_close(c);
    if (p.max_age_us || p.max_count) {
        rc = es_buffer_add(list, &p, sizeof p);
        if (rc == 0)
            rc = es_buffer_add(names, stream.at + PREFIX_LEN, p.pattern.len);
        if (rc == 0 && for_logs)
            rc = es_buffer_add(for_logs, &(unsigned char){flag != 0}, 1);
    }
    return rc;
}

static int read_all(esdb *db, struct es_buffer *list, struct es_buffer *names, struct es_buffer *for_logs,
                    struct esdb_error *err) {
    struct esdb_text *streams;
    size_t count;
    int rc = es_stream_names(db, (struct esdb_text){FMT_POLICY_PREFIX, PREFIX_LEN}, &streams, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++)
        if (streams[i].len > PREFIX_LEN)
            rc = read_one(db, streams[i], list, names, for_logs, err);
    free(streams);
    return rc;
}

int esdb_policies(esdb *db, struct esdb_policy **out, size_t *count, struct esdb_error *err) {
    return es_policies(db, out, count, NULL, err);
}

int es_policies(esdb *db, struct esdb_policy **out, size_t *count, struct es_buffer *for_logs, struct esdb_error *err) {
    struct es_buffer list = {0}, names = {0};
    int rc = read_all(db, &list, &names, for_logs, err);
    size_t n = list.len / sizeof **out;
    struct esdb_policy *all = rc == 0 ? malloc(list.len + names.len + 1) : NULL;
    if (rc == 0 && !all)
        rc = -ENOMEM;
    if (rc == 0) {
        char *text = (char *)(all + n);
        if (n > 0) {
            memcpy(all, list.at, list.len);
            memcpy(text, names.at, names.len);
        }
        for (size_t i = 0; i < n; text += all[i++].pattern.len)
            all[i].pattern.at = text;
        *out = all;
        *count = n;
    }
    es_buffer_release(&list);
    es_buffer_release(&names);
    return rc < 0 ? es_fail(err, rc, "policies") : 0;
}

/* Returns how specific a matching pattern is: the exact name ranks first, then the most characters that are not
 * wildcards. */
static size_t weight(struct esdb_text pattern, struct esdb_text stream) {
    size_t n = 1;
    if (fmt_text_equal(pattern, stream))
        return SIZE_MAX;
    for (size_t i = 0; i < pattern.len; i++)
        n += pattern.at[i] != '*' && pattern.at[i] != '?';
    return n;
}

/* Patterns such as "*" do not apply to system streams. */
const struct esdb_policy *es_policy_of(const struct esdb_policy *list, size_t count, struct esdb_text stream) {
    const struct esdb_policy *best = NULL;
    size_t most = 0;
    for (size_t i = 0; i < count; i++)
        if (fmt_is_system(list[i].pattern) == fmt_is_system(stream) && esdb_pattern_match(list[i].pattern, stream) &&
            weight(list[i].pattern, stream) > most) {
            best = &list[i];
            most = weight(list[i].pattern, stream);
        }
    return best;
}
