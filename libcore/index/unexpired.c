#include "libcore/index/unexpired.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "format/checksum.h"
#include "format/text/digits.h"
#include "libcore/files/first_segment.h"
#include "libcore/index/link_stream.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/stream_names.h"
#include "libcore/os/archive_calls.h"
#include "libcore/os/calls.h"

#define FILE_NAME "unexpired"
#define NAMES_MAX (16u << 20) /* bytes */
#define EXPIRED_MIN 64        /* fewer cost less than the list does */
#define EVENTS_PER_STREAM 8   /* reading so many new events costs about as much as one expired stream */
#define STAMP_SEED 1          /* 0 up to version 1.3, whose lists may leave out a permanently deleted stream */

/* ---- the set ---- */

static uint32_t hash_of(struct esdb_text name) {
    return (uint32_t)fmt_checksum(name.at, name.len);
}

static bool contains(const struct es_unexpired *u, struct esdb_text name) {
    const uint32_t hash = hash_of(name);
    for (uint32_t at = hash, offset; es_hash_index_next(&u->by_name, hash, &at, &offset);)
        if (fmt_text_is(name, u->names.chars + offset))
            return true;
    return false;
}

static struct esdb_text subject_of(struct esdb_text name) {
    return fmt_is_meta(name) ? fmt_name_after(name, FMT_META_PREFIX) : name;
}

static int add(struct es_unexpired *u, struct esdb_text name) {
    const size_t offset = u->names.len;
    if (!es_is_data_stream(name) || contains(u, name))
        return 0;
    if (offset + name.len >= NAMES_MAX || es_hash_index_reserve(&u->by_name) < 0 ||
        es_buffer_add_text(&u->names, name) < 0 || es_buffer_add(&u->names, "", 1) < 0)
        return -ENOMEM;
    es_hash_index_add(&u->by_name, hash_of(name), (uint32_t)offset);
    return 0;
}

bool es_unexpired_next(const struct es_unexpired *u, size_t *at, struct esdb_text *out) {
    if (*at == u->names.len)
        return false;
    *out = fmt_text(u->names.chars + *at);
    *at += out->len + 1;
    return true;
}

bool es_has_expired(const struct es_unexpired *u, struct esdb_text name) {
    const struct esdb_text stream = subject_of(name);
    return u->is_known && !fmt_is_system(stream) && !contains(u, stream);
}

void es_unexpired_release(struct es_unexpired *u) {
    es_buffer_release(&u->names);
    es_buffer_release(&u->tombstones);
    es_hash_index_release(&u->by_name);
    *u = (struct es_unexpired){0};
}

/* ---- tombstones of expired streams ---- */

static int add_tombstone(struct es_unexpired *u, struct esdb_text stream, const struct es_stream_tombstones *t) {
    const struct fmt_tombstone state = {FMT_TOMBSTONE_TRUNCATED, t->deleted_before, t->truncated_before, t->erased,
                                        t->archived_from};
    struct es_buffer *b = &u->tombstones;
    es_buffer_printf(b, "%.*s\n%" PRId64, (int)stream.len, stream.at, t->meta_version);
    if (es_buffer_reserve(b, FMT_TOMBSTONE_ROOM + t->erased.len) == 0)
        b->len += fmt_tombstone_encode(&state, b->chars + b->len);
    es_buffer_add(b, "", 1);
    return es_buffer_check(b);
}

static struct esdb_text stream_of(const char *entry) {
    return (struct esdb_text){entry, strcspn(entry, "\n")};
}

/* Returns the next entry whose stream is still expired, or NULL. *at is 0 at first. */
static const char *next_tombstone(const struct es_unexpired *u, size_t *at) {
    while (*at < u->tombstones.len) {
        const char *entry = u->tombstones.chars + *at;
        *at += strlen(entry) + 1;
        if (!contains(u, stream_of(entry)))
            return entry;
    }
    return NULL;
}

static bool take_tombstones(const struct es_unexpired *u, struct es_tombstones *into) {
    const char *entry;
    for (size_t at = 0; (entry = next_tombstone(u, &at));) {
        char room[FMT_NAME_ROOM];
        const struct esdb_text stream = stream_of(entry);
        struct fmt_event e = {.stream_id = fmt_name_join(room, FMT_META_PREFIX, stream),
                              .event_type = fmt_text(fmt_tombstone_type(FMT_TOMBSTONE_TRUNCATED)),
                              .data = fmt_text(entry + stream.len + 1),
                              .flags = FMT_EVENT_HAS_DATA};
        if (!fmt_digits_take(&e.data, &e.version) || es_tombstones_take(into, &e) < 0)
            return false;
    }
    return true;
}

/* ---- reading ---- */

