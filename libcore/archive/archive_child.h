/* archive_child.h: packs and unpacks tar files compressed with zstd or lz4 in a sandboxed helper process (cmd/helpers/esdb-tar.c).
 * This keeps libarchive, which a malicious file might exploit, out of the caller's process.
 *
 * Starting a helper takes longer than a small archive does, so one that has succeeded keeps running for the next archive. */
#ifndef ES_ARCHIVE_CHILD_H
#define ES_ARCHIVE_CHILD_H

#include "libcore/archive/archive_wire.h"
#include "libcore/base/error.h"
#include "libcore/os/child.h"

/* Both callbacks return 0, or a negative code, which ends the run and is returned. */
struct es_tar_ends {
    /* Provides the next message for the helper; *bytes must stay valid until the next call. The last message is
     * ES_TAR_END. */
    int (*next)(void *context, struct es_tar_message *m, const void **bytes, struct esdb_error *err);
    /* Receives the output: ES_TAR_DATA; when unpacking, preceded by ES_TAR_MEMBER (bytes: es_tar_member). */
    int (*take)(void *context, uint32_t kind, const void *bytes, size_t len, struct esdb_error *err);
    void *context;
};

/* A helper between two archives. All zero: none is running. */
struct es_tar_helper {
    struct es_process process;
};
void es_tar_helper_release(struct es_tar_helper *h);

/* Lets the helper do a task, and starts one if necessary. `codec`: for packing. `name`: of the archive, for messages. The callbacks
 * may use `h` for another task. ESDB_ECORRUPT: the input is not an archive, or contains something that no archive contains.
 * ESDB_EUSAGE: the helper is not installed, or this kernel cannot sandbox it. ESDB_EUNAVAILABLE: the helper failed.
 * ESDB_EDENIED: it violated the protocol. Others: those of the callbacks. */
int es_tar_run(struct es_tar_helper *h, enum es_tar_task task, const struct esdb_codec *codec, const char *name,
               const struct es_tar_ends *ends, struct esdb_error *err);

#endif
