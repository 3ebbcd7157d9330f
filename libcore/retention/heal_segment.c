/* heal_segment.c: the steps, with the compaction lock held. The process may stop after any of them.
 *
 *   1  check the copy: intact, joins the chain at both ends, and lacks only what committed decisions have removed
 *   2  create log/NAME.healed, durably: from now on, step 6 is owed
 *   3  copy the old file to quarantine/
 *   4  rewrite the copy without the events that are known to be erased
 *   5  remove the index and the tables that were made from the old file, and rename the copy over that
 *   6  es_heal_finish: once all tombstones can be read, apply them to the segment and to quarantine/; remove NAME.healed
 *
 * A node applies only erasures. What else the peer has kept is hidden, and goes with the next compaction. A backup can be
 * much older than a peer's copy, so in a standalone store step 6 also compacts the segment, unless it never was. */
#include "libcore/retention/heal_segment.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "libcore/append/idempotent.h"
#include "libcore/append/removed_ids.h"
#include "libcore/append/roll.h"
#include "libcore/files/compress.h"
#include "libcore/files/file_names.h"
#include "libcore/files/seams.h"
#include "libcore/files/splice.h"
#include "libcore/index/copy_source.h"
#include "libcore/index/directory_units.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/sealed_index.h"
#include "libcore/log/lock.h"
#include "libcore/os/calls.h"
#include "libcore/query/one_event.h"
#include "libcore/retention/compact_segment.h"
#include "libcore/store/set_aside.h"
#include "libcore/store/store.h"

#define COPY ".heal.tmp"
#define MARKER ".healed"
#define COMPACT "compact\n" /* the contents of the marker, if that is owed too */

int es_heal_open_copy(const esdb *db, struct esdb_error *err) {
    (void)es_unlinkat(db->dir, COPY);
    int fd = es_openat(db->dir, COPY, O_RDWR | O_CREAT | O_EXCL, 0600);
    (void)es_unlinkat(db->dir, COPY);
    return fd < 0 ? es_fail(err, fd, "%s/" COPY, db->path) : fd;
}

/* ---- this node's erasures ---- */

/* The reason for emptying a copy may be gone with the name of a permanently deleted stream, so the damaged segment is asked too. */
static bool was_emptied(esdb *db, const struct fmt_event *e) {
    struct es_event_trace own;
    return es_copies_are_in(e->stream_id) && es_stream_trace(db, e->stream_id, e->version, &own, NULL) == 0 &&
           own.checksum == 0;
}

/* A look-up that fails leaves the event in place, and c->problem set. */
static int erasure_of(struct es_compaction *c, const struct fmt_event *e) {
    bool is_stale = false;
    if (es_tombstones_first(c->tombstones, e->stream_id) == UINT64_MAX)
        return es_closed_stream_fate(c, e->stream_id, e->version, &c->problem) == ES_REMOVE ? ES_REMOVE : ES_KEEP;
    if (es_is_about_closed(c->tombstones, false, e->stream_id))
        return ES_REMOVE;
    if (fmt_is_meta(e->stream_id)) { /* the name of a closed stream, if this node has forgotten it */
        const struct esdb_text stream = fmt_name_after(e->stream_id, FMT_META_PREFIX);
        return es_tombstones_is_forgotten(c->tombstones, stream) ? ES_REMOVE : ES_KEEP;
    }
    if (es_tombstones_erased(c->tombstones, e->stream_id, e->version))
        return ES_BLANK;
    if (c->tombstones->any_forgotten && was_emptied(c->db, e))
        return ES_BLANK;
    if (fmt_is_system(e->stream_id) && es_copy_is_stale(&c->copies, e, &is_stale, &c->problem) < 0)
        return ES_KEEP;
    return is_stale ? ES_BLANK : ES_KEEP;
}

/* Healing appends nothing, since appends may be waiting for it. If the id of an event has yet to be recorded, no node
 * has removed that event so far, and it is left to compaction. */
