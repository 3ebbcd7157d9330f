/* target_manifest.c: prints and parses manifests, and finds the newest one of a history.
 *
 * A manifest names every piece of every file, so a reader never needs an older one. The runs that were sent after it
 * are found in the listing: each names its manifest, and begins where the previous one ended. The parser accepts only
 * paths that a backup can have, and only a manifest whose last part ends where its log does, so runs can follow. */
#include "libcore/backup/target_manifest.h"

#include <inttypes.h>
#include <stdio.h>

#include "libcore/archive/archive.h"
#include "libcore/index/directory_units.h"

#define FIRST_LINE "esdb-target 1\n"
#define HEX " %" PRIx64
#define STATE "state" HEX HEX HEX HEX HEX HEX HEX HEX
#define PART "part" HEX HEX HEX

/* Returns whether the path is "log/", the name of a segment, and that suffix. */
static bool is_log_file(const char *path, const char *suffix, uint64_t *segment) {
    const size_t digits = 16;
    if (!fmt_begins(path, "log/"))
        return false;
    const char *name = path + strlen("log/");
    if (strlen(name) < digits || strcmp(name + digits, suffix) != 0)
        return false;
    return es_index_parse(name, segment);
}

static bool is_table(const char *path) {
    uint64_t first, last;
    return fmt_begins(path, "tables/") && es_table_name_parse(path + strlen("tables/"), &first, &last);
}

static bool is_archive(const char *path) {
    struct es_archive_entry entry;
    return fmt_begins(path, "archive/") && es_archive_entry_parse(path + strlen("archive/"), &entry, NULL) == 0;
}

bool es_file_part_classify(struct es_file_part *part, const char *path) {
    uint64_t segment = 0;
    part->segment = is_log_file(path, ".log", &segment) ? segment : 0;
    part->is_derived = is_log_file(path, ".idx", &segment) || is_table(path);
    return part->segment || part->is_derived || is_archive(path);
}

const char *es_file_part_archive(const struct es_target_manifest *m, const struct es_file_part *part) {
    if (part->segment || part->is_derived || part->last != ES_STILL_THERE)
        return NULL;
    return ES_PATH(m, part) + strlen("archive/");
}

const struct es_file_part *es_file_parts_end(const struct es_target_manifest *m, const struct es_file_part *first) {
    const struct es_file_part *end = first + 1;
    while (end <= ES_LAST_PART(m) && end->object.offset > 0)
        end++;
    return end;
}

int es_file_part_add(struct es_target_manifest *m, struct es_file_part part, const char *path) {
    part.path = m->paths.len;
    int rc = es_buffer_add(&m->paths, path, strlen(path) + 1);
    if (rc < 0)
        return rc;
    return es_buffer_add(&m->parts, &part, sizeof part);
}

int es_file_part_add_run(struct es_target_manifest *m, const struct es_object *run) {
    assert(run->kind == ES_RUN && m->parts.len > 0);
    struct es_file_part part = *ES_LAST_PART(m);
    assert(run->offset == m->now.offset && part.segment == m->now.segment);
    part.object = *run;
    if (es_buffer_add(&m->parts, &part, sizeof part) < 0)
        return -ENOMEM;
    m->now.offset += run->size;
    m->now.end = run->end;
    return 0;
}

void es_target_manifest_release(struct es_target_manifest *m) {
    es_buffer_release(&m->past);
    es_buffer_release(&m->parts);
    es_buffer_release(&m->paths);
    *m = (struct es_target_manifest){0};
}

static void print_state(const struct es_state *s, struct es_buffer *b) {
    es_buffer_printf(b, STATE "\n", s->id, s->replaced_us, s->segment, s->offset, s->end.index, s->end.position,
                     s->end.last_epoch_us, ES_CHAIN(s->end.checksum));
}

int es_target_manifest_print(const struct es_target_manifest *m, struct es_buffer *b) {
    char key[ES_KEY_ROOM];
    es_buffer_clear(b);
    es_buffer_printf(b, FIRST_LINE "mode" HEX "\n", m->mode);
    for (ES_EACH(es_state, s, m->past))
        print_state(s, b);
    print_state(&m->now, b);
    for (ES_EACH(es_file_part, p, m->parts))
        es_buffer_printf(b, PART " %s %s\n", p->file, p->first, p->last, es_object_key(&p->object, key), ES_PATH(m, p));
    es_buffer_printf(b, "\n%s", m->settings);
    return es_buffer_check(b);
}

static bool ends_at(const struct es_target_manifest *m, uint64_t segment, uint64_t offset) {
    if (m->parts.len == 0)
        return false;
    const struct es_file_part *last = ES_LAST_PART(m);
    return last->segment == segment && last->object.offset + last->object.size == offset;
}

