/* replaced_archives.c: see replaced_archives.h. */
#include "libcore/retention/replaced_archives.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "format/archive_key.h"
#include "libcore/archive/locations/recorded_places.h"
#include "libcore/base/warning.h"
#include "libcore/index/link_stream.h"
#include "libcore/log/quarantine.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"
#include "libcore/store/set_aside.h"

#define NAME_PREFIX "archive-"
#define STREAM_KEY "\nstream: "
#define BLOCK (64u << 10)

/* Versions up to 1.5 left the file in its folder, and added this and a number to its name. */
#define OLD_SUFFIX FMT_ARCHIVE_SUFFIX ".replaced-"

static bool parse_key(struct esdb_text key, char name[FMT_STREAM_NAME_MAX], struct esdb_text *stream,
                      struct es_version_range *versions) {
    stream->at = name;
    return fmt_archive_key_parse(key, name, &stream->len, &versions->from, &versions->to);
}

/* ---- setting one aside ---- */

struct original {
    const char *key;
    int fd;
    uint64_t size;
};

/* restored_us keeps every version of esdb-verify from looking for events to append. */
static int put_header(const struct original *o, int fd) {
    char header[ES_QUARANTINE_HEADER], name[FMT_STREAM_NAME_MAX];
    struct es_version_range versions;
    struct esdb_text stream;
    const uint64_t now = es_clock_us();
    if (!parse_key(fmt_text(o->key), name, &stream, &versions))
        return -EINVAL;
    memset(header, '\n', sizeof header);
    const int len = snprintf(
        header, sizeof header,
        "esdb quarantine: the archive starts at offset %u\nreason: a damaged archive that was replaced"
        "\nset_aside_us: %" PRIu64 "\nrestored_us: %" PRIu64 "\nversions: %" PRIu64 "-%" PRIu64 STREAM_KEY "%.*s\n",
        ES_QUARANTINE_HEADER, now, now, versions.from, versions.to, (int)stream.len, stream.at);
    assert(len < (int)sizeof header);
    header[len] = '\n';
    return es_pwrite(fd, header, sizeof header, 0);
}

static int fill(void *context, int fd) {
    const struct original *o = context;
    unsigned char block[BLOCK];
    int rc = put_header(o, fd);
    for (uint64_t at = 0; rc == 0 && at < o->size; at += sizeof block) {
        const size_t len = o->size - at < sizeof block ? (size_t)(o->size - at) : sizeof block;
        es_read_good_sectors(o->fd, block, len, at);
        rc = es_pwrite(fd, block, len, ES_QUARANTINE_HEADER + at);
    }
    return rc;
}

int es_archive_quarantine(esdb_archive *own, const char *key, struct esdb_error *err) {
    struct original o = {.key = key};
    char name[ES_NAME_SIZE];
    struct stat st;
    int folder = -1;
    snprintf(name, sizeof name, NAME_PREFIX "%" PRIu64, es_clock_us());
    o.fd = es_openat_stat(own->dir, key, O_RDONLY, 0, &st);
    int rc = o.fd < 0 ? o.fd : es_make_folder(own->db, ES_QUARANTINE, &folder);
    if (rc == 0) {
        o.size = (uint64_t)st.st_size;
        rc = es_create_durably(own->db, folder, name, fill, &o);
    }
    if (rc == 0)
        rc = es_fsync(own->db->dir); /* the folder may be new */
    if (rc == 0)
        rc = es_unlinkat(own->dir, key);
    es_close(&folder);
    es_close(&o.fd);
    if (rc < 0)
        return es_fail(err, rc, "%s/%s: moving it to " ES_QUARANTINE "/", own->where, key);
    es_notice("%s/%s: names another store or history, and is damaged; moved it to " ES_QUARANTINE "/%s", own->where,
              key, name);
    return 0;
}

/* ---- erasing ---- */

struct erasing {
    const struct es_tombstones *tombstones;
    int dir;
    char path
        [FMT_ARCHIVE_KEY_ROOM]; /* of the folder that is being listed, inside `dir`; it ends with a slash, or is empty */
    bool has_deleted;
};

/* The copies of a link may be of any erased event. */
static bool may_have_erased(const struct es_tombstones *t, struct esdb_text stream, struct es_version_range versions) {
    return fmt_is_link_stream(stream) || es_tombstones_first(t, stream) == UINT64_MAX ||
           es_tombstones_any_erased(t, stream, versions.from, versions.to);
}

