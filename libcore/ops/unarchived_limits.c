#include "libcore/ops/unarchived_limits.h"

#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/retention/policy.h"
#include "libcore/retention/size_limit.h"

struct search {
    struct es_policies limits;
    struct esdb_size_limit *size_limits;
    size_t size_limit_count;
    struct es_archive_policies archive_policies;
    struct es_unarchived_limits found;
};

static bool has_limit(const struct search *s, struct esdb_text stream) {
    for (size_t i = 0; i < s->size_limit_count; i++)
        if (es_size_limit_matches(&s->size_limits[i], stream))
            return true;
    return es_policy_of(&s->limits, stream) != NULL;
}

static int note_stream(void *context, const struct es_archive_gap *archived, struct esdb_error *err) {
    struct search *s = context;
    const struct esdb_text stream = ES_ARCHIVE_STREAM(&archived->versions);
    (void)err;
    if (es_archive_policy_of(&s->archive_policies, stream) || !has_limit(s, stream))
        return 0;
    if (!s->found.stream_id[0])
        snprintf(s->found.stream_id, sizeof s->found.stream_id, "%.*s", (int)stream.len, stream.at);
    s->found.has_more = !fmt_text_is(stream, s->found.stream_id);
    return s->found.has_more ? ESDB_END : 0;
}

static int search_archived(esdb *db, struct search *s, struct esdb_error *err) {
    const struct es_coverage nothing = {0};
    struct es_archive_rules rules;
    int rc = es_archive_rules_load(db, &rules, err);
    if (rc == 0)
        rc = es_archive_policies_load(db, &s->archive_policies, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&nothing, &rules, UINT64_MAX, note_stream, s, err);
    es_archive_policies_release(&s->archive_policies);
    es_archive_rules_release(&rules);
    return rc < 0 ? rc : 0;
}

int es_find_unarchived_limits(esdb *db, struct es_unarchived_limits *out, struct esdb_error *err) {
    struct search s = {0};
    int rc = es_policies_load(db, &s.limits, err);
    if (rc == 0)
        rc = esdb_size_limits(db, &s.size_limits, &s.size_limit_count, err);
    if (rc == 0 && s.limits.count + s.size_limit_count > 0)
        rc = search_archived(db, &s, err);
    if (rc == 0)
        *out = s.found;
    free(s.size_limits);
    es_policies_release(&s.limits);
    return rc;
}
