#include "libcore/retention/plan_archives.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_plan.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/unique_versions.h"
#include "libcore/os/calls.h"
#include "libcore/retention/index_space.h"
#include "libcore/retention/retention.h"

/* ---- which location applies ---- */

void esdb_plan_set_archive(esdb_plan *p, esdb_archive *a) {
    p->archive = a;
    p->archiving = (struct es_archiving){.where = a ? a->where : NULL};
}

void es_plan_set_archiving(esdb_plan *p, const struct es_archiving *how) {
    p->archiving = *how;
}

int es_plan_load_locations(esdb *db, esdb_plan *p, struct esdb_error *err) {
    es_archive_policies_release(&p->archive_policies);
    es_last_locations_release(&p->last_locations);
    p->lacks_location = false;
    if (p->archiving.where && !p->archiving.is_default)
        return 0;
    free(p->own_folder);
    p->own_folder = es_archive_own_place(db);
    const int rc =
        p->own_folder ? es_archive_policies_load(db, &p->archive_policies, err) : es_fail(err, -ENOMEM, "a plan");
    if (rc != 0 || (p->archiving.where && !p->archiving.is_last_resort))
        return rc;
    return es_last_locations_find(db, &p->cuts, &p->archive_policies, &p->last_locations, err);
}

/* Returns the policy that stands for the location of a stream. NULL: the caller's location applies, if there is one. */
static const struct es_archive_policy *policy_for(const esdb_plan *p, struct esdb_text stream) {
    const struct es_archive_policy *policy = es_archive_policy_of(&p->archive_policies, stream);
    return policy ? es_archive_policy_at(&p->archive_policies, policy->directory)
                  : es_last_location_of(&p->last_locations, stream);
}

const char *es_plan_location_of(const esdb_plan *p, struct esdb_text stream) {
    const struct es_archive_policy *policy = policy_for(p, stream);
    if (!policy)
        return !fmt_is_system(stream) || fmt_is_link_stream(stream) ? p->archiving.where : NULL;
    return policy->directory ? policy->directory : p->own_folder;
}

bool es_plan_archives_in_store(const esdb_plan *p, struct esdb_text stream) {
    const struct es_archive_policy *policy = policy_for(p, stream);
    return policy ? !policy->directory : p->archive && es_archive_is_in_store(p->archive);
}

bool es_plan_lacks_location(const esdb_plan *p) {
    return p->lacks_location;
}

static bool goes_to(const esdb_plan *p, const struct esdb_cut *cut, const struct es_archive_policy *policy) {
    return cut->before > cut->from && policy_for(p, cut->stream_id) == policy;
}

static const struct esdb_cut *first_cut_for(const esdb_plan *p, const struct es_archive_policy *policy) {
    for (ES_EACH(esdb_cut, cut, p->cuts))
        if (goes_to(p, cut, policy))
            return cut;
    return NULL;
}

/* ---- archiving ---- */

static void refuse(esdb_plan *p, struct esdb_text stream, const struct esdb_error *cause, struct esdb_error *refusal) {
    const struct es_archive_policy *policy = es_archive_policy_of(&p->archive_policies, stream);
    struct esdb_error why = {0};
    if (policy)
        es_fail(&why, ESDB_EINCOMPLETE, "%.*s: events are kept, because they cannot be archived: %s",
                (int)policy->pattern.len, policy->pattern.at, cause->text);
    else
        es_fail(&why, ESDB_EINCOMPLETE,
                "%.*s: events are kept, because they cannot be archived as the last scavenge did: %s. Add "
                "--archive=WHERE, or end the archiving with esdb-stream set --no-archive PATTERN",
                (int)stream.len, stream.at, cause->text);
    snprintf(why.stream_id, sizeof why.stream_id, "%.*s", (int)stream.len, stream.at);
    p->lacks_location = true;
    if (refusal->code == 0)
        *refusal = why;
    else
        es_notice("%s", why.text);
}