static bool scan_state(const char *line, struct es_state *s) {
    int fields = sscanf(line, STATE, &s->id, &s->replaced_us, &s->segment, &s->offset, &s->end.index, &s->end.position,
                        &s->end.last_epoch_us, &s->end.checksum);
    return fields == 8;
}

static int parse_part(char *line, struct es_target_manifest *m) {
    struct es_file_part part = {0};
    int key_offset = 0;
    if (sscanf(line, PART " %n", &part.file, &part.first, &part.last, &key_offset) != 3)
        return ESDB_ECORRUPT;
    char *rest = line + key_offset;
    const char *key = strsep(&rest, " ");
    const char *path = rest;
    if (!es_object_parse(key, &part.object) || !path || !es_file_part_classify(&part, path))
        return ESDB_ECORRUPT;

    bool begins_file = part.object.offset == 0;
    if (!begins_file && !ends_at(m, part.segment, part.object.offset))
        return ESDB_ECORRUPT;
    return es_file_part_add(m, part, path);
}

static int parse_line(char *line, struct es_target_manifest *m) {
    if (scan_state(line, &m->now)) { /* the newest state comes last, and so stays in m->now */
        if (m->now.replaced_us == 0)
            return 0;
        return es_buffer_add(&m->past, &m->now, sizeof m->now);
    }
    if (sscanf(line, "mode" HEX, &m->mode) == 1)
        return 0;
    return parse_part(line, m);
}

/* Parses the lines up to the empty one, and copies the settings that follow it. */
static int parse_body(char *text, struct es_target_manifest *m) {
    while (*text != '\n') {
        char *line = strsep(&text, "\n");
        int rc = parse_line(line, m);
        if (rc < 0)
            return rc;
        if (!text)
            return ESDB_ECORRUPT;
    }
    const char *settings = text + 1;
    size_t settings_size = strlen(settings) + 1;
    if (settings_size > sizeof m->settings || !ends_at(m, m->now.segment, m->now.offset))
        return ESDB_ECORRUPT;
    memcpy(m->settings, settings, settings_size);
    return 0;
}

static int parse(char *text, const char *where, struct es_target_manifest *m, struct esdb_error *err) {
    if (!fmt_begins(text, FIRST_LINE))
        return es_fail(err, ESDB_EUSAGE, "%s: was written by a newer version of esdb-backup", where);
    int rc = parse_body(text + strlen(FIRST_LINE), m);
    if (rc < 0)
        return es_fail(err, rc, "%s: the manifest cannot be read", where);
    struct es_settings checked = {0};
    return es_settings_parse((unsigned char *)m->settings, strlen(m->settings), where, &checked, err);
}

static int get_newest_intact(const struct es_target *t, struct es_buffer listing, uint64_t history, bool waits,
                             struct es_target_manifest *m, struct esdb_error *err) {
    struct es_object *all = (void *)listing.at;
    struct es_buffer text = {0};
    int rc = 0;
    for (size_t i = listing.len / sizeof *all; i > 0; i--) {
        struct es_object *o = &all[i - 1];
        if (o->history != history || o->kind != ES_MANIFEST)
            continue;
        rc = es_target_get(t, o, waits, &text, err);
        m->key = *o;
        if (o->fault)
            m->is_short = true;
        else if (rc == 0)
            rc = parse(text.chars, t->where, m, err);
        if (rc != 0 || m->now.id)
            break;
    }
    es_buffer_release(&text);
    return rc;
}

/* A run that reaches further but does not continue the manifest shows that something before it was lost. */
static int add_listed_runs(struct es_buffer listing, uint64_t history, uint64_t until, struct es_target_manifest *m) {
    for (ES_EACH(es_object, o, listing)) {
        if (o->history != history || o->kind != ES_RUN)
            continue;
        if (o->manifest < m->now.id || o->end.index > until)
            continue;
        int rc = 0;
        if (o->manifest == m->now.id && o->offset == m->now.offset)
            rc = es_file_part_add_run(m, o);
        if (o->end.index > m->now.end.index)
            m->is_short = true;
        if (rc < 0)
            return rc;
    }
    return 0;
}

int es_target_manifest_get(const struct es_target *t, struct es_buffer listing, uint64_t history, uint64_t until,
                           struct es_target_manifest *m, struct esdb_error *err) {
    es_target_manifest_release(m);
    bool waits = until == UINT64_MAX;
    int rc = get_newest_intact(t, listing, history, waits, m, err);
    if (rc < 0)
        return rc;
    return add_listed_runs(listing, history, until, m);
}
