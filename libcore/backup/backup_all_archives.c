/* backup_all_archives.c: puts the archives of all known directories into an ordinary backup.
 *
 * The backup visits the directories in the order of locations.h, and then the backup that it replaces, and takes each intact
 * archive with needed versions that it still lacks. So an earlier copy goes only if it is replaced, or the log no longer needs it.
 *
 * That visit is repeated for each grade of archive_grade.h, so that a worse copy is taken only where there is no better one.
 *
 * If the archives outside the store do not all fit, the backup takes no new one of them. A disk that was filled to the brim would
 * have no room for the next backup of the log. */
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/archive/locations/locations.h"
#include "libcore/backup/archive_grade.h"
#include "libcore/backup/backup_archives.h"
#include "libcore/base/each.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/stream/origin.h"

#define OVERHEAD (8u << 10) /* for each archive: the rest of its last block, its folder, and its line of the manifest */

struct gathering {
    struct es_backup_source *from;
    const struct es_archive_sink *sink;
    struct es_locations locations;
    esdb_archive earlier; /* the folder of the backup that is being replaced */
    struct es_archive_grader grader;
    enum es_archive_grade accepted; /* the worst grade that this visit takes */
    bool has_passed_over;           /* this visit has left out an archive that may be needed */
    struct es_coverage have;
    struct es_buffer added;                   /* a key list of the versions that have yet to join `have` */
    struct es_buffer kept, unerased, lacking; /* key lists */
    struct es_buffer obstacles;               /* what this visit could not read: messages, each followed by a NUL */
    bool has_unsearched_location;
    bool lacks_room;   /* for the archives outside the store */
    bool has_left_out; /* one of them, for that reason */
    bool lacks_own;    /* some of the lacking archives belong into the store's own folder */
    struct esdb_error *err;
};

static bool is_needed(const struct gathering *g, const struct es_archive_entry *e) {
    return es_archive_is_needed(&g->have, &g->grader.rules, e);
}

/* ---- one archive ---- */

/* Readers get an archive for as long as a directory has it, even if the log says that it was deleted. Version 1.2 recorded that
 * when only an old copy was deleted. */
static bool has_outlived_deletion(const struct gathering *g, const struct es_archive_entry *e) {
    const struct es_archive_rules *rules = &g->grader.rules;
    const uint64_t stream = es_origin_name(rules->db->settings.user.store_id, ES_ARCHIVE_STREAM(e));
    return es_coverage_overlaps(&rules->deleted, stream, e->from, e->to) && es_archive_is_in_use(rules, e) &&
           !es_coverage_overlaps(&g->have, stream, e->from, e->to);
}

/* Like any backup, this one takes even those of the store's own archives that only a restore to an earlier time needs. */
static bool takes_unneeded(const struct gathering *g, const esdb_archive *a, const struct es_archive_entry *e) {
    if (g->accepted != ES_GRADE_CURRENT || es_archive_is_closed(g->grader.rules.tombstones, ES_ARCHIVE_STREAM(e)))
        return false;
    return a->own || (a != &g->earlier && has_outlived_deletion(g, e));
}

/* Only an archive that spans a fork can still seem to be needed after it was taken. */
static bool is_taken(const struct gathering *g, const char *key) {
    const uint64_t hash = fmt_checksum(key, strlen(key));
    if (g->accepted == ES_GRADE_CURRENT)
        return false;
    for (ES_EACH(es_backup_archive, taken, g->from->manifest.archives))
        if (taken->key == hash)
            return true;
    return false;
}

/* A copy in the earlier backup that is not known to be damaged may be the last good one, so that backup must stay. */
static int pass_over_unreadable(struct gathering *g, const esdb_archive *a, const struct esdb_error *why) {
    if (es_is_shortage(why->code))
        return es_pass_on(g->err, why->code, why);
    if (a == &g->earlier && g->accepted == ES_GRADE_UNERASED && why->code != ESDB_ECORRUPT)
        return es_fail(g->err, ESDB_EDENIED,
                       "the earlier backup has the only copy of an archive, which cannot be read: %s", why->text);
    g->has_passed_over = true;
    es_buffer_printf(&g->obstacles, "not backed up from %s: %s%c", a->where, why->text, '\0');
    return 0;
}

