/* remote_wire.h: the packets that carry a tool's work on a store at an address (cmd/remote/README.md), and those between
 * a tool and its helper esdb-http. No I/O.
 *
 *   0 u8 type   1 u32 length, little-endian   5 bytes */
#ifndef ES_BASE_REMOTE_WIRE_H
#define ES_BASE_REMOTE_WIRE_H

#include <stddef.h>

#define ES_PACKET_HEAD 5u

static inline void es_packet_put_head(char head[ES_PACKET_HEAD], char type, size_t len) {
    head[0] = type;
    for (int i = 0; i < 4; i++)
        head[1 + i] = (char)(len >> 8 * i & 255);
}

static inline size_t es_packet_len(const char head[ES_PACKET_HEAD]) {
    size_t len = 0;
    for (int i = 0; i < 4; i++)
        len |= (size_t)(unsigned char)head[1 + i] << 8 * i;
    return len;
}

/* To the helper: the parts of a request, of which only the URL is required, and then ES_HTTP_SEND. */
enum es_http_request { ES_HTTP_URL, ES_HTTP_SOCKET, ES_HTTP_TOKEN, ES_HTTP_CA_FILE, ES_HTTP_BODY, ES_HTTP_SEND };

/* From the helper. Each request ends with one of the last four. */
enum es_http_response {
    ES_HTTP_SENDING = 'p',      /* before each piece of the body: from now on, the server may act on the request */
    ES_HTTP_STATUS = 's',       /* three digits */
    ES_HTTP_DATA = 'd',         /* a piece of the response */
    ES_HTTP_COMPLETE = 'c',     /* empty */
    ES_HTTP_FAILED = 'f',       /* why */
    ES_HTTP_UNTRUSTED = 'u',    /* why the server's certificate was refused */
    ES_HTTP_WRONG_SCHEME = 'w', /* which one the server speaks; it has not understood the request */
};

#define ES_HTTP_CONNECT_MS 4000

#endif
