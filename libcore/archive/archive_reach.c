/* archive_reach.c: records which nodes reach a place outside the store.
 *
 * The same path may be one shared directory, or another one on each host, and nothing is opened because the log names it.
 * So a node that scavenges to a place records *samples*: archives that it finds there. It takes over the samples of
 * other nodes that it finds, too, and nodes with the same samples share a place. */
#include <stdio.h>
#include <stdlib.h>

#include "format/text/json_path.h"
#include "libcore/archive/archive_cluster.h"

bool es_reach_finds(const struct es_archive_reach *r, uint64_t sample) {
    for (size_t i = 0; i < r->sample_count; i++)
        if (r->samples[i] == sample)
            return true;
    return false;
}

static bool is_sample(const struct es_archive_notes *n, uint64_t hash) {
    for (size_t i = 0; es_archive_reach_at(n, i); i++)
        if (es_reach_finds(es_archive_reach_at(n, i), hash))
            return true;
    return false;
}

/* A new sample is the newest archive of a stream, which is the last to expire. */
static void take_samples(const struct es_archive_rules *rules, struct esdb_text keys, struct es_archive_reach *out) {
    struct es_archive_entry e;
    uint64_t fresh = 0, version = 0;
    while (es_key_list_next(&keys, &e)) {
        const uint64_t hash = fmt_checksum(e.key, strlen(e.key));
        if (!es_archive_is_in_use(rules, &e))
            continue;
        if (out->sample_count < ES_ARCHIVE_SAMPLES_MAX && is_sample(&rules->notes, hash))
            out->samples[out->sample_count++] = hash;
        if (e.to >= version) {
            fresh = hash;
            version = e.to;
        }
    }
    if (out->sample_count == 0 && fresh != 0)
        out->samples[out->sample_count++] = fresh;
}

static int examine(esdb_archive *a, const struct es_archive_rules *rules, struct es_archive_reach *out,
                   struct esdb_error *err) {
    struct es_coverage found = {0};
    struct es_buffer keys = {0};
    struct es_archive_entry first;
    int rc = es_key_list_of(a, &keys, err);
    if (rc == 0) {
        take_samples(rules, es_buffer_text(&keys), out);
        rc = es_key_list_of_store(a->db, &keys, err);
    }
    if (rc == 0)
        rc = es_coverage_add(&found, a->db, es_buffer_text(&keys), err);
    if (rc == 0)
        rc = es_coverage_find_missing(&found, rules, &first, err);
    out->complete = rc == 0;
    es_coverage_release(&found);
    es_buffer_release(&keys);
    return rc < 0 ? rc : 0;
}

static bool is_recorded(const struct es_archive_notes *n, const struct es_archive_reach *now) {
    const struct es_archive_reach *was = es_archive_reach_find(n, now->place, now->node);
    bool same = was && was->complete == now->complete && was->sample_count == now->sample_count;
    for (size_t i = 0; same && i < now->sample_count; i++)
        same = es_reach_finds(was, now->samples[i]);
    return same;
}

static int find_own_name(esdb *db, struct es_archive_reach *out, struct esdb_error *err) {
    char *status;
    int rc = esdb_cluster_ask(db, "status json", &status, err);
    if (rc < 0)
        return rc;
    const struct esdb_text name = fmt_json_get(fmt_text(status), "node");
    if (name.len >= 2 && name.at[0] == '"')
        fmt_json_decode(name, out->node, sizeof out->node - 1);
    free(status);
    return out->node[0] ? 0 : es_fail(err, ESDB_EUNAVAILABLE, "invalid answer from esdb-raftd");
}

int es_archive_note_reach(esdb_archive *a, struct esdb_error *err) {
    struct es_archive_reach now = {0};
    struct es_archive_rules rules;
    if (!a->db->settings.replicated || es_archive_is_in_store(a))
        return 0;
    char *place = es_archive_canonical(a->where);
    if (!place)
        return es_fail(err, -ENOMEM, "%s", a->where);
    now.place = fmt_checksum(place, strlen(place));
    free(place);
    int rc = es_archive_rules_load(a->db, &rules, err);
    const bool matters = rc == 0 && rules.notes.places.len > 0;
    if (matters)
        rc = find_own_name(a->db, &now, err);
    if (matters && rc == 0)
        rc = examine(a, &rules, &now, err);
    if (matters && rc == 0 && !is_recorded(&rules.notes, &now)) {
        rc = es_archive_append_reach(a->db, &now, err);
        es_census_request(a->db);
    }
    es_archive_rules_release(&rules);
    return rc;
}
