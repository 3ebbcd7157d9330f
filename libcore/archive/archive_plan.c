#include "libcore/archive/archive_plan.h"

#include <errno.h>
#include <stdio.h>

#include "libcore/archive/archive_audit.h"
#include "libcore/archive/archive_cluster.h"
#include "libcore/archive/archive_destination.h"
#include "libcore/base/hash_index.h"
#include "libcore/files/known_place.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"

#define PROBE_KEY "esdb/0-0.archive" /* a name that every place can look up */
#define SHORT_FOLDER_MAX 100u        /* no known place limits a name to fewer bytes */
#define FAILURES_MAX 10u             /* of short names in a row; then the place takes nothing, as when it is full */

struct archiving {
    esdb_archive *a;
    struct esdb_cut *cuts;
    size_t count;
    size_t streams;    /* cuts that were not empty at first */
    unsigned failures; /* see FAILURES_MAX */
    struct esdb_error *refusal;
};

/* ---- refusing one stream ---- */

static void refuse_stream(struct archiving *x, struct esdb_cut *cut, const struct esdb_error *why) {
    cut->before = cut->from;
    if (x->refusal->code == 0) {
        *x->refusal = *why;
        snprintf(x->refusal->stream_id, sizeof x->refusal->stream_id, "%.*s", (int)cut->stream_id.len,
                 cut->stream_id.at);
    } else {
        es_notice("%s", why->text);
    }
    if (x->streams > 1)
        es_notice("%.*s: keeps its events, because they cannot be archived", (int)cut->stream_id.len,
                  cut->stream_id.at);
}

/* A command does not say why it has failed. If it still answers for another key, the stream's name may be the cause. */
static bool may_concern_only(struct archiving *x, struct esdb_text stream, const struct esdb_error *why) {
    char folder[FMT_ARCHIVE_KEY_ROOM];
    if (why->code == -ENAMETOOLONG || (why->code == ESDB_ECONFLICT && why->stream_id[0]))
        return true;
    if (why->code != ESDB_EUNAVAILABLE || !x->a->command || x->streams == 1)
        return false;
    if (fmt_archive_folder(stream, folder) <= SHORT_FOLDER_MAX && ++x->failures == FAILURES_MAX)
        return false;
    const int rc = es_archive_find(x->a, PROBE_KEY, NULL);
    return rc == 0 || rc == ESDB_ENOTFOUND;
}

static int write_cuts(struct archiving *x, struct esdb_error *err) {
    for (struct esdb_cut *cut = x->cuts; cut < x->cuts + x->count; cut++) {
        struct esdb_error why = {0};
        if (cut->before == cut->from)
            continue;
        const int rc = es_archive_cut(x->a, cut->stream_id, cut->from, cut->before, &why);
        if (rc == 0)
            x->failures = 0;
        else if (may_concern_only(x, cut->stream_id, &why))
            refuse_stream(x, cut, &why);
        else
            return es_pass_on(err, rc, &why);
    }
    return 0;
}

/* ---- places that ignore case ----
 *
 * Such a place puts "ab/0-5.archive" into an existing folder "AB", and reads it back under either name. But it lists the file
 * as an archive of the stream "AB", so no reader would find the events. Only a list shows that. */

struct listing {
    struct es_buffer keys;       /* each followed by a NUL */
    struct es_buffer offsets;    /* size_t: where each key begins */
    struct es_hash_index by_key; /* in lower case */
};

static uint32_t hash_without_case(const char *key) {
    char lower[FMT_ARCHIVE_KEY_ROOM];
    size_t len = 0;
    for (; len < sizeof lower && key[len]; len++)
        lower[len] = (char)(key[len] | 0x20); /* this changes other characters too, which does not harm a hash */
    return (uint32_t)fmt_checksum(lower, len);
}

static int add_listed(void *context, const char *key) {
    struct listing *l = context;
    if (es_hash_index_reserve(&l->by_key) < 0 || es_buffer_add(&l->offsets, &l->keys.len, sizeof l->keys.len) < 0 ||
        es_buffer_add(&l->keys, key, strlen(key) + 1) < 0)
        return -ENOMEM;
    es_hash_index_add(&l->by_key, hash_without_case(key), l->by_key.count);
    return 0;
}