static int note_taken(struct gathering *g, const esdb_archive *a, const struct es_archive_entry *usable,
                      const struct es_backup_archive *copy) {
    char versions[FMT_ARCHIVE_KEY_ROOM];
    fmt_archive_key(ES_ARCHIVE_STREAM(usable), usable->from, usable->to, versions);
    es_buffer_printf(&g->added, "%s\n", versions);
    if (a == &g->earlier)
        es_buffer_printf(&g->kept, "%s\n", usable->key);
    return es_buffer_add(&g->from->manifest.archives, copy, sizeof *copy);
}

/* Sets the digest. An earlier copy with the same contents is reused, as after the archives were moved. */
static int copy_file(const struct es_archive_sink *sink, const char *key, int fd, const struct es_backup_archive *was,
                     struct es_backup_archive *copy) {
    int rc = es_file_digest(fd, copy->size, &copy->digest);
    if (rc == 0 && was && was->size == copy->size && was->digest == copy->digest)
        rc = sink->keep(sink->context, key, was);
    if (rc == 0 || rc == ES_COPY_UNREADABLE)
        rc = sink->put(sink->context, key, fd, copy);
    return rc < 0 ? rc : 0;
}

/* An earlier copy of that size will almost certainly be reused. */
static bool takes_room(const struct es_archive_sink *sink, const char *key, const struct stat *st) {
    const struct es_backup_archive *was = sink->was ? es_manifest_find_archive(sink->was, key) : NULL;
    return !was || was->size != (uint64_t)st->st_size;
}

static int consider_file(struct gathering *g, esdb_archive *a, const struct es_archive_entry *e, int fd) {
    const struct es_archive_sink *sink = g->sink;
    const struct es_backup_archive *was = sink->was ? es_manifest_find_archive(sink->was, e->key) : NULL;
    struct es_graded_archive x;
    struct esdb_error why = {0};
    struct stat st;
    int rc = es_fstat_with_times(fd, &st);
    if (rc < 0)
        return rc;
    const uint64_t identity = es_archive_grade_identity(&g->grader, e, es_file_identity(e->key, &st));
    if (was && identity != 0 && was->identity == identity)
        rc = sink->keep(sink->context, e->key, was);
    if (rc < 0)
        return rc;
    if (rc == 1)
        return note_taken(g, a, e, was);

    if (g->lacks_room && !a->own && a != &g->earlier && takes_room(sink, e->key, &st)) {
        g->has_left_out = true;
        return 0;
    }
    if (es_archive_grade(&g->grader, a, e, fd, &x, &why) < 0)
        return pass_over_unreadable(g, a, &why);
    if (x.grade > g->accepted) {
        g->has_passed_over |= x.grade != ES_GRADE_FOREIGN;
        return 0;
    }
    if (!is_needed(g, &x.usable) && !(takes_unneeded(g, a, e) && x.last_position < g->from->end.position))
        return 0;
    if (x.grade == ES_GRADE_UNERASED)
        es_buffer_printf(&g->unerased, "%s\n", e->key);
    struct es_backup_archive copy = {.key = fmt_checksum(e->key, strlen(e->key)),
                                     .size = (uint64_t)st.st_size,
                                     .identity = x.grade == ES_GRADE_CURRENT ? identity : 0};
    rc = copy_file(sink, e->key, fd, was, &copy);
    return rc == 0 ? note_taken(g, a, &x.usable, &copy) : rc;
}

/* ---- the locations ---- */

static int consider_listed(struct gathering *g, esdb_archive *a, struct esdb_text keys) {
    struct es_archive_entry e;
    while (es_key_list_next(&keys, &e)) {
        struct esdb_error why = {0};
        int fd = -1;
        if (!(takes_unneeded(g, a, &e) || is_needed(g, &e)) || is_taken(g, e.key))
            continue;
        int rc = es_archive_get(a, e.key, &fd, &why);
        rc = rc == 0 ? consider_file(g, a, &e, fd) : pass_over_unreadable(g, a, &why);
        es_close(&fd);
        if (rc < 0)
            return es_fail(g->err, rc, "%s: %s", a->where, e.key);
    }
    if (g->added.failed)
        return es_fail(g->err, -ENOMEM, "archives");
    const int rc = es_coverage_add(&g->have, a->db, es_buffer_text(&g->added), g->err);
    es_buffer_clear(&g->added);
    return rc;
}

static int open_location(esdb *db, const struct es_location *l, esdb_archive **out, struct esdb_error *err) {
    if (l->kind == ES_LOCATION_COMMAND)
        return es_fail(err, ESDB_EUSAGE, "%s: a backup runs no command", l->where);
    if (l->kind == ES_LOCATION_CONFIGURED)
        return esdb_archive_open(db, l->where, ESDB_READ, out, err);
    return es_archive_open_checked(db, l->kind == ES_LOCATION_OWN ? NULL : l->where, ESDB_READ, out, err);
}

