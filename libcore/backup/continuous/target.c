#include "libcore/backup/continuous/target.h"

#include <inttypes.h>
#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/files/new_directory.h"
#include "libcore/os/calls.h"

#define ACCELERATION 4  /* of LZ4: writers need the processor, and objects are only 4 % larger */
#define PUT_US 5000000u /* how long a reader takes half an object to be in transit */
#define LOOK_AGAIN_MS 200
#define RECENT "recent"
#define PIECES "pieces"
#define HEX "%" PRIx64 "-"
#define FIELDS HEX HEX HEX HEX HEX HEX HEX HEX HEX HEX HEX "%" PRIx64

/* ---- keys ---- */

const char *es_object_key(const struct es_object *o, char out[ES_KEY_ROOM]) {
    snprintf(out, ES_KEY_ROOM, "%s/" FIELDS, o->kind == ES_PIECE ? PIECES : RECENT, o->store, o->incarnation,
             o->history, o->stamp_us, o->manifest, o->offset, o->size, o->end.index, o->end.position,
             o->end.last_epoch_us, ES_CHAIN(o->end.checksum), o->hash);
    return out;
}

bool es_object_parse(const char *key, struct es_object *out) {
    struct es_object o = {.kind = ES_PIECE};
    char again[ES_KEY_ROOM];
    if (sscanf(key, "%*6[a-z]/" FIELDS, &o.store, &o.incarnation, &o.history, &o.stamp_us, &o.manifest, &o.offset,
               &o.size, &o.end.index, &o.end.position, &o.end.last_epoch_us, &o.end.checksum, &o.hash) != 12)
        return false;
    if (fmt_begins(key, RECENT))
        o.kind = o.offset == 0 ? ES_MANIFEST : ES_RUN;
    *out = o;
    return strcmp(key, es_object_key(&o, again)) == 0 && o.size <= LZ4_MAX_INPUT_SIZE;
}

static int compare(const void *a, const void *b) {
    const struct es_object *x = a, *y = b;
    const uint64_t left[] = {x->history, x->kind, x->stamp_us, x->hash},
                   right[] = {y->history, y->kind, y->stamp_us, y->hash};
    for (size_t i = 0; i < sizeof left / sizeof *left; i++)
        if (left[i] != right[i])
            return left[i] < right[i] ? -1 : 1;
    return 0;
}

/* ---- the place ---- */

bool es_target_is_command(const char *where) {
    return fmt_begins(where, "exec:");
}

bool es_target_is_directory(const char *where) {
    int top = es_open_directory(where);
    struct stat st;
    bool is = top >= 0 && es_fstatat(top, PIECES, &st) == 0 && es_fstatat(top, "log", &st) == -ENOENT;
    es_close(&top);
    return is;
}

static bool is_pieces(const char *folder, const char *name) {
    return !folder[0] && strcmp(name, PIECES) == 0;
}

int es_target_make(const struct es_target *t, const esdb *db, struct esdb_error *err) {
    struct es_new_directory n;
    if (es_target_is_command(t->where) || es_target_is_directory(t->where))
        return 0;
    int rc = es_new_directory_begin(&n, t->where, db->uid, is_pieces, err);
    if (rc == 0)
        rc = es_new_directory_is_free(&n, err);
    int pieces = rc < 0 ? rc : es_new_directory_folder(&n, PIECES);
    rc = pieces < 0 ? pieces : es_adopt_directory(db, pieces);
    es_close(&pieces);
    if (rc == 0)
        rc = es_adopt_directory(db, n.dir);
    if (rc == 0)
        rc = es_new_directory_commit(&n, false, err);
    if (rc < 0)
        es_new_directory_abort(&n);
    return rc < 0 ? es_fail(err, rc, "%s", t->where) : 0;
}

/* The target as a place of archives, for one request. */
struct request {
    esdb_archive place;
    char key[ES_KEY_ROOM], half[ES_NAME_SIZE];
    struct esdb_error why;
};

/* A directory is found by its path each time, so that nothing is written to one that was moved or unmounted. */
static int begin(struct request *r, const struct es_target *t, const struct es_object *o) {
    *r = (struct request){
        .place = {.where = (char *)(uintptr_t)t->where, .dir = -1, .half = r->half, .target = &t->limits}};
    es_object_key(o, r->key);
    snprintf(r->half, sizeof r->half, ".new-%" PRIx64, o->history);
    if (es_target_is_command(t->where)) {
        r->place.command = strchr(r->place.where, ':') + 1;
        return 0;
    }
    r->place.dir = es_open_directory(t->where);
    if (r->place.dir < 0 || es_fstatat(r->place.dir, PIECES, &(struct stat){0}) < 0)
        return es_fail(&r->why, ESDB_EUNAVAILABLE, "%s: is gone; bring it back, or restart to begin anew", t->where);
    return 0;
}

static int finish(struct request *r, int rc, struct esdb_error *err) {
    es_close(&r->place.dir);
    return rc == ESDB_ENOTFOUND ? ES_MISSING : es_pass_on(err, rc, &r->why);
}

static int add_listed(void *listing, const char *key) {
    struct es_object o;
    return es_object_parse(key, &o) ? es_buffer_add(listing, &o, sizeof o) : 0;
}

