/* proof_make.c: turns proofs on, signs checkpoints, and makes proofs; see proofs.h.
 *
 * A key must not sign two histories of one store by accident. Its last checkpoint is therefore kept beside the key file,
 * where a restore of the store does not change it, and the next one must extend it. That file is durable before anybody
 * sees the new checkpoint, and a lock on the key file keeps a second signer out. If there is no checkpoint to extend,
 * nothing vouches for the cache of the tree, so the whole log is read. */
#include <assert.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/system_streams.h"
#include "libcore/archive/archive_check.h"
#include "libcore/base/number.h"
#include "libcore/os/calls.h"
#include "libcore/os/descriptors.h"
#include "libcore/os/owner.h"
#include "libcore/os/replace.h"
#include "libcore/proof/proofs.h"
#include "libcore/proof/tree.h"
#include "libcore/query/hidden.h"
#include "libcore/query/one_event.h"
#include "libcore/store/store.h"

/* Also brings a node up to date. */
static int check_may_sign(esdb *db, struct esdb_error *err) {
    if (db->settings.user.durability == ESDB_NOT_DURABLE)
        return es_fail(err, ESDB_EUSAGE, "%s: has durability none, so a crash could take back signed events", db->path);
    return esdb_confirm(db, db->lock_timeout_ms, err);
}

int es_proofs_start(esdb *db, struct esdb_error *err) {
    struct es_proof_start start = {0};
    char *answer = NULL;
    int rc = check_may_sign(db, err);
    if (rc == 0)
        rc = es_start_load(db, &start, err);
    if (rc == 0 && start.position == 0 && db->settings.replicated)
        rc = esdb_cluster_ask(db, "propose proofs", &answer, err);
    if (rc == 0)
        rc = es_settings_require_proofs(db, err);
    if (rc == 0 && start.position == 0)
        rc = es_start_write(db, err);
    es_buffer_release(&start.exempt);
    free(answer);
    return rc;
}

/* The caller frees *out in any case. */
static int open_tree(esdb *db, bool uses_cache, struct es_tree **out, struct esdb_error *err) {
    struct es_tree *t = es_tree_new(db);
    *out = t;
    if (!t)
        return es_fail(err, -ENOMEM, "%s", db->path);
    int rc = es_start_load(db, &t->start, err);
    if (rc != 0)
        return rc;
    if (t->start.position == 0)
        return es_fail(err, ESDB_EUSAGE, "%s: proofs are not turned on; run esdb-proof start", db->path);
    if (uses_cache)
        es_tree_load(t);
    return 0;
}

/* Completes a proof that has its checkpoint. It is checked as an outsider would, so a forged cache proves nothing. */
static int extend(struct es_tree *t, const struct es_proof_file *f, struct es_proof *p, const char *advice,
                  struct esdb_error *err) {
    struct es_proof old;
    int rc = es_proof_parse(f->name, es_buffer_text(&f->text), &old, err);
    if (rc != 0)
        return rc;

    p->kind = ES_CONSISTENCY;
    p->number = old.checkpoint.size;
    if (p->number <= p->checkpoint.size) {
        rc = es_tree_prove(t, p, err);
        if (rc != 0)
            return rc;
        if (es_proof_extends(p, &old.checkpoint))
            return 0;
    }
    return es_fail(err, ESDB_ECORRUPT, "%s: its first %" PRIu64 " events do not extend the %" PRIu64 " of %s; %s",
                   t->db->path, p->checkpoint.size, p->number, f->name, advice);
}

/* ---- checkpoints ---- */

