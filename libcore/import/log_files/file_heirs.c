/* file_heirs.c: finds the files that continue a record although they have another inode, or were written anew: the results of
 * compressing, of copytruncate, and of fetching a file again. */
#include <stdlib.h>

#include "libcore/base/number.h"
#include "libcore/import/log_files/file_rules.h"

#define GREETING_LINES 64
#define GREETING_BYTES (64u << 10)

enum link { NO_LINK, LIKELY_LINK, SURE_LINK };

struct search {
    struct es_look *look;
    struct es_probe *probes; /* room for all records */
    size_t *unheld;          /* the records that no file continues by inode */
    size_t unheld_count;
};

static bool is_long(const struct es_file_record *r) {
    return r->text.bytes > ES_ALIKE_BYTES;
}

/* ---- what links a file and a record ---- */

static bool is_in_its_place(const struct es_file *f, const struct es_file_record *r) {
    return es_is_same_path(f->path, r->path) || fmt_text_is(es_name_without_compression(f->path), r->path) ||
           es_file_has_shortened_name(f, r);
}

/* Rotation moves a text away from the path of its log, never back to it, and never from one date to another. */
static bool may_have_moved(const struct es_file *f, const struct es_file_record *r) {
    if (is_in_its_place(f, r) || (es_path_fits_shortened_name(f->path, r) && !es_file_is_current(f)))
        return true;
    if (f->kin && fmt_text_equal(es_path_folder(f->kin), es_path_folder(r->path)))
        return es_is_same_path(f->kin, r->log) || es_name_may_be_rotation(r->path, f->kin, NULL) ||
               (!es_file_is_current(f) && es_is_same_path(f->log, r->log));
    bool was_misjudged =
        fmt_text_equal(es_path_folder(r->log), es_path_folder(f->log)) && es_name_may_be_rotation(r->log, f->log, NULL);

    return !es_file_is_current(f) &&
           (es_is_same_path(f->log, r->log) || es_is_same_path(f->log, r->path) || was_misjudged) &&
           !es_names_differ_in_date(es_path_name(f->path), es_path_name(r->path));
}

/* A mirror that is being updated may lack a text for a moment. */
static bool has_appeared_as_it_went(const struct es_file *f, const struct es_file_record *r) {
    bool is_rotation = !es_is_same_path(r->path, r->log) || es_name_date(es_path_name(r->path)).at;

    return es_file_came_as_record_went(f, r) ||
           (is_rotation && f->empty_record != ES_NO_RECORD && es_is_same_path(f->path, r->path));
}

/* Ids count the files as they were found, but a mirror may bring an older file after a newer one. Then the numbers in their names
 * tell. An empty file gets its record only when it is compressed, so its id says nothing. */
static bool is_later(const struct es_file_record *a, const struct es_file_record *b) {
    uint64_t a_number, b_number;

    if (a->gone_us == 0 && b->gone_us == 0 && es_name_generation(es_path_name(a->path), &a_number) &&
        es_name_generation(es_path_name(b->path), &b_number) && a_number > b_number)
        return false;
    return a->id > b->id && (a->text.bytes > 0 || a->state != ES_FILE_FINISHED);
}

/* Rotation keeps the order, so a file cannot continue a record if an older file of its log continues a later one. This tells a
 * new file from one with the same beginning that has just been rotated out of existence. */
static bool keeps_order(const struct es_look *look, const struct es_file *f, const struct es_file_record *r) {
    for (size_t i = 0; i < look->count && !es_is_same_path(r->path, r->log); i++) {
        const struct es_file *older = look->files[i];

        if (older->series != f->series || !es_is_same_path(older->log, f->log) || older->verdict != ES_FILE_CONTINUES)
            continue;
        if (is_later(es_look_record(look, older->record), r) && es_file_is_older(older, f))
            return false;
    }
    return true;
}

/* Returns whether the file may have been copied or compressed from a current file, under an unrelated name. */
static bool is_beside_emptied(const struct es_look *look, const struct es_file *f, size_t record) {
    const struct es_file_record *r = es_look_record(look, record);

    return r->gone_us == 0 && (look->views[record].has_lost_inode || es_name_is_compressed(f->path)) &&
           !f->was_overwritten && fmt_text_equal(es_path_folder(f->path), es_path_folder(r->path)) &&
           es_is_same_path(r->path, r->log) && look->views[record].series != f->series;
}

