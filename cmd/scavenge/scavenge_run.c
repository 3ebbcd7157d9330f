/* scavenge_run.c: plans, archives, truncates and compacts. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/common/archive_option.h"
#include "cmd/scavenge/scavenge.h"
#include "format/encoding.h"

/* Reads a whole file, or stdin. Exits 1 after a message if that fails. */
static struct esdb_text read_file(const char *name) {
    int fd = strcmp(name, "-") == 0 ? 0 : open(name, O_RDONLY | O_CLOEXEC);
    char *at = NULL;
    size_t len = 0, room = 0;
    ssize_t n = fd < 0 ? -1 : 1;
    while (n > 0) {
        if (len == room)
            at = cmd_grow(at, room = room ? room * 2 : 1u << 16);
        n = read(fd, at + len, room - len);
        if (n > 0)
            len += (size_t)n;
    }
    if (n < 0) {
        cmd_message("%s: %s", name, strerror(errno));
        exit(1);
    }
    if (fd > 0)
        close(fd);
    return (struct esdb_text){at, len};
}

static int make_plan(esdb *db, const struct cmd_scavenge_request *q, esdb_plan **out, struct esdb_error *err) {
    if (!q->apply)
        return esdb_plan_make(db, &q->r, out, err);
    struct esdb_text json = read_file(q->apply);
    const char *encoding = fmt_wide_encoding(json.at, json.len);
    if (encoding) {
        cmd_message("%s: is " FMT_WIDE_TEXT, q->apply, encoding, encoding);
        exit(8);
    }
    size_t mark = fmt_bom(json.at, json.len);
    int rc = esdb_plan_read(db, (struct esdb_text){json.at + mark, json.len - mark}, out, err);
    free((char *)json.at);
    return rc;
}

static int compact(esdb *db, const struct cmd_scavenge_request *q, bool *forgot, struct esdb_error *err) {
    struct esdb_compaction c;
    int rc = q->has_codec    ? esdb_compress_with(db, &q->codec, &c, err)
             : q->compress   ? esdb_compress(db, &c, err)
             : q->decompress ? esdb_decompress(db, &c, err)
                             : esdb_compact(db, &c, err);
    *forgot = c.forgotten > 0;
    if (rc == 0 || c.segments > 0)
        cmd_show_compaction(q, &c);
    if (c.left > 0)
        cmd_message("%llu segments were not compacted", (unsigned long long)c.left);
    return rc;
}

static int print_plan(const esdb_plan *p, struct esdb_error *err) {
    char *json;
    int rc = esdb_plan_write(p, &json, err);
    if (rc < 0)
        return rc;
    for (const char *line = json, *end; *line; line = end + (*end == '\n')) {
        end = strchrnul(line, '\n');
        cmd_out_stored_json(cmd_stdout(), (struct esdb_text){line, (size_t)(end - line)});
        cmd_out_text(cmd_stdout(), "\n");
    }
    free(json);
    return 0;
}

static int show_place(void *context, const char *where) {
    ++*(unsigned *)context;
    cmd_message("not examined: archives in %s (--archive=%s)", where, where);
    return 0;
}

/* Names the places of archives that were not examined. Returns 0, or an exit status after the messages. */
static int name_others(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_error err = {0};
    unsigned count = 0;
    int rc = esdb_archive_places(db, q->where, show_place, &count, &err);
    return rc < 0 ? cmd_report(rc, &err) : count > 0 ? 9 : 0;
}

