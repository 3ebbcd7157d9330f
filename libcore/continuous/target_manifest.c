#include "libcore/continuous/target_manifest.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/archive/archive.h"
#include "libcore/index/directory_units.h"
#include "libcore/os/calls.h"

#define FIRST_LINE "esdb-target 1\n"
#define SETTINGS "\nsettings\n"
#define HEX " %" PRIx64
#define STATE "state" HEX HEX HEX HEX HEX HEX HEX HEX
#define FILE_LINE "file" HEX HEX HEX " "

enum es_file_kind es_file_kind_of(const char *path) {
    struct es_archive_entry e;
    uint64_t first, last;
    if (fmt_begins(path, "archive/") && es_archive_entry_parse(path + strlen("archive/"), &e, NULL) == 0)
        return ES_FILE_ARCHIVE;
    if (fmt_begins(path, "tables/") && es_table_name_parse(path + strlen("tables/"), &first, &last))
        return ES_FILE_DERIVED;
    if (!fmt_begins(path, "log/") || strlen(path) != 24 || !es_index_parse(path + 4, &first))
        return ES_FILE_UNKNOWN;
    if (strcmp(path + 20, ".idx") == 0)
        return ES_FILE_DERIVED;
    return strcmp(path + 20, ".log") == 0 ? ES_FILE_SEGMENT : ES_FILE_UNKNOWN;
}

uint64_t es_saved_size(const struct es_saved_file *f) {
    const struct es_object *last = f->pieces.len ? ES_OBJECT(f->pieces, ES_OBJECTS(f->pieces) - 1) : NULL;
    return last ? last->offset + last->size : 0;
}

struct es_saved_file *es_saved_add(struct es_target_manifest *m, const char *path, uint64_t identity, uint64_t first) {
    struct es_saved_file f = {strdup(path), es_file_kind_of(path), identity, first, .last = ES_STILL_THERE};
    if (f.path && es_buffer_add(&m->files, &f, sizeof f) == 0)
        return ES_FILE(m, ES_FILES(m) - 1);
    free(f.path);
    return NULL;
}

struct es_saved_file *es_saved_active(const struct es_target_manifest *m) {
    char path[ES_NAME_SIZE];
    es_segment_path(m->now.segment, ES_NAME_LOG, path);
    for (size_t i = ES_FILES(m); i-- > 0;)
        if (es_state_has(&m->now, ES_FILE(m, i)) && strcmp(ES_FILE(m, i)->path, path) == 0)
            return ES_FILE(m, i);
    return NULL;
}

int es_saved_extend(struct es_target_manifest *m, const struct es_object *run) {
    struct es_saved_file *f = es_saved_active(m);
    assert(run->offset == m->now.offset && run->offset == es_saved_size(f));
    if (es_buffer_add(&f->pieces, run, sizeof *run) < 0)
        return -ENOMEM;
    m->now.offset += run->size;
    m->now.end = run->end;
    return 0;
}

static void release_file(struct es_saved_file *f) {
    free(f->path);
    es_buffer_release(&f->pieces);
}

bool es_saved_expire(struct es_target_manifest *m, uint64_t until_us) {
    size_t states = 0, files = 0, before = ES_PASTS(m);
    for (size_t i = 0; i < before; i++)
        if (ES_PAST(m, i)->replaced_us > until_us)
            *ES_PAST(m, states++) = *ES_PAST(m, i);
    m->past.len = states * sizeof(struct es_saved_state);
    for (size_t i = 0; i < ES_FILES(m); i++) {
        struct es_saved_file *f = ES_FILE(m, i);
        bool is_kept = f->last == ES_STILL_THERE;
        for (size_t k = 0; k < states && !is_kept && f->kind != ES_FILE_DERIVED; k++)
            is_kept = es_state_has(ES_PAST(m, k), f);
        if (is_kept)
            *ES_FILE(m, files++) = *f;
        else
            release_file(f);
    }
    m->files.len = files * sizeof(struct es_saved_file);
    return states < before;
}

void es_target_manifest_release(struct es_target_manifest *m) {
    for (size_t i = 0; i < ES_FILES(m); i++)
        release_file(ES_FILE(m, i));
    es_buffer_release(&m->files);
    es_buffer_release(&m->past);
    *m = (struct es_target_manifest){0};
}

/* ---- writing ---- */

static int print(const struct es_target_manifest *m, const struct es_saved_state *now, struct es_buffer *b) {
    char text[1024];
    es_buffer_printf(b, FIRST_LINE "mode" HEX, m->mode);
    for (size_t i = 0; i <= ES_PASTS(m); i++) {
        const struct es_saved_state *s = i < ES_PASTS(m) ? ES_PAST(m, i) : now;
        es_buffer_printf(b, "\n" STATE, s->number, s->replaced_us, s->segment, s->offset, s->end.index, s->end.position,
                         s->end.last_epoch_us, ES_CHAIN(s->end.checksum));
    }
    for (size_t i = 0; i < ES_FILES(m); i++) {
        const struct es_saved_file *f = ES_FILE(m, i);
        es_buffer_printf(b, "\n" FILE_LINE "%s", f->identity, f->first, f->last, f->path);
        for (size_t k = 0; k < ES_OBJECTS(f->pieces); k++) {
            es_object_key(ES_OBJECT(f->pieces, k), text);
            es_buffer_printf(b, "\n%s", text);
        }
    }
    es_buffer_add_string(b, SETTINGS);
    es_buffer_add(b, text, es_settings_print(&m->settings, text, sizeof text));
    return es_buffer_check(b);
}