static int fate(struct es_compaction *c, const struct fmt_event *e, uint64_t clock_us) {
    const struct fmt_mark end = {.segment = c->visible.segment, .end_position = c->visible.end_position};
    bool is_recorded = false;
    const struct es_healing *h = c->context;
    if (h && h->mixed && es_splice_is_before_gap(h->mixed, e))
        return ES_REMOVE;
    int erasure = e->flags & FMT_EVENT_ERASED ? ES_KEEP : erasure_of(c, e);
    if (erasure == ES_KEEP || !es_removed_id_is_needed(e) || clock_us + FMT_WEEK_US <= es_clock_us())
        return erasure;
    (void)es_find_remembered(c->db, &end, e, &is_recorded, &c->problem);
    return is_recorded ? erasure : ES_KEEP;
}

static bool is_gone(void *context, const struct fmt_event *e) {
    const struct es_tombstones *tombstones = context;
    return es_tombstones_first(tombstones, e->stream_id) == UINT64_MAX ||
           es_tombstones_erased(tombstones, e->stream_id, e->version) || es_tombstones_hides_copy(tombstones, e);
}

static int erase_set_aside(struct es_compaction *c, struct esdb_error *err) {
    uint64_t count = 0;
    if (!es_tombstones_have_erasures(c->tombstones))
        return 0;
    return es_quarantine_erase(c->db, is_gone, c->tombstones, (struct esdb_text){0}, &count, err);
}

/* Reads the tombstones, as far as damage allows; if it does not allow all, c->problem is set. Call `end` in any case. */
static int begin(struct es_compaction *c, struct esdb_error *err) {
    c->fate = fate;
    int rc = es_lock_compaction(c->db, err);
    if (rc == 0)
        rc = es_require_merges(c->db, err);
    c->db->borrowers++;
    if (rc == 0)
        rc = es_horizon(c->db, &c->visible, err);
    if (rc < 0)
        return rc;
    rc = es_has_proofs(c->db, &c->has_proofs, &c->problem);
    if (rc == 0)
        rc = es_tombstones_open(c->db, c->visible.end_position, &c->tombstones, &c->problem);
    if (rc == -EIO || rc == ESDB_ECORRUPT) {
        c->tombstones = calloc(1, sizeof *c->tombstones);
        rc = c->tombstones ? 0 : -ENOMEM;
    }
    if (rc < 0)
        return es_pass_on(err, rc, &c->problem);
    es_pass_on(&c->problem, c->tombstones->damage.code, &c->tombstones->damage);
    c->copies = (struct es_copies){.db = c->db, .tombstones = c->tombstones};
    return 0;
}

static void end(struct es_compaction *c) {
    es_copies_release(&c->copies);
    es_tombstones_close(c->tombstones);
    es_window_release(&c->window);
    es_late_streams_release(&c->late);
    c->db->borrowers--;
    if (c->db->holds_compaction)
        es_unlock_compaction(c->db);
}

/* ---- derived files ---- */

struct covering {
    const esdb *db;
    uint64_t name;
};

static int remove_if_covering(void *context, const char *table) {
    const struct covering *c = context;
    uint64_t first, last;
    if (!es_table_name_parse(table, &first, &last) || c->name < first || c->name > last)
        return 0;
    int rc = es_unlinkat(c->db->tables, table);
    return rc == -ENOENT ? 0 : rc;
}

/* Durably, because the new file may have events that they do not list. */
static int remove_derived(const esdb *db, uint64_t name, struct esdb_error *err) {
    char index[ES_NAME_SIZE];
    es_segment_name(name, ES_NAME_INDEX, index);
    (void)es_unlinkat(db->log, index); /* otherwise rewritten_us shows that it is outdated */
    int rc = es_list_dir(db->tables, ".", remove_if_covering, &(struct covering){db, name});
    if (rc == 0)
        rc = es_fsync(db->tables);
    return rc < 0 ? es_fail(err, rc, "%s/tables", db->path) : 0;
}

/* ---- replacing ---- */

static void marker_name(uint64_t name, char out[ES_NAME_SIZE]) {
    snprintf(out, ES_NAME_SIZE, "%016llx" MARKER, (unsigned long long)name);
}