/* The first archive in a location is preceded by a record of that location, for which the store's disk may have no room. */
static int archive_even_if_full(esdb_archive *a, struct esdb_cut *cuts, size_t count, struct esdb_error *refusal,
                                struct esdb_error *err) {
    struct esdb_error why = {0};
    const int rc = es_archive_plan(a, cuts, count, refusal, &why);
    if (es_is_full(rc) && !es_archive_is_in_store(a) && !es_archive_is_noted(a) && es_delete_all_indexes(a->db))
        return es_archive_plan(a, cuts, count, refusal, err);
    return es_pass_on(err, rc, &why);
}

/* Archives the cuts for which policy_for() returns `policy`. With no location `a`, they are only checked. */
static int archive_cuts(esdb *db, esdb_plan *p, const struct es_archive_policy *policy, esdb_archive *a,
                        struct esdb_error *refusal, struct esdb_error *err) {
    struct esdb_cut *chosen = malloc(p->cuts.len + sizeof *chosen);
    size_t count = 0, next = 0;
    if (!chosen)
        return es_fail(err, -ENOMEM, "a plan");
    for (ES_EACH(esdb_cut, cut, p->cuts))
        if (goes_to(p, cut, policy))
            chosen[count++] = *cut;
    int rc = es_archive_refuse_left_over(db, a, chosen, count, refusal, err);
    if (rc == 0 && a)
        rc = archive_even_if_full(a, chosen, count, refusal, err);
    for (ES_EACH(esdb_cut, cut, p->cuts))
        if (goes_to(p, cut, policy))
            *cut = chosen[next++];
    assert(next == count);
    free(chosen);
    return rc;
}

/* The location of a last archive has no pattern. */
static int check_if_last_location(esdb *db, const struct es_archive_policy *policy, struct esdb_error *err) {
    return policy->pattern.at ? 0 : es_last_location_check(db, policy->directory, err);
}

static int open_location(esdb *db, esdb_plan *p, const struct es_archive_policy *policy, esdb_archive **out,
                         struct esdb_error *err) {
    int rc = check_if_last_location(db, policy, err);
    if (rc == 0)
        rc = es_archive_open_directory(db, policy->directory, ESDB_APPEND, &p->opened, out, err);
    if (rc != 0 || *out != p->opened) /* a handle of the caller keeps its settings */
        return rc;
    esdb_archive_on_save(*out, p->archiving.saved, p->archiving.context);
    return esdb_archive_set_codec(*out, &p->archiving.codec, err);
}

/* A location that fails does not keep the streams of the others from being cut. */
static void archive_by_policy(esdb *db, esdb_plan *p, const struct es_archive_policy *policy,
                              struct esdb_error *refusal) {
    const struct esdb_cut *first = first_cut_for(p, policy);
    struct esdb_error of_stream = {0}, of_location = {0};
    esdb_archive *a;
    if (!first)
        return;
    int rc = open_location(db, p, policy, &a, &of_location);
    if (rc == 0)
        rc = archive_cuts(db, p, policy, a, &of_stream, &of_location);
    if (of_stream.code != 0)
        refuse(p, fmt_text(of_stream.stream_id), &of_stream, refusal);
    if (rc == 0)
        return;
    refuse(p, first->stream_id, &of_location, refusal);
    for (ES_EACH(esdb_cut, cut, p->cuts))
        if (goes_to(p, cut, policy))
            cut->before = cut->from;
}

/* On a cluster, another node may do all the archiving for months. */
static void remember_disks(const esdb *db, const esdb_plan *p) {
    if (p->archive && !p->archive->command && p->archive->dir >= 0)
        es_known_place_remember_disk(db, p->archive->where);
    for (ES_EACH(es_archive_policy, policy, p->archive_policies.in_force))
        if (policy->directory && es_archive_check_directory(db, policy->directory, NULL) == 0)
            es_known_place_remember_disk(db, policy->directory);
}

