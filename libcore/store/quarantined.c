/* quarantined.c: lists, restores and erases events in the files of quarantine/. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/bookkeeping.h"
#include "format/bytes.h"
#include "format/frame.h"
#include "format/system_streams.h"
#include "libcore/base/event_json.h"
#include "libcore/index/segment_view.h"
#include "libcore/log/quarantine.h"
#include "libcore/os/calls.h"
#include "libcore/store/set_aside.h"
#include "libcore/store/store.h"

#define RESTORED_KEY "\nrestored_us: "

/* A mapped file. */
struct kept {
    esdb *db;
    char name[ES_NAME_SIZE];
    int fd;
    const unsigned char *at; /* size of the whole file; NULL: not mapped */
    size_t size;
    bool is_healed; /* it is a whole segment, which a peer's copy has replaced */
};

/* ---- files ---- */

static int open_kept(esdb *db, int dir, const char *name, int flags, struct kept *k) {
    struct stat st;
    void *map = NULL;
    *k = (struct kept){.db = db};
    snprintf(k->name, sizeof k->name, "%s", name);
    k->fd = es_openat_stat(dir, name, flags, 0, &st);
    int rc = k->fd < 0 ? k->fd : 0;
    if (rc == 0 && st.st_size > (off_t)ES_QUARANTINE_HEADER)
        rc = es_mmap(k->fd, (size_t)st.st_size, false, &map);
    k->at = map;
    k->is_healed = map && memmem(map, ES_QUARANTINE_HEADER, ES_HEALED_KEY, strlen(ES_HEALED_KEY));
    k->size = map ? ((size_t)st.st_size + 7) & ~(size_t)7 : 0; /* trailing zeros of an event were not copied */
    return rc;
}

static void close_kept(struct kept *k) {
    es_munmap((void *)k->at, k->size);
    es_close(&k->fd);
}

static int by_name(const void *a, const void *b) {
    return strcmp(a, b);
}

static int add_name(void *names, const char *name) {
    char padded[ES_NAME_SIZE] = "";
    bool fits = snprintf(padded, sizeof padded, "%s", name) < ES_NAME_SIZE;
    return fits ? es_buffer_add(names, padded, sizeof padded) : 0;
}

/* Calls fn for each file, in the order of the log. */
static int each_file(esdb *db, int flags, int (*fn)(void *context, struct kept *k), void *context,
                     struct esdb_error *err) {
    struct es_buffer names = {0};
    struct kept k;
    int dir = es_opendirat(db->dir, ES_QUARANTINE);
    if (dir == -ENOENT)
        return 0;
    int rc = dir < 0 ? dir : es_list_dir(db->dir, ES_QUARANTINE, add_name, &names);
    if (names.len > 0)
        qsort(names.at, names.len / ES_NAME_SIZE, ES_NAME_SIZE, by_name);
    for (size_t at = 0; rc == 0 && at < names.len; at += ES_NAME_SIZE) {
        rc = open_kept(db, dir, names.chars + at, flags, &k);
        if (rc == 0 && k.at)
            rc = fn(context, &k);
        close_kept(&k);
    }
    es_buffer_release(&names);
    es_close(&dir);
    return rc < 0 ? es_fail(err, rc, "%s/" ES_QUARANTINE, db->path) : rc;
}

/* ---- events ---- */

/* event: in a frame, which may be damaged. Return non-zero to stop. */
typedef int (*event_fn)(void *context, const struct kept *k, size_t offset, const struct fmt_event *e, bool whole);

/* Finds events from `at` on; zeros between them were erased. */
static int each_event(const struct kept *k, size_t at, size_t end, event_fn fn, void *context) {
    int rc = 0;
    while (rc == 0 && at + FMT_EVENT_HEADER_SIZE <= end) {
        struct fmt_event e;
        if (fmt_all_zero(k->at + at, 8)) {
            at += 8;
            continue;
        }
        if (fmt_event_decode(k->at + at, end - at, &e))
            break; /* a damaged length, so the next event cannot be located */
        rc = fn(context, k, at, &e, fmt_event_intact(k->at + at, &e));
        at += e.event_len;
    }
    return rc;
}

