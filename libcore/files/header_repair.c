#include "libcore/files/header_repair.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "libcore/files/segment.h"
#include "libcore/os/calls.h"

/* A segment file with a damaged header. */
struct damaged {
    uint64_t name, previous, next; /* names of this segment and its neighbours; 0: there is none */
    const unsigned char *bytes;    /* the whole file */
    size_t size;
    mode_t mode;
    unsigned char header[FMT_SEGMENT_HEADER_SIZE]; /* the restored header */
};

/* Finds the one changed byte, if that is all the damage: only the original header matches its checksum. */
static bool correct_byte(struct damaged *d) {
    memcpy(d->header, d->bytes, sizeof d->header);
    for (size_t at = 0; at < sizeof d->header; at++) {
        while (++d->header[at] != d->bytes[at])
            if (!fmt_segment_header_damaged(d->header))
                return true;
    }
    return false;
}

/* Advances past the last intact frame, skipping damage. Returns that frame in *last (index 0: there is none), and
 * whether any frame replaces removed events. */
static bool walk_to_end(struct fmt_walk *w, struct fmt_frame *last) {
    bool holes = false;
    struct fmt_frame f;
    *last = (struct fmt_frame){0};
    for (size_t at; (at = fmt_walk_resync(w, w->offset, w->index, &f)) != 0; *last = f) {
        holes |= fmt_frame_is_hole(&f);
        w->offset = at;
        fmt_walk_pass(w, &f);
    }
    return holes;
}

/* Sets the fields that describe the end of the previous segment. Returns false if that end is unknown. */
static bool continue_previous(esdb *db, const struct damaged *d, struct fmt_segment *s) {
    struct es_segment *previous;
    struct fmt_walk w;
    struct fmt_frame last;
    if (d->previous == 0)
        return d->name == 1;
    if (es_segment_get(db, d->previous, &previous, NULL) < 0)
        return false;
    es_segment_walk(previous, &w);
    walk_to_end(&w, &last);
    s->first_position = w.position;
    s->prev_checksum = w.prev_checksum;
    s->last_epoch_us = w.last_epoch_us;
    s->last_term = w.term;
    return w.index == d->name;
}

/* Derives the header from the previous segment. The frames must prove that the file is an uncompressed segment of this
 * log: they end the file and the next segment continues them, or, in the newest segment, they carry this store's
 * incarnation. */
static bool derive(esdb *db, struct damaged *d) {
    struct fmt_segment s = {.header_len = FMT_SEGMENT_HEADER_SIZE, .version = FMT_VERSION, .first_index = d->name};
    struct es_segment *next;
    struct fmt_walk w;
    struct fmt_frame last;
    if (!continue_previous(db, d, &s))
        return false;
    fmt_walk_init(&w, &s, d->bytes, d->size);
    bool holes = walk_to_end(&w, &last);
    bool proven = d->next ? fmt_walk_rest_is_zero(&w) && es_segment_open(db, d->next, &next, NULL) == 0 &&
                                w.index == d->next && w.prev_checksum == next->header.prev_checksum
                          : last.index != 0 && last.incarnation == db->settings.incarnation;
    memcpy(s.store_id, db->settings.user.store_id, sizeof s.store_id);
    s.created_us = es_clock_us();
    s.rewritten_us = holes ? s.created_us : 0;
    if (holes && d->next && db->settings.features_required & ES_FEATURE_MERGED) /* it may have been merged */
        fmt_segment_set_merged(&s, d->next);
    fmt_segment_encode(&s, d->header);
    return proven;
}

static int fill(void *context, int fd) {
    const struct damaged *d = context;
    int rc = es_pwrite(fd, d->header, sizeof d->header, 0);
    if (rc == 0)
        rc = es_pwrite(fd, d->bytes + sizeof d->header, d->size - sizeof d->header, sizeof d->header);
    return rc == 0 ? es_set_mode(fd, d->mode) : rc;
}

/* Replaces the file instead of writing to it, because a backup may link to it. */
static int replace(esdb *db, struct damaged *d, struct esdb_error *err) {
    char file[ES_NAME_SIZE];
    es_segment_name(d->name, ES_NAME_LOG, file);
    if (es_try_lock(db->lock, ES_LOCK_COMPACTION) < 0)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: another process is rebuilding or compacting", db->path);
    int rc = es_create_durably(db, db->log, file, fill, d);
    es_unlock(db->lock, ES_LOCK_COMPACTION);
    if (rc < 0)
        return es_fail_at(err, rc, "log", 0, "%s/log/%s: restoring the segment header", db->path, file);
    es_notice("%s/log/%s: restored the segment header", db->path, file);
    return 0;
}

static int repair_header(esdb *db, struct damaged *d, struct esdb_error *err) {
    struct stat st;
    void *map = NULL;
    int fd = -1, rc = es_segment_open_file(db, d->name, O_RDONLY, &fd, &st, NULL);
    if (rc < 0) /* reported by verification */
        return 0;
    if (es_pread(fd, d->header, sizeof d->header, 0) == (ssize_t)sizeof d->header &&
        fmt_segment_header_damaged(d->header))
        rc = es_mmap(fd, (size_t)st.st_size, false, &map);
    es_close(&fd);
    if (!map)
        return rc < 0 ? es_fail(err, rc, "%s: mapping a segment", db->path) : 0;
    d->bytes = map;
    d->size = (size_t)st.st_size;
    d->mode = st.st_mode & 0777;
    if (correct_byte(d) || derive(db, d))
        rc = replace(db, d, err);
    es_munmap(map, d->size);
    es_segments_close(db);
    return rc;
}

int es_repair_headers(esdb *db, struct esdb_error *err) {
    assert(db->holds_append && db->holds_sync && db->borrowers == 0);
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; rc == 0 && i < count; i++) {
        struct damaged d = {
            .name = names[i], .previous = i ? names[i - 1] : 0, .next = i + 1 < count ? names[i + 1] : 0};
        rc = repair_header(db, &d, err);
    }
    free(names);
    return rc;
}