/* A key that is listed twice must not count once as needed and once as garbage. */
static void sort(struct es_buffer *listing) {
    struct es_object *all = (void *)listing->at;
    size_t count = listing->len / sizeof *all, kept = 0;
    if (count > 0)
        qsort(all, count, sizeof *all, compare);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || compare(&all[kept - 1], &all[i]) != 0)
            all[kept++] = all[i];
    listing->len = kept * sizeof *all;
}

int es_target_list(const struct es_target *t, bool only_recent, struct es_buffer *out, struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, &(struct es_object){0});
    r.place.listed = only_recent || !r.place.command ? RECENT : NULL;
    es_buffer_clear(out);
    if (rc == 0)
        rc = es_archive_keys(&r.place, add_listed, out, &r.why);
    r.place.listed = PIECES; /* a directory may have other folders, which cannot be read */
    if (rc == 0 && !only_recent && !r.place.command)
        rc = es_archive_keys(&r.place, add_listed, out, &r.why);
    sort(out);
    return finish(&r, rc, err);
}

/* ---- single objects ---- */

/* Covers the rest of the key, so that a renamed object is a damaged one. */
static uint64_t hash_of(struct es_object o, const char *stored, size_t len) {
    char key[ES_KEY_ROOM];
    o.hash = 0;
    es_object_key(&o, key);
    return fmt_fold(fmt_checksum(key, strlen(key)), fmt_checksum(stored, len));
}

static int store(const struct es_target *t, esdb *db, struct es_object *o, const char *stored, size_t len,
                 struct esdb_error *err) {
    struct request r;
    o->hash = hash_of(*o, stored, len);
    int fd = es_memory_file("esdb-object"), rc = begin(&r, t, o);
    r.place.db = db;
    if (rc == 0)
        rc = fd < 0 ? fd : es_pwrite(fd, stored, len, 0);
    if (rc == 0)
        rc = es_archive_put(&r.place, r.key, fd, len, &r.why);
    es_close(&fd);
    return finish(&r, rc, err);
}

/* In both directions, the compressed bytes follow the content in the buffer. */
int es_target_put(const struct es_target *t, esdb *db, struct es_object *o, struct es_buffer *b,
                  struct esdb_error *err) {
    int room = LZ4_compressBound((int)b->len);
    if (es_buffer_reserve(b, (size_t)room) < 0)
        return -ENOMEM;
    o->size = b->len;
    int len = LZ4_compress_fast(b->chars, b->chars + b->len, (int)b->len, room, ACCELERATION);
    int rc = store(t, db, o, b->chars + b->len, (size_t)len, err);
    if (rc == 0)
        rc = es_target_get(t, o, false, b, err);
    return o->fault ? es_fail(err, ESDB_EUNAVAILABLE, "%s: reading back: an object is %s", t->where, o->fault) : rc;
}

static int decode(struct es_object *o, int fd, struct es_buffer *b) {
    size_t room = (size_t)LZ4_compressBound((int)o->size) + 1;
    ssize_t len = es_buffer_reserve(b, o->size + room) < 0 ? -ENOMEM : es_pread(fd, b->chars + o->size, room, 0);
    if (len < 0)
        return (int)len;
    if (hash_of(*o, b->chars + o->size, (size_t)len) == o->hash &&
        LZ4_decompress_safe(b->chars + o->size, b->chars, (int)len, (int)o->size) == (int)o->size)
        b->len = o->size;
    else
        o->fault = "damaged or incomplete";
    b->chars[b->len] = '\0';
    return 0;
}

int es_target_get(const struct es_target *t, struct es_object *o, bool waits, struct es_buffer *b,
                  struct esdb_error *err) {
    for (;; es_sleep_ms(LOOK_AGAIN_MS)) {
        struct request r;
        int fd = -1, rc = begin(&r, t, o);
        rc = finish(&r, rc < 0 ? rc : es_archive_get(&r.place, r.key, &fd, &r.why), err);
        o->fault = rc == ES_MISSING ? "missing" : NULL;
        es_buffer_clear(b);
        if (rc == 0)
            rc = decode(o, fd, b);
        es_close(&fd);
        bool may_be_in_transit = r.place.command && o->kind != ES_PIECE && es_clock_us() - o->stamp_us < PUT_US;
        if (rc != 0 || !o->fault || !waits || !may_be_in_transit)
            return rc < 0 ? es_fail(err, rc, "%s: fetching %s", t->where, r.key) : 0;
    }
}

int es_target_find(const struct es_target *t, struct es_buffer listing, const struct es_object *o,
                   struct esdb_error *err) {
    struct es_object *listed = listing.len ? bsearch(o, listing.at, listing.len / sizeof *o, sizeof *o, compare) : NULL;
    if (listed) {
        listed->is_needed = true;
        return 0;
    }
    struct request r;
    int rc = begin(&r, t, o);
    rc = finish(&r, rc < 0 ? rc : es_archive_find(&r.place, r.key, &r.why), err);
    return rc == 0 && o->kind != ES_PIECE ? ES_UNLISTED : rc; /* a restore finds a piece without a listing */
}

int es_target_delete(const struct es_target *t, const struct es_object *o, struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, o);
    if (rc == 0)
        rc = es_archive_remove(&r.place, r.key, &r.why);
    bool is_gone = rc == 0 || rc == ESDB_ENOTFOUND || es_target_find(t, (struct es_buffer){0}, o, NULL) == ES_MISSING;
    return finish(&r, is_gone ? 0 : rc, err);
}
