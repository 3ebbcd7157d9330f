#include "libcore/backup/continuous/target_manifest.h"

#include <inttypes.h>
#include <stdio.h>

#include "libcore/archive/archive.h"
#include "libcore/index/directory_units.h"

#define FIRST_LINE "esdb-target 1\n"
#define HEX " %" PRIx64
#define STATE "state" HEX HEX HEX HEX HEX HEX HEX HEX
#define PART "part" HEX HEX HEX

bool es_file_part_classify(struct es_file_part *part, const char *path) {
    struct es_archive_entry e;
    uint64_t name = 0, last;
    bool is_in_log = fmt_begins(path, "log/") && strlen(path) == 24 && es_index_parse(path + 4, &name);
    part->segment = is_in_log && strcmp(path + 20, ".log") == 0 ? name : 0;
    part->is_derived = (is_in_log && strcmp(path + 20, ".idx") == 0) ||
                       (fmt_begins(path, "tables/") && es_table_name_parse(path + strlen("tables/"), &name, &last));
    return part->segment || part->is_derived ||
           (fmt_begins(path, "archive/") && es_archive_entry_parse(path + strlen("archive/"), &e, NULL) == 0);
}

int es_file_part_add(struct es_target_manifest *m, struct es_file_part part, const char *path) {
    part.path = m->paths.len;
    int rc = es_buffer_add(&m->paths, path, strlen(path) + 1);
    return rc < 0 ? rc : es_buffer_add(&m->parts, &part, sizeof part);
}

int es_file_part_add_run(struct es_target_manifest *m, const struct es_object *run) {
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
    const struct es_file_part *last = m->parts.len ? ES_LAST_PART(m) : NULL;
    return last && last->segment == segment && last->object.offset + last->object.size == offset;
}

static int parse_line(char *line, struct es_target_manifest *m) {
    struct es_state *s = &m->now; /* the last one stays there */
    struct es_file_part p = {0};
    int numbers = 0;
    if (sscanf(line, STATE, &s->id, &s->replaced_us, &s->segment, &s->offset, &s->end.index, &s->end.position,
               &s->end.last_epoch_us, &s->end.checksum) == 8)
        return s->replaced_us ? es_buffer_add(&m->past, s, sizeof *s) : 0;
    if (sscanf(line, PART " %n", &p.file, &p.first, &p.last, &numbers) != 3)
        return sscanf(line, "mode" HEX, &m->mode) == 1 ? 0 : ESDB_ECORRUPT;
    char *path = line + numbers;
    if (!es_object_parse(strsep(&path, " "), &p.object) || !path || !es_file_part_classify(&p, path))
        return ESDB_ECORRUPT;
    return p.object.offset == 0 || ends_at(m, p.segment, p.object.offset) ? es_file_part_add(m, p, path)
                                                                          : ESDB_ECORRUPT;
}

static int parse(char *text, const char *where, struct es_target_manifest *m, struct esdb_error *err) {
    if (!fmt_begins(text, FIRST_LINE))
        return es_fail(err, ESDB_EUSAGE, "%s: was written by a newer version of esdb-backup", where);
    int rc = 0;
    for (text += strlen(FIRST_LINE); rc == 0 && text && *text != '\n';)
        rc = parse_line(strsep(&text, "\n"), m);
    if (rc < 0 || !text || strlen(text) > sizeof m->settings || !ends_at(m, m->now.segment, m->now.offset))
        return es_fail(err, rc < 0 ? rc : ESDB_ECORRUPT, "%s: the manifest cannot be read", where);
    memcpy(m->settings, text + 1, strlen(text));
    return es_settings_parse((unsigned char *)m->settings, strlen(m->settings), where, &(struct es_settings){0}, err);
}

int es_target_manifest_get(const struct es_target *t, struct es_buffer listing, uint64_t history, uint64_t until,
                           struct es_target_manifest *m, struct esdb_error *err) {
    struct es_object *all = (void *)listing.at;
    struct es_buffer text = {0};
    int rc = 0;
    es_target_manifest_release(m);
    for (size_t i = listing.len / sizeof *all; rc == 0 && !m->now.id && i-- > 0;) {
        if (all[i].history != history || all[i].kind != ES_MANIFEST)
            continue;
        rc = es_target_get(t, &all[i], until == UINT64_MAX, &text, err);
        m->key = all[i];
        m->is_short |= all[i].fault != NULL;
        if (rc == 0 && !all[i].fault)
            rc = parse(text.chars, t->where, m, err);
    }
    es_buffer_release(&text);
    for (ES_EACH(es_object, o, listing)) {
        if (rc < 0 || o->history != history || o->kind != ES_RUN || o->manifest < m->now.id || o->end.index > until)
            continue;
        if (o->manifest == m->now.id && o->offset == m->now.offset)
            rc = es_file_part_add_run(m, o);
        m->is_short |= o->end.index > m->now.end.index;
    }
    return rc;
}