static int visit_location(struct gathering *g, const struct es_location *l) {
    struct es_buffer keys = {0};
    struct esdb_error why = {0};
    esdb_archive *a = NULL;
    int rc = open_location(g->from->db, l, &a, &why);
    if (rc == 0)
        rc = es_key_list_of(a, &keys, &why);
    if (rc == 0 && keys.len == 0)
        rc = es_archive_check_mounted(a, &why);
    if (rc < 0) {
        g->has_unsearched_location = true;
        es_buffer_printf(&g->obstacles, "not searched for archives: %s%c", why.text, '\0');
        rc = es_is_shortage(rc) ? es_pass_on(g->err, rc, &why) : 0;
    }
    if (rc == 0 && keys.len > 0)
        rc = consider_listed(g, a, es_buffer_text(&keys));
    esdb_archive_close(a);
    es_buffer_release(&keys);
    return rc;
}

static int visit_all(struct gathering *g) {
    int rc = 0;
    g->has_passed_over = false;
    es_buffer_clear(&g->obstacles);
    for (ES_EACH(es_location, l, g->locations.all))
        if (rc == 0)
            rc = visit_location(g, l);
    return rc == 0 ? consider_listed(g, &g->earlier, g->sink->earlier) : rc;
}

/* ---- room ---- */

/* Returns the room that a location's archives take, apart from those in `counted`, to which it adds them. What cannot be read is
 * left to the visits. */
static uint64_t measure_location(const struct gathering *g, const struct es_location *l, struct es_coverage *counted) {
    struct es_buffer list = {0};
    struct es_archive_entry e;
    struct stat st;
    esdb_archive *a = NULL;
    uint64_t bytes = 0;
    if (open_location(g->from->db, l, &a, NULL) == 0 && es_key_list_of(a, &list, NULL) == 0) {
        for (struct esdb_text keys = es_buffer_text(&list); es_key_list_next(&keys, &e);)
            if ((a->own || es_archive_is_needed(counted, &g->grader.rules, &e)) &&
                es_fstatat(a->dir, e.key, &st) == 0 && takes_room(g->sink, e.key, &st))
                bytes += (uint64_t)st.st_size + OVERHEAD;
        (void)es_coverage_add(counted, a->db, es_buffer_text(&list), NULL);
    }
    esdb_archive_close(a);
    es_buffer_release(&list);
    return bytes;
}

/* The next backup is built beside this one, so there must also be room for another copy of the last segment. */
static bool has_room(const struct gathering *g) {
    const uint64_t room = g->sink->room(g->sink->context);
    struct es_coverage counted = {0};
    uint64_t needed = g->from->visible.end_offset;
    if (room == UINT64_MAX)
        return true;
    for (ES_EACH(es_location, l, g->locations.all))
        needed += measure_location(g, l, &counted);
    es_coverage_release(&counted);
    return needed <= room;
}

/* ---- the result ---- */

static int note_lacking(void *context, const struct es_archive_gap *gap, struct esdb_error *err) {
    struct gathering *g = context;
    g->lacks_own |= gap->was_in_store;
    if (es_buffer_printf(&g->lacking, "%s\n", gap->versions.key) < 0)
        return es_fail(err, -ENOMEM, "archives");
    return es_backup_note_gap(g->from, gap, err);
}

static bool has_changed(const struct es_archive_rules *then, const struct es_archive_rules *now,
                        struct esdb_text keys) {
    const struct es_coverage nothing = {0};
    struct es_archive_entry e;
    while (es_key_list_next(&keys, &e))
        if (!es_coverage_lacks(&nothing, now, &e) ||
            es_archive_count_erased(now, &e) != es_archive_count_erased(then, &e))
            return true;
    return false;
}

/* What the directories lack may have been erased or deleted after the end of the backup's log. */
static int check_not_overtaken(const struct gathering *g) {
    const struct es_archive_rules *then = &g->grader.rules;
    struct es_archive_rules now;
    int rc = es_archive_rules_load(then->db, &now, g->err);
    if (rc == 0 &&
        (has_changed(then, &now, es_buffer_text(&g->lacking)) || has_changed(then, &now, es_buffer_text(&g->kept))))
        rc = es_fail(g->err, ESDB_EUNAVAILABLE, ES_ARCHIVES_CHANGED, then->db->path);
    es_archive_rules_release(&now);
    return rc;
}