bool es_heal_is_unfinished(const esdb *db, uint64_t name) {
    char marker[ES_NAME_SIZE];
    struct stat st;
    marker_name(name, marker);
    return es_fstatat(db->log, marker, &st) != -ENOENT;
}

/* Finds the end of a segment in its index, which outlives damage. */
static bool read_indexed_end(const esdb *db, uint64_t name, struct fmt_table_header *out) {
    char file[ES_NAME_SIZE];
    struct es_table t;
    es_segment_name(name, ES_NAME_INDEX, file);
    if (es_table_open(db->log, file, &t) != 0)
        return false;
    *out = t.table.header;
    const bool is_whole = !fmt_table_find(&t.table, FMT_SECTION_DAMAGE);
    es_table_close(&t);
    return is_whole && out->first_index == name && out->last_index >= name;
}

struct last_name {
    uint64_t found, before;
};

static int note_name(void *context, const char *file) {
    struct last_name *l = context;
    uint64_t name;
    if (es_index_parse(file, &name) && es_is_store_file("log", file) && name > l->found && name < l->before)
        l->found = name;
    return 0;
}

uint64_t es_heal_name_before(const esdb *db, uint64_t next) {
    struct last_name l = {.found = next};
    do {
        l = (struct last_name){.before = l.found};
        (void)es_list_dir(db->dir, "log", note_name, &l); /* on failure, none is known */
    } while (l.found != 0 && es_segment_is_covered(db, l.found));
    return l.found;
}

uint64_t es_heal_name_after(const esdb *db, uint64_t name) {
    struct fmt_segment header;
    struct fmt_table_header indexed;
    if (es_read_merged_header(db, name, &header) == 1)
        return header.next_index;
    return read_indexed_end(db, name, &indexed) ? indexed.last_index + 1 : 0;
}

bool es_heal_has_same_ends(const esdb *db, const struct es_healing *h, uint64_t first, uint64_t next) {
    struct fmt_segment copy;
    const bool is_merged = es_segment_read_header(db, h->fd, h->name, &copy, NULL) == 0 && fmt_is_merged(&copy);
    if (h->name < first || (is_merged && copy.next_index != next))
        return false;
    /* A later beginning is that of a missing segment, unless this node had merged it. */
    return h->name == first || !(db->settings.features_required & ES_FEATURE_MERGED);
}

bool es_heal_find_header(const esdb *db, uint64_t name, const struct es_pace *pace, struct fmt_segment *header) {
    const uint64_t previous = es_heal_name_before(db, name);
    struct fmt_segment own;
    struct fmt_table_header indexed;
    struct es_scrubbed end;
    if (es_scrub_header(db, name, &own, NULL) == 0) {
        *header = own;
        return true;
    }
    if (es_scrub_segment(db, previous, pace, &end, NULL) < 0) {
        if (!read_indexed_end(db, previous, &indexed))
            return false;
        end = (struct es_scrubbed){.next = indexed.last_index + 1,
                                   .end_position = indexed.end_position,
                                   .checksum = indexed.last_checksum,
                                   .last_epoch_us = indexed.last_epoch_us,
                                   .last_term = header->last_term};
    }
    header->first_index = end.next;
    header->first_position = end.end_position;
    header->prev_checksum = end.checksum;
    header->last_epoch_us = end.last_epoch_us;
    header->last_term = end.last_term;
    return end.next == name;
}

/* A header that was restored may have forgotten it, and an index may be outdated. */
static bool may_be_compacted(const esdb *db, uint64_t name) {
    struct fmt_segment header;
    struct fmt_table_header indexed;
    const bool has_index = read_indexed_end(db, name, &indexed);
    if (has_index && indexed.log_rewritten_us != 0)
        return true;
    return es_scrub_header(db, name, &header, NULL) == 0 ? header.rewritten_us != 0 : !has_index;
}

