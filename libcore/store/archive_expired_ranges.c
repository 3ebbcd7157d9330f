/* archive_expired_ranges.c: see archive_expired_ranges.h.
 *
 * Two ranges are joined in the lower of their pages. Pages are written upwards and read downwards, so neither an interruption nor
 * a concurrent reader loses a range that moves. */
#include "libcore/store/archive_expired_ranges.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/each.h"
#include "libcore/base/json_writer.h"
#include "libcore/base/number.h"
#include "libcore/files/handle.h"
#include "libcore/query/one_event.h"
#include "libcore/store/erasure_stream.h"

#define TYPE "$archives-expired"
#define PAGE_RANGES_MAX 100 /* so that a page fits into the smallest segment */
#define NO_PAGE SIZE_MAX
#define TRIES 20          /* while other processes are writing pages */
#define CATCH_UP_MS 60000 /* for a node of a cluster to get the page that another node has written */

struct range {
    uint64_t stream, from, to;
    uint64_t copies; /* 1: every node deletes these archives from its store's own folder */
    uint64_t last_position, last_epoch_us;
    uint64_t since;                   /* the end of the log when the first of these versions expired */
    uint64_t added_from, added_since; /* the first version of the latest addition, and the end of the log then */
    size_t page;
};

struct page {
    int64_t version; /* of its stream */
    size_t range_count;
    bool has_changed;
};

struct list {
    struct es_buffer ranges, pages;
};

#define MEMBER(name) {#name, offsetof(struct range, name)}

static const struct {
    const char *key;
    size_t at;
} members[] = {MEMBER(stream),        MEMBER(from),  MEMBER(to),         MEMBER(copies),     MEMBER(last_position),
               MEMBER(last_epoch_us), MEMBER(since), MEMBER(added_from), MEMBER(added_since)};

static void put_range(struct es_buffer *out, const struct range *r) {
    es_put_object(out, NULL);
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        uint64_t n;
        memcpy(&n, (const char *)r + members[i].at, sizeof n);
        es_put_number(out, members[i].key, n);
    }
    es_put_end(out);
}

static bool read_range(struct esdb_text object, struct range *out) {
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        uint64_t n;
        if (!es_json_number(object, members[i].key, &n))
            return false;
        memcpy((char *)out + members[i].at, &n, sizeof n);
    }
    return out->from <= out->added_from && out->added_from <= out->to && out->to < INT64_MAX;
}

static struct esdb_text name_page(size_t page, char room[FMT_NAME_ROOM]) {
    snprintf(room, FMT_NAME_ROOM, FMT_ERASURE_PREFIX "expired:%zu", page);
    return fmt_text(room);
}

static size_t count_pages(const struct list *l) {
    return l->pages.len / sizeof(struct page);
}

static struct page *page_at(const struct list *l, size_t page) {
    assert(page < count_pages(l));
    return (struct page *)(void *)l->pages.at + page;
}

static int add_page(struct list *l, struct esdb_error *err) {
    const struct page empty = {.version = ESDB_NO_STREAM};
    return es_buffer_add(&l->pages, &empty, sizeof empty) < 0 ? es_fail(err, -ENOMEM, "archives") : 0;
}

static void release_list(struct list *l) {
    es_buffer_release(&l->ranges);
    es_buffer_release(&l->pages);
}

/* ---- reading ---- */

static int read_page(esdb *db, struct list *l, size_t page, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct esdb_event e;
    esdb_cursor *c;
    const int rc = es_one_event(db, name_page(page, room), -1, &c, &e, err);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    page_at(l, page)->version = (int64_t)e.version;
    const struct esdb_text array = e.binary ? fmt_text(NULL) : fmt_json_get(e.data, "ranges");
    if (fmt_text_is(e.event_type, TYPE) && array.len >= 2 && array.at[0] == '[') {
        struct range r = {.page = page};
        struct fmt_json_walk walk;
        struct esdb_text object;
        fmt_json_walk_init(&walk, array);
        while (fmt_json_element(&walk, &object))
            if (read_range(object, &r))
                es_buffer_add(&l->ranges, &r, sizeof r);
    }
    esdb_cursor_close(c);
    return l->ranges.failed ? es_fail(err, -ENOMEM, "archives") : 0;
}

static int read_list(esdb *db, struct list *l, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    int64_t version = 0;
    int rc = 0;
    while (rc == 0 && version >= 0) {
        rc = es_stream_version_before(db, name_page(count_pages(l), room), UINT64_MAX, &version, err);
        if (rc == 0 && version >= 0)
            rc = add_page(l, err);
    }
    for (size_t page = count_pages(l); rc == 0 && page > 0; page--)
        rc = read_page(db, l, page - 1, err);
    return rc;
}

static void add_deletion(struct es_buffer *out, const struct range *r, uint64_t from, uint64_t to, uint64_t position) {
    const struct es_archive_deletion d = {.stream = r->stream,
                                          .from = from,
                                          .to = to,
                                          .has_copies = r->copies == 1,
                                          .copies_to = to,
                                          .position = position,
                                          .has_expired = true,
                                          .last_position = r->last_position,
                                          .last_epoch_us = r->last_epoch_us};
    es_buffer_add(out, &d, sizeof d);
}

/* The latest addition is a deletion of its own. Its files may still be there after an interruption, and must not seem to have been
 * away during earlier erasures. */