/* The patterns no longer match the old path, so they may have followed the files to another disk. */
static bool may_have_moved_with_tree(const struct es_file *f, const struct es_file_record *r) {
    if (!r->has_moved_away)
        return false;
    bool is_its_rotation = es_name_may_be_rotation(f->path, r->log, NULL) ||
                           (es_name_is_of_svlogd(es_path_name(f->path)) && es_paths_share_name(f->log, r->log));

    return !es_paths_differ_in_date(f->path, r->path) &&
           (es_paths_share_name(f->path, r->path) || (r->text.bytes > 0 && is_its_rotation));
}

/* Judges a file in another folder than that of the record. Each run of a job may write a file of the same name into a new folder, so
 * that name alone is no link for a short text. */
static enum link find_link_across_folders(const struct es_file *f, const struct es_file_record *r) {
    const char *name = es_path_name(f->path);
    bool has_its_name = es_paths_share_name(f->path, r->path);
    bool is_its_rotation = es_name_may_be_rotation(f->path, r->log, NULL);

    if (may_have_moved_with_tree(f, r))
        return es_file_has_copied_time(f) ? SURE_LINK : LIKELY_LINK;
    if (!es_file_came_as_record_went(f, r))
        return NO_LINK;
    bool may_be_of_its_log = !f->has_known_log || r->folder != 0 || (f->root && es_is_same_path(f->root, r->log));

    if (is_its_rotation && !has_its_name && may_be_of_its_log)
        return SURE_LINK;
    if (has_its_name && (es_path_is_in_archive(f->path) || es_name_date(name).at))
        return SURE_LINK;
    bool was_copied = es_name_is_compressed(name) || es_file_has_copied_time(f);

    return has_its_name && (is_long(r) || (was_copied && !es_paths_differ_in_date(f->path, r->path))) ? LIKELY_LINK
                                                                                                      : NO_LINK;
}

static enum link find_link(const struct es_look *look, const struct es_file *f, size_t record) {
    const struct es_file_record *r = es_look_record(look, record);

    if (r->state == ES_FILE_FROM_INPUT)
        return SURE_LINK;
    if (es_file_has_time_of(f, &r->status) &&
        (r->text.bytes > 0 || (r->status.size > 0 && es_paths_share_name(f->path, r->path))))
        return SURE_LINK;
    if (may_have_moved(f, r)) {
        bool is_plausible = has_appeared_as_it_went(f, r) && (is_in_its_place(f, r) || keeps_order(look, f, r));

        if (is_plausible)
            return SURE_LINK;
        return is_long(r) ? LIKELY_LINK : NO_LINK;
    }
    bool is_its_archive = es_name_is_compressed(f->path) && es_paths_share_name(f->path, r->path);

    if ((r->text.bytes == 0 && !is_its_archive && !may_have_moved_with_tree(f, r)) ||
        es_paths_differ_in_date(es_path_name(f->path), es_path_name(r->path)))
        return NO_LINK;
    if (is_beside_emptied(look, f, record))
        return SURE_LINK;
    bool is_elsewhere = !fmt_text_equal(es_path_folder(f->path), es_path_folder(r->path));
    enum link link = is_elsewhere || r->folder != 0 ? find_link_across_folders(f, r) : NO_LINK;

    return link == NO_LINK && is_long(r) && r->gone_us == 0 && es_name_is_compressed(f->path) ? LIKELY_LINK : link;
}

static bool has_shrunk(const struct es_file *f, const struct es_file_record *r) {
    return es_is_same_path(f->path, r->path) && !es_name_is_compressed(f->path) && es_file_was_begun_anew(f, r);
}

/* Every text begins with that of an empty file, but one that was compressed has stayed empty. */
static bool cannot_go_on(const struct es_file_record *r) {
    return r->original != 0 || (r->text.bytes == 0 && r->state == ES_FILE_FINISHED && es_name_is_compressed(r->path));
}

/* ---- choosing a record ---- */

static bool is_better(const struct es_file *f, const struct es_file_record *a, const struct es_file_record *b) {
    if (a->text.bytes != b->text.bytes)
        return a->text.bytes > b->text.bytes;
    if ((a->original == 0) != (b->original == 0))
        return a->original == 0;
    if (es_file_has_time_of(f, &a->status) != es_file_has_time_of(f, &b->status))
        return es_file_has_time_of(f, &a->status);
    if ((a->gone_us == 0) != (b->gone_us == 0))
        return a->gone_us == 0;
    return a->id < b->id;
}

