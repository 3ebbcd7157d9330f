/* archive_audit.c: see archive_audit.h.
 *
 * Other processes may archive and erase meanwhile. An archive is written before the log records it, and an erasure is
 * recorded before it changes a key. So the audit expects what was archived before it listed the places, and excuses what
 * was erased until afterwards. */
#include "libcore/archive/archive_audit.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_fork.h"
#include "libcore/archive/archive_index.h"
#include "libcore/archive/archive_set.h"
#include "libcore/archive/locations/archive_policy.h"
#include "libcore/base/each.h"
#include "libcore/files/known_place.h"
#include "libcore/os/calls.h"

/* What a quick audit reads at most, which takes a fraction of a second. */
#define QUICK_FILES 16u
#define QUICK_BYTES (4u << 20)

struct auditor {
    esdb *db;
    const struct es_audit_request *request;
    struct es_archive_audit *out;
    struct es_buffer findings; /* the memory of out->findings */
    uint64_t end;              /* of the log, before any place was listed */
    struct es_archive_rules rules;
    struct es_buffer intact_keys, unreadable_keys; /* key lists */
    struct es_coverage intact;
    struct es_coverage found; /* also has the versions of unreadable files */
    struct es_coverage on_other_nodes;
    bool has_doubted; /* doubt_verified_place() warns only once */
    bool is_second_look;
    uint64_t files_read, bytes_read;
};

static int add_finding(struct auditor *x, enum es_audit_kind kind, const char *key, size_t place,
                       const struct esdb_error *why, struct esdb_error *err) {
    struct es_audit_finding f = {
        .kind = kind, .key = strdup(key), .code = why->code, .place = place, .is_needed = true};
    if (asprintf(&f.text, "%s", why->text) < 0)
        f.text = NULL;
    if (!f.key || !f.text || es_buffer_add(&x->findings, &f, sizeof f) < 0) {
        free(f.key);
        free(f.text);
        return es_fail(err, -ENOMEM, "archives");
    }
    x->out->findings = (struct es_audit_finding *)(void *)x->findings.at;
    x->out->finding_count++;
    x->out->counts[kind]++;
    return 0;
}

/* ---- which places there are ---- */

static struct es_audit_place *find_place(const struct es_archive_audit *audit, const char *where) {
    for (size_t i = 0; i < audit->place_count; i++)
        if (strcmp(audit->places[i].where, where) == 0)
            return &audit->places[i];
    return NULL;
}

/* Adds a place unless it is known. Takes over `where`, which is NULL if memory was short. */
static int add_place(struct es_archive_audit *audit, char *where, enum es_audit_place_state state,
                     struct esdb_error *err) {
    if (where && find_place(audit, where)) {
        free(where);
        return 0;
    }
    struct es_audit_place *places = where ? reallocarray(audit->places, audit->place_count + 1, sizeof *places) : NULL;
    if (!places) {
        free(where);
        return es_fail(err, -ENOMEM, "archives");
    }
    places[audit->place_count++] = (struct es_audit_place){.where = where, .state = state};
    audit->places = places;
    return 0;
}

static bool is_lost(const struct auditor *x, const char *where) {
    return x->request->lost_place && strcmp(x->request->lost_place, where) == 0;
}

/* A directory that is missing is reported like a named one. One that a policy may not use is not opened, unless it was named. */
static int add_place_of_policy(struct auditor *x, const char *directory, struct esdb_error *err) {
    struct esdb_error why = {0};
    const size_t added = x->out->place_count;
    const int checked = es_archive_check_directory(x->db, directory, &why);
    const bool may_open = checked == 0 || checked == ESDB_ENOTFOUND;
    const int rc = add_place(x->out, es_archive_canonical(directory), ES_PLACE_CHECKED, err);
    if (x->out->place_count > added && !may_open) {
        x->out->places[added].state = ES_PLACE_UNREACHABLE;
        x->out->places[added].why = why;
    }
    return rc;
}

