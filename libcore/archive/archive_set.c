#include "libcore/archive/archive_set.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_policy_places.h"
#include "libcore/base/each.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"

#define NOT_SEARCHED "; not searched: "

/* ---- opening ---- */

/* Takes over the list if it succeeds. */
static int make_set(esdb *db, const struct es_archive_set *head, esdb_archive **out, struct esdb_error *err) {
    const struct es_location *locations = (void *)head->locations.all.at;
    struct es_archive_set *set = calloc(1, sizeof *set + head->locations.count * sizeof *set->members);
    esdb_archive *a = malloc(sizeof *a);
    char *where = strdup(locations[0].where);
    if (!set || !a || !where) {
        free(set);
        free(a);
        free(where);
        return es_fail(err, -ENOMEM, "archives");
    }
    *set = *head;
    for (size_t i = 0; i < set->locations.count; i++)
        set->members[i].location = &locations[i];
    *a = (esdb_archive){.db = db, .where = where, .dir = -1, .set = set};
    *out = a;
    return 0;
}

int es_archive_open_set(esdb *db, const char *configured, enum es_hidden_locations hidden, esdb_archive **out,
                        struct esdb_error *err) {
    struct es_archive_set head = {.hidden = hidden};
    char *canonical = configured ? es_archive_canonical(configured) : NULL;
    int rc = es_locations_load(db, canonical ? canonical : configured, &head.locations, &head.damage);
    const bool is_single = rc == 0 && head.locations.count == 1;
    free(canonical);
    if (es_is_shortage(rc))
        rc = es_pass_on(err, rc, &head.damage);
    else if (is_single)
        rc = esdb_archive_open(db, NULL, ESDB_READ, out, err);
    else /* the archives of a damaged store must stay readable */
        rc = make_set(db, &head, out, err);
    if (rc < 0 || is_single)
        es_locations_release(&head.locations);
    return rc;
}

void es_archive_set_free(struct es_archive_set *set) {
    if (!set)
        return;
    for (size_t i = 0; i < set->locations.count; i++)
        esdb_archive_close(set->members[i].handle);
    es_locations_release(&set->locations);
    free(set);
}

struct es_archive_member *es_archive_member_at(const esdb_archive *a, size_t nth) {
    return a->set && nth < a->set->locations.count ? &a->set->members[nth] : NULL;
}

/* The configuration is the user's own word, so its directory may belong to anybody. The first archive creates it. */
static void open_configured(esdb *db, struct es_archive_member *m) {
    const int rc = esdb_archive_open(db, m->location->where, ESDB_READ, &m->handle, &m->failure);
    if (rc == 0)
        m->handle->is_only_configured = !m->location->is_recorded;
    else if (rc == ESDB_ENOTFOUND && !m->location->is_recorded)
        m->failure = (struct esdb_error){0};
}

esdb_archive *es_archive_member_open(esdb_archive *a, struct es_archive_member *m) {
    const struct es_location *l = m->location;
    m->failure = (struct esdb_error){0};
    if (m->handle)
        return m->handle;
    if (l->kind == ES_LOCATION_CONFIGURED)
        open_configured(a->db, m);
    else if (l->kind != ES_LOCATION_COMMAND)
        (void)es_archive_open_checked(a->db, l->kind == ES_LOCATION_OWN ? NULL : l->where, ESDB_READ, &m->handle,
                                      &m->failure);
    for (const struct es_archive_member *earlier = a->set->members; m->handle && earlier < m; earlier++) {
        if (earlier->handle && es_archive_is_same(earlier->handle, m->handle)) {
            esdb_archive_close(m->handle);
            m->handle = NULL;
        }
    }
    return m->handle;
}

int es_archive_each_member(esdb_archive *a, enum es_location_kind last,
                           int (*fn)(void *context, esdb_archive *member, struct esdb_error *err), void *context,
                           struct esdb_error *err) {
    struct es_archive_member *m;
    if (!a->set)
        return fn(context, a, err);
    for (size_t i = 0; (m = es_archive_member_at(a, i)); i++) {
        if (m->location->kind > last)
            continue;
        if (es_archive_member_open(a, m))
            (void)fn(context, m->handle, &m->failure);
        if (es_is_shortage(m->failure.code))
            return a->set->hidden == ES_HIDE_ALL_LOCATIONS ? es_fail(err, m->failure.code, "archives")
                                                           : es_pass_on(err, m->failure.code, &m->failure);
    }
    return 0;
}

/* ---- what was left out ---- */

void es_archive_warn_of_unknown_members(const esdb_archive *a) {
    if (a->set && a->set->damage.code != 0)
        es_warn(ES_WARN_MISSING_ARCHIVES,
                "cannot tell whether there are archives in other locations: %s; name a location with --archive",
                a->set->damage.text);
}

/* An empty mount point opens like any directory, so this also asks whether the disk is there. */
static bool is_left_out(struct es_archive_member *m) {
    if (m->handle && m->failure.code == 0)
        (void)es_archive_check_mounted(m->handle, &m->failure);
    return m->failure.code != 0 || (m->location->kind == ES_LOCATION_COMMAND && m->location->is_recorded);
}