/* Reads the file as far as the records that it may continue. Returns their number. */
static size_t probe_records(const struct search *s, struct es_file *f) {
    const struct es_look *look = s->look;
    const struct es_checkpoints *own = es_file_checkpoints(look, f);
    size_t count = 0;

    for (size_t n = 0; n < s->unheld_count; n++) {
        size_t k = s->unheld[n];
        const struct es_file_record *r = es_look_record(look, k);

        if (!look->views[k].holder && es_checkpoints_agree(own, &r->text.checkpoints) &&
            (is_long(r) || find_link(look, f, k) != NO_LINK))
            s->probes[count++] = (struct es_probe){.bytes = r->text.bytes, .record = k};
    }
    if (count > 0) {
        qsort(s->probes, count, sizeof *s->probes, es_by_number);
        look->reader.scan(look->reader.context, f, s->probes, count, ES_START_BYTES);
    }
    return count;
}

/* A file in another folder that goes on after a modest text may only have the same messages of starting up. */
static bool may_be_next_container(const struct es_look *look, const struct es_file *f, const struct es_probe *p) {
    const struct es_file_record *r = es_look_record(look, p->record);

    return p->has_more && p->bytes < GREETING_BYTES && !may_have_moved(f, r) && !may_have_moved_with_tree(f, r) &&
           !es_name_is_compressed(f->path) && find_link(look, f, p->record) == LIKELY_LINK;
}

static void find_record(const struct search *s, struct es_file *f) {
    struct es_look *look = s->look;
    size_t count = probe_records(s, f), best = ES_NO_RECORD;
    const struct es_file_record *unlinked = NULL;

    if (f->condition != ES_FILE_IS_READABLE) /* it may yet turn out to fit a longer text */
        return;
    for (const struct es_probe *p = s->probes; p < s->probes + count; p++) {
        const struct es_file_record *r = es_look_record(look, p->record);

        if (!p->fits || (p->has_more && cannot_go_on(r)) || has_shrunk(f, r))
            continue;
        if (find_link(look, f, p->record) == NO_LINK || may_be_next_container(look, f, p))
            unlinked = look->views[p->record].series != f->series ? r : unlinked;
        else if (best == ES_NO_RECORD || is_better(f, r, es_look_record(look, best)))
            best = p->record;
    }
    if (best == ES_NO_RECORD) {
        f->doubt = unlinked ? ES_DOUBT_SEPARATE : ES_DOUBT_NONE;
        f->other_path = unlinked ? unlinked->path : NULL;
        return;
    }
    bool skips_text = es_look_record(look, best)->text.bytes > 0;

    f->doubt = skips_text && find_link(look, f, best) == LIKELY_LINK ? ES_DOUBT_CONTINUES : ES_DOUBT_NONE;
    f->other_path = es_look_record(look, best)->path;
    es_file_take_record(look, f, best);
}

/* ---- a file that is still shorter than its record ---- */

static bool may_be_start(const struct es_file *f, const struct es_file_record *r) {
    return f->start.is_whole && r->original == 0 && (f->start.text.bytes < r->text.bytes || has_shrunk(f, r)) &&
           es_checkpoints_agree(&f->start.text.checkpoints, &r->text.checkpoints) && may_have_moved(f, r) &&
           (has_appeared_as_it_went(f, r) || is_long(r));
}

/* A greeting is rarely so long, and does not end within a line. A record of version 0.4 has no checkpoints that would show
 * another text, so it takes a rotation that is written anew in its place. A compressed file that can be read to its end is complete, and so
 * is one that was renamed to a new path. */
static bool looks_like_fetch(const struct es_file *f, const struct es_file_record *r) {
    bool is_rewritten = !es_file_is_current(f) && es_is_same_path(f->path, r->path);
    bool is_complete = es_name_is_compressed(f->path) || (es_file_was_renamed(f) && !es_is_same_path(f->path, r->path));

    return (r->text.checkpoints.count > 0 || is_rewritten) && f->start.text.lines > 0 && !is_complete &&
           (f->start.text.lines >= GREETING_LINES || f->start.ends_within_line);
}

/* Returns whether it may still be the record's text once it has waited in vain. A new current file is reported as a replacement. */
static bool stays_doubtful(const struct es_file *f, const struct es_file_record *r) {
    if (f->verdict != ES_FILE_IS_NEW || f->start.text.lines == 0 || es_file_was_renamed(f) ||
        es_name_is_compressed(f->path))
        return false;
    bool is_at_its_path =
        es_is_same_path(f->path, r->path) || (es_file_has_shortened_name(f, r) && es_file_is_current(f));

    return is_at_its_path ? looks_like_fetch(f, r) && es_file_is_same(&f->status, &r->status)
                          : has_appeared_as_it_went(f, r);
}

