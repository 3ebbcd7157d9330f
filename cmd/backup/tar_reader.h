/* tar_reader.h: finds files in an archive that esdb-backup --tar has written, compressed or not. */
#ifndef CMD_BACKUP_TAR_READER_H
#define CMD_BACKUP_TAR_READER_H

#include "cmd/common/cmd.h"
#include "libcore/base/tar.h"

struct cmd_tar_reader {
    int fd;                   /* borrowed */
    struct ZSTD_DCtx_s *zstd; /* at most one of the two is set */
    struct LZ4F_dctx_s *lz4;
    uint64_t offset;                 /* of the next read from the file */
    uint64_t skip;                   /* bytes up to the next header */
    size_t used, count;              /* of `input` */
    char path[ES_TAR_PATH_MAX + 32]; /* of the current file, or the pax record with it */
    unsigned char input[64 << 10];
};

/* Returns 0 or -errno. Release the reader in any case. */
int cmd_tar_reader_init(struct cmd_tar_reader *r, int fd);
void cmd_tar_reader_release(struct cmd_tar_reader *r);

/* Goes on to the next file, and returns its path relative to the archive's directory, valid until the next call. NULL: the
 * archive ends, or the rest is unreadable. */
const char *cmd_tar_next(struct cmd_tar_reader *r, uint64_t *size);

/* Goes on to a file, whose path is relative to the archive's directory. Returns false if the rest of the archive lacks it, is
 * unreadable, or is no tar archive. The files in between are read only if the archive is compressed. */
bool cmd_tar_find(struct cmd_tar_reader *r, const char *path, uint64_t *size);
void cmd_tar_rewind(struct cmd_tar_reader *r);

/* Reads the next bytes of that file. Returns false unless it got all of them. */
bool cmd_tar_read(struct cmd_tar_reader *r, void *out, size_t len);

#endif