static int create_marker(const esdb *db, uint64_t name, struct esdb_error *err) {
    char marker[ES_NAME_SIZE];
    marker_name(name, marker);
    const char *text = !db->settings.replicated && may_be_compacted(db, name) ? COMPACT : "";
    int rc = es_create_file(db, db->log, marker, text, strlen(text));
    return rc < 0 ? es_fail(err, rc, "%s/log/%s", db->path, marker) : 0;
}

/* If neither the old header nor the previous segment can be read, the latter is damaged, too. It is then healed only
 * by a copy that leads to this one. */
static bool joins_previous(const esdb *db, const struct es_healing *h, const struct fmt_segment *header) {
    struct es_scrubbed previous;
    struct fmt_segment old;
    uint64_t *names;
    size_t count;
    if (h->name == 1)
        return header->prev_checksum == 0 && header->first_position == 0;
    bool has_header = es_scrub_header(db, h->name, &old, NULL) == 0;
    if (has_header && old.prev_checksum == header->prev_checksum && old.first_position == header->first_position)
        return true;
    if (es_segment_list_until(db, h->name - 1, &names, &count, NULL) < 0)
        return false;
    int rc = count > 0 ? es_scrub_segment(db, names[count - 1], h->pace, &previous, NULL) : ESDB_ECORRUPT;
    free(names);
    if (rc == 0 && previous.next >= h->name)
        return es_continues(header, &previous);
    return !has_header && (rc == 0 || rc == ESDB_ECORRUPT);
}

static int check_copy(const esdb *db, const struct es_healing *h, struct es_scrubbed *copy, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct fmt_segment next;
    int rc = es_scrub_file(db, h->fd, h->name, h->pace, copy, &why);
    if (rc == ESDB_ECORRUPT)
        return es_fail(err, ESDB_EINVALID, "has a damaged copy, too");
    if (rc < 0)
        return es_pass_on(err, rc, &why);
    if (es_scrub_header(db, copy->next, &next, NULL) < 0 || !es_continues(&next, copy) ||
        !joins_previous(db, h, &copy->header))
        return es_fail(err, ESDB_EINVALID, "has a copy that does not fit into this log");
    return 0;
}

static int check_decisions(const struct es_compaction *c, const struct es_healing *h, const struct es_scrubbed *copy,
                           struct esdb_error *err) {
    struct fmt_segment old;
    if (es_segment_is_covered(c->db, h->name) || es_segment_is_covered(c->db, copy->next))
        return es_fail(err, ESDB_EUNAVAILABLE, "it was merged with other segments meanwhile");
    if (copy->next > c->visible.segment)
        return es_fail(err, ESDB_EUNAVAILABLE, "it is not committed yet");
    if (copy->decision > c->visible.index)
        return es_fail(err, ESDB_EINVALID, "has compacted its copy as of frame %llu, which is not committed here yet",
                       (unsigned long long)copy->decision);
    bool never_compacted = es_scrub_header(c->db, h->name, &old, NULL) == 0 && old.rewritten_us == 0;
    if (c->problem.code != 0 && !h->is_newest && !never_compacted) /* the copy could bring erased events back */
        return es_fail(err, ESDB_EUNAVAILABLE, "a later segment, which may record erasures, must be healed first");
    return 0;
}

static bool is_in_place(const esdb *db, uint64_t name, const struct stat *old) {
    struct stat now;
    return es_segment_stat(db, name, ES_NAME_LOG, &now) == 0 && now.st_ino == old->st_ino;
}

/* Only the old index knows which streams the damage affects, so it stays as long as the disk may turn out to be full. */
static int before_rename(struct es_compaction *c) {
    const struct es_healing *h = c->context;
    return remove_derived(c->db, h->name, NULL);
}

