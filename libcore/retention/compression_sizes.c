/* compression_sizes.c: how much space compressed segments take, and how much they would take with a codec. */
#include <fcntl.h>
#include <stdlib.h>

#include "libcore/files/compress.h"
#include "libcore/files/segment.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/calls.h"
#include "libcore/retention/compact_segment.h"

#define SAMPLES 64u /* blocks of a segment that an estimate compresses: 2 MiB */

/* Lists the sealed segments; the caller frees *names. */
static int list_sealed(esdb *db, uint64_t **names, size_t *count, struct esdb_error *err) {
    struct es_horizon visible;
    int rc = es_horizon(db, &visible, err);
    return rc == 0 ? es_segment_list_until(db, visible.segment - 1, names, count, err) : rc;
}

int esdb_codec_usage(esdb *db, enum esdb_codec_kind kind, struct esdb_compression *out, struct esdb_error *err) {
    struct esdb_compression sum = {0};
    uint64_t *names = NULL;
    size_t count = 0;
    int rc = list_sealed(db, &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count; i++) {
        struct es_segment *s;
        if (es_segment_open(db, names[i], &s, NULL) < 0 || !s->is_compressed ||
            es_codec_of(&s->compressed.header).kind != kind)
            continue;
        sum.segments++;
        sum.bytes_before += s->size;
        sum.bytes += s->file_size;
    }
    free(names);
    *out = sum;
    return 0;
}

/* Estimates the size of the compressed file from evenly spaced blocks of its content. */
static int sample(struct es_segment_file *f, struct es_block_encoder *e, uint64_t *out) {
    size_t blocks = (f->size + FMT_COMPRESSED_BLOCK - 1) / FMT_COMPRESSED_BLOCK;
    size_t samples = blocks < SAMPLES ? blocks : SAMPLES;
    struct es_buffer stored = {0};
    struct fmt_walk w;
    uint64_t taken = 0;
    int rc = 0;
    es_segment_file_walk(f, &w);
    for (size_t i = 0; rc == 0 && i < samples; i++) {
        size_t block = (2 * i + 1) * blocks / (2 * samples), from = block * FMT_COMPRESSED_BLOCK;
        size_t len = f->size - from < FMT_COMPRESSED_BLOCK ? f->size - from : FMT_COMPRESSED_BLOCK;
        fmt_walk_need(&w, from, len);
        rc = es_block_encode(e, w.base + from, len, &stored);
        taken += len;
    }
    if (rc == 0 && taken > 0)
        *out = f->header.header_len + (uint64_t)f->size * stored.len / taken + blocks * FMT_COMPRESSED_ENTRY_SIZE;
    es_buffer_release(&stored);
    return rc;
}

static int estimate(esdb *db, uint64_t name, struct es_block_encoder *e, struct esdb_compression *sum,
                    struct esdb_error *err) {
    struct es_segment_file f;
    struct stat st;
    char path[ES_NAME_SIZE];
    const char *wrong;
    int fd, rc = es_segment_open_file(db, name, O_RDONLY, &fd, &st, err);
    if (rc < 0)
        return rc;
    es_segment_path(name, ES_NAME_LOG, path);
    rc = es_segment_file_open(fd, (uint64_t)st.st_size, &f, &wrong);
    es_close(&fd);
    if (rc < 0)
        return es_fail_at(err, rc, path, 0, "%s/%s%s%s", db->path, path, wrong ? ": " : "", wrong ? wrong : "");
    uint64_t bytes = f.size;
    if (!f.memory || !es_codec_fits(&f.compressed.header, &e->codec))
        rc = sample(&f, e, &bytes);
    bool changes = es_is_worth_compressing(f.size, bytes);
    sum->segments += changes;
    sum->bytes_before += f.map_len;
    sum->bytes += changes ? bytes : f.map_len;
    es_segment_file_close(&f);
    return rc < 0 ? es_fail(err, rc, "%s/%s", db->path, path) : 0;
}

int esdb_compress_estimate(esdb *db, const struct esdb_codec *codec, struct esdb_compression *out,
                           struct esdb_error *err) {
    struct es_block_encoder encoder = {.codec = *codec};
    struct esdb_compression sum = {0};
    uint64_t *names = NULL;
    size_t count = 0;
    int rc = es_codec_check(codec, err);
    if (rc == 0)
        rc = list_sealed(db, &names, &count, err);
    for (size_t i = 0; rc == 0 && i < count; i++)
        rc = estimate(db, names[i], &encoder, &sum, err);
    es_block_encoder_release(&encoder);
    free(names);
    if (rc == 0)
        *out = sum;
    return rc;
}
