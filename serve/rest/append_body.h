/* append_body.h: decompresses the body of an append. Undoing Content-Encoding gives the file that the client has sent; as with
 * esdb-append, that may itself be compressed, which its first bytes show.
 *
 *   r->body --> encoded --> file --> a piece of the input */
#ifndef SV_REST_APPEND_BODY_H
#define SV_REST_APPEND_BODY_H

#include "serve/http/request.h"
#include "serve/wire/compression.h"

enum http_body_state {
    HTTP_BODY_WANTING, /* the next piece needs more bytes */
    HTTP_BODY_PENDING, /* it does not */
    HTTP_BODY_ENDED,
    HTTP_BODY_DAMAGED, /* after the last piece */
};

struct http_body_layer {
    enum sv_compression kind;
    enum sv_compression declared;         /* SV_UNDECIDED: by nothing */
    struct sv_decompressor *decompressor; /* owned; NULL: none */
    struct es_buffer bytes;
    size_t taken; /* of these */
    enum http_body_state state;
};

struct http_body {
    struct http_body_layer encoded, file;
    bool is_whole;  /* it is one piece, of at most HTTP_BODY_MAX */
    size_t counted; /* its share of the memory of all compressed bodies */
    enum http_body_state state;
    const char *damage;
};

/* *b is zero before; release it even after a failure. `is_data`: the file is stored as it is. False: the answer is a problem. */
bool sv_begin_body(struct http_request *r, struct http_body *b, bool is_whole, bool is_data);
void sv_release_body(struct http_body *b);

/* For a whole body, once it is in r->body: returns whether there is work in it, which is not for the event loop. */
bool sv_is_compressed(const struct http_request *r, const struct http_body *b);

/* Takes r->body, fills the empty *piece and sets b->state. The piece may stay empty; release it either way. `kept`: the memory
 * that the caller holds for earlier pieces. False: the answer is a problem. */
bool sv_next_piece(struct http_request *r, struct http_body *b, size_t kept, struct es_buffer *piece);

#endif
