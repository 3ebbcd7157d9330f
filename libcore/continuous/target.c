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

/* A directory is found by its path each time, so that nothing is written to one that was moved or unmounted. */
static int open_folder(const char *where, const char *name) {
    int top = es_open_directory(where), fd = top < 0 ? top : es_opendirat(top, name);
    es_close(&top);
    return fd;
}

bool es_target_is_directory(const char *where) {
    int top = es_open_directory(where);
    struct stat st;
    bool is = top >= 0 && es_fstatat(top, PIECES, &st) == 0 && es_fstatat(top, "log", &st) == -ENOENT;
    es_close(&top);
    return is;
}

static bool is_folder(const char *folder, const char *name) {
    return !folder[0] && (strcmp(name, RECENT) == 0 || strcmp(name, PIECES) == 0);
}

static int make_folder(const struct es_new_directory *n, const esdb *db, const char *name) {
    int fd = es_new_directory_folder(n, name), rc = fd < 0 ? fd : es_adopt_directory(db, fd);
    es_close(&fd);
    return rc;
}

int es_target_make(const struct es_target *t, const esdb *db, struct esdb_error *err) {
    struct es_new_directory n;
    if (es_target_is_command(t->where) || es_target_is_directory(t->where))
        return 0;
    int rc = es_new_directory_begin(&n, t->where, db->uid, is_folder, err);
    if (rc == 0)
        rc = es_new_directory_is_free(&n, err);
    if (rc == 0)
        rc = make_folder(&n, db, RECENT);
    if (rc == 0)
        rc = make_folder(&n, db, PIECES);
    if (rc == 0)
        rc = es_adopt_directory(db, n.dir);
    if (rc == 0)
        rc = es_new_directory_commit(&n, false, err);
    if (rc == 0)
        return 0;
    es_new_directory_abort(&n);
    return es_fail(err, rc, "%s", t->where);
}

struct listing {
    const char *prefix;
    struct es_buffer *out;
};

static int add_listed(void *context, const char *name) {
    const struct listing *l = context;
    char key[ES_KEY_ROOM];
    struct es_object o;
    snprintf(key, sizeof key, "%s%s", l->prefix, name);
    return es_object_parse(key, &o) ? es_buffer_add(l->out, &o, sizeof o) : 0;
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
    int rc;
    es_buffer_clear(out);
    if (es_target_is_command(t->where)) {
        rc = es_place_list(t->where, &t->limits, only_recent ? RECENT : NULL, add_listed, &(struct listing){"", out},
                           err);
    } else {
        int top = es_open_directory(t->where);
        rc = top < 0 ? top : es_list_dir(top, RECENT, add_listed, &(struct listing){RECENT "/", out});
        if (rc == 0 && !only_recent)
            rc = es_list_dir(top, PIECES, add_listed, &(struct listing){PIECES "/", out});
        es_close(&top);
    }
    sort(out);
    return rc < 0 ? es_fail(err, rc, "%s", t->where) : 0;
}

/* ---- single objects ---- */

/* Opens the folder of an object to change it, and removes what an interrupted put of that history has left there. */
static int open_to_change(const struct es_target *t, const struct es_object *o, char temporary[ES_NAME_SIZE]) {
    int folder = open_folder(t->where, folder_of(o));
    snprintf(temporary, ES_NAME_SIZE, ".new-%" PRIx64, o->history);
    if (folder >= 0)
        es_unlinkat(folder, temporary);
    return folder;
}

static int store(const struct es_target *t, const esdb *db, const struct es_object *o, int fd, uint64_t len,
                 struct esdb_error *err) {
    char key[ES_KEY_ROOM], temporary[ES_NAME_SIZE];
    es_object_key(o, key);
    if (es_target_is_command(t->where))
        return es_place_run(t->where, &t->limits, "put", key, fd, -1, err);
    int folder = open_to_change(t, o, temporary);
    if (folder == -ENOENT)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: is gone; bring it back, or restart to begin anew", t->where);
    int rc = folder < 0 ? folder : es_place_put_file(db, folder, temporary, strchr(key, '/') + 1, fd, len);
    es_close(&folder);
    return rc;
}

int es_target_put(const struct es_target *t, const esdb *db, struct es_object *o, int fd, struct esdb_error *err) {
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

/* Returns a descriptor. ESDB_ENOTFOUND is not recorded in err. */
static int open_object(const struct es_target *t, const char *key, struct esdb_error *err) {
    if (es_target_is_command(t->where)) {
        int fd = es_memory_file("esdb-object"),
            rc = fd < 0 ? fd : es_place_run(t->where, &t->limits, "get", key, -1, fd, err);
        if (rc < 0)
            es_close(&fd);
        return rc < 0 ? rc : fd;
    }
    int top = es_open_directory(t->where), fd = top < 0 ? top : es_openat(top, key, O_RDONLY, 0);
    bool is_missing = top >= 0 && fd == -ENOENT;
    es_close(&top);
    return is_missing ? ESDB_ENOTFOUND : fd;
}

static int get(const struct es_target *t, const struct es_object *o, const char *key, int fd, struct esdb_error *err) {
    struct block *b = malloc(sizeof *b);
    int from = b ? open_object(t, key, err) : -ENOMEM, rc = from < 0 ? from : decode(o, from, fd, b);
    es_close(&from);
    free(b);
    return rc;
}

int es_target_get(const struct es_target *t, const struct es_object *o, int fd, struct esdb_error *err) {
    char key[ES_KEY_ROOM];
    es_object_key(o, key);
    int rc = get(t, o, key, fd, err);
    while (rc == ESDB_ECORRUPT && t->waits && o->kind != ES_PIECE && es_clock_us() - o->stamp_us < PUT_US) {
        es_sleep_ms(LOOK_AGAIN_MS);
        rc = get(t, o, key, fd, err);
    }
    if (rc == ESDB_ENOTFOUND || rc == ESDB_ECORRUPT)
        return es_fail(err, ESDB_ECORRUPT, "%s: %s is %s", t->where, key,
                       rc == ESDB_ENOTFOUND ? "missing" : "damaged or incomplete");
    return rc < 0 ? es_fail(err, rc, "%s: fetching %s", t->where, key) : 0;
}

int es_target_has(const struct es_target *t, const struct es_object *o, struct esdb_error *err) {
    char key[ES_KEY_ROOM];
    int rc;
    es_object_key(o, key);
    if (es_target_is_command(t->where)) {
        rc = es_place_run(t->where, &t->limits, "exists", key, -1, -1, err);
    } else {
        int fd = open_object(t, key, err);
        rc = fd < 0 ? fd : 0;
        es_close(&fd);
    }
    return rc == 0 || rc == ESDB_ENOTFOUND ? rc == 0 : es_fail(err, rc, "%s/%s", t->where, key);
}

int es_target_delete(const struct es_target *t, const struct es_object *o, struct esdb_error *err) {
    char key[ES_KEY_ROOM], temporary[ES_NAME_SIZE];
    struct esdb_error why = {0};
    es_object_key(o, key);
    if (es_target_is_command(t->where)) {
        int rc = es_place_run(t->where, &t->limits, "delete", key, -1, -1, &why);
        return rc == 0 || rc == ESDB_ENOTFOUND || es_target_has(t, o, NULL) == 0 ? 0 : es_pass_on(err, rc, &why);
    }
    int folder = open_to_change(t, o, temporary), rc = folder < 0 ? folder : es_unlinkat(folder, strchr(key, '/') + 1);
    es_close(&folder);
    return rc == 0 || rc == -ENOENT ? 0 : es_fail(err, rc, "%s: deleting %s", t->where, key);
}
