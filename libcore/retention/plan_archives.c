#include "libcore/retention/plan_archives.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/tombstone_record.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_inherited.h"
#include "libcore/archive/archive_plan.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/base/warning.h"
#include "libcore/files/known_place.h"
#include "libcore/index/unique_versions.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/query/removals.h"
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

static int load_policies(esdb *db, esdb_plan *p, struct esdb_error *err) {
    es_archive_policies_release(&p->archive_policies);
    p->lacks_location = false;
    if (p->archiving.where && !p->archiving.is_default)
        return 0;
    free(p->own_folder);
    p->own_folder = es_archive_own_place(db);
    return p->own_folder ? es_archive_policies_load(db, &p->archive_policies, err) : es_fail(err, -ENOMEM, "a plan");
}

/* Returns the policy that stands for the location of a stream. NULL: the caller's location applies, if there is one. */
static const struct es_archive_policy *policy_for(const esdb_plan *p, struct esdb_text stream) {
    const struct es_archive_policy *policy = es_archive_policy_of(&p->archive_policies, stream);
    return policy ? es_archive_policy_at(&p->archive_policies, policy->directory) : NULL;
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

/* ---- streams that seem to lack a policy ---- */

static int stop_at_removal(void *removal, const struct esdb_event *e) {
    return es_removal_read(e, removal) ? ESDB_END : 0;
}

static bool was_last_removal_archived(esdb *db, struct esdb_text stream) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, stream);
    const struct esdb_query q = es_stream_query(&meta, ESDB_WITH_SYSTEM | ESDB_REVERSE);
    struct es_removal last = {0};
    return meta.at && es_each_event(db, &q, stop_at_removal, &last, NULL) >= 0 && last.archived;
}

static void warn_of_unarchived(esdb *db, const esdb_plan *p) {
    const struct esdb_cut *first = NULL;
    bool has_others = false;
    if (p->archiving.where)
        return;
    for (ES_EACH(esdb_cut, cut, p->cuts)) {
        if (has_others || !goes_to(p, cut, NULL) || !was_last_removal_archived(db, cut->stream_id))
            continue;
        has_others = first != NULL;
        if (!first)
            first = cut;
    }
    if (first)
        es_warn(ES_WARN_REMOVED_EVENTS,
                "%.*s%s: this scavenge removes events without an archive, although the last one archived them; to have "
                "every scavenge archive them, use esdb-stream set --archive[=DIRECTORY]",
                (int)first->stream_id.len, first->stream_id.at, has_others ? " and other streams" : "");
}

/* ---- archiving ---- */

static void refuse(esdb_plan *p, struct esdb_text stream, const struct esdb_error *cause, struct esdb_error *refusal) {
    const struct esdb_text pattern = es_archive_policy_of(&p->archive_policies, stream)->pattern;
    struct esdb_error why = {0};
    es_fail(&why, ESDB_EINCOMPLETE, "%.*s: events are kept, because they cannot be archived: %s", (int)pattern.len,
            pattern.at, cause->text);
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
    if (es_is_full(rc) && !es_archive_is_in_store(a) && !es_archive_is_noted(a) &&
        es_make_room(a->db, ES_ALL_INDEXES, NULL, NULL) > 0)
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

static int open_location(esdb *db, esdb_plan *p, const struct es_archive_policy *policy, esdb_archive **out,
                         struct esdb_error *err) {
    const int rc = es_archive_open_directory(db, policy->directory, ESDB_APPEND, &p->opened, out, err);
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
    int rc = load_policies(db, p, err);
    if (rc == 0)
        rc = check_versions(db, p, err);
    if (rc == 0)
        rc = archive_cuts(db, p, NULL, p->archive, refusal, err);
    if (rc != 0)
        return rc;
    for (ES_EACH(es_archive_policy, policy, p->archive_policies.in_force))
        archive_by_policy(db, p, policy, refusal);
    remember_disks(db, p);
    warn_of_unarchived(db, p);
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

int es_plan_preview_archives(esdb *db, esdb_plan *p, struct esdb_error *err) {
    struct esdb_error refusal = {0};
    int rc = load_policies(db, p, err);
    if (rc == 0 && p->archiving.where && first_cut_for(p, NULL))
        rc = preview_location(db, p->archiving.where, err);
    if (rc != 0)
        return rc;
    for (ES_EACH(es_archive_policy, policy, p->archive_policies.in_force)) {
        const struct esdb_cut *first = first_cut_for(p, policy);
        struct esdb_error why = {0};
        if (!first)
            continue;
        if ((policy->directory && es_archive_check_directory(db, policy->directory, &why) < 0) ||
            es_archive_check_inherited(db, es_plan_location_of(p, first->stream_id), &why) < 0 ||
            preview_location(db, es_plan_location_of(p, first->stream_id), &why) < 0)
            refuse(p, first->stream_id, &why, &refusal);
    }
    warn_of_unarchived(db, p);
    return es_pass_on(err, refusal.code, &refusal);
}