int es_expired_ranges_load(esdb *db, struct es_buffer *deletions, struct esdb_error *err) {
    struct list l = {0};
    const int rc = read_list(db, &l, err);
    for (ES_EACH(range, r, l.ranges)) {
        if (r->from < r->added_from)
            add_deletion(deletions, r, r->from, r->added_from - 1, r->since);
        add_deletion(deletions, r, r->added_from, r->to, r->added_since);
    }
    release_list(&l);
    return rc == 0 && deletions->failed ? es_fail(err, -ENOMEM, "archives") : rc;
}

/* ---- writing ---- */

static int by_stream_and_version(const void *a, const void *b) {
    const struct range *x = a, *y = b;
    if (x->stream != y->stream)
        return x->stream > y->stream ? 1 : -1;
    if (x->copies != y->copies)
        return x->copies > y->copies ? 1 : -1;
    return (x->from > y->from) - (x->from < y->from);
}

static void extend_range(struct list *l, struct range *r, const struct range *next) {
    if (r->page != NO_PAGE)
        page_at(l, r->page)->has_changed = true;
    if (next->page != NO_PAGE)
        page_at(l, next->page)->has_changed = true;
    r->page = MIN(r->page, next->page);
    r->to = MAX(r->to, next->to);
    r->last_position = MAX(r->last_position, next->last_position);
    r->last_epoch_us = MAX(r->last_epoch_us, next->last_epoch_us);
    r->since = MIN(r->since, next->since);
    if (next->added_since > r->added_since) {
        r->added_from = next->added_from;
        r->added_since = next->added_since;
    }
}

static void join_ranges(struct list *l) {
    struct range *r = (struct range *)(void *)l->ranges.at;
    const size_t count = l->ranges.len / sizeof *r;
    size_t last = 0;
    assert(count > 0);
    qsort(r, count, sizeof *r, by_stream_and_version);
    for (size_t i = 1; i < count; i++) {
        if (r[i].stream == r[last].stream && r[i].copies == r[last].copies && r[i].from <= r[last].to + 1)
            extend_range(l, &r[last], &r[i]);
        else
            r[++last] = r[i];
    }
    l->ranges.len = (last + 1) * sizeof *r;
}

/* Puts each new range on the first page that has room. */
static int assign_pages(struct list *l, struct esdb_error *err) {
    size_t page = 0;
    for (ES_EACH(range, r, l->ranges))
        if (r->page != NO_PAGE)
            page_at(l, r->page)->range_count++;
    for (ES_EACH(range, r, l->ranges)) {
        if (r->page != NO_PAGE)
            continue;
        while (page < count_pages(l) && page_at(l, page)->range_count >= PAGE_RANGES_MAX)
            page++;
        const int rc = page == count_pages(l) ? add_page(l, err) : 0;
        if (rc < 0)
            return rc;
        r->page = page;
        page_at(l, page)->range_count++;
        page_at(l, page)->has_changed = true;
    }
    return 0;
}

static int write_page(esdb *db, const struct list *l, size_t page, struct esdb_error *err) {
    char room[FMT_NAME_ROOM];
    struct es_buffer data = {0};
    es_put_object(&data, NULL);
    es_put_array(&data, "ranges");
    for (ES_EACH(range, r, l->ranges))
        if (r->page == page)
            put_range(&data, r);
    es_put_array_end(&data);
    es_put_end(&data);
    const int rc = es_erasure_stream_append(db, name_page(page, room), page_at(l, page)->version, TYPE, &data, err);
    es_buffer_release(&data);
    return rc;
}

/* ESDB_ECONFLICT: another process has written a page since the list was read. */
static int add_to_list(esdb *db, struct list *l, const struct es_buffer *deletions, struct esdb_error *err) {
    uint64_t end;
    int rc = esdb_end_position(db, &end, err);
    if (rc < 0)
        return rc;
    for (ES_EACH(es_archive_deletion, d, *deletions)) {
        const struct range r = {.stream = d->stream,
                                .from = d->from,
                                .to = d->to,
                                .copies = d->has_copies,
                                .last_position = d->last_position,
                                .last_epoch_us = d->last_epoch_us,
                                .since = end,
                                .added_from = d->from,
                                .added_since = end,
                                .page = NO_PAGE};
        if (es_buffer_add(&l->ranges, &r, sizeof r) < 0)
            return es_fail(err, -ENOMEM, "archives");
    }
    join_ranges(l);
    rc = assign_pages(l, err);
    for (size_t page = 0; rc == 0 && page < count_pages(l); page++)
        if (page_at(l, page)->has_changed)
            rc = write_page(db, l, page, err);
    return rc;
}

int es_expired_ranges_add(esdb *db, const struct es_buffer *deletions, struct esdb_error *err) {
    if (deletions->len == 0)
        return 0;
    for (int tries = 0; tries < TRIES; tries++) {
        struct esdb_error why = {0};
        struct list l = {0};
        int rc = read_list(db, &l, &why);
        if (rc == 0)
            rc = add_to_list(db, &l, deletions, &why);
        release_list(&l);
        if (rc != ESDB_ECONFLICT)
            return es_pass_on(err, rc, &why);
        rc = esdb_confirm(db, CATCH_UP_MS, err);
        if (rc < 0)
            return rc;
    }
    return es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is deleting archives; try again", db->path);
}
