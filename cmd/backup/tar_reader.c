/* tar_reader.c: see tar_reader.h. libcore/base/tar.c has the layout of a header. */
#include "cmd/backup/tar_reader.h"

#include <assert.h>
#include <errno.h>
#include <lz4frame.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#include "libcore/os/calls.h"

int cmd_tar_reader_init(struct cmd_tar_reader *r, int fd) {
    unsigned char magic[4] = {0};
    *r = (struct cmd_tar_reader){.fd = fd};
    const ssize_t len = es_pread(fd, magic, sizeof magic, 0);
    if (len < 0)
        return (int)len;
    if (memcmp(magic, "\x04\x22\x4d\x18", sizeof magic) == 0)
        return LZ4F_isError(LZ4F_createDecompressionContext(&r->lz4, LZ4F_VERSION)) ? -ENOMEM : 0;
    if (memcmp(magic, "\x28\xb5\x2f\xfd", sizeof magic) != 0)
        return 0;
    r->zstd = ZSTD_createDCtx();
    return r->zstd ? 0 : -ENOMEM;
}

void cmd_tar_reader_release(struct cmd_tar_reader *r) {
    ZSTD_freeDCtx(r->zstd);
    LZ4F_freeDecompressionContext(r->lz4);
}

void cmd_tar_rewind(struct cmd_tar_reader *r) {
    if (r->zstd)
        ZSTD_DCtx_reset(r->zstd, ZSTD_reset_session_only);
    if (r->lz4)
        LZ4F_resetDecompressionContext(r->lz4);
    r->offset = r->skip = r->used = r->count = 0;
}

/* Decompresses some of the input. Returns false after an error, or if it got no further. */
static bool decompress(struct cmd_tar_reader *r, ZSTD_outBuffer *out) {
    ZSTD_inBuffer in = {r->input + r->used, r->count - r->used, 0};
    const size_t before = out->pos;
    bool failed;
    if (r->zstd) {
        failed = ZSTD_isError(ZSTD_decompressStream(r->zstd, out, &in));
    } else {
        size_t len = out->size - before;
        in.pos = in.size;
        failed = LZ4F_isError(LZ4F_decompress(r->lz4, (char *)out->dst + before, &len, in.src, &in.pos, NULL));
        out->pos += len;
    }
    r->used += in.pos;
    return !failed && (in.pos > 0 || out->pos > before);
}

static bool read_bytes(struct cmd_tar_reader *r, void *bytes, size_t len) {
    ZSTD_outBuffer out = {bytes, len, 0};
    if (!r->zstd && !r->lz4) {
        r->offset += len;
        return es_pread(r->fd, bytes, len, r->offset - len) == (ssize_t)len;
    }
    while (out.pos < len) {
        if (r->used == r->count) {
            const ssize_t n = es_pread(r->fd, r->input, sizeof r->input, r->offset);
            r->used = 0;
            r->count = n < 0 ? 0 : (size_t)n;
            r->offset += r->count;
        }
        if (!decompress(r, &out))
            return false;
    }
    return true;
}

bool cmd_tar_read(struct cmd_tar_reader *r, void *out, size_t len) {
    assert(len <= r->skip);
    r->skip -= len;
    return read_bytes(r, out, len);
}

static bool skip_to_header(struct cmd_tar_reader *r) {
    unsigned char unused[64 << 10];
    if (!r->zstd && !r->lz4) {
        r->offset += r->skip;
        r->skip = 0;
    }
    while (r->skip > 0)
        if (!cmd_tar_read(r, unused, r->skip < sizeof unused ? (size_t)r->skip : sizeof unused))
            return false;
    return true;
}

static bool read_header(struct cmd_tar_reader *r, char header[ES_TAR_BLOCK], uint64_t *size) {
    if (!skip_to_header(r) || !read_bytes(r, header, ES_TAR_BLOCK) || memcmp(header + 257, "ustar", 5) != 0)
        return false;
    header[ES_TAR_NAME_MAX + 1] = header[135] = '\0'; /* the ends of the path and the size */
    *size = strtoull(header + 124, NULL, 8);
    if (*size >= ES_TAR_SIZE_MAX)
        return false;
    r->skip = (*size + ES_TAR_BLOCK - 1) / ES_TAR_BLOCK * ES_TAR_BLOCK;
    return true;
}

/* Reads a pax header, and returns the path that it gives to the next file, or NULL. */
static const char *read_long_path(struct cmd_tar_reader *r, uint64_t size) {
    if (size >= sizeof r->path || !cmd_tar_read(r, r->path, (size_t)size))
        return NULL;
    r->path[size] = '\0';
    r->path[strcspn(r->path, "\n")] = '\0';
    const char *record = strstr(r->path, " path=");
    return record ? record + strlen(" path=") : NULL;
}

const char *cmd_tar_next(struct cmd_tar_reader *r, uint64_t *size) {
    char header[ES_TAR_BLOCK];
    const char *path = NULL;
    while (read_header(r, header, size)) {
        if (header[156] == 'x') {
            path = read_long_path(r, *size);
            continue;
        }
        if (!path)
            path = memcpy(r->path, header, strlen(header) + 1);
        const char *slash = strchr(path, '/');
        if (slash)
            return slash + 1;
        path = NULL;
    }
    return NULL;
}

bool cmd_tar_find(struct cmd_tar_reader *r, const char *path, uint64_t *size) {
    for (const char *next; (next = cmd_tar_next(r, size));)
        if (strcmp(next, path) == 0)
            return true;
    return false;
}