static uint64_t checksum_of(struct esdb_text file) {
    return fmt_checksum(file.at + sizeof(uint64_t), file.len - sizeof(uint64_t));
}

bool es_unexpired_decode(struct esdb_text file, struct es_unexpired_header *header, struct esdb_text *entries) {
    if (file.len < sizeof *header)
        return false;
    memcpy(header, file.at, sizeof *header);
    *entries = (struct esdb_text){file.at + sizeof *header, file.len - sizeof *header};
    if (header->active == 0 || !memchr(header->end.history, '\0', sizeof header->end.history) ||
        (entries->len > 0 && entries->at[entries->len - 1] != '\0'))
        return false;
    return header->checksum == checksum_of(file);
}

static int read_file(const esdb *db, struct es_buffer *out) {
    int fd = db->tables < 0 ? -ENOENT : es_openat(db->tables, FILE_NAME, O_RDONLY, 0);
    if (fd < 0)
        return fd;
    int rc = es_read_all(fd, sizeof(struct es_unexpired_header) + NAMES_MAX, out);
    es_close(&fd);
    return rc;
}

/* Another copy of a segment, as from a peer or a backup, may still have events of expired streams. */
static int stamp_segments(esdb *db, uint64_t active, uint64_t *out) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list_until(db, active - 1, &names, &count, NULL);
    if (rc < 0)
        return rc;
    *out = STAMP_SEED;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct stat st = {0};
        char file[ES_NAME_SIZE];
        es_segment_name(names[i], ES_NAME_LOG, file);
        rc = es_fstatat_with_times(db->log, file, &st);
        const uint64_t facts[] = {
            *out, names[i], st.st_ino, (uint64_t)st.st_size, (uint64_t)st.st_mtim.tv_sec, (uint64_t)st.st_mtim.tv_nsec};
        *out = fmt_checksum(facts, sizeof facts);
    }
    free(names);
    return rc;
}

/* So may a file that the handle opened before compaction replaced it. */
static bool has_replaced_segment(const esdb *db) {
    for (size_t i = 0; i < ES_SEGMENT_CHAINS; i++)
        for (const struct es_segment *s = db->segments[i]; s; s = s->next)
            if (es_segment_is_outdated(db, s))
                return true;
    return false;
}

static bool fits_log(const struct es_unexpired_header *h, esdb *db) {
    uint64_t stamp;
    return stamp_segments(db, h->active, &stamp) == 0 && stamp == h->stamp && !has_replaced_segment(db) &&
           esdb_bookmark_check(db, &h->end, NULL) == 0;
}

/* Returns whether the event is the permanent deletion of a stream that may not be listed. A node that was away gets only the
 * hash of the name, so it has to look at all streams to find what it must remove. */
static bool closes_unlisted(const struct es_unexpired *u, const struct fmt_event *e) {
    uint64_t hash;
    if (!fmt_name_has_prefix(e->stream_id, FMT_CLOSED_PREFIX) || !es_subject_hash(subject_of(e->stream_id), &hash))
        return false;
    for (uint32_t at = (uint32_t)hash, offset; es_hash_index_next(&u->by_name, (uint32_t)hash, &at, &offset);)
        if (fmt_checksum(u->names.chars + offset, strlen(u->names.chars + offset)) == hash)
            return false;
    return true;
}

static int add_new_in(struct es_unexpired *u, struct es_view *v) {
    const uint64_t first = v->seg->header.first_position, from = u->header.end.position;
    int rc = 0;
    for (uint64_t ordinal = from > first ? from - first : 0; rc == 0 && ordinal < v->events; ordinal++) {
        struct fmt_event e;
        rc = es_view_event(v, (uint32_t)ordinal, &e, NULL);
        if (rc == 0)
            rc = closes_unlisted(u, &e) ? ESDB_END : add(u, subject_of(e.stream_id));
        else if (rc == ESDB_ENOTFOUND) /* removed */
            rc = 0;
    }
    return rc;
}

/* Adds the streams that have changed since the list was made. False: that fails, or is not worth it. */
static bool add_new(struct es_unexpired *u, esdb *db) {
    const uint64_t from = u->header.end.position;
    struct es_horizon vis;
    uint64_t *names;
    size_t count;
    if (es_horizon(db, &vis, NULL) < 0 || es_horizon_is_whole(db, &vis, NULL) < 0 || vis.end_position < from)
        return false;
    if (vis.end_position == from)
        return true;
    if ((vis.end_position - from) / EVENTS_PER_STREAM > u->header.expired ||
        es_segment_list_until(db, vis.segment, &names, &count, NULL) < 0)
        return false;
    int rc = 0;
    for (size_t i = es_first_segment(db, names, count, from); rc == 0 && i < count; i++) {
        struct es_view v;
        rc = es_view_listed(db, &vis, &names[i], &v, NULL);
        if (rc == 0)
            rc = add_new_in(u, &v);
    }
    free(names);
    u->header.end.position = vis.end_position;
    return rc == 0 && es_index_is_whole(db, NULL) == 0;
}

