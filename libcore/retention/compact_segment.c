#include "libcore/retention/compact_segment.h"

#include <errno.h>
#include <fcntl.h>

#include "libcore/files/compress.h"
#include "libcore/files/compressed_segment.h"
#include "libcore/index/backup_ends.h"
#include "libcore/os/calls.h"
#include "libcore/retention/compact_frames.h"

#define WRITE_SIZE (1u << 20)

struct rewriting {
    struct es_compaction *c;
    uint64_t next; /* the segment after it */
    bool nothing_new;
    bool kept; /* the segment is left unchanged */
    struct es_frame_compactor thinner;
    int source; /* -1: the segment's own file */
    struct es_segment_file old;
    int fd; /* the new file */
    bool compresses;
    struct es_compressor compressor;
    struct es_buffer pending; /* output that was not written yet, if not compressing */
    uint64_t written;
    struct esdb_error *err;
};

static int flush(struct rewriting *x) {
    int rc = es_pwrite(x->fd, x->pending.at, x->pending.len, x->written);
    if (rc == 0) {
        es_write_ahead(x->fd, x->written, x->pending.len);
        x->written += x->pending.len;
        x->pending.len = 0;
    }
    return rc;
}

static int put(void *context, const unsigned char *bytes, size_t len) {
    struct rewriting *x = context;
    if (x->compresses)
        return es_compressor_put(&x->compressor, bytes, len);
    int rc = es_buffer_add(&x->pending, bytes, len);
    return rc == 0 && x->pending.len >= WRITE_SIZE ? flush(x) : rc;
}

static int end(struct rewriting *x) {
    if (!x->compresses)
        return flush(x);
    int rc = es_compressor_end(&x->compressor);
    x->written = x->compressor.written;
    return rc;
}

/* Verifies the new file: all frames must be valid and end in the same state as the old ones. NULL, or what is wrong. */
static const char *compare(struct rewriting *x, struct es_segment_file *made) {
    const struct fmt_walk *old = &x->thinner.w;
    struct fmt_walk w;
    struct fmt_frame f;
    size_t forgotten = 0;
    const char *wrong =
        x->compresses ? fmt_compressed_table_check(&made->compressed.header, made->map, made->map_len) : NULL;
    if (wrong)
        return wrong;
    es_segment_file_walk(made, &w);
    while (fmt_walk_peek(&w, &f) == FMT_OK && fmt_walk_check(&w, &f) == FMT_OK) {
        fmt_walk_pass(&w, &f);
        es_segment_file_passed(made, &forgotten, w.offset);
    }
    if (w.offset != w.size || w.index != old->index || w.position != old->position || w.term != old->term ||
        w.prev_checksum != old->prev_checksum || w.last_epoch_us != old->last_epoch_us || w.rolled != old->rolled)
        return w.fault ? w.fault : "its end does not match the original";
    return NULL;
}

/* Syncs the new file and reads it back from disk. */
static int check(struct rewriting *x) {
    struct es_segment_file made = {0};
    const char *wrong = NULL;
    int rc = es_fdatasync(x->fd);
    if (rc < 0)
        return rc;
    es_drop_cache(x->fd);
    rc = es_segment_file_open(x->fd, x->written, &made, &wrong);
    if (rc == 0) {
        wrong = compare(x, &made);
        es_segment_file_close(&made);
    }
    return wrong ? es_fail(x->err, -EIO, "a rewritten segment: %s", wrong) : rc;
}

/* Implements the fill function of es_create_durably. */
static int fill(void *context, int fd) {
    struct rewriting *x = context;
    x->fd = x->compressor.fd = fd;
    int rc = es_thin(&x->thinner, &x->old, x->next, x->err);
    if (rc == 0)
        rc = es_leaving_ids_flush(&x->thinner.ids);
    if (rc == 0)
        rc = end(x);
    if (rc == 0 && x->nothing_new && x->compresses && !es_is_worth_compressing(x->old.size, x->written)) {
        x->kept = true;
        return -ECANCELED;
    }
    if (rc == 0)
        rc = es_set_mode(fd, x->c->db->mode & 0444);
    assert(rc < 0 || !x->thinner.ids.batch); /* the ids are recorded before the rename */
    if (rc == 0)
        rc = check(x);
    return rc == 0 && x->c->before_rename ? x->c->before_rename(x->c) : rc;
}