/* The events of a frame, as far as the file has them. */
struct kept_frame {
    size_t at, end;
    unsigned flags; /* these two: 0 if the header is damaged */
    uint32_t count;
};
typedef int (*frame_fn)(void *context, const struct kept *k, const struct kept_frame *f);

/* Returns the offset of the next frame header from `at` on; k->size: there is none. */
static size_t find_frame(const struct kept *k, size_t at, struct fmt_frame *f) {
    for (; at + FMT_FRAME_HEADER_SIZE <= k->size; at += 8)
        if (fmt_get32(k->at + at) == FMT_FRAME_MAGIC && !fmt_frame_decode(k->at + at, k->size - at, f) &&
            (k->is_healed || f->incarnation == k->db->settings.incarnation))
            return at;
    return k->size;
}

/* Frames are found by their headers, which the first one may lack. */
static int each_frame(const struct kept *k, frame_fn fn, void *context) {
    size_t at = ES_QUARANTINE_HEADER;
    struct fmt_frame f;
    int rc = 0;
    if (k->size >= at + FMT_FRAME_HEADER_SIZE && fmt_frame_decode(k->at + at, k->size - at, &f))
        rc = fn(context, k, &(struct kept_frame){.at = at + FMT_FRAME_HEADER_SIZE, .end = find_frame(k, at, &f)});
    for (at = find_frame(k, at, &f); rc == 0 && at < k->size; at = find_frame(k, at + f.frame_len, &f)) {
        struct fmt_frame_events events = {0};
        size_t end = f.frame_len < k->size - at ? at + f.frame_len : k->size;
        if (end == at + f.frame_len && fmt_frame_has_events(&f) && !fmt_frame_find_events(&f, k->at + at, &events))
            rc = fn(context, k, &(struct kept_frame){at + events.at, end, f.flags, f.count});
        else if (f.kind == FMT_FRAME_EVENTS)
            rc = fn(context, k, &(struct kept_frame){at + f.header_len, end, f.flags, f.count});
    }
    return rc;
}

struct visit {
    event_fn fn;
    void *context;
};

static int visit_frame(void *context, const struct kept *k, const struct kept_frame *f) {
    const struct visit *v = context;
    return each_event(k, f->at, f->end, v->fn, v->context);
}

static int each_event_of(const struct kept *k, event_fn fn, void *context) {
    return each_frame(k, visit_frame, &(struct visit){fn, context});
}

/* ---- listing ---- */

static int count_whole(void *context, const struct kept *k, size_t offset, const struct fmt_event *e, bool whole) {
    (void)k, (void)offset, (void)e;
    *(uint64_t *)context += whole;
    return 0;
}

/* Copies the value of a line "key: value" in the header, without its newline. */
static const char *value_of(const char *header, const char *key, char *out, size_t room) {
    const char *at = strstr(header, key);
    at = at ? at + strlen(key) : "";
    snprintf(out, room, "%.*s", (int)strcspn(at, "\n"), at);
    return out;
}

struct listing {
    int (*each)(void *context, const struct esdb_quarantined *q);
    void *context;
};

static int list_one(void *context, struct kept *k) {
    const struct listing *l = context;
    struct esdb_quarantined q = {0};
    char header[ES_QUARANTINE_HEADER + 1], number[32];
    memcpy(header, k->at, ES_QUARANTINE_HEADER);
    header[ES_QUARANTINE_HEADER] = '\0';
    snprintf(q.file, sizeof q.file, ES_QUARANTINE "/%.48s", k->name);
    q.segment = strtoull(value_of(header, "\nsegment: ", number, sizeof number), NULL, 16);
    q.offset = strtoull(value_of(header, "\noffset: ", number, sizeof number), NULL, 10);
    q.set_aside_us = strtoull(value_of(header, "\nset_aside_us: ", number, sizeof number), NULL, 10);
    q.length = k->size - ES_QUARANTINE_HEADER;
    value_of(header, "\nreason: ", q.reason, sizeof q.reason);
    each_event_of(k, count_whole, &q.events);
    return l->each(l->context, &q);
}