static int add_entry(struct es_unexpired *u, const char *entry) {
    return strchr(entry, '\n') ? es_buffer_add(&u->tombstones, entry, strlen(entry) + 1) : add(u, fmt_text(entry));
}

void es_unexpired_init(struct es_unexpired *u, esdb *db) {
    struct es_buffer file = {0};
    struct esdb_text entries = {0};
    *u = (struct es_unexpired){0};
    u->is_known = read_file(db, &file) == 0 && es_unexpired_decode(es_buffer_text(&file), &u->header, &entries) &&
                  fits_log(&u->header, db);
    for (size_t at = 0; u->is_known && at < entries.len; at += strlen(entries.at + at) + 1)
        u->is_known = add_entry(u, entries.at + at) == 0;
    u->listed_end = u->header.end.position;
    es_buffer_release(&file);
    if (!u->is_known || !add_new(u, db))
        es_unexpired_release(u);
}

static bool try_list(struct es_unexpired *u, esdb *db, uint64_t end_position, struct es_tombstones **out) {
    struct es_tombstones *found;
    if (u->tombstones.len > 0 && end_position < u->listed_end) /* older tombstones may be wanted */
        return false;
    if (!add_new(u, db) || !es_tombstones_try_listed(db, es_buffer_text(&u->names), end_position, &found))
        return false;
    if (!take_tombstones(u, found)) {
        es_tombstones_close(found);
        return false;
    }
    *out = found;
    return true;
}

int es_unexpired_tombstones(struct es_unexpired *u, esdb *db, uint64_t end_position, struct es_tombstones **out,
                            struct esdb_error *err) {
    if (u->is_known && try_list(u, db, end_position, out))
        return 0;
    es_unexpired_release(u);
    return es_tombstones_open(db, end_position, out, err);
}

int es_tombstones_open_unexpired(esdb *db, uint64_t end_position, struct es_tombstones **out, struct esdb_error *err) {
    struct es_unexpired u;
    es_unexpired_init(&u, db);
    int rc = es_unexpired_tombstones(&u, db, end_position, out, err);
    es_unexpired_release(&u);
    return rc;
}

/* ---- writing ---- */

struct listing {
    esdb *db;
    struct es_view active;
    uint64_t records_max;
    struct es_unexpired list;
};

/* Counts the events of a stream that are in the log. *segment: the last sealed one that has any; 0: none. */
static int count_events(struct listing *l, struct esdb_text name, uint64_t *count, uint64_t *segment) {
    struct es_place *places = NULL;
    struct es_view_stream s;
    size_t place_count = 0;
    *count = *segment = 0;
    int rc = es_sealed_places(l->db, l->active.seg->name, name, &places, &place_count, NULL);
    for (size_t i = 0; rc == 0 && i < place_count; i++) {
        *count += places[i].count;
        *segment = places[i].segment;
    }
    free(places);
    if (rc == 0 || rc == ESDB_ENOTFOUND)
        rc = es_view_stream(&l->active, name, &s, NULL);
    if (rc == 0)
        *count += s.count;
    return rc == ESDB_ENOTFOUND ? 0 : rc;
}

/* Decides on a stream whose only event is in that segment, and finds its tombstone. False if in doubt. */
static bool is_expired(struct listing *l, struct esdb_text name, uint64_t segment, struct es_stream_tombstones *t) {
    struct es_view v;
    struct es_view_stream s;
    struct fmt_event e;
    uint32_t ordinal;
    if (es_view_open(l->db, segment, UINT64_MAX, &v, NULL) < 0 || es_view_stream(&v, name, &s, NULL) < 0 ||
        es_view_ordinal(&v, &s, 0, &ordinal, NULL) < 0 || es_view_event(&v, ordinal, &e, NULL) < 0)
        return false;
    if (es_tombstones_in_view(&l->active, name, UINT64_MAX, t, NULL) < 0 || t->closed)
        return false;
    return s.count == 1 && e.flags & FMT_EVENT_ERASED && e.version < t->truncated_before;
}