/* Returns whether the named place is the store's own folder. */
static bool is_own(const esdb *db, const char *where) {
    struct stat a, b;
    char *own;
    bool same = false;
    if (asprintf(&own, "%s/archive", esdb_path(db)) < 0)
        return false;
    same = stat(own, &a) == 0 && stat(where, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
    free(own);
    return same;
}

/* Opens the places to examine: the store's own folder, and the named one. places[1] may be NULL. Returns 0, or an exit
 * status after a message. */
static int open_places(esdb *db, const struct cmd_scavenge_request *q, esdb_archive *places[2]) {
    places[0] = places[1] = NULL;
    int status = cmd_archive_open(db, NULL, ESDB_APPEND, &places[0]);
    if (status == 0 && q->where && !is_own(db, q->where))
        status = cmd_archive_open(db, q->where, ESDB_APPEND, &places[1]);
    if (status != 0)
        esdb_archive_close(places[0]);
    return status;
}

int cmd_scavenge_erase(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_error err = {0};
    esdb_archive *places[2];
    int status = open_places(db, q, places);
    if (status != 0)
        return status;
    int rc = cmd_erase_events(db, places, q, &status, &err);
    for (int i = 0; i < 2; i++)
        esdb_archive_close(places[i]);
    int others = rc == 0 ? name_others(db, q) : 0;
    status = status ? status : others;
    bool forgot;
    if (rc == 0 && !q->no_compact)
        rc = compact(db, q, &forgot, &err);
    return rc != 0 ? cmd_report(rc, &err) : status;
}

static char *copy_of(const char *text) {
    return memcpy(cmd_alloc(strlen(text) + 1), text, strlen(text));
}

static void note_archive(void *context, struct esdb_text stream, const char *key) {
    struct cmd_written *w = context;
    (void)stream;
    w->keys = cmd_grow(w->keys, (w->count + 1) * sizeof *w->keys);
    w->keys[w->count++] = copy_of(key);
}

/* Writes the archives, then records the decisions. */
static int apply(esdb *db, const struct cmd_scavenge_request *q, esdb_plan *p, struct cmd_written *written,
                 struct esdb_error *err) {
    esdb_archive *a = NULL;
    int rc = q->archive ? esdb_archive_open(db, q->where, ESDB_APPEND, &a, err) : 0;
    if (a) {
        written->where = copy_of(esdb_archive_where(a));
        esdb_archive_on_save(a, note_archive, written);
        rc = esdb_archive_set_codec(a, &q->codec, err);
    }
    if (rc == 0) {
        esdb_plan_set_archive(p, a);
        rc = esdb_plan_apply(db, p, err);
    }
    esdb_archive_close(a);
    return rc;
}

/* Deletes the archives of permanently deleted streams from the places within reach. Returns 0, or an exit status. */
static int forget_archived(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_error err = {0};
    esdb_archive *places[2];
    uint64_t count;
    int rc = 0, status = open_places(db, q, places);
    if (status != 0)
        return status;
    for (int i = 0; i < 2 && places[i]; i++) {
        int failed = esdb_archive_forget(places[i], &count, &err);
        rc = rc ? rc : failed;
        esdb_archive_close(places[i]);
    }
    return rc < 0 ? cmd_report(rc, &err) : 0;
}

/* Returns 4 after the messages if a named stream does not exist. */
static int check_names(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_query named;
    esdb_query_init(&named);
    named.flags = q->r.flags;
    named.streams = q->r.streams;
    named.stream_count = q->r.stream_count;
    return cmd_check_streams(db, &named, NULL);
}

int cmd_scavenge(esdb *db, const struct cmd_scavenge_request *q) {
    struct esdb_error err = {0};
    struct cmd_written written = {0};
    esdb_plan *p;
    int status = 0, missing = check_names(db, q), rc = make_plan(db, q, &p, &err);
    if (rc < 0)
        return cmd_report(rc, &err);
    if (q->plan)
        rc = print_plan(p, &err);
    else if (!q->dry_run)
        rc = apply(db, q, p, &written, &err);
    if (rc == 0)
        status = cmd_show_cuts(q, p, &written);
    for (size_t i = 0; i < written.count; i++)
        free(written.keys[i]);
    free(written.keys);
    free(written.where);
    status = missing ? missing : status;
    esdb_plan_close(p);
    int failed = rc == 0 && q->dry_run && q->compress ? cmd_show_estimates(db, q) : 0;
    status = failed ? failed : status;
    if (rc != 0 || q->plan || q->dry_run || q->no_compact)
        return rc != 0 ? cmd_report(rc, &err) : status;
    bool forgot = false;
    int archived = forget_archived(db, q);
    rc = compact(db, q, &forgot, &err);
    if (forgot && archived == 0)
        archived = name_others(db, q);
    return rc != 0 ? cmd_report(rc, &err) : archived ? archived : status;
}
