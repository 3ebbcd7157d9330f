/* packets.h: writes and reads packets (libcore/base/remote_wire.h) in buffers. */
#ifndef SV_WIRE_PACKETS_H
#define SV_WIRE_PACKETS_H

#include <sys/types.h>

#include "cmd/common/cmd.h"
#include "serve/wire/http_buffer.h"

#define CMD_PACKETS_TYPE "application/octet-stream"

struct cmd_packet {
    char type;
    struct esdb_text text; /* points into what it was taken from */
};

void sv_packet_add(struct http_buffer *b, char type, struct esdb_text text);

/* Takes the first packet of *rest. False: it is not complete. */
bool sv_packet_take(struct esdb_text *rest, struct cmd_packet *out);

static inline struct esdb_text sv_text_of(const struct http_buffer *b) {
    return (struct esdb_text){b->at ? b->at : "", b->len};
}

/* ---- records: values in a fixed order, each a packet. One that is missing reads as 0, or as a text with at == NULL ---- */

void sv_record_add_number(struct http_buffer *b, uint64_t n);
void sv_record_add_text(struct http_buffer *b, struct esdb_text text);
uint64_t sv_record_number(struct esdb_text *rest);
struct esdb_text sv_record_text(struct esdb_text *rest);

/* ---- packets that arrive in pieces. All zero: none. Adding invalidates those that were returned ---- */

struct cmd_packets {
    struct http_buffer bytes;
    size_t taken;
};

void sv_packets_add(struct cmd_packets *p, struct esdb_text piece);
ssize_t sv_packets_read(struct cmd_packets *p, int fd); /* once; returns as read() */
bool sv_packets_next(struct cmd_packets *p, struct cmd_packet *out);
struct esdb_text sv_packets_rest(const struct cmd_packets *p);
void sv_packets_release(struct cmd_packets *p);

#endif
