/* archive_wire.h: protocol between libcore/archive/archive_child.c and its helper (cmd/helpers/esdb-tar.c) over a socket
 * pair. Both belong to the same build on the same machine, so integers have native byte order; the version detects a
 * helper of another release. The helper reads untrusted files and might be compromised by one, so the parent checks
 * every length.
 *
 *   parent                                       helper
 *   es_tar_start                            ->
 *                                           <-   READY, or FAILED
 *   packing:   MEMBER, DATA ..., END        ->
 *                                           <-   DATA ... of the archive, END, or FAILED
 *   unpacking: DATA ... of the archive, END ->
 *                                           <-   MEMBER, DATA ..., END, or FAILED
 *
 * After both ENDs, the helper waits for the next es_tar_start. After FAILED, it exits.
 * Each message is an es_tar_message followed by `len` bytes; those of a MEMBER are an es_tar_member. */
#ifndef ES_ARCHIVE_WIRE_H
#define ES_ARCHIVE_WIRE_H

#include <stdint.h>

#define ES_TAR_MAGIC 0x74617365u /* "esat" */
#define ES_TAR_VERSION 3u

#define ES_TAR_DATA_MAX (256u << 10) /* maximum length of a message */
#define ES_TAR_TEXT_MAX 400u         /* maximum length of a FAILED message's text */
#define ES_TAR_MEMBER_NAME_MAX 72u   /* of a member, including NUL */
#define ES_TAR_GROUP_MAX 32u         /* likewise, as in tar */
#define ES_TAR_MEMORY (1u << 30) /* bytes of address space: enough for a zstd window of 128 MiB, but not for 2 GiB */
#define ES_TAR_SECONDS 300u      /* of processor time for an archive; the largest needs a tenth */

enum es_tar_task { ES_TAR_PACK, ES_TAR_UNPACK, ES_TAR_UNPACK_FIRST /* only the first member */ };

struct es_tar_start {
    uint32_t magic, version;
    uint32_t task;       /* enum es_tar_task */
    uint32_t parent;     /* process id, to detect that it exited before the helper requested its death signal */
    uint32_t lz4, level; /* for packing; lz4 0: zstd; level 0: the default */
};

enum es_tar_kind { ES_TAR_READY = 1, ES_TAR_MEMBER, ES_TAR_DATA, ES_TAR_END, ES_TAR_FAILED };

struct es_tar_message {
    uint32_t kind, len;
};

struct es_tar_member {
    char name[ES_TAR_MEMBER_NAME_MAX];
    char group[ES_TAR_GROUP_MAX]; /* its name; "": none */
    uint64_t size;
    uint64_t seconds; /* modification time */
};

/* Exit statuses of the helper after a timeout or a protocol error. */
enum es_tar_exit { ES_TAR_EXIT_TIMEOUT = 41, ES_TAR_EXIT_PROTOCOL = 43 };

#endif
