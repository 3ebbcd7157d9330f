/* packets.h: writes and reads packets (libcore/base/remote_wire.h) in buffers. */
#ifndef SV_WIRE_PACKETS_H
#define SV_WIRE_PACKETS_H

#include <stdint.h>
#include <sys/types.h>

#include "libcore/base/buffer.h"

#define SV_PACKETS_TYPE "application/octet-stream"

struct sv_packet {
    char type;
    struct esdb_text text; /* points into what it was taken from */
};

void sv_packet_add(struct es_buffer *b, char type, struct esdb_text text);

/* Takes the first packet of *rest. False: it is not complete. */
bool sv_packet_take(struct esdb_text *rest, struct sv_packet *out);

/* ---- records: values in a fixed order, each a packet. One that is missing reads as 0, or as a text with at == NULL ---- */

void sv_record_add_number(struct es_buffer *b, uint64_t n);
void sv_record_add_text(struct es_buffer *b, struct esdb_text text);
void sv_packet_add_record(struct es_buffer *b, char type, struct es_buffer *record); /* and releases it */
uint64_t sv_record_number(struct esdb_text *rest);
struct esdb_text sv_record_text(struct esdb_text *rest);

/* ---- packets that arrive in pieces. All zero: none. Adding invalidates those that were returned ---- */

struct sv_packets {
    struct es_buffer bytes;
    size_t taken;
};

void sv_packets_add(struct sv_packets *p, struct esdb_text piece);
ssize_t sv_packets_read(struct sv_packets *p, int fd);             /* once; returns as read() */
bool sv_packets_next(struct sv_packets *p, struct sv_packet *out); /* none once `bytes` has failed */
struct esdb_text sv_packets_rest(const struct sv_packets *p);
void sv_packets_release(struct sv_packets *p);

#endif