static int replace(struct es_compaction *c, struct es_healing *h, uint64_t next, struct esdb_error *err) {
    struct fmt_segment header;
    struct esdb_codec codec;
    struct stat old = {0};
    if (es_scrub_header(c->db, h->name, &header, NULL) == 0 && fmt_is_compressed(&header)) {
        codec = es_codec_of(&header);
        c->codec = &codec;
        c->form = ES_COMPRESSED;
    }
    (void)es_segment_stat(c->db, h->name, ES_NAME_LOG, &old);
    int rc = es_set_segment_aside(c->db, h->name, h->aside, err);
    if (rc == 0)
        rc = es_rewrite_segment_from(c, h->fd, h->name, next, err);
    if (rc < 0 && h->aside[0] && is_in_place(c->db, h->name, &old)) /* each attempt would add one */
        (void)es_unlinkat(c->db->dir, h->aside);
    c->codec = NULL;
    return rc;
}

int es_heal_segment(esdb *db, struct es_healing *h, struct esdb_error *err) {
    struct esdb_compaction counts = {0};
    struct es_compaction c = {.db = db, .form = ES_PLAIN, .before_rename = before_rename, .context = h, .out = &counts};
    struct es_scrubbed copy;
    int rc = check_copy(db, h, &copy, err);
    if (rc < 0)
        return rc;
    rc = begin(&c, err);
    if (rc == 0)
        rc = check_decisions(&c, h, &copy, err);
    if (rc == 0 && fmt_is_merged(&copy.header))
        rc = es_settings_add_features(db, 0, ES_FEATURE_MERGED, err);
    if (rc == 0)
        rc = create_marker(db, h->name, err);
    if (rc == 0)
        rc = replace(&c, h, copy.next, err);
    end(&c);
    return rc;
}

int es_heal_adopt(esdb *db, uint64_t name, struct esdb_error *err) {
    int rc = es_lock_compaction(db, err);
    if (rc < 0)
        return rc;
    rc = create_marker(db, name, err);
    if (rc == 0)
        rc = remove_derived(db, name, err);
    es_unlock_compaction(db);
    return rc;
}

/* ---- finishing ---- */

static bool has_erased(struct es_compaction *c, const unsigned char *frame, const struct fmt_frame *f) {
    struct fmt_frame_events events;
    struct fmt_event e;
    if (!fmt_frame_has_events(f) || fmt_frame_find_events(f, frame, &events))
        return false;
    for (size_t at = events.at; at < f->frame_len && !fmt_event_decode(frame + at, f->frame_len - at, &e);
         at += e.event_len)
        if (fate(c, &e, f->clock_us) != ES_KEEP)
            return true;
    return false;
}

/* Sets *out if the segment has events that were erased. Look-ups evict decompressed blocks of the handle, so the file is
 * opened apart from it. */
static int holds_erased(struct es_compaction *c, uint64_t name, bool *out, struct esdb_error *err) {
    struct es_segment_file file;
    struct fmt_walk w;
    struct fmt_frame f;
    struct stat st;
    const char *wrong = NULL;
    size_t forgotten = 0;
    int fd = -1, rc = es_segment_open_file(c->db, name, O_RDONLY, &fd, &st, err);
    if (rc == 0)
        rc = es_segment_file_open(fd, (uint64_t)st.st_size, &file, &wrong);
    es_close(&fd);
    if (rc < 0)
        return es_fail_segment(err, rc, c->db, name, 0, "%s", wrong ? wrong : "reading it");
    es_segment_file_walk(&file, &w);
    while (!*out && fmt_walk_peek(&w, &f) == FMT_OK && fmt_walk_check(&w, &f) == FMT_OK) {
        *out = has_erased(c, w.base + w.offset, &f);
        fmt_walk_pass(&w, &f);
        es_segment_file_passed(&file, &forgotten, w.offset);
    }
    es_segment_file_close(&file);
    if (!*out && !w.rolled)
        return es_fail_offset(err, ESDB_ECORRUPT, c->db, name, w.offset, "frames are missing or unreadable");
    return 0;
}

static int rewrite(struct es_compaction *c, uint64_t name, struct esdb_error *err) {
    struct es_segment *seg;
    int rc = es_segment_open(c->db, name, &seg, err);
    if (rc == 0)
        rc = es_segment_index(c->db, seg, UINT64_MAX, err);
    if (rc < 0)
        return rc;
    uint64_t next = seg->index.table.header.last_index + 1;
    rc = remove_derived(c->db, name, err);
    if (rc == 0)
        rc = es_rewrite_segment(c, name, next, false, err);
    es_segment_drop(c->db, name);
    return rc;
}