static int add_former_place(struct auditor *x, const char *directory, struct esdb_error *err) {
    char *now = es_archive_canonical(directory);
    const bool is_known = find_place(x->out, directory) || (now && find_place(x->out, now));
    free(now);
    if (is_known)
        return 0;
    const int checked = es_archive_check_directory(x->db, directory, NULL);
    if (checked < 0 && checked != ESDB_ENOTFOUND)
        return 0;
    const int rc = add_place(x->out, strdup(directory), checked == 0 ? ES_PLACE_CHECKED : ES_PLACE_NOT_CHECKED, err);
    if (rc == 0)
        x->out->places[x->out->place_count - 1].is_former = true;
    return rc;
}

/* Damage of the log is left to other checks. */
static int add_locations(struct auditor *x, struct esdb_error *err) {
    struct es_locations list;
    int rc = 0;
    (void)es_locations_load(x->db, NULL, &list, NULL);
    for (ES_EACH(es_location, l, list.all)) {
        if (rc == 0 && l->kind == ES_LOCATION_POLICY)
            rc = add_place_of_policy(x, l->where, err);
        else if (rc == 0 && l->kind == ES_LOCATION_FORMER)
            rc = add_former_place(x, l->where, err);
    }
    es_locations_release(&list);
    return rc;
}

static int add_named_places(struct auditor *x, struct esdb_error *err) {
    int rc = add_place(x->out, es_archive_own_place(x->db), ES_PLACE_CHECKED, err);
    for (size_t i = 0; rc == 0 && i < x->request->place_count; i++)
        if (x->request->places[i])
            rc = add_place(x->out, es_archive_canonical(x->request->places[i]), ES_PLACE_CHECKED, err);
    return rc == 0 && x->request->follows_policies ? add_locations(x, err) : rc;
}

static int add_recorded_places(struct auditor *x, struct esdb_error *err) {
    const struct es_archive_place *recorded;
    int rc = 0;
    for (size_t i = 0; rc == 0 && (recorded = es_archive_place_at(&x->rules.notes, i)); i++) {
        struct es_audit_place *named = find_place(x->out, recorded->where);
        if (!named)
            rc = add_place(x->out, strdup(recorded->where), ES_PLACE_NOT_CHECKED, err);
        else if (named->state == ES_PLACE_UNUSED)
            named->state = ES_PLACE_UNREACHABLE;
    }
    return rc;
}

/* ---- what is in them ---- */

/* Returns 1 if a quick audit reads the file, 0 if it does not, or an error. */
static int is_worth_reading(struct auditor *x, const struct es_archive_search *index, const char *key,
                            struct esdb_error *err) {
    struct stat st;
    int fd;
    int rc = es_archive_get(index->a, key, &fd, err);
    if (rc < 0)
        return rc;
    rc = es_fstat(fd, &st);
    es_close(&fd);
    if (rc < 0)
        return es_fail(err, rc, "%s/%s", index->a->where, key);
    if (st.st_size == 0)
        return es_fail(err, ESDB_ECORRUPT, "%s/%s: is empty", index->a->where, key);
    if (x->files_read == QUICK_FILES || (uint64_t)st.st_size > QUICK_BYTES - x->bytes_read ||
        es_archive_index_knows(index, key))
        return 0;
    x->files_read++;
    x->bytes_read += (uint64_t)st.st_size;
    return 1;
}

static int skip_event(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    (void)context, (void)e, (void)line, (void)err;
    return 0;
}

/* ESDB_ENOTFOUND: it has gone since it was listed, or is another store's. */
static int examine_file(struct auditor *x, const struct es_archive_search *index, const char *key,
                        struct esdb_error *err) {
    struct es_archive_manifest m;
    enum es_archive_owner owner;
    int reads = x->request->depth == ES_AUDIT_DEEP && !(index->a->command && x->request->only_lists_commands);
    if (x->request->depth == ES_AUDIT_QUICK && !index->a->command)
        reads = is_worth_reading(x, index, key, err);
    if (reads != 1)
        return reads;
    int rc = es_archive_load_own(index->a, key, skip_event, NULL, &m, &owner, err);
    if (rc == 0 && es_archive_is_in_store(index->a))
        rc = es_archive_check_history(x->db, key, &m, err);
    es_archive_manifest_release(&m);
    return rc == 0 && owner == ES_ARCHIVE_OF_OTHER_STORE ? ESDB_ENOTFOUND : rc;
}

static uint64_t size_of(const esdb_archive *a, const char *key) {
    struct stat st;
    return !a->command && es_fstatat(a->dir, key, &st) == 0 ? (uint64_t)st.st_size : 0;
}

