/* iconv_wire.h: protocol between libcore/base/to_utf8.c and its helper (cmd/helpers/esdb-iconv.c) over a socket.
 *
 * The library sends es_iconv_start, and the helper answers with es_iconv_ready. Then the library sends pieces of a text, each as a
 * length of 32 bits and so many bytes. An empty piece ends the text, and another text may follow. The helper answers each piece with
 * pieces of UTF-8 in the same form, of which the last one is empty. */
#ifndef ES_BASE_ICONV_WIRE_H
#define ES_BASE_ICONV_WIRE_H

#include <stdint.h>

#define ES_ICONV_MAGIC 0x31766369u /* it changes with the protocol */
#define ES_ICONV_PIECE_MAX (64u << 10)
#define ES_ICONV_REJECTED '\xff' /* never a part of UTF-8; the next character stands for bytes that iconv rejects */

struct es_iconv_start {
    uint32_t magic, parent;
    char encoding[64];
};

struct es_iconv_ready {
    uint32_t unit;     /* the bytes of a code unit; 0: iconv does not know the encoding */
    char failure[124]; /* "": none */
};

#endif