/* An archive needs every version to be unique. Without one, it only matters on which side of the cut an event falls. */
static int check_versions(esdb *db, const esdb_plan *p, struct esdb_error *err) {
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        if (cut->before <= cut->from)
            continue;
        const uint64_t from = es_plan_location_of(p, cut->stream_id) ? cut->from : cut->before - 1;
        const int rc = es_versions_check_unique(db, cut->stream_id, from, cut->before, err);
        if (rc < 0)
            return rc;
    }
    return 0;
}

int es_plan_write_archives(esdb *db, esdb_plan *p, struct esdb_error *refusal, struct esdb_error *err) {
    assert(!p->archive == !p->archiving.where);
    int rc = es_plan_load_locations(db, p, err);
    if (rc == 0)
        rc = check_versions(db, p, err);
    if (rc == 0)
        rc = archive_cuts(db, p, NULL, p->archive, refusal, err);
    if (rc != 0)
        return rc;
    for (ES_EACH(es_archive_policy, policy, p->archive_policies.in_force))
        archive_by_policy(db, p, policy, refusal);
    for (ES_EACH(es_archive_policy, last, p->last_locations.locations))
        archive_by_policy(db, p, last, refusal);
    remember_disks(db, p);
    if (db->settings.replicated && p->unconfirmed.code == 0) /* a node with nothing to archive reports on them too */
        (void)es_archive_open_directories(db, ESDB_READ, &p->opened, NULL);
    return 0;
}

/* Without a record of the locations that this node reaches, the cluster errs on the side of caution. */
void es_plan_leave_archives(esdb_plan *p, bool was_applied) {
    if (was_applied && p->archive)
        (void)es_archive_note_reach(p->archive, NULL);
    for (esdb_archive *a = p->opened; was_applied && a; a = a->companion)
        (void)es_archive_note_reach(a, NULL);
    esdb_archive_close(p->opened);
    p->opened = NULL;
}

/* Makes the check with which es_archive_plan() begins. A dry run starts no command. */
static int preview_location(esdb *db, const char *where, struct esdb_error *err) {
    esdb_archive *a;
    if (fmt_begins(where, "exec:"))
        return 0;
    if (esdb_archive_open(db, where, ESDB_READ, &a, NULL) != 0)
        return es_known_place_check_mounted(db, where, "its archives", err);
    const int rc = es_archive_check_vanished(a, err);
    esdb_archive_close(a);
    return rc;
}

static void preview_policy(esdb *db, esdb_plan *p, const struct es_archive_policy *policy, struct esdb_error *refusal) {
    const struct esdb_cut *first = first_cut_for(p, policy);
    struct esdb_error why = {0};
    if (!first)
        return;
    if (check_if_last_location(db, policy, &why) < 0 ||
        (policy->directory && es_archive_check_directory(db, policy->directory, &why) < 0) ||
        es_archive_check_inherited(db, es_plan_location_of(p, first->stream_id), &why) < 0 ||
        preview_location(db, es_plan_location_of(p, first->stream_id), &why) < 0)
        refuse(p, first->stream_id, &why, refusal);
}

int es_plan_preview_archives(esdb *db, esdb_plan *p, struct esdb_error *err) {
    struct esdb_error refusal = {0};
    int rc = es_plan_load_locations(db, p, err);
    if (rc == 0 && p->archiving.where && first_cut_for(p, NULL))
        rc = preview_location(db, p->archiving.where, err);
    if (rc != 0)
        return rc;
    for (ES_EACH(es_archive_policy, policy, p->archive_policies.in_force))
        preview_policy(db, p, policy, &refusal);
    for (ES_EACH(es_archive_policy, last, p->last_locations.locations))
        preview_policy(db, p, last, &refusal);
    return es_pass_on(err, refusal.code, &refusal);
}
