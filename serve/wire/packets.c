/* packets.c: see packets.h. */
#include "serve/wire/packets.h"

#include <endian.h>
#include <unistd.h>

#include "format/text/compare.h"
#include "libcore/base/remote_wire.h"

#define READ_SIZE (256u << 10)

enum { ABSENT = '-', NUMBER = 'n', TEXT = 't' };

void sv_packet_add(struct es_buffer *b, char type, struct esdb_text text) {
    char head[ES_PACKET_HEAD];

    es_packet_put_head(head, type, text.len);
    es_buffer_add(b, head, sizeof head);
    es_buffer_add(b, text.at, text.len);
}

bool sv_packet_take(struct esdb_text *rest, struct sv_packet *out) {
    size_t len;

    if (rest->len < ES_PACKET_HEAD || (len = es_packet_len(rest->at)) > rest->len - ES_PACKET_HEAD)
        return false;
    *out = (struct sv_packet){rest->at[0], {rest->at + ES_PACKET_HEAD, len}};
    *rest = (struct esdb_text){out->text.at + len, rest->len - ES_PACKET_HEAD - len};
    return true;
}

/* ---- records ---- */

void sv_record_add_number(struct es_buffer *b, uint64_t n) {
    n = htole64(n);
    sv_packet_add(b, NUMBER, (struct esdb_text){(const char *)&n, sizeof n});
}

void sv_record_add_text(struct es_buffer *b, struct esdb_text text) {
    sv_packet_add(b, text.at ? TEXT : ABSENT, text.at ? text : fmt_text(NULL));
}

void sv_packet_add_record(struct es_buffer *b, char type, struct es_buffer *record) {
    sv_packet_add(b, type, es_buffer_text(record));
    b->failed |= record->failed;
    es_buffer_release(record);
}

uint64_t sv_record_number(struct esdb_text *rest) {
    struct sv_packet p;
    uint64_t n = 0;

    if (sv_packet_take(rest, &p) && p.text.len == sizeof n)
        memcpy(&n, p.text.at, sizeof n);
    return le64toh(n);
}

struct esdb_text sv_record_text(struct esdb_text *rest) {
    struct sv_packet p;

    return sv_packet_take(rest, &p) && p.type == TEXT ? p.text : fmt_text(NULL);
}

/* ---- packets that arrive in pieces ---- */

static void drop_taken(struct sv_packets *p) {
    if (p->taken > 0)
        memmove(p->bytes.at, p->bytes.at + p->taken, p->bytes.len -= p->taken);
    p->taken = 0;
}

void sv_packets_add(struct sv_packets *p, struct esdb_text piece) {
    drop_taken(p);
    es_buffer_add(&p->bytes, piece.at, piece.len);
}

ssize_t sv_packets_read(struct sv_packets *p, int fd) {
    drop_taken(p);
    if (es_buffer_reserve(&p->bytes, READ_SIZE) != 0) {
        errno = ENOMEM;
        return -1;
    }
    ssize_t n = read(fd, p->bytes.at + p->bytes.len, READ_SIZE);

    if (n > 0)
        p->bytes.len += (size_t)n;
    return n;
}

struct esdb_text sv_packets_rest(const struct sv_packets *p) {
    return (struct esdb_text){p->bytes.at ? p->bytes.chars + p->taken : "", p->bytes.len - p->taken};
}

bool sv_packets_next(struct sv_packets *p, struct sv_packet *out) {
    struct esdb_text rest = sv_packets_rest(p);

    if (p->bytes.failed || !sv_packet_take(&rest, out))
        return false;
    p->taken = p->bytes.len - rest.len;
    return true;
}

void sv_packets_release(struct sv_packets *p) {
    es_buffer_release(&p->bytes);
    p->taken = 0;
}