static int examine(struct listing *l, struct esdb_text name) {
    char room[FMT_NAME_ROOM];
    const struct esdb_text meta = fmt_name_join(room, FMT_META_PREFIX, name);
    struct es_stream_tombstones t;
    uint64_t records, events, segment;
    if (fmt_is_system(name) || !meta.at)
        return add(&l->list, name);
    int rc = count_events(l, meta, &records, &segment);
    if (rc == 0)
        rc = count_events(l, name, &events, &segment);
    if (rc != 0 || records + events == 0) /* it was permanently deleted, and its name must not stay here */
        return rc;
    if (events != 1 || segment == 0 || records > l->records_max || !is_expired(l, name, segment, &t))
        return add(&l->list, name);
    l->list.header.expired++;
    return t.erased.len > 0 ? add_tombstone(&l->list, name, &t) : 0;
}

static int examine_listed(struct listing *l, const struct es_unexpired *u) {
    struct esdb_text name;
    const char *entry;
    int rc = 0;
    l->list.header.expired = u->header.expired;
    for (size_t at = 0; rc == 0 && (entry = next_tombstone(u, &at));)
        rc = add_entry(&l->list, entry);
    for (size_t at = 0; rc == 0 && es_unexpired_next(u, &at, &name);)
        rc = examine(l, name);
    return rc;
}

/* A stream may have tombstones but no events, as after a salvage. */
static int examine_all(struct listing *l) {
    struct esdb_text *names;
    size_t count;
    int rc = es_stream_names(l->db, (struct esdb_text){"", 0}, &names, &count, NULL);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        const struct esdb_text stream = subject_of(names[i]);
        if (!fmt_is_meta(names[i]) || !bsearch(&stream, names, count, sizeof *names, fmt_text_order))
            rc = examine(l, stream);
    }
    free(names);
    return rc;
}

struct estimate {
    uint64_t expired, others;
};

static int add_to_estimate(void *context, const struct es_directory_stream *s) {
    struct estimate *e = context;
    if (fmt_is_system(s->stream_id))
        return 0;
    if (s->count == 1 && s->places[0].rewritten_us != 0)
        e->expired++;
    else
        e->others++;
    return 0;
}

static bool is_worth_it(uint64_t expired, uint64_t others) {
    return expired >= EXPIRED_MIN && expired >= others;
}

/* Returns false if there is to be no list. */
static bool make_list(struct listing *l, const struct es_unexpired *u) {
    struct es_unexpired_header *h = &l->list.header;
    struct estimate guess = {0};
    struct es_horizon vis;
    if (es_horizon(l->db, &vis, NULL) < 0)
        return false;
    if (!u->is_known &&
        (es_each_sealed_stream(l->db, vis.segment, (struct esdb_text){"", 0}, add_to_estimate, &guess, NULL) < 0 ||
         !is_worth_it(guess.expired, guess.others)))
        return false;
    h->active = vis.segment;
    int rc = stamp_segments(l->db, h->active, &h->stamp);
    if (rc == 0)
        rc = esdb_bookmark_make(l->db, u->is_known ? u->header.end.position : vis.end_position, &h->end, NULL);
    if (rc == 0)
        rc = es_view_open(l->db, vis.segment, vis.end_position, &l->active, NULL);
    if (rc == 0)
        rc = u->is_known ? examine_listed(l, u) : examine_all(l);
    return rc == 0 && es_index_is_whole(l->db, NULL) == 0 && is_worth_it(h->expired, l->list.by_name.count);
}

static int write_if_changed(const struct es_unexpired *u, const esdb *db) {
    struct es_buffer file = {0}, old = {0};
    es_buffer_add(&file, &u->header, sizeof u->header);
    es_buffer_add_text(&file, es_buffer_text(&u->names));
    es_buffer_add_text(&file, es_buffer_text(&u->tombstones));
    int rc = es_buffer_check(&file);
    if (rc == 0) {
        const uint64_t checksum = checksum_of(es_buffer_text(&file));
        memcpy(file.at, &checksum, sizeof checksum);
        if (read_file(db, &old) < 0 || !fmt_text_equal(es_buffer_text(&old), es_buffer_text(&file)))
            rc = es_create_file(db, db->tables, FILE_NAME, file.at, file.len);
    }
    es_buffer_release(&file);
    es_buffer_release(&old);
    return rc;
}

void es_unexpired_save(struct es_unexpired *u, esdb *db, uint64_t records_max) {
    struct listing l = {.db = db, .records_max = records_max};
    assert(db->holds_compaction);
    if (db->tables < 0)
        return;
    es_directory_close(db->directory); /* its tables may be older than the compaction */
    db->directory = NULL;
    if (u->is_known &&
        !add_new(u, db)) /* the hashes that compaction has recorded, while their names are still listed */
        es_unexpired_release(u);
    if (!make_list(&l, u) || write_if_changed(&l.list, db) < 0) {
        (void)es_unlinkat(db->tables, FILE_NAME);
        (void)es_unlinkat(db->tables, "." FILE_NAME ".tmp");
    }
    es_unexpired_release(&l.list);
}