int esdb_quarantine_list(esdb *db, int (*each)(void *context, const struct esdb_quarantined *q), void *context,
                         struct esdb_error *err) {
    struct listing l = {each, context};
    return each_file(db, O_RDONLY, list_one, &l, err);
}

/* ---- restoring ---- */

struct restoring {
    esdb_batch *batch;
    struct es_event_room room;
    struct esdb_receipt last;
    uint64_t restored, left_out;
    struct esdb_error *err;
};

/* Makes the event the only one of the batch. */
static int fill_batch(struct restoring *r, const struct fmt_event *stored, struct esdb_error *err) {
    struct esdb_event e;
    es_event_show(stored, 0, &e);
    int rc = es_event_mend(&e, &r->room);
    if (rc < 0)
        return rc;
    const struct esdb_new_event event = {.stream_id = e.stream_id,
                                         .event_type = e.event_type,
                                         .event_id = e.event_id,
                                         .data = e.data,
                                         .metadata = e.metadata,
                                         .data_content_type = e.data_content_type,
                                         .metadata_content_type = e.metadata_content_type,
                                         .binary = e.binary};
    esdb_batch_clear(r->batch);
    return esdb_batch_add(r->batch, &event, err);
}

static int restore_event(void *context, const struct kept *k, size_t offset, const struct fmt_event *e, bool whole) {
    struct restoring *r = context;
    struct esdb_error why = {0};
    struct esdb_receipt receipt;
    (void)offset;
    if (!whole || e->flags & FMT_EVENT_ERASED)
        return 0;
    int rc = fmt_is_system(e->stream_id) ? ESDB_ECONFLICT : fill_batch(r, e, &why);
    if (rc == 0)
        rc = esdb_append(k->db, r->batch, ESDB_IDEMPOTENT | ESDB_NO_WAIT, &receipt, &why);
    if (rc == 0)
        r->last = receipt;
    r->restored += rc == 0 && !receipt.existed;
    r->left_out += rc == ESDB_ECONFLICT || (rc == 0 && receipt.existed);
    return rc == ESDB_ECONFLICT ? 0 : es_pass_on(r->err, rc, &why);
}

/* A frame with bookkeeping stays where it is. Its writer knows from the bookkeeping in the log that it is missing, and writes
 * it again; and its records may name positions and versions that other events have now. */
static int restore_frame(void *context, const struct kept *k, const struct kept_frame *f) {
    struct restoring *r = context;
    uint64_t before = r->restored;
    if (fmt_has_bookkeeping(f->flags, k->at, f->at, f->end)) {
        es_warn(ES_WARN_SKIPPED_EVENTS,
                "%s/" ES_QUARANTINE "/%s: left out an append of a resumable import, a link or the like; "
                "run that again",
                k->db->path, k->name);
        return each_event(k, f->at, f->end, count_whole, &r->left_out);
    }
    int rc = each_event(k, f->at, f->end, restore_event, r);
    if (r->restored > before && r->restored - before < f->count)
        es_warn(ES_WARN_SKIPPED_EVENTS,
                "%s/" ES_QUARANTINE "/%s: restored only %llu of the %u events of an atomic append", k->db->path,
                k->name, (unsigned long long)(r->restored - before), f->count);
    return rc;
}

/* Adds a line to the header, in its padding. */
static int note_restored(const struct kept *k) {
    char line[48];
    size_t len = (size_t)snprintf(line, sizeof line, RESTORED_KEY "%llu\n", (unsigned long long)es_clock_us());
    const unsigned char *padding = memmem(k->at, ES_QUARANTINE_HEADER - len, "\n\n", 2);
    int rc = padding ? es_pwrite(k->fd, line, len, (uint64_t)(padding - k->at)) : -EINVAL;
    return rc == 0 ? es_fdatasync(k->fd) : rc;
}