/* Returns for how long after its last change the file waits to become the record's text. Only the checkpoints are left to compare
 * it with, so after that time it is rather imported twice than never. */
static uint64_t time_to_await(const struct es_file *f, const struct es_file_record *r) {
    if (!looks_like_fetch(f, r))
        return has_appeared_as_it_went(f, r) ? ES_REST_US : 0;
    return es_file_is_same(&f->status, &r->status) || !es_file_is_current(f) || f->kin ? ES_HOUR_US : ES_REST_US;
}

static bool has_unverified_lines(const struct es_file *f) {
    const struct es_text_sum *text = &f->start.text;

    return text->checkpoints.count > 0 && text->lines > UINT64_C(1) << (text->checkpoints.count - 1);
}

static void await_record(const struct search *s, struct es_file *f) {
    struct es_look *look = s->look;

    for (size_t n = 0; n < s->unheld_count; n++) {
        size_t k = s->unheld[n];
        const struct es_file_record *r = es_look_record(look, k);

        if (look->views[k].holder || !may_be_start(f, r))
            continue;
        uint64_t span_us = time_to_await(f, r);

        if (!es_is_recent(f->changed_us, look->now_us, span_us)) {
            if (stays_doubtful(f, r)) {
                f->doubt = ES_DOUBT_SEPARATE;
                f->other_path = r->path;
            }
            continue;
        }
        if (f->record != ES_NO_RECORD) {
            look->views[f->record].holder = NULL;
            look->views[f->record].is_awaited = true;
        }
        f->verdict = ES_FILE_MAY_BE_START;
        f->record = k;
        bool is_at_rest = !es_is_recent(f->changed_us, look->now_us, ES_REST_US);
        bool awaits_warning = has_unverified_lines(f) && !is_at_rest && es_look_is_patient(look, f->series);

        f->doubt = has_unverified_lines(f) && is_at_rest ? ES_DOUBT_WAITS : ES_DOUBT_NONE;
        f->other_path = r->path;
        look->views[k].is_awaited = true;
        if (span_us <= ES_COPYING_US || awaits_warning)
            es_look_hold(look, f->series);
        return;
    }
}

/* ---- all files ---- */

/* A copy that has all that was imported takes the place of its original, which may have gone before its last lines were read. */
static void promote_copy(struct es_look *look, struct es_file *f) {
    const struct es_file_record *copy = es_look_record(look, f->record);
    struct es_probe probe = {.record = es_look_find_record(look, copy->original)};

    if (probe.record == ES_NO_RECORD || look->views[probe.record].holder || look->views[probe.record].is_void)
        return;
    const struct es_file_record *original = es_look_record(look, probe.record);

    if (original->original != 0 || original->gone_us != 0 || original->text.bytes > copy->text.bytes)
        return;
    probe.bytes = original->text.bytes;
    look->reader.scan(look->reader.context, f, &probe, 1, 0);
    if (!probe.fits)
        return;
    look->views[f->record].holder = NULL;
    look->views[f->record].has_lost_inode = true;
    es_file_take_record(look, f, probe.record);
}

int es_files_find_heirs(struct es_look *look) {
    size_t room = look->records->count + 1;
    struct search s = {look, es_pool_alloc(&look->memory, room * sizeof *s.probes),
                       es_pool_alloc(&look->memory, room * sizeof *s.unheld), 0};

    if (!s.probes || !s.unheld)
        return -ENOMEM;
    for (size_t k = 0; k < look->records->count; k++)
        if (!look->views[k].holder && !look->views[k].is_void)
            s.unheld[s.unheld_count++] = k;
    for (size_t i = 0; i < look->count; i++)
        if (es_file_is_unplaced(look->files[i]))
            find_record(&s, look->files[i]);
    for (size_t i = 0; i < look->count; i++) {
        struct es_file *f = look->files[i];

        if (f->verdict == ES_FILE_IS_COPY && f->record != ES_NO_RECORD)
            promote_copy(look, f);
        else if (es_file_is_source(f) && !f->is_own && f->condition == ES_FILE_IS_READABLE)
            await_record(&s, f);
    }
    return 0;
}