static int open_old(struct rewriting *x, const char *file) {
    struct stat st;
    const char *wrong = NULL;
    int fd = x->source >= 0 ? es_dup(x->source) : es_openat(x->c->db->log, file, O_RDONLY, 0);
    int rc = fd < 0 ? fd : es_fstat(fd, &st);
    if (rc == 0)
        rc = es_segment_file_open(fd, (uint64_t)st.st_size, &x->old, &wrong);
    es_close(&fd);
    return wrong ? es_fail(x->err, ESDB_ECORRUPT, "offset 0: %s", wrong) : rc;
}

static int run(struct rewriting *x, const char *file) {
    struct es_compaction *c = x->c;
    int rc = open_old(x, file);
    if (rc < 0)
        return rc;
    bool was_compressed = x->old.memory != NULL;
    x->compresses = c->form == ES_AS_IT_WAS ? was_compressed : c->form == ES_COMPRESSED;
    bool same_codec = was_compressed && es_codec_fits(&x->old.compressed.header, c->codec);
    if (same_codec)
        x->compressor.encoder.codec = es_codec_of(&x->old.compressed.header);
    else if (c->codec)
        x->compressor.encoder.codec = *c->codec;
    x->thinner = (struct es_frame_compactor){.c = c, .put = put, .context = x, .ids.db = c->db};
    rc = es_create_durably(c->db, c->db->log, file, fill, x);
    if (rc == 0) {
        es_window_release(&c->window); /* it may contain bytes of the old file */
        c->out->segments++;
        c->out->compressed += x->compresses && !same_codec;
        c->out->decompressed += was_compressed && !x->compresses;
        c->out->events += x->thinner.events;
        c->out->bytes_before += x->old.map_len;
        c->out->bytes += x->written;
    }
    es_thin_release(&x->thinner);
    es_compressor_release(&x->compressor);
    es_buffer_release(&x->pending);
    es_segment_file_close(&x->old);
    return x->kept ? 0 : rc;
}

static int rewrite(struct es_compaction *c, int source, uint64_t name, uint64_t next, bool nothing_new,
                   struct esdb_error *err) {
    struct esdb_error why = {0};
    struct rewriting x = {.c = c, .nothing_new = nothing_new, .source = source, .fd = -1, .next = next, .err = &why};
    char file[ES_NAME_SIZE], path[ES_NAME_SIZE];
    es_segment_name(name, ES_NAME_LOG, file);
    es_segment_path(name, ES_NAME_LOG, path);
    assert(c->db->holds_compaction);
    assert(name < next && next <= c->visible.segment); /* only sealed segments */
    int rc = run(&x, file);
    if (rc < 0 && x.thinner.ids.failure.code != 0)
        return es_fail_segment(err, rc, c->db, name, 0, "recording the ids of its removed events: %s",
                               x.thinner.ids.failure.text);
    if (rc < 0 && why.code != 0)
        return es_fail_at(err, rc, path, why.offset, "%s/%s, %s", c->db->path, path, why.text);
    return rc < 0 ? es_fail_segment(err, rc, c->db, name, 0, "compacting it") : 0;
}

int es_rewrite_segment(struct es_compaction *c, uint64_t name, uint64_t next, bool nothing_new,
                       struct esdb_error *err) {
    es_backup_ends_check(c->db, name, next);
    return rewrite(c, -1, name, next, nothing_new, err);
}

int es_rewrite_segment_from(struct es_compaction *c, int fd, uint64_t name, uint64_t next, struct esdb_error *err) {
    return rewrite(c, fd, name, next, false, err);
}