int es_target_manifest_put(const struct es_target *t, esdb *db, struct es_target_manifest *m, struct es_object key,
                           const struct es_saved_state *now, struct esdb_error *err) {
    struct es_buffer text = {0};
    int fd = es_memory_file("esdb-manifest"), rc = fd < 0 ? fd : print(m, now, &text);
    if (rc == 0)
        rc = es_pwrite(fd, text.at, text.len, 0);
    key.size = text.len;
    es_buffer_release(&text);
    if (rc == 0)
        rc = es_target_put(t, db, &key, fd, err);
    es_close(&fd);
    if (rc < 0)
        return es_fail(err, rc, "%s: the manifest", t->where);
    m->key = key;
    m->now = *now;
    return 0;
}

/* ---- reading ---- */

static int parse_line(const char *line, struct es_target_manifest *m) {
    struct es_saved_file *f = ES_FILES(m) ? ES_FILE(m, ES_FILES(m) - 1) : NULL;
    struct es_saved_state *s = &m->now; /* the last one stays there */
    struct es_object o;
    uint64_t identity, first, last;
    int path = 0;
    if (es_object_parse(line, &o))
        return f && o.offset == es_saved_size(f) ? es_buffer_add(&f->pieces, &o, sizeof o) : ESDB_ECORRUPT;
    if (sscanf(line, STATE, &s->number, &s->replaced_us, &s->segment, &s->offset, &s->end.index, &s->end.position,
               &s->end.last_epoch_us, &s->end.checksum) == 8)
        return s->replaced_us ? es_buffer_add(&m->past, s, sizeof *s) : 0;
    if (sscanf(line, FILE_LINE "%n", &identity, &first, &last, &path) != 3)
        return sscanf(line, "mode" HEX, &m->mode) == 1 ? 0 : ESDB_ECORRUPT;
    f = es_saved_add(m, line + path, identity, first);
    if (!f)
        return -ENOMEM;
    f->last = last;
    return f->kind == ES_FILE_UNKNOWN ? ESDB_ECORRUPT : 0;
}

static int parse(char *text, const char *where, struct es_target_manifest *m, struct esdb_error *err) {
    if (!fmt_begins(text, FIRST_LINE))
        return es_fail(err, ESDB_EUSAGE, "%s: was written by a newer version of esdb-backup", where);
    char *rest = text + strlen(FIRST_LINE), *settings = strstr(rest, SETTINGS);
    if (!settings)
        return ESDB_ECORRUPT;
    *settings = '\0';
    settings += strlen(SETTINGS);
    int rc = es_settings_parse((unsigned char *)settings, strlen(settings), where, &m->settings, err);
    while (rc == 0 && rest)
        rc = parse_line(strsep(&rest, "\n"), m);
    if (rc == 0 && (!es_saved_active(m) || es_saved_size(es_saved_active(m)) != m->now.offset))
        return ESDB_ECORRUPT;
    return rc;
}

static int get_one(const struct es_target *t, const struct es_object *key, struct es_target_manifest *m,
                   struct esdb_error *err) {
    int fd = es_memory_file("esdb-manifest"), rc = fd < 0 ? fd : es_target_get(t, key, fd, err);
    char *text = rc == 0 ? calloc(1, key->size + 1) : NULL;
    es_target_manifest_release(m);
    m->key = *key;
    if (rc == 0)
        rc = text && es_pread(fd, text, key->size, 0) >= 0 ? parse(text, t->where, m, err) : -ENOMEM;
    free(text);
    es_close(&fd);
    return rc < 0 ? es_fail(err, rc, "%s: manifest %" PRIu64 " cannot be read", t->where, key->number) : 0;
}

int es_target_manifest_get(const struct es_target *t, struct es_buffer listing, uint64_t history, uint64_t until,
                           struct es_target_manifest *m, struct esdb_error *err) {
    struct esdb_error lack = {0};
    int rc = ESDB_ECORRUPT;
    for (size_t i = ES_OBJECTS(listing); rc == ESDB_ECORRUPT && i-- > 0;) {
        struct esdb_error why = {0};
        if (ES_OBJECT(listing, i)->history != history || ES_OBJECT(listing, i)->kind != ES_MANIFEST)
            continue;
        rc = get_one(t, ES_OBJECT(listing, i), m, &why);
        es_pass_on(rc == ESDB_ECORRUPT ? &lack : err, rc, &why);
    }
    for (size_t i = 0; rc == 0 && i < ES_OBJECTS(listing); i++) {
        const struct es_object *o = ES_OBJECT(listing, i);
        if (o->history != history || o->kind != ES_RUN || o->number < m->key.number || o->end.index > until)
            continue;
        if (o->number == m->key.number && o->offset == m->now.offset)
            rc = es_saved_extend(m, o);
        else if (o->end.index > m->now.end.index)
            es_fail(&lack, ESDB_ECORRUPT, "%s: the object after frame %" PRIu64 " is missing", t->where,
                    m->now.end.index);
    }
    es_pass_on(err, lack.code, &lack);
    return rc < 0 ? es_fail(err, rc, "%s: history %" PRIx64 " has no intact manifest", t->where, history)
                  : lack.code != 0;
}