/* Gives the store's newest checkpoint and the position after its event. If there is none, the outputs are unchanged. */
static int read_newest(esdb *db, struct es_buffer *out, uint64_t *end, struct esdb_error *err) {
    struct esdb_event e;
    esdb_cursor *c;
    int rc = es_one_event(db, FMT_TEXT(FMT_CHECKPOINTS_STREAM), -1, &c, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    *end = e.position + 1;
    rc = es_buffer_add_text(out, e.data);
    esdb_cursor_close(c);
    return rc;
}

int es_proofs_newest(esdb *db, struct es_buffer *out, struct esdb_error *err) {
    uint64_t end = 0;
    int rc = read_newest(db, out, &end, err);
    if (rc == 0 && end == 0)
        return es_fail(err, ESDB_ENOTFOUND, "%s: has no checkpoint; esdb-proof checkpoint makes one", db->path);
    return rc;
}

struct signing {
    const char *key_file;
    esdb_key *key;
    struct es_tree *tree;
    struct es_proof_file last; /* that the key has signed for this store */
    bool has_last;
    struct es_buffer newest; /* in the store */
};

static int remember(const struct signing *s, struct esdb_text note, struct esdb_error *err) {
    const char *path = s->last.name;
    char temporary[PATH_MAX + 80];
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    int fd = es_above_stdio(mkostemp(temporary, O_CLOEXEC));
    if (fd < 0)
        return es_fail(err, -errno, "%s", path);
    (void)es_own_like(fd, s->key_file); /* for the first checkpoint, which replaces no file */
    int rc = es_replace_by_text(fd, temporary, path, note, ES_SYNC_CONTENT | ES_SYNC_NAME);
    return rc < 0 ? es_fail(err, rc, "%s", path) : 0;
}

/* Records a signed checkpoint beside the key, and then in the store unless it is the newest one there already. */
static int record(esdb *db, const struct signing *s, struct esdb_text note, struct esdb_error *err) {
    int rc = remember(s, note, err);
    if (rc != 0)
        return rc;
    if (fmt_text_equal(note, es_buffer_text(&s->newest)))
        return 0;
    const struct esdb_new_event e = {
        .stream_id = FMT_TEXT(FMT_CHECKPOINTS_STREAM),
        .event_type = FMT_TEXT("$checkpoint-signed"),
        .data = note,
        .binary = true,
        .system = true,
    };
    return es_append_one(db, &e, ESDB_USE_RESERVE, err);
}

static int sign(esdb *db, struct signing *s, struct es_buffer *out, struct esdb_error *err) {
    assert(s->has_last || s->tree->cached == 0);
    struct es_horizon visible;
    uint64_t record_end = 0;
    int rc = read_newest(db, &s->newest, &record_end, err);
    if (rc == 0)
        rc = es_horizon_all(db, &visible, err);
    if (rc != 0)
        return rc;

    struct es_proof p = {0};
    struct es_checkpoint *c = &p.checkpoint;
    c->size = visible.end_position;
    if (record_end == visible.end_position) /* the record of a checkpoint alone is no reason for another */
        c->size--;
    es_origin_print(&db->settings, c->origin);
    rc = es_tree_hash(s->tree, 0, c->size, &c->root, err);
    if (rc == 0 && s->has_last)
        rc = extend(s->tree, &s->last, &p, "if the store was restored on purpose, use --new-history", err);
    if (rc < 0)
        return rc;

    es_checkpoint_sign(c, s->key, out);
    rc = es_buffer_check(out);
    if (rc == 0)
        rc = record(db, s, es_buffer_text(out), err);
    es_tree_save(s->tree);
    return rc;
}

/* The caller closes *fd in any case, which releases the lock. */
static int lock_key(const char *key_file, int *fd, struct esdb_error *err) {
    *fd = es_open_input(key_file);
    int rc = *fd;
    if (*fd >= 0)
        rc = es_lock_directory(*fd);
    if (rc == -EAGAIN)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is signing with it; try again", key_file);
    return rc;
}

/* Only a missing file means that the key has signed nothing yet. One that cannot be read is an error. */
static int read_last(struct signing *s, struct esdb_error *err) {
    struct stat st;
    if (es_fstatat(AT_FDCWD, s->last.name, &st) == -ENOENT)
        return 0;
    s->has_last = true;
    return es_proof_file_read(&s->last, err);
}

int es_proofs_sign(esdb *db, const char *key_file, bool new_history, struct es_buffer *out, struct esdb_error *err) {
    char id[37];
    char path[PATH_MAX + 64];
    es_uuid_print(db->settings.user.store_id, id);
    snprintf(path, sizeof path, "%s.%s.checkpoint", key_file, id);

    struct signing s = {.key_file = key_file, .last.name = path};
    int rc = esdb_key_open(key_file, &s.key, err);
    if (rc < 0)
        return rc;

    int lock;
    rc = lock_key(key_file, &lock, err);
    if (rc == 0 && !new_history)
        rc = read_last(&s, err);
    if (rc == 0)
        rc = check_may_sign(db, err);
    if (rc == 0)
        rc = open_tree(db, s.has_last, &s.tree, err);
    if (rc == 0)
        rc = sign(db, &s, out, err);

    es_tree_free(s.tree);
    es_buffer_release(&s.last.text);
    es_buffer_release(&s.newest);
    es_close(&lock);
    esdb_key_close(s.key);
    return rc < 0 ? es_fail(err, rc, "signing with %s", key_file) : 0;
}

/* ---- proofs ---- */

/* The search for the event that is to be proven. */
struct found {
    bool has_event;
    uint64_t position, version;
    char stream[FMT_NAME_ROOM];
    bool has_entry;
    struct fmt_entry entry;
    struct es_preimages preimage; /* empty: its salt was not found */
    struct es_buffer extra;       /* of its proof */
    esdb_archive *archives;
    struct es_archive_manifest manifest;
    struct esdb_error *err;
};

static int take_found(struct found *f, const struct esdb_event *e, const unsigned char *salt) {
    if (f->has_event)
        return es_fail(f->err, ESDB_EUSAGE,
                       "several events have this id; choose one, such as pos:%" PRIu64 " or pos:%" PRIu64, f->position,
                       e->position);
    f->has_event = true;
    f->position = e->position;
    f->version = e->version;
    fmt_name_join(f->stream, "", e->stream_id);
    f->has_entry = fmt_entry_begin(e->stream_id, e->version, &f->entry);
    if (!salt)
        return 0;
    return es_digest(&f->preimage, e, salt, &f->entry);
}

static int find_in_log(esdb *db, const struct esdb_query *q, struct found *f) {
    esdb_cursor *c = NULL;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &c, f->err);
    while (rc == 0) {
        struct esdb_event e;
        rc = esdb_cursor_next(c, &e, f->err);
        if (rc == 0)
            rc = take_found(f, &e, es_cursor_salt(c));
    }
    esdb_cursor_close(c);
    return rc < 0 ? rc : 0;
}