static int delete_file(struct erasing *x, int dir, const char *name) {
    const int rc = es_unlinkat(dir, name);
    x->has_deleted = true;
    return rc == 0 ? es_fsync(dir) : rc == -ENOENT ? 0 : rc;
}

/* A file whose header cannot be understood may have any event. */
static int erase_quarantined(void *context, const char *name) {
    struct erasing *x = context;
    char header[ES_QUARANTINE_HEADER + 1] = "";
    struct es_version_range versions;
    if (!fmt_begins(name, NAME_PREFIX) && !fmt_begins(name, "." NAME_PREFIX))
        return 0;
    int fd = es_openat(x->dir, name, O_RDONLY, 0);
    if (fd < 0)
        return fd == -ENOENT ? 0 : fd;
    (void)es_pread(fd, header, ES_QUARANTINE_HEADER, 0);
    es_close(&fd);
    const char *range = strstr(header, "\nversions: "), *stream = strstr(header, STREAM_KEY);
    if (!range || !stream || sscanf(range, "\nversions: %" SCNu64 "-%" SCNu64, &versions.from, &versions.to) != 2)
        return delete_file(x, x->dir, name);
    stream += strlen(STREAM_KEY);
    const bool must_go = may_have_erased(x->tombstones, (struct esdb_text){stream, strcspn(stream, "\n")}, versions);
    return must_go ? delete_file(x, x->dir, name) : 0;
}

/* Returns whether an archive with this name in the current folder may have an erased event. */
static bool is_concerned(const struct erasing *x, struct esdb_text folder, struct esdb_text file) {
    char key[FMT_ARCHIVE_KEY_ROOM], name[FMT_STREAM_NAME_MAX];
    struct es_version_range versions;
    struct esdb_text stream;
    const int len = snprintf(key, sizeof key, "%s%.*s%s%.*s", x->path, (int)folder.len, folder.at,
                             folder.len > 0 ? "/" : "", (int)file.len, file.at);
    return len < (int)sizeof key && parse_key(fmt_text(key), name, &stream, &versions) &&
           may_have_erased(x->tombstones, stream, versions);
}

/* Only the folders of streams with erasures are entered, and those in which a long name continues. */
static int erase_beside_archives(void *context, const char *name) {
    struct erasing *x = context;
    const char *suffix = strstr(name, OLD_SUFFIX);
    const size_t len = strlen(name);
    if (suffix &&
        is_concerned(x, FMT_TEXT(""), (struct esdb_text){name, (size_t)(suffix - name) + strlen(FMT_ARCHIVE_SUFFIX)}))
        return delete_file(x, x->dir, name);
    if (name[len - 1] != '~' && !is_concerned(x, fmt_text(name), FMT_TEXT("0-9223372036854775807" FMT_ARCHIVE_SUFFIX)))
        return 0;
    struct erasing inside = {.tombstones = x->tombstones, .dir = es_opendirat(x->dir, name)};
    if (inside.dir < 0)
        return inside.dir == -ENOENT || inside.dir == -ENOTDIR || inside.dir == -ELOOP ? 0 : inside.dir;
    const bool fits = snprintf(inside.path, sizeof inside.path, "%s%s/", x->path, name) < (int)sizeof inside.path;
    const int rc = fits ? es_list_dir(inside.dir, ".", erase_beside_archives, &inside) : 0;
    es_close(&inside.dir);
    if (inside.has_deleted) /* the name of a permanently deleted stream must go too, if nothing else is left */
        x->has_deleted |= es_rmdirat(x->dir, name) == 0;
    return rc;
}

static int erase_in(int dir, const struct es_tombstones *tombstones, int (*erase)(void *context, const char *name)) {
    struct erasing x = {.tombstones = tombstones, .dir = dir};
    if (dir < 0)
        return dir == -ENOENT ? 0 : dir;
    const int rc = es_list_all(dir, ".", erase, &x);
    es_close(&x.dir);
    return rc;
}

int es_replaced_archives_erase(esdb *db, const struct es_tombstones *tombstones, struct esdb_error *err) {
    int rc = erase_in(es_opendirat(db->dir, ES_QUARANTINE), tombstones, erase_quarantined);
    if (rc == 0)
        rc = erase_in(es_open_trusted(db->dir, ES_ARCHIVE_FOLDER), tombstones, erase_beside_archives);
    return rc < 0 ? es_fail(err, rc, "%s: erasing from the archives that a repair has replaced", db->path) : 0;
}
