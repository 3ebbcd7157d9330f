/* target.c: stores, fetches, lists and deletes the objects of a continuous backup.
 *
 * A target may keep half of an object, and offers neither locks nor renames. That is enough because an object never
 * changes, and its key ends with a hash of the rest of the key and of the stored bytes. Whoever knows a key can
 * therefore tell whether the object is whole. A writer reads every object back before it relies on it. */
#include "libcore/backup/target.h"

#include <inttypes.h>
#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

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
#define FIELD_COUNT 12

/* ---- keys ---- */

const char *es_object_key(const struct es_object *o, char out[ES_KEY_ROOM]) {
    const char *folder = o->kind == ES_PIECE ? PIECES : RECENT;
    int len = snprintf(out, ES_KEY_ROOM, "%s/" FIELDS, folder, o->store, o->incarnation, o->history, o->stamp_us,
                       o->manifest, o->offset, o->size, o->end.index, o->end.position, o->end.last_epoch_us,
                       ES_CHAIN(o->end.checksum), o->hash);
    assert(len < ES_KEY_ROOM); /* there is room for 16 digits in every field */
    return out;
}

bool es_object_parse(const char *key, struct es_object *out) {
    struct es_object o = {.kind = ES_PIECE};
    int fields =
        sscanf(key, "%*6[a-z]/" FIELDS, &o.store, &o.incarnation, &o.history, &o.stamp_us, &o.manifest, &o.offset,
               &o.size, &o.end.index, &o.end.position, &o.end.last_epoch_us, &o.end.checksum, &o.hash);
    if (fields != FIELD_COUNT)
        return false;
    if (fmt_begins(key, RECENT))
        o.kind = o.offset == 0 ? ES_MANIFEST : ES_RUN;
    *out = o;

    /* sscanf accepts many spellings, but only the one that we write is a key. */
    char canonical[ES_KEY_ROOM];
    es_object_key(&o, canonical);
    return strcmp(key, canonical) == 0 && o.size <= LZ4_MAX_INPUT_SIZE;
}

/* The order of a listing. */
static int compare(const void *a, const void *b) {
    const struct es_object *x = a, *y = b;
    if (x->history != y->history)
        return x->history < y->history ? -1 : 1;
    if (x->kind != y->kind)
        return x->kind < y->kind ? -1 : 1;
    if (x->stamp_us != y->stamp_us)
        return x->stamp_us < y->stamp_us ? -1 : 1;
    if (x->hash != y->hash)
        return x->hash < y->hash ? -1 : 1;
    return 0;
}

/* ---- the place ---- */

bool es_target_is_command(const char *where) {
    return fmt_begins(where, "exec:");
}

bool es_target_is_directory(const char *where) {
    int top = es_open_directory(where);
    if (top < 0)
        return false;
    struct stat st;
    bool is_target = es_fstatat(top, PIECES, &st) == 0 && es_fstatat(top, "log", &st) == -ENOENT;
    es_close(&top);
    return is_target;
}

struct es_owner es_target_owner(const struct es_target *t) {
    struct es_owner owner = {es_uid(), getegid()};
    struct stat st;
    int top = es_target_is_command(t->where) ? -1 : es_open_directory(t->where);
    if (top >= 0 && es_fstat(top, &st) == 0)
        owner = (struct es_owner){st.st_uid, st.st_gid};
    es_close(&top);
    return owner;
}

static bool is_pieces(const char *folder, const char *name) {
    return !folder[0] && strcmp(name, PIECES) == 0;
}

static int make_pieces_folder(struct es_new_directory *n, const esdb *db) {
    int pieces = es_new_directory_folder(n, PIECES);
    if (pieces < 0)
        return pieces;
    int rc = es_adopt_directory(db, pieces);
    es_close(&pieces);
    return rc;
}

int es_target_make(const struct es_target *t, const esdb *db, struct esdb_error *err) {
    if (es_target_is_command(t->where) || es_target_is_directory(t->where))
        return 0;

    struct es_new_directory n;
    int rc = es_new_directory_begin(&n, t->where, db->uid, is_pieces, err);
    if (rc == 0)
        rc = es_new_directory_is_free(&n, err);
    if (rc == 0)
        rc = make_pieces_folder(&n, db);
    if (rc == 0)
        rc = es_new_directory_own_like(&n, db->dir);
    if (rc == 0)
        rc = es_new_directory_commit(&n, false, err);
    if (rc < 0) {
        es_new_directory_abort(&n);
        return es_fail(err, rc, "%s", t->where);
    }
    return 0;
}