static void warn_of(enum es_warning w, const char *problem, const struct es_buffer *key_list) {
    struct es_archive_entry first, e;
    struct esdb_text keys = es_buffer_text(key_list);
    size_t more = 0;
    if (!es_key_list_next(&keys, &first))
        return;
    while (es_key_list_next(&keys, &e))
        more++;
    if (more == 0)
        es_warn(w, "%s %s", problem, first.key);
    else
        es_warn(w, "%s %s, and %zu more", problem, first.key, more);
}

/* Every backup needs the archives of the store's own folder, so it would not help to add --no-archive. */
static const char *flaw_of(const struct gathering *g) {
    if (g->lacks_own && g->from->db->settings.replicated)
        return "the backup has the whole log, but lacks archives that this node may have yet to copy from another one; "
               "back up again after esdb-cluster wait --healthy, and if they are still missing, run esdb-verify";
    if (g->lacks_own)
        return ES_LACKS_ARCHIVES;
    if (g->lacking.len > 0 && g->lacks_room)
        return "the backup has the whole log, but its disk has no room for the archives outside the store; free some "
               "space, back up to a larger disk, or leave them out with --no-archive";
    if (g->lacking.len > 0 && g->has_unsearched_location)
        return "the backup has the whole log, but lacks archived events; make their directory available, or, if they "
               "are on tape or behind a command, leave them out with --no-archive";
    if (g->lacking.len > 0)
        return ES_LACKS_ARCHIVES "; if you keep them on tape, leave them out with --no-archive";
    if (g->unerased.len == 0 || es_is_accepted(ES_WARN_INCOMPLETE_ERASURE))
        return NULL;
    if (g->has_left_out)
        return "the backup is complete, but may hold erased events, because its disk has no room for the rewritten "
               "archives beside their earlier copies; free some space, or back up to a larger disk";
    return "the backup is complete, but may hold erased events; finish the erasure as esdb-doctor advises, and "
           "back up again";
}

/* A location that cannot be read is no news if the others have everything. */
static int report(struct gathering *g) {
    if (g->kept.failed || g->unerased.failed || g->obstacles.failed)
        return es_fail(g->err, -ENOMEM, "archives");
    if (g->lacking.len > 0 || g->kept.len > 0) {
        const int rc = check_not_overtaken(g);
        if (rc < 0)
            return rc;
        for (size_t at = 0; at < g->obstacles.len; at += strlen(g->obstacles.chars + at) + 1)
            es_warn(ES_WARN_MISSING_ARCHIVES, "%s", g->obstacles.chars + at);
    }
    warn_of(ES_WARN_MISSING_ARCHIVES,
            g->has_left_out ? "the backup keeps its earlier copy of"
                            : "no directory has a good copy, so the backup keeps its earlier one of",
            &g->kept);
    warn_of(ES_WARN_MISSING_ARCHIVES, "the backup lacks the archive", &g->lacking);
    warn_of(ES_WARN_INCOMPLETE_ERASURE, "erased events may remain in the backup's copy of", &g->unerased);
    g->from->flaw = flaw_of(g);
    return 0;
}

int es_backup_all_archives(struct es_backup_source *s, const struct es_archive_sink *sink, struct esdb_error *err) {
    char earlier_name[] = "the earlier backup";
    struct gathering g = {.from = s,
                          .sink = sink,
                          .earlier = {.db = s->db, .where = earlier_name, .dir = sink->earlier_folder},
                          .has_passed_over = true,
                          .err = err};
    int rc = es_archive_grader_init(&g.grader, s->db, s->end.position, err);
    if (rc == 0)
        rc = es_locations_load(s->db, s->configured_archive, &g.locations, err);
    g.lacks_room = rc == 0 && !has_room(&g);
    for (g.accepted = ES_GRADE_CURRENT; rc == 0 && g.has_passed_over && g.accepted < ES_GRADE_FOREIGN; g.accepted++)
        rc = visit_all(&g);
    if (rc == 0)
        rc = es_coverage_each_gap(&g.have, &g.grader.rules, s->end.position, note_lacking, &g, err);
    if (rc == 0)
        rc = report(&g);
    es_buffer_release(&g.obstacles);
    es_buffer_release(&g.lacking);
    es_buffer_release(&g.unerased);
    es_buffer_release(&g.kept);
    es_buffer_release(&g.added);
    es_coverage_release(&g.have);
    es_tar_helper_release(&g.earlier.unpacker);
    es_locations_release(&g.locations);
    es_archive_grader_release(&g.grader);
    return rc;
}
