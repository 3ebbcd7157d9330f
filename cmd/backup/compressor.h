/* compressor.h: compresses a stream of bytes into one frame, with a checksum, as zstd(1) and lz4(1) read it. */
#ifndef CMD_BACKUP_COMPRESSOR_H
#define CMD_BACKUP_COMPRESSOR_H

#include "cmd/common/cmd.h"

/* Receives the output. Returns 0 or -errno. */
typedef int cmd_compressed(void *context, const void *bytes, size_t len);

struct cmd_compressor {
    struct ZSTD_CCtx_s *zstd; /* one of the two is set */
    struct LZ4F_cctx_s *lz4;
    void *buffer;
    size_t room;
    cmd_compressed *put;
    void *context;
};

/* Each returns 0, -ENOMEM, or the error of `put`. Release the compressor in any case. */
int cmd_compressor_init(struct cmd_compressor *c, const struct esdb_codec *codec, cmd_compressed *put, void *context);
int cmd_compressor_add(struct cmd_compressor *c, const void *bytes, size_t len);
int cmd_compressor_end(struct cmd_compressor *c);
void cmd_compressor_release(struct cmd_compressor *c);

#endif
