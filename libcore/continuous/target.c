#include "libcore/continuous/target.h"

#include <fcntl.h>
#include <inttypes.h>
#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/archive/archive.h"
#include "libcore/files/new_directory.h"
#include "libcore/os/calls.h"

#define BLOCK (256u << 10) /* stays in the processor's cache */
#define STORED_MAX LZ4_COMPRESSBOUND(BLOCK)
#define PUT_US 5000000u /* how long a reader takes half an object to be in transit */
#define LOOK_AGAIN_MS 200
#define RECENT "recent"
#define PIECES "pieces"
#define HEX "%" PRIx64 "-"
#define FIELDS HEX HEX HEX HEX HEX HEX HEX HEX HEX HEX HEX "%" PRIx64

struct block {
    char plain[BLOCK];
    unsigned char stored[4 + STORED_MAX];
};

/* ---- keys ---- */

static const char *folder_of(const struct es_object *o) {
    return o->kind == ES_PIECE ? PIECES : RECENT;
}

void es_object_key(const struct es_object *o, char out[ES_KEY_ROOM]) {
    snprintf(out, ES_KEY_ROOM, "%s/" FIELDS, folder_of(o), o->store, o->incarnation, o->history, o->stamp_us, o->number,
             o->offset, o->size, o->end.index, o->end.position, o->end.last_epoch_us, ES_CHAIN(o->end.checksum),
             o->hash);
}

bool es_object_parse(const char *key, struct es_object *out) {
    struct es_object o = {.kind = ES_PIECE};
    char again[ES_KEY_ROOM];
    if (sscanf(key, "%*6[a-z]/" FIELDS, &o.store, &o.incarnation, &o.history, &o.stamp_us, &o.number, &o.offset,
               &o.size, &o.end.index, &o.end.position, &o.end.last_epoch_us, &o.end.checksum, &o.hash) != 12)
        return false;
    if (fmt_begins(key, RECENT))
        o.kind = o.offset == 0 ? ES_MANIFEST : ES_RUN;
    es_object_key(&o, again);
    *out = o;
    return strcmp(key, again) == 0;
}

int es_object_compare(const void *a, const void *b) {
    const struct es_object *x = a, *y = b;
    const uint64_t left[] = {x->history, x->kind, x->stamp_us, x->hash},
                   right[] = {y->history, y->kind, y->stamp_us, y->hash};
    for (size_t i = 0; i < sizeof left / sizeof *left; i++)
        if (left[i] != right[i])
            return left[i] < right[i] ? -1 : 1;
    return 0;
}

/* The hash begins with the rest of the key, so that a renamed object is a damaged one. */
static uint64_t first_hash(struct es_object o) {
    char key[ES_KEY_ROOM];
    o.hash = 0;
    es_object_key(&o, key);
    return fmt_checksum(key, strlen(key));
}

/* ---- contents ---- */

/* Returns the size of the object. */
static ssize_t encode(struct es_object *o, int from, int to, struct block *b) {
    size_t at = 0;
    o->hash = first_hash(*o);
    for (uint64_t done = 0; done < o->size; done += BLOCK) {
        size_t want = o->size - done < BLOCK ? o->size - done : BLOCK;
        ssize_t n = es_pread(from, b->plain, want, o->offset + done);
        if (n != (ssize_t)want)
            return n < 0 ? n : -ESTALE;
        uint32_t len = (uint32_t)LZ4_compress_default(b->plain, (char *)b->stored + 4, (int)want, STORED_MAX);
        fmt_put32(b->stored, len);
        o->hash = fmt_fold(o->hash, fmt_checksum(b->stored + 4, len));
        int rc = es_pwrite(to, b->stored, 4 + len, at);
        if (rc < 0)
            return rc;
        at += 4 + len;
    }
    return (ssize_t)at;
}

static int read_exactly(int fd, void *out, size_t len, uint64_t *at) {
    ssize_t n = es_pread(fd, out, len, *at);
    *at += len;
    if (n < 0)
        return (int)n;
    return (size_t)n == len ? 0 : ESDB_ECORRUPT;
}