static int take_salt(void *context, const struct esdb_event *e, struct esdb_text line, struct esdb_error *err) {
    struct found *f = context;
    (void)line;
    (void)err;
    if (e->position != f->position || !f->manifest.salt)
        return 0;
    return es_digest(&f->preimage, e, f->manifest.salt, &f->entry);
}

static int find_salt(const struct esdb_query *q, struct found *f) {
    struct es_archive_catalog catalog;
    char key[FMT_ARCHIVE_KEY_ROOM];
    int rc = es_archive_catalog_for(f->archives, q, false, &catalog, f->err);
    for (size_t i = 0; rc == 0 && i < catalog.count; i++) {
        const struct es_listed_archive *a = &catalog.archives[i];
        enum es_archive_owner owner;
        if (!fmt_text_is(a->stream, f->stream) || f->version < a->from || f->version > a->to)
            continue;
        rc =
            es_archive_load_own(a->location, es_listed_archive_key(a, key), take_salt, f, &f->manifest, &owner, f->err);
        es_archive_manifest_release(&f->manifest);
    }
    es_archive_catalog_release(&catalog);
    return rc;
}

/* The cursor decides what may be shown. It gives no salt, so the event's archive is then read again for that. */
static int find_in_archives(struct esdb_query q, struct found *f) {
    esdb_archive_cursor *c = NULL;
    char searched[ES_SEARCHED_ROOM];
    q.flags |= ESDB_AS_SHOWN;
    int rc = esdb_archive_cursor_open(f->archives, &q, &c, f->err);
    while (rc == 0) {
        struct esdb_event e;
        rc = esdb_archive_cursor_next(c, &e, f->err);
        if (rc == 0)
            rc = take_found(f, &e, NULL);
    }
    esdb_archive_cursor_close(c);
    if (rc < 0)
        return rc;
    if (!f->has_event)
        return es_fail(f->err, ESDB_ENOTFOUND, "no such event in %s or %s", f->archives->db->path,
                       es_archive_searched(f->archives, searched));
    return find_salt(&q, f);
}

/* Completes an inclusion proof that has its checkpoint, and leaves the proof's extra data in f. */
static int include(struct es_tree *t, const struct esdb_query *q, struct found *f, struct es_proof *p) {
    int rc = find_in_log(t->db, q, f);
    if (rc == 0 && !f->has_event)
        rc = find_in_archives(*q, f);
    if (rc < 0)
        return rc;
    assert(f->has_event);

    if (!f->has_entry)
        return es_fail(f->err, ESDB_EUSAGE, "%s: proofs do not cover this kind of system stream", f->stream);
    if (f->preimage.text.len == 0 || es_start_exempts(&t->start, f->position, &f->entry))
        return es_fail(f->err, ESDB_EINCOMPLETE, "position %" PRIu64 " was archived before proofs began", f->position);
    if (f->position >= p->checkpoint.size)
        return es_fail(f->err, ESDB_ENOTFOUND, "position %" PRIu64 " is newer than the checkpoint", f->position);

    p->kind = ES_INCLUSION;
    p->number = f->position;
    rc = es_tree_prove(t, p, f->err);
    if (rc < 0)
        return rc;
    if (!es_proof_includes(p, &f->entry))
        return es_fail(f->err, ESDB_ECORRUPT, "%s: does not match the checkpoint; see esdb-proof verify", t->db->path);

    es_buffer_add(&f->extra, &f->entry.stream, sizeof f->entry.stream);
    es_buffer_add(&f->extra, &f->entry.version, sizeof f->entry.version);
    es_buffer_add_text(&f->extra, es_buffer_text(&f->preimage.text));
    return es_buffer_check(&f->extra);
}

int es_prove(esdb_archive *archives, const struct esdb_query *q, const struct es_proof_file *old,
             const struct es_proof_file *checkpoint, struct es_buffer *out, struct esdb_error *err) {
    esdb *db = archives->db;
    struct found f = {.archives = archives, .err = err};
    struct es_tree *t = NULL;
    struct es_proof p;
    int rc = es_proof_parse(checkpoint->name, es_buffer_text(&checkpoint->text), &p, err);
    if (rc == 0)
        rc = es_checkpoint_belongs(db, &p.checkpoint, checkpoint->name, err);
    if (rc == 0)
        rc = open_tree(db, true, &t, err);
    if (rc == 0 && old)
        rc = extend(t, old, &p, "see esdb-proof verify", err);
    else if (rc == 0)
        rc = include(t, q, &f, &p);
    if (rc == 0)
        es_proof_print(&p, es_buffer_text(&f.extra), out);
    es_preimages_release(&f.preimage);
    es_buffer_release(&f.extra);
    es_tree_free(t);
    return rc;
}