/* Returns the spelling under which a key is listed instead of its own, or NULL. */
static const char *find_misspelling(const struct listing *l, const char *key) {
    const size_t *offsets = (const size_t *)(const void *)l->offsets.at;
    const uint32_t hash = hash_without_case(key);
    const char *other = NULL;
    for (uint32_t at = hash, n; es_hash_index_next(&l->by_key, hash, &at, &n);) {
        const char *listed = l->keys.chars + offsets[n];
        if (strcmp(listed, key) == 0)
            return NULL;
        if (es_strcasecmp(listed, key) == 0)
            other = listed;
    }
    return other;
}

/* Spares an ordinary directory the list, whose cost grows with the age of the store. */
static bool may_ignore_case(const esdb_archive *a) {
    struct esdb_text written = es_buffer_text(&a->written);
    struct es_archive_entry e;
    struct stat st;
    if (!es_key_list_next(&written, &e))
        return false;
    e.key[strlen(e.key) - 1] = 'E'; /* of the suffix */
    return a->command || es_fstatat(a->dir, e.key, &st) != -ENOENT;
}

/* The archive was read back as this stream's, and its events are still in the log, so it can be deleted. */
static int take_back(struct archiving *x, const struct es_archive_entry *e, const char *listed,
                     struct esdb_error *err) {
    struct esdb_error why = {0};
    es_fail(&why, ESDB_ECONFLICT,
            "%s: ignores case in names, and takes %s for %s; archive this stream to another place", x->a->where, e->key,
            listed);
    for (struct esdb_cut *cut = x->cuts; cut < x->cuts + x->count; cut++)
        if (cut->before > cut->from && fmt_text_equal(cut->stream_id, ES_ARCHIVE_STREAM(e)))
            refuse_stream(x, cut, &why);
    return es_archive_remove(x->a, e->key, err);
}

static int take_back_misspelt(struct archiving *x, struct esdb_error *err) {
    struct listing l = {0};
    struct es_buffer kept = {0};
    struct es_archive_entry e;
    struct esdb_error why = {0};
    int rc = 0;
    if (es_archive_keys(x->a, add_listed, &l, &why) < 0) { /* the archives were read back, so no event is lost */
        es_warn(ES_WARN_MISSING_ARCHIVES, "cannot tell whether the new archives are listed under their keys: %s",
                why.text);
        es_hash_index_release(&l.by_key);
    }
    for (struct esdb_text written = es_buffer_text(&x->a->written); rc == 0 && es_key_list_next(&written, &e);) {
        const char *listed = find_misspelling(&l, e.key);
        if (listed)
            rc = take_back(x, &e, listed, err);
        else if (es_buffer_printf(&kept, "%s\n", e.key) < 0)
            rc = es_fail(err, -ENOMEM, "an archive");
    }
    es_buffer_release(&x->a->written);
    x->a->written = kept;
    es_buffer_release(&l.keys);
    es_buffer_release(&l.offsets);
    es_hash_index_release(&l.by_key);
    return rc;
}

/* ---- all steps ---- */

int es_archive_plan(esdb_archive *a, struct esdb_cut *cuts, size_t count, struct esdb_error *refusal,
                    struct esdb_error *err) {
    struct archiving x = {.a = a, .cuts = cuts, .count = count, .refusal = refusal};
    es_buffer_clear(&a->written);
    for (size_t i = 0; i < count; i++)
        x.streams += cuts[i].before > cuts[i].from;
    if (x.streams == 0)
        return 0;
    int rc = es_archive_check_vanished(a, err);
    if (rc == 0)
        rc = es_archive_note(a, err);
    if (rc < 0)
        return rc;
    es_archive_warn_if_in_memory(a);
    rc = write_cuts(&x, err);
    if (may_ignore_case(a)) { /* even after a failure, no archive may stay under the name of another stream */
        const int checked = take_back_misspelt(&x, err);
        rc = rc < 0 ? rc : checked;
    }
    if (a->written.len > 0 && !a->command)
        es_known_place_remember(a->db, a->where);
    return rc == 0 ? es_archives_spread(a, err) : rc;
}