static void add_text(char out[ES_SEARCHED_ROOM], const char *separator, const char *text) {
    const size_t len = strlen(out);
    snprintf(out + len, ES_SEARCHED_ROOM - len, "%s%s", len > 0 ? separator : "", text);
}

/* A user who has named one location is told of the others. */
static void add_unnamed(const esdb_archive *a, char out[ES_SEARCHED_ROOM]) {
    struct es_locations list;
    struct stat st;
    char *named = es_archive_canonical(a->where);
    const bool has_own = !es_archive_is_in_store(a) && es_fstatat(a->db->dir, ES_ARCHIVE_FOLDER, &st) == 0;
    (void)es_locations_load(a->db, NULL, &list, NULL);
    for (ES_EACH(es_location, l, list.all))
        if (l->kind == ES_LOCATION_OWN ? has_own : named && strcmp(named, l->where) != 0)
            add_text(out, NOT_SEARCHED, l->where);
    es_locations_release(&list);
    free(named);
}

static void add_members(esdb_archive *a, char out[ES_SEARCHED_ROOM]) {
    struct es_archive_member *m;
    const bool hides_commands = a->set->hidden == ES_HIDE_COMMANDS;
    for (size_t i = 0; (m = es_archive_member_at(a, i)); i++)
        if (!is_left_out(m) && m->handle)
            add_text(out, " or ", m->location->where);
    if (out[0] == '\0')
        add_text(out, "", "any location that can be opened");
    for (size_t i = 0; (m = es_archive_member_at(a, i)); i++) {
        if (m->failure.code != 0) {
            add_text(out, NOT_SEARCHED, m->failure.text);
        } else if (m->location->kind == ES_LOCATION_COMMAND) {
            add_text(out, NOT_SEARCHED, hides_commands ? "a command" : m->location->where);
            add_text(out, ", ",
                     hides_commands ? "which only the server's host can run" : "which runs only if you name it");
        }
    }
}

/* Not even the reason for leaving a member out is given, since it has a path in it. */
static void add_hidden_members(esdb_archive *a, char out[ES_SEARCHED_ROOM]) {
    struct es_archive_member *m;
    add_text(out, "", "the server's archives");
    for (size_t i = 0; (m = es_archive_member_at(a, i)); i++) {
        if (is_left_out(m)) {
            add_text(out, NOT_SEARCHED, "a location that esdb-doctor names on the server's host");
            return;
        }
    }
}

const char *es_archive_searched(esdb_archive *a, char out[ES_SEARCHED_ROOM]) {
    snprintf(out, ES_SEARCHED_ROOM, "%s", a->set ? "" : a->where);
    if (!a->set)
        add_unnamed(a, out);
    else if (a->set->hidden == ES_HIDE_ALL_LOCATIONS)
        add_hidden_members(a, out);
    else
        add_members(a, out);
    return out;
}

/* Returns what es_archive_check_searched() does if versions are missing. */
static int code_of_left_out(esdb_archive *a) {
    struct es_archive_member *m;
    for (size_t i = 0; (m = es_archive_member_at(a, i)); i++) {
        if (!is_left_out(m))
            continue;
        if (m->location->kind <= ES_LOCATION_CONFIGURED && m->failure.code == ESDB_EUNAVAILABLE)
            return ESDB_EUNAVAILABLE;
        return m->location->kind <= ES_LOCATION_POLICY ? ESDB_EINCOMPLETE : ESDB_ENOTFOUND;
    }
    return 0;
}

int es_archive_check_searched(esdb_archive *a, const struct esdb_query *q, struct esdb_error *err) {
    struct esdb_error gap = {0};
    const int code = code_of_left_out(a);
    if (code == 0 || !es_archive_lacks_keys(a, q, &gap))
        return 0;
    gap.code = code;
    return es_pass_on(err, code, &gap);
}

/* ---- single archives ---- */

static int fail_not_held(esdb_archive *a, const struct es_archive_entry *e, struct esdb_error *err) {
    char searched[ES_SEARCHED_ROOM];
    const struct esdb_text stream = ES_ARCHIVE_STREAM(e);
    struct esdb_query q = es_stream_query(&stream, ESDB_WITH_SYSTEM);
    q.from_version = e->from;
    q.to_version = e->to;
    const int rc = es_archive_check_searched(a, &q, err);
    return rc < 0 ? rc
                  : es_fail(err, ESDB_ENOTFOUND, "%s: no such archive in %s", e->key, es_archive_searched(a, searched));
}

int es_archive_holder(esdb_archive *a, const char *key, esdb_archive **out, struct esdb_error *err) {
    struct es_archive_member *m;
    struct es_archive_entry e;
    esdb_archive *found = a->set ? NULL : a;
    const int rc = es_archive_entry_parse(key, &e, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; (m = es_archive_member_at(a, i)); i++) {
        if (!es_archive_member_open(a, m) || es_archive_find(m->handle, key, NULL) == ESDB_ENOTFOUND)
            continue;
        if (!es_archive_is_foreign(m->handle, key)) {
            found = m->handle;
            break;
        }
        if (!found && !m->handle->is_only_configured)
            found = m->handle;
    }
    if (!found)
        return fail_not_held(a, &e, err);
    *out = found;
    return 0;
}
