/* packets.c: see packets.h. */
#include "serve/wire/packets.h"

#include <endian.h>
#include <unistd.h>

#include "libcore/base/remote_wire.h"

#define READ_SIZE (256u << 10)

enum { ABSENT = '-', NUMBER = 'n', TEXT = 't' };

void sv_packet_add(struct http_buffer *b, char type, struct esdb_text text) {
    char head[ES_PACKET_HEAD];

    es_packet_put_head(head, type, text.len);
    sv_add(b, head, sizeof head);
    sv_add(b, text.at, text.len);
}

bool sv_packet_take(struct esdb_text *rest, struct cmd_packet *out) {
    size_t len;

    if (rest->len < ES_PACKET_HEAD || (len = es_packet_len(rest->at)) > rest->len - ES_PACKET_HEAD)
        return false;
    *out = (struct cmd_packet){rest->at[0], {rest->at + ES_PACKET_HEAD, len}};
    *rest = (struct esdb_text){out->text.at + len, rest->len - ES_PACKET_HEAD - len};
    return true;
}

/* ---- records ---- */

void sv_record_add_number(struct http_buffer *b, uint64_t n) {
    n = htole64(n);
    sv_packet_add(b, NUMBER, (struct esdb_text){(const char *)&n, sizeof n});
}

void sv_record_add_text(struct http_buffer *b, struct esdb_text text) {
    sv_packet_add(b, text.at ? TEXT : ABSENT, text.at ? text : fmt_text(NULL));
}

uint64_t sv_record_number(struct esdb_text *rest) {
    struct cmd_packet p;
    uint64_t n = 0;

    if (sv_packet_take(rest, &p) && p.text.len == sizeof n)
        memcpy(&n, p.text.at, sizeof n);
    return le64toh(n);
}

struct esdb_text sv_record_text(struct esdb_text *rest) {
    struct cmd_packet p;

    return sv_packet_take(rest, &p) && p.type == TEXT ? p.text : fmt_text(NULL);
}

/* ---- packets that arrive in pieces ---- */

static void drop_taken(struct cmd_packets *p) {
    if (p->taken > 0)
        memmove(p->bytes.at, p->bytes.at + p->taken, p->bytes.len -= p->taken);
    p->taken = 0;
}

void sv_packets_add(struct cmd_packets *p, struct esdb_text piece) {
    drop_taken(p);
    sv_add(&p->bytes, piece.at, piece.len);
}

ssize_t sv_packets_read(struct cmd_packets *p, int fd) {
    ssize_t n;

    drop_taken(p);
    if ((n = read(fd, sv_reserve(&p->bytes, READ_SIZE), READ_SIZE)) > 0)
        p->bytes.len += (size_t)n;
    return n;
}

struct esdb_text sv_packets_rest(const struct cmd_packets *p) {
    return (struct esdb_text){sv_text_of(&p->bytes).at + p->taken, p->bytes.len - p->taken};
}

bool sv_packets_next(struct cmd_packets *p, struct cmd_packet *out) {
    struct esdb_text rest = sv_packets_rest(p);

    if (!sv_packet_take(&rest, out))
        return false;
    p->taken = p->bytes.len - rest.len;
    return true;
}

void sv_packets_release(struct cmd_packets *p) {
    sv_release_buffer(&p->bytes);
    p->taken = 0;
}
