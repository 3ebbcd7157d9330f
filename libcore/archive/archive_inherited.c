/* archive_inherited.c: see archive_inherited.h. */
#include "libcore/archive/archive_inherited.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "format/text/json_path.h"
#include "libcore/archive/archive.h"
#include "libcore/base/each.h"
#include "libcore/base/shell_word.h"
#include "libcore/index/bookmark.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"

/* ---- which records precede a restore ----
 *
 * Each restore begins an incarnation, but so does a bootstrap, and the log need not show a restore just before a bootstrap. So in a
 * store that was ever restored, every new incarnation counts as a restore, except that of a cluster which has lost its majority and
 * was recovered: that one replaces its predecessor. */

/* 0: the log cannot tell. */
static uint64_t incarnation_at(esdb *db, uint64_t position) {
    struct es_frame_at at;
    return es_frame_at(db, position, &at, NULL) == 0 ? at.frame.incarnation : 0;
}

struct lineage {
    esdb *db;
    uint64_t position;    /* of the record */
    uint64_t incarnation; /* the oldest one that is known to lead to the store's without a restore */
    bool has_record;
};

static int follow_recovery(void *context, const struct esdb_event *e) {
    struct lineage *l = context;
    char superseded[17] = "";
    struct esdb_text value;
    if (!fmt_text_is(e->event_type, "ClusterRecovered") || incarnation_at(l->db, e->position) != l->incarnation ||
        e->binary || !fmt_json_find(e->data, "supersedes", &value) || value.at[0] != '"')
        return 0;
    fmt_json_decode(value, superseded, sizeof superseded - 1);
    const bool is_first_fork = incarnation_at(l->db, l->db->settings.restored_position) == l->incarnation;
    l->incarnation = strtoull(superseded, NULL, 16);
    l->has_record = is_first_fork || incarnation_at(l->db, l->position) == l->incarnation;
    return l->has_record ? ESDB_END : 0;
}

/* True if in doubt. */
static bool precedes_restore(esdb *db, uint64_t position) {
    if (!db->settings.restored || incarnation_at(db, position) == db->settings.incarnation)
        return false;
    const struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_CLUSTER_STREAM), ESDB_WITH_SYSTEM | ESDB_REVERSE);
    struct lineage l = {db, position, db->settings.incarnation, false};
    (void)es_each_event(db, &q, follow_recovery, &l, NULL);
    return !l.has_record;
}

/* ---- locations ---- */

bool es_archive_policy_is_inherited(esdb *db, const struct es_archive_policy *p) {
    return p->directory && (db->settings.backup || p->stays_inherited || precedes_restore(db, p->position));
}

static bool leads_to(const struct es_archive_policy *p, const char *place) {
    char *now = p->directory ? es_archive_canonical(p->directory) : NULL;
    const bool is_same = now ? strcmp(now, place) == 0 : p->directory != NULL; /* without memory, it may */
    free(now);
    return is_same;
}

/* Returns the first policy with that directory if all of them are inherited, or else NULL. */
static const struct es_archive_policy *find_inherited(esdb *db, const struct es_archive_policies *all,
                                                      const char *place) {
    const struct es_archive_policy *first = NULL;
    for (ES_EACH(es_archive_policy, p, all->in_force)) {
        if (!leads_to(p, place))
            continue;
        if (!es_archive_policy_is_inherited(db, p))
            return NULL;
        if (!first)
            first = p;
    }
    return first;
}

/* The commands name the store, because they would redirect the original's archives if they ran on that. */
static int refuse(const esdb *db, const struct es_archive_policy *p, struct esdb_error *err) {
    char pattern[FMT_NAME_ROOM];
    if (db->settings.backup)
        return es_fail(err, ESDB_ECONFLICT, "%s: is a backup, and does not change the archives in %s", db->path,
                       p->directory);
    snprintf(pattern, sizeof pattern, "%.*s", (int)p->pattern.len, p->pattern.at);
    return es_fail(err, ESDB_ECONFLICT,
                   "this store was restored, and does not change its original's archives; if it replaces the original, "
                   "run esdb-stream set -S %s --archive=%s %s; in a rehearsal, run esdb-stream set -S %s --archive %s",
                   ES_SHELL_WORD(db->path), ES_SHELL_WORD(p->directory), ES_SHELL_OPERAND(pattern),
                   ES_SHELL_WORD(db->path), ES_SHELL_OPERAND(pattern));
}

int es_archive_check_inherited(esdb *db, const char *where, struct esdb_error *err) {
    struct es_archive_policies all;
    if (!db->settings.restored && !db->settings.backup)
        return 0;
    char *place = es_archive_canonical(where);
    if (!place)
        return es_fail(err, -ENOMEM, "%s", where);
    const int rc = es_archive_policies_load(db, &all, err);
    const struct es_archive_policy *p = rc == 0 ? find_inherited(db, &all, place) : NULL;
    const int verdict = p ? refuse(db, p, err) : rc;
    es_archive_policies_release(&all);
    free(place);
    return verdict;
}

static int stop_unless_foreign(void *location, const char *key) {
    struct es_archive_entry e;
    return es_archive_entry_parse(key, &e, NULL) < 0 || es_archive_is_foreign(location, key) ? 0 : -EEXIST;
}

/* True if in doubt, as for a disk that is not mounted. */
static bool may_have_archives(esdb *db, const char *directory) {
    esdb_archive *a;
    if (es_archive_check_directory(db, directory, NULL) != 0 ||
        esdb_archive_open(db, directory, ESDB_READ, &a, NULL) != 0)
        return directory[0] == '/';
    const int rc = es_archive_keys(a, stop_unless_foreign, a, NULL);
    esdb_archive_close(a);
    return rc != 0;
}