/* The target as a place of archives, for one request. */
struct request {
    esdb_archive place;
    char key[ES_KEY_ROOM];
    char temporary[ES_NAME_SIZE]; /* in a directory, the name of an object while it is being written */
    struct esdb_error why;
};

/* A directory is found by its path each time, so that nothing is written to one that was moved or unmounted. */
static int begin(struct request *r, const struct es_target *t, const struct es_object *o) {
    *r = (struct request){
        .place = {.where = (char *)(uintptr_t)t->where, .dir = -1, .temporary = r->temporary, .target = &t->limits}};
    es_object_key(o, r->key);
    snprintf(r->temporary, sizeof r->temporary, ".new-%" PRIx64, o->history);
    if (es_target_is_command(t->where)) {
        r->place.command = strchr(r->place.where, ':') + 1;
        return 0;
    }
    r->place.dir = es_open_directory(t->where);
    if (r->place.dir < 0 || es_fstatat(r->place.dir, PIECES, &(struct stat){0}) < 0)
        return es_fail(&r->why, ESDB_EUNAVAILABLE, "%s: is gone; bring it back, or restart to begin anew", t->where);
    return 0;
}

/* Ends a request, even one whose begin() has failed. An object that was not found is no error. */
static int finish(struct request *r, int rc, struct esdb_error *err) {
    es_close(&r->place.dir);
    if (rc == ESDB_ENOTFOUND)
        return ES_MISSING;
    return es_pass_on(err, rc, &r->why);
}

static int add_listed(void *listing, const char *key) {
    struct es_object o;
    if (!es_object_parse(key, &o))
        return 0;
    return es_buffer_add(listing, &o, sizeof o);
}

/* A key that is listed twice must not count once as needed and once as garbage. */
static void sort_unique(struct es_buffer *listing) {
    struct es_object *all = (void *)listing->at;
    size_t count = listing->len / sizeof *all;
    if (count == 0)
        return;
    qsort(all, count, sizeof *all, compare);

    size_t kept = 1;
    for (size_t i = 1; i < count; i++)
        if (compare(&all[kept - 1], &all[i]) != 0)
            all[kept++] = all[i];
    listing->len = kept * sizeof *all;
}

/* With the folder NULL, lists the whole target. */
static int list_folder(struct request *r, const char *folder, struct es_buffer *out) {
    r->place.listed = folder;
    return es_archive_keys(&r->place, add_listed, out, &r->why);
}

static int list_objects(struct request *r, bool only_recent, struct es_buffer *out) {
    if (only_recent)
        return list_folder(r, RECENT, out);
    if (r->place.command)
        return list_folder(r, NULL, out);

    /* A directory may have other folders, which cannot be read. */
    int rc = list_folder(r, RECENT, out);
    if (rc != 0)
        return rc;
    return list_folder(r, PIECES, out);
}