/* A file is restored once, because the ids of its events leave the log with them, by retention or erasure. */
static int restore_one(void *context, struct kept *k) {
    struct restoring *r = context;
    uint64_t before = r->restored + r->left_out;
    if (memmem(k->at, ES_QUARANTINE_HEADER, RESTORED_KEY, strlen(RESTORED_KEY)))
        return each_event_of(k, count_whole, &r->left_out);
    int rc = each_frame(k, restore_frame, r);
    if (rc != 0 || r->restored + r->left_out == before)
        return rc;
    rc = esdb_commit(k->db, &r->last, r->err);
    return rc == 0 ? note_restored(k) : rc;
}

int esdb_quarantine_restore(esdb *db, uint64_t *restored, uint64_t *left_out, struct esdb_error *err) {
    struct restoring r = {.err = err};
    int rc = esdb_batch_open(&r.batch);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = each_file(db, O_RDWR, restore_one, &r, err);
    esdb_batch_close(r.batch);
    es_event_room_release(&r.room);
    if (rc < 0)
        return rc;
    *restored = r.restored;
    *left_out = r.left_out;
    return 0;
}

/* ---- erasing ---- */

struct erasing {
    bool (*goes)(void *context, const struct fmt_event *e);
    void *context;
    struct esdb_text text;
    uint64_t in_file, count;
    size_t blank_from; /* while overwriting: everything up to here is done */
};

/* The log has all that a healed segment should have. So whatever might be erased, or a copy of it, can go: its system
 * events, and all that is unreadable. */
static bool must_go(const struct erasing *x, const struct kept *k, const struct fmt_event *e) {
    return x->goes(x->context, e) || (k->is_healed && fmt_is_system(e->stream_id));
}

static int count_going(void *context, const struct kept *k, size_t offset, const struct fmt_event *e, bool whole) {
    struct erasing *x = context;
    (void)k, (void)offset, (void)whole;
    x->in_file += x->goes(x->context, e);
    return 0;
}

/* Headers of frames are kept: they contain no data of events, and locate the others. */
static int blank(const struct kept *k, size_t from, size_t to) {
    struct fmt_frame f;
    int rc = 0;
    for (size_t at = from; rc == 0 && at + FMT_FRAME_HEADER_SIZE <= to; at += 8)
        if (fmt_get32(k->at + at) == FMT_FRAME_MAGIC && !fmt_frame_decode(k->at + at, k->size - at, &f)) {
            rc = es_write_zeros(k->fd, from, at);
            from = at + FMT_FRAME_HEADER_SIZE;
            at = from - 8;
        }
    return rc == 0 ? es_write_zeros(k->fd, from, to) : rc;
}

/* Keeps complete events unless they must be removed. */
static int blank_before(void *context, const struct kept *k, size_t offset, const struct fmt_event *e, bool whole) {
    struct erasing *x = context;
    if (!whole || must_go(x, k, e) || offset < x->blank_from)
        return 0;
    int rc = blank(k, x->blank_from, offset);
    x->blank_from = offset + e->event_len;
    return rc;
}

static int erase_in(void *context, struct kept *k) {
    struct erasing *x = context;
    x->in_file = 0;
    x->blank_from = ES_QUARANTINE_HEADER;
    each_event_of(k, count_going, x);
    bool named = x->text.len && memmem(k->at + x->blank_from, k->size - x->blank_from, x->text.at, x->text.len);
    if (x->in_file == 0 && !named && !k->is_healed)
        return 0;
    int rc = each_event_of(k, blank_before, x);
    if (rc == 0)
        rc = blank(k, x->blank_from, k->size);
    x->count += k->is_healed ? 0 : x->in_file; /* those are counted in the log */
    return rc == 0 ? es_fdatasync(k->fd) : rc;
}

int es_quarantine_erase(esdb *db, bool (*goes)(void *context, const struct fmt_event *e), void *context,
                        struct esdb_text text_of_it, uint64_t *count, struct esdb_error *err) {
    struct erasing x = {.goes = goes, .context = context, .text = text_of_it};
    int rc = each_file(db, O_RDWR, erase_in, &x, err);
    *count += x.count;
    return rc;
}