static int note_if_inherited(esdb *db, const struct es_archive_policies *all, const struct es_archive_policy *p,
                             struct esdb_error *err) {
    struct es_archive_notes notes;
    char *place = es_archive_canonical(p->directory);
    if (!place)
        return es_fail(err, -ENOMEM, "%s", p->directory);
    int rc = es_archive_notes_load(db, &notes, err);
    if (rc == 0 && !es_archive_place_find(&notes, place) && find_inherited(db, all, place) &&
        may_have_archives(db, p->directory))
        rc = es_archive_append_move(db, place, p->position, err);
    es_archive_notes_release(&notes);
    free(place);
    return rc;
}

int es_archive_note_inherited(esdb *db, struct esdb_error *err) {
    struct es_archive_policies all;
    if (!db->settings.restored || !(db->flags & ESDB_APPEND))
        return 0;
    int rc = es_archive_policies_load(db, &all, err);
    for (ES_EACH(es_archive_policy, p, all.in_force))
        if (rc == 0 && p->directory)
            rc = note_if_inherited(db, &all, p, err);
    es_archive_policies_release(&all);
    return rc;
}

/* ---- the configured directory ---- */

/* False if in doubt. */
static bool is_handed_over(esdb *db, const struct es_archive_policies *all, const char *directory) {
    char *place = es_archive_canonical(directory), *own = es_archive_own_place(db);
    bool is_own = place && own && strcmp(place, own) == 0;
    for (ES_EACH(es_archive_policy, p, all->in_force))
        is_own |= place && leads_to(p, place) && !es_archive_policy_is_inherited(db, p);
    free(own);
    free(place);
    return is_own;
}

/* The advice must not replace a policy that the store has. */
static const char *pattern_to_advise(const struct es_archive_policies *all) {
    for (ES_EACH(es_archive_policy, p, all->in_force))
        if (fmt_text_is(p->pattern, "*"))
            return "STREAM";
    return "'*'";
}

int es_archive_check_configured(esdb *db, const char *directory, struct esdb_error *err) {
    struct es_archive_policies all;
    int rc = es_archive_check_inherited(db, directory, err);
    if (rc != 0 || !(db->settings.features_optional & ES_OPTION_INHERITS) || fmt_begins(directory, "exec:"))
        return rc;
    (void)es_archive_policies_load(db, &all, NULL);
    if (!is_handed_over(db, &all, directory))
        rc = es_fail(
            err, ESDB_ECONFLICT,
            "this store was restored, and does not change the configured directory, which its original may use; "
            "if it replaces the original, run esdb-stream set -S %s --archive=%s %s",
            ES_SHELL_WORD(db->path), ES_SHELL_WORD(directory), pattern_to_advise(&all));
    es_archive_policies_release(&all);
    return rc;
}

struct leaving {
    esdb *db;
    char hash[ES_PLACE_HASH_ROOM];
    bool has_left;
};

static int note_if_left(void *context, const struct esdb_event *e) {
    struct leaving *l = context;
    struct esdb_text place;
    if (!e->binary && fmt_text_is(e->event_type, ES_PLACE_LOST) && fmt_json_find(e->data, "place", &place) &&
        fmt_json_string_equal(place, fmt_text(l->hash)))
        l->has_left = !precedes_restore(l->db, e->position);
    return 0;
}

static bool was_left_since_restore(esdb *db, const char *place) {
    const struct esdb_query q = es_stream_query(&FMT_TEXT(FMT_ARCHIVES_STREAM), ESDB_WITH_SYSTEM);
    struct leaving l = {.db = db};
    es_place_hash(place, l.hash);
    (void)es_each_event(db, &q, note_if_left, &l, NULL);
    return l.has_left;
}

/* A restore gives its incarnation also to the frame that it cuts. The result is not 0, which would stand for a move. */
static uint64_t position_before_restore(esdb *db) {
    uint64_t end = db->settings.restored_position;
    struct es_frame_at at;
    if (end > 0 && es_frame_at(db, end - 1, &at, NULL) == 0 && at.frame.incarnation == db->settings.incarnation)
        end = at.frame.first_position;
    return end > 1 ? end - 1 : 1;
}

int es_archive_note_configured(esdb *db, const char *directory, struct esdb_error *err) {
    struct es_archive_notes notes;
    if (!(db->flags & ESDB_APPEND) || !(db->settings.features_optional & ES_OPTION_INHERITS))
        return 0;
    int dir = es_open_directory(directory);
    if (dir == -ENOENT || dir == -ENOTDIR) /* the first archive creates it */
        return 0;
    es_close(&dir);
    char *place = es_archive_canonical(directory);
    if (!place)
        return es_fail(err, -ENOMEM, "%s", directory);
    int rc = es_archive_notes_load(db, &notes, err);
    if (rc == 0 && !es_archive_place_find(&notes, place) && !was_left_since_restore(db, place) &&
        may_have_archives(db, place))
        rc = es_archive_append_move(db, place, position_before_restore(db), err);
    es_archive_notes_release(&notes);
    free(place);
    return rc;
}

/* ---- leaving a location ---- */

bool es_archive_may_leave(esdb *db, const char *where) {
    struct es_archive_notes notes;
    (void)es_archive_notes_load(db, &notes, NULL);
    const struct es_archive_place *p = es_archive_place_find(&notes, where);
    /* `since` is 0 after a move out of the store's own folder, which the original does not share. */
    const bool is_older = p && precedes_restore(db, p->since > 0 ? p->since : p->position);
    es_archive_notes_release(&notes);
    return is_older && !es_archive_is_by_policy(db, where);
}