static int decode(const struct es_object *o, int from, int to, struct block *b) {
    uint64_t at = 0, hash = first_hash(*o);
    for (uint64_t done = 0; done < o->size; done += BLOCK) {
        size_t want = o->size - done < BLOCK ? o->size - done : BLOCK;
        int rc = read_exactly(from, b->stored, 4, &at);
        if (rc < 0)
            return rc;
        uint32_t len = fmt_get32(b->stored);
        rc = len > STORED_MAX ? ESDB_ECORRUPT : read_exactly(from, b->stored, len, &at);
        if (rc == 0 && LZ4_decompress_safe((char *)b->stored, b->plain, (int)len, BLOCK) != (int)want)
            rc = ESDB_ECORRUPT;
        if (rc == 0 && to >= 0)
            rc = es_pwrite(to, b->plain, want, o->offset + done);
        if (rc < 0)
            return rc;
        hash = fmt_fold(hash, fmt_checksum(b->stored, len));
    }
    return hash == o->hash && es_pread(from, b->stored, 1, at) == 0 ? 0 : ESDB_ECORRUPT;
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

/* Returns 1 for an object that is not there. */
static int finish(struct request *r, int rc, struct esdb_error *err) {
    es_close(&r->place.dir);
    return rc == ESDB_ENOTFOUND ? 1 : es_pass_on(err, rc, &r->why);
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
        qsort(all, count, sizeof *all, es_object_compare);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || es_object_compare(&all[kept - 1], &all[i]) != 0)
            all[kept++] = all[i];
    listing->len = kept * sizeof *all;
}

int es_target_list(const struct es_target *t, bool only_recent, struct es_buffer *out, struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, &(struct es_object){0});
    r.place.listed = only_recent ? RECENT : NULL;
    es_buffer_clear(out);
    if (rc == 0)
        rc = es_archive_keys(&r.place, add_listed, out, &r.why);
    sort(out);
    return finish(&r, rc, err);
}

/* ---- single objects ---- */

static int store(const struct es_target *t, esdb *db, const struct es_object *o, int fd, uint64_t len,
                 struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, o);
    r.place.db = db;
    return finish(&r, rc < 0 ? rc : es_archive_put(&r.place, r.key, fd, len, &r.why), err);
}

int es_target_put(const struct es_target *t, esdb *db, struct es_object *o, int fd, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct block *b = malloc(sizeof *b);
    int encoded = b ? es_memory_file("esdb-object") : -ENOMEM;
    ssize_t len = encoded < 0 ? encoded : encode(o, fd, encoded, b);
    int rc = len < 0 ? (int)len : store(t, db, o, encoded, (uint64_t)len, err);
    es_close(&encoded);
    free(b);
    if (rc < 0)
        return es_fail(err, rc, "%s: storing an object", t->where);
    rc = es_target_get(t, o, -1, &why);
    return rc < 0 ? es_fail(err, ESDB_EUNAVAILABLE, "reading back: %s", why.text) : 0;
}

static int get(const struct es_target *t, const struct es_object *o, int fd, struct esdb_error *err) {
    struct request r;
    struct block *b = malloc(sizeof *b);
    int from = -1, rc = begin(&r, t, o);
    rc = finish(&r, rc < 0 ? rc : es_archive_get(&r.place, r.key, &from, &r.why), err);
    if (rc == 0)
        rc = b ? decode(o, from, fd, b) : -ENOMEM;
    es_close(&from);
    free(b);
    return rc == 1 ? ESDB_ENOTFOUND : rc;
}

int es_target_get(const struct es_target *t, const struct es_object *o, int fd, struct esdb_error *err) {
    char key[ES_KEY_ROOM];
    es_object_key(o, key);
    int rc = get(t, o, fd, err);
    while (rc == ESDB_ECORRUPT && t->waits && o->kind != ES_PIECE && es_clock_us() - o->stamp_us < PUT_US) {
        es_sleep_ms(LOOK_AGAIN_MS);
        rc = get(t, o, fd, err);
    }
    if (rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT)
        return es_fail(err, ESDB_ECORRUPT, "%s: %s is %s", t->where, key,
                       rc == ESDB_ENOTFOUND ? "missing" : "damaged or incomplete");
    return rc < 0 ? es_fail(err, rc, "%s: fetching %s", t->where, key) : 0;
}

int es_target_has(const struct es_target *t, const struct es_object *o, struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, o);
    rc = finish(&r, rc < 0 ? rc : es_archive_find(&r.place, r.key, &r.why), err);
    return rc < 0 ? rc : !rc;
}

int es_target_delete(const struct es_target *t, const struct es_object *o, struct esdb_error *err) {
    struct request r;
    int rc = begin(&r, t, o);
    if (rc == 0)
        rc = es_archive_remove(&r.place, r.key, &r.why);
    return finish(&r, rc == ESDB_ENOTFOUND || (rc < 0 && es_target_has(t, o, NULL) == 0) ? 0 : rc, err);
}