int es_target_list(const struct es_target *t, bool only_recent, struct es_buffer *out, struct esdb_error *err) {
    const struct es_object no_object = {0};
    struct request r;
    es_buffer_clear(out);
    int rc = begin(&r, t, &no_object);
    if (rc == 0)
        rc = list_objects(&r, only_recent, out);
    sort_unique(out);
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

bool es_target_may_be_full(const struct esdb_error *err) {
    return strcmp(err->file, PIECES) == 0;
}

static int put(struct request *r, int fd, size_t len) {
    const uint64_t began_ms = es_monotonic_ms();
    int rc = es_archive_put(&r->place, r->key, fd, len, &r->why);
    const bool has_answered = es_monotonic_ms() - began_ms < r->place.target->timeout_ms;
    if (es_is_full(rc) || (rc == ESDB_EUNAVAILABLE && has_answered))
        snprintf(r->why.file, sizeof r->why.file, PIECES);
    return rc;
}

static int store(const struct es_target *t, esdb *db, struct es_object *o, const char *stored, size_t len,
                 struct esdb_error *err) {
    struct request r;
    o->hash = hash_of(*o, stored, len);
    int fd = es_memory_file("esdb-object");
    int rc = begin(&r, t, o);
    r.place.db = db;
    if (rc == 0 && fd < 0)
        rc = fd;
    if (rc == 0)
        rc = es_pwrite(fd, stored, len, 0);
    if (rc == 0)
        rc = put(&r, fd, len);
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
    char *compressed = b->chars + b->len;
    int compressed_len = LZ4_compress_fast(b->chars, compressed, (int)b->len, room, ACCELERATION);

    int rc = store(t, db, o, compressed, (size_t)compressed_len, err);
    if (rc == 0)
        rc = es_target_get(t, o, false, b, err);
    if (o->fault)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: reading back: an object is %s", t->where, o->fault);
    return rc;
}

static bool decompress(const struct es_object *o, const char *compressed, size_t len, char *content) {
    if (hash_of(*o, compressed, len) != o->hash)
        return false;
    return LZ4_decompress_safe(compressed, content, (int)len, (int)o->size) == (int)o->size;
}

static int decode(struct es_object *o, int fd, struct es_buffer *b) {
    assert(b->len == 0 && !o->fault);
    size_t room = (size_t)LZ4_compressBound((int)o->size) + 1; /* the extra byte reveals an object that is too long */
    if (es_buffer_reserve(b, o->size + room) < 0)
        return -ENOMEM;
    char *compressed = b->chars + o->size;
    ssize_t len = es_pread(fd, compressed, room, 0);
    if (len < 0)
        return (int)len;

    if (decompress(o, compressed, (size_t)len, b->chars))
        b->len = o->size;
    else
        o->fault = "damaged or incomplete";
    b->chars[b->len] = '\0';
    return 0;
}

/* Returns 0 if the object exists, even if it is damaged; ES_MISSING; or an error. */
static int get_once(const struct es_target *t, struct es_object *o, struct es_buffer *b, struct esdb_error *err) {
    struct request r;
    int fd = -1;
    int rc = begin(&r, t, o);
    if (rc == 0)
        rc = es_archive_get(&r.place, r.key, &fd, &r.why);
    rc = finish(&r, rc, err);

    o->fault = rc == ES_MISSING ? "missing" : NULL;
    es_buffer_clear(b);
    if (rc == 0)
        rc = decode(o, fd, b);
    es_close(&fd);
    if (rc < 0)
        return es_fail(err, rc, "%s: fetching %s", t->where, r.key);
    return rc;
}

/* A command may list an object that it is still storing. A directory never does, and a piece is whole before a
 * manifest names it. */
static bool may_be_in_transit(const struct es_target *t, const struct es_object *o) {
    if (!es_target_is_command(t->where) || o->kind == ES_PIECE)
        return false;
    return es_clock_us() - o->stamp_us < PUT_US;
}

int es_target_get(const struct es_target *t, struct es_object *o, bool waits, struct es_buffer *b,
                  struct esdb_error *err) {
    for (;;) {
        int rc = get_once(t, o, b, err);
        if (rc < 0)
            return rc;
        bool is_damaged = rc == 0 && o->fault;
        if (!is_damaged || !waits || !may_be_in_transit(t, o))
            return 0;
        es_sleep_ms(LOOK_AGAIN_MS);
    }
}

bool es_target_mark(struct es_buffer listing, const struct es_object *o) {
    if (listing.len == 0)
        return false;
    struct es_object *listed = bsearch(o, listing.at, listing.len / sizeof *o, sizeof *o, compare);
    if (listed)
        listed->is_needed = true;
    return listed != NULL;
}

/* Returns 0 if the target has the object, ES_MISSING or an error. */
static int ask_for(const struct es_target *t, const struct es_object *o, struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, o);
    if (rc == 0)
        rc = es_archive_find(&r.place, r.key, &r.why);
    return finish(&r, rc, err);
}

int es_target_find(const struct es_target *t, struct es_buffer listing, const struct es_object *o,
                   struct esdb_error *err) {
    if (es_target_mark(listing, o))
        return 0;
    int rc = ask_for(t, o, err);
    if (rc == 0 && o->kind != ES_PIECE) /* a restore finds a piece without a listing */
        return ES_UNLISTED;
    return rc;
}

int es_target_delete(const struct es_target *t, const struct es_object *o, struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, o);
    if (rc == 0)
        rc = es_archive_remove(&r.place, r.key, &r.why);
    if (rc == ESDB_ENOTFOUND)
        rc = 0;
    if (rc != 0 && ask_for(t, o, NULL) == ES_MISSING) /* a command may fail just because the object is gone */
        rc = 0;
    return finish(&r, rc, err);
}