/* In a standalone store, a compaction may have done this work, and merged the segment into another. */
static int erase_in(struct es_compaction *c, uint64_t name, struct esdb_error *err) {
    bool changes = false;
    if (es_segment_is_covered(c->db, name))
        return 0;
    int rc = es_tombstones_have_erasures(c->tombstones) ? holds_erased(c, name, &changes, err) : 0;
    return rc < 0 || !changes ? rc : rewrite(c, name, err);
}

static bool owes_compaction(const esdb *db, uint64_t name) {
    char marker[ES_NAME_SIZE];
    struct stat st;
    marker_name(name, marker);
    return es_fstatat(db->log, marker, &st) == 0 && st.st_size > 0 && !es_segment_is_covered(db, name);
}

/* Removes from the marked segments all that a compaction would, and leaves the others alone. */
static int compact_again(struct es_compaction *c, const uint64_t *names, size_t count, struct esdb_error *err) {
    c->fate = NULL;
    int rc = es_view_open(c->db, c->visible.segment, c->visible.end_position, &c->active, err);
    if (rc == 0 && !c->has_proofs)
        rc = es_replaced_truncations_load(&c->replaced, c->db, c->tombstones, err);
    for (size_t i = 0; rc == 0 && i < count; i++) {
        bool changes = false;
        if (owes_compaction(c->db, names[i]))
            rc = es_compaction_changes(c, names[i], &changes, err);
        if (rc == 0 && changes)
            rc = rewrite(c, names[i], err);
    }
    es_replaced_truncations_release(&c->replaced);
    es_superseded_release(&c->superseded);
    return rc;
}

static int add_marked(void *names, const char *file) {
    uint64_t name;
    bool is_marker = es_index_parse(file, &name) && strcmp(file + 16, MARKER) == 0;
    return is_marker ? es_buffer_add(names, &name, sizeof name) : 0;
}

/* Indexes come first, since tombstones are found through them. Readers can do without them. */
static void index_all(esdb *db, const uint64_t *names, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!es_has_index(db, names[i]) && !es_segment_is_covered(db, names[i]))
            (void)es_seal(db, names[i], NULL);
}

/* A failure in one segment does not keep the others from being done. */
static int finish(struct es_compaction *c, const uint64_t *names, size_t count, struct esdb_error *err) {
    char marker[ES_NAME_SIZE];
    int rc = es_lock_compaction(c->db, err);
    if (rc < 0)
        return rc;
    if (es_require_merges(c->db, NULL) == 0)
        index_all(c->db, names, count);
    es_unlock_compaction(c->db);
    rc = begin(c, err);
    if (rc == 0) {
        (void)erase_set_aside(c, &c->problem);
        for (size_t i = 0; i < count; i++)
            (void)erase_in(c, names[i], &c->problem);
        if (c->problem.code == 0 && !c->db->settings.replicated)
            (void)compact_again(c, names, count, &c->problem);
        index_all(c->db, names, count);
        es_directory_tidy(c->db, c->visible.segment);
        rc = es_pass_on(err, c->problem.code, &c->problem);
    }
    for (size_t i = 0; rc == 0 && i < count; i++) {
        marker_name(names[i], marker);
        (void)es_unlinkat(c->db->log, marker);
    }
    end(c);
    return rc;
}

int es_heal_finish(esdb *db, struct esdb_error *err) {
    struct esdb_compaction counts = {0};
    struct es_compaction c = {.db = db, .form = ES_AS_IT_WAS, .out = &counts};
    struct es_buffer names = {0};
    int rc = es_list_dir(db->dir, "log", add_marked, &names);
    if (rc < 0)
        es_fail(err, rc, "%s/log", db->path);
    if (rc == 0 && names.len > 0)
        rc = finish(&c, (const uint64_t *)(const void *)names.at, names.len / sizeof(uint64_t), err);
    es_buffer_release(&names);
    return rc;
}