/* Returns the first version of an archive that the store has given to an event of its own since a restore, or UINT64_MAX. */
static uint64_t first_reused_version(esdb_archive *a, const struct es_archive_entry *e) {
    struct es_archive_manifest m;
    struct es_archive_fork fork;
    uint64_t first = UINT64_MAX;
    if (!a->db->settings.restored || a->command)
        return first;
    if (es_archive_load_manifest(a, e->key, &m, NULL) == 0 &&
        es_archive_owner_by(a->db, &m) == ES_ARCHIVE_OF_OTHER_HISTORY &&
        es_archive_fork_find(a->db, &m, &fork, NULL) == 0)
        first = es_archive_fork_own_from(a->db, &fork, ES_ARCHIVE_STREAM(e), (struct es_version_range){e->from, e->to});
    es_archive_manifest_release(&m);
    return first;
}

/* An archive of an abandoned history must not hide the loss of the store's own. Only its manifest tells them apart.
 * A restore leaves no such archive in the store's own folder, so a quick audit reads the manifests only in other places. */
static void add_intact(struct auditor *x, esdb_archive *a, size_t place, const struct es_archive_entry *e) {
    char key[FMT_ARCHIVE_KEY_ROOM];
    const bool reads = x->request->depth == ES_AUDIT_DEEP || x->out->places[place].is_verified ||
                       (x->request->depth == ES_AUDIT_QUICK && place > 0);
    const uint64_t reused = reads ? first_reused_version(a, e) : UINT64_MAX;
    if (reused <= e->from)
        return;
    fmt_archive_key(ES_ARCHIVE_STREAM(e), e->from, MIN(e->to, reused - 1), key);
    es_buffer_printf(&x->intact_keys, "%s\n", key);
}

static int examine_files(struct auditor *x, esdb_archive *a, size_t place, struct esdb_text keys,
                         struct esdb_error *err) {
    struct es_archive_search index = {.a = a};
    struct es_archive_entry e;
    int rc = 0;
    if (x->request->depth == ES_AUDIT_QUICK)
        es_archive_index_read(&index);
    while (rc == 0 && es_key_list_next(&keys, &e)) {
        struct esdb_error why = {0};
        if (x->is_second_look && !es_coverage_lacks(&x->found, &x->rules, &e))
            continue;
        const int fault = x->out->places[place].is_verified ? 0 : examine_file(x, &index, e.key, &why);
        if (fault == 0) {
            x->out->places[place].present++;
            if (x->request->depth != ES_AUDIT_KEYS)
                x->out->places[place].bytes += size_of(a, e.key);
            add_intact(x, a, place, &e);
        } else if (fault == -EACCES && x->out->places[place].is_former) {
            x->out->places[place].state = ES_PLACE_NOT_CHECKED;
        } else if (fault != ESDB_ENOTFOUND) {
            x->out->places[place].unreadable++;
            es_buffer_printf(&x->unreadable_keys, "%s\n", e.key);
            rc = add_finding(x, ES_AUDIT_UNREADABLE, e.key, place, &why, err);
        }
    }
    es_archive_search_release(&index);
    return rc;
}

/* Takes the error in p->why as a finding about the place, unless this process is to blame. */
static int note_unreachable(struct es_audit_place *p, int code, struct esdb_error *err) {
    if (es_is_shortage(code))
        return es_pass_on(err, code, &p->why);
    p->state = p->is_former ? ES_PLACE_NOT_CHECKED : ES_PLACE_UNREACHABLE;
    return 0;
}

static bool is_among(const esdb_archive *a, const esdb_archive *verified) {
    const struct es_archive_member *m;
    for (size_t i = 0; (m = es_archive_member_at(verified, i)); i++)
        if (m->handle && m->failure.code == 0 && es_archive_is_same(a, m->handle))
            return true;
    return a->command ? strcmp(a->where, verified->where) == 0 : es_archive_is_same(a, verified);
}

static int examine_place(struct auditor *x, size_t place, struct esdb_error *err) {
    struct es_audit_place *p = &x->out->places[place];
    struct es_buffer keys = {0};
    esdb_archive *a;
    if (place == 0 && x->request->copied)
        return es_buffer_add_text(&x->intact_keys, *x->request->copied);
    if (is_lost(x, p->where))
        return 0;
    int rc = esdb_archive_open(x->db, place == 0 ? NULL : p->where, ESDB_READ, &a, &p->why);
    if (rc == ESDB_ENOTFOUND) {
        p->state = ES_PLACE_UNUSED;
        return 0;
    }
    if (rc < 0)
        return note_unreachable(p, rc, err);
    p->is_verified = x->request->verified && is_among(a, x->request->verified);
    rc = es_key_list_of(a, &keys, &p->why);
    if (rc == 0 && keys.len == 0 && !a->command) /* it may be an empty mount point */
        rc = es_known_place_judge(x->db, p->where, "its archives", &p->why);
    if (rc < 0)
        rc = note_unreachable(p, rc, err);
    else
        rc = examine_files(x, a, place, es_buffer_text(&keys), err);
    es_buffer_release(&keys);
    esdb_archive_close(a);
    return rc;
}

/* Examines the named places, and then reads what the log says. */
static int look(struct auditor *x, struct esdb_error *err) {
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < x->out->place_count; i++)
        if (x->out->places[i].state == ES_PLACE_CHECKED)
            rc = examine_place(x, i, err);
    if (x->intact_keys.failed || x->unreadable_keys.failed)
        return es_fail(err, -ENOMEM, "archives");
    if (rc == 0)
        rc = es_coverage_add(&x->intact, x->db, es_buffer_text(&x->intact_keys), err);
    if (rc == 0)
        rc = es_coverage_add(&x->found, x->db, es_buffer_text(&x->intact_keys), err);
    if (rc == 0)
        rc = es_coverage_add(&x->found, x->db, es_buffer_text(&x->unreadable_keys), err);
    if (rc < 0)
        return rc;
    es_archive_rules_release(&x->rules);
    const uint64_t as_of_end = x->request->as_of_end > 0 ? x->request->as_of_end : UINT64_MAX;
    rc = es_archive_rules_before(x->db, x->request->copied ? x->end : as_of_end, &x->rules, err);
    return rc == 0 ? add_recorded_places(x, err) : rc;
}

static void judge_unreadable(struct auditor *x) {
    for (size_t i = 0; i < x->out->finding_count; i++) {
        struct es_audit_finding *f = &x->out->findings[i];
        struct es_archive_entry e;
        if (es_archive_entry_parse(f->key, &e, NULL) == 0)
            f->is_needed = es_archive_is_needed(&x->intact, &x->rules, &e);
    }
}

/* ---- what is absent ---- */

/* Returns whether nodes have found different archives under this name, as in a directory that each host has for itself. */
static bool differs_between_nodes(const struct es_archive_notes *notes, const char *where) {
    const uint64_t place = fmt_checksum(where, strlen(where));
    const struct es_archive_reach *a, *b;
    for (size_t i = 0; (a = es_archive_reach_at(notes, i)); i++)
        for (size_t k = 0; a->place == place && a->sample_count > 0 && (b = es_archive_reach_at(notes, k)); k++)
            if (b->place == place && !b->complete && !es_reach_finds(b, a->samples[0]))
                return true;
    return false;
}

/* Returns a place that may have the versions and was not seen whole, or NULL. */
static const char *find_unseen_place(const struct auditor *x, const struct es_archive_gap *gap) {
    const struct es_archive_place *p;
    if (x->out->places[0].state != ES_PLACE_CHECKED)
        return x->out->places[0].where;
    for (size_t i = 0; (p = es_archive_place_at(&x->rules.notes, i)); i++) {
        const struct es_audit_place *seen = find_place(x->out, p->where);
        assert(seen);
        if (es_archive_gap_may_be_in(gap, p) && !is_lost(x, p->where) &&
            (seen->state != ES_PLACE_CHECKED || differs_between_nodes(&x->rules.notes, p->where)))
            return p->where;
    }
    return NULL;
}

#define MAY_BE_MISSING "%s: is missing from %s, unless it is in %s, which was not checked"

/* What a single place has is still verified. But a strict job may go on to copy it over its backup, and must not take it for complete. */
static void doubt_verified_place(struct auditor *x, const struct es_archive_gap *gap, const char *unseen) {
    if (!x->request->verified || x->request->verified->set)
        return;
    for (ES_EACH(es_archive_place, p, x->rules.notes.places)) {
        if (x->has_doubted || !find_place(x->out, p->where)->is_verified || !es_archive_gap_may_be_in(gap, p))
            continue;
        if (es_audience()->is_strict)
            es_warn(ES_WARN_MISSING_ARCHIVES, MAY_BE_MISSING, gap->versions.key, p->where, unseen);
        else
            es_hint(MAY_BE_MISSING, gap->versions.key, p->where, unseen);
        x->has_doubted = true;
    }
}

static int stop_if_missing(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    (void)err;
    return find_unseen_place(context, gap) ? 0 : ESDB_END;
}

static int report_gap(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct auditor *x = context;
    const struct es_archive_entry *e = &gap->versions;
    const char *unseen = find_unseen_place(x, gap);
    struct esdb_error why = {0};
    if (!es_coverage_lacks(&x->on_other_nodes, &x->rules, e)) {
        es_fail(&why, ESDB_EINCOMPLETE, "%s: this node has yet to copy the archive from another one", e->key);
        return add_finding(x, ES_AUDIT_ON_OTHER_NODE, e->key, 0, &why, err);
    }
    if (unseen) {
        struct es_audit_place *place = find_place(x->out, unseen);
        place->may_have_unseen = true;
        if (place->state != ES_PLACE_CHECKED)
            doubt_verified_place(x, gap, unseen);
        es_fail(&why, ESDB_EINCOMPLETE, "%s: was not seen, and may be in %s", e->key, unseen);
        return add_finding(x, ES_AUDIT_UNSEEN, e->key, 0, &why, err);
    }
    es_fail(&why, ESDB_EINCOMPLETE,
            "%s: is missing: versions %" PRIu64 "..%" PRIu64 " were archived, but no archive has them%s", e->key,
            e->from, e->to, x->db->settings.replicated ? "; esdb-raftd copies it if a running node has it" : "");
    return add_finding(x, ES_AUDIT_MISSING, e->key, 0, &why, err);
}

/* A listing can miss both names of an archive that an erasure is replacing, so nothing is missing at first sight. */
static int look_again(struct auditor *x, struct esdb_error *err) {
    int rc = 0;
    bool has_heard_all = true;
    if (x->request->asks_nodes && x->db->settings.replicated)
        rc = es_census_cover_others(x->db, x->request->only_probes_nodes, &x->on_other_nodes, &has_heard_all, err);
    x->out->has_silent_node = !has_heard_all;
    x->is_second_look = true;
    return rc == 0 ? look(x, err) : rc;
}

int es_archive_audit(esdb *db, const struct es_audit_request *request, struct es_archive_audit *out,
                     struct esdb_error *err) {
    struct auditor x = {.db = db, .request = request, .out = out, .end = request->copied_end};
    *out = (struct es_archive_audit){0};
    int rc = request->copied ? 0 : esdb_end_position(db, &x.end, err);
    if (rc == 0)
        rc = add_named_places(&x, err);
    if (rc == 0)
        rc = look(&x, err);
    if (rc == 0)
        rc = es_coverage_each_gap(&x.found, &x.rules, x.end, stop_if_missing, &x, err);
    if (rc == ESDB_END)
        rc = look_again(&x, err);
    if (rc == 0) {
        judge_unreadable(&x);
        rc = es_coverage_each_gap(&x.found, &x.rules, x.end, report_gap, &x, err);
    }
    es_archive_rules_release(&x.rules);
    es_buffer_release(&x.intact_keys);
    es_buffer_release(&x.unreadable_keys);
    es_coverage_release(&x.intact);
    es_coverage_release(&x.found);
    es_coverage_release(&x.on_other_nodes);
    return rc;
}

void es_archive_audit_release(struct es_archive_audit *audit) {
    for (size_t i = 0; i < audit->place_count; i++)
        free(audit->places[i].where);
    for (size_t i = 0; i < audit->finding_count; i++) {
        free(audit->findings[i].key);
        free(audit->findings[i].text);
    }
    free(audit->places);
    free(audit->findings);
    *audit = (struct es_archive_audit){0};
}

const esdb_archive *es_audit_verified(const esdb_archive *a, bool has_foreign) {
    return has_foreign && (a->set || es_archive_is_in_store(a)) ? NULL : a;
}
