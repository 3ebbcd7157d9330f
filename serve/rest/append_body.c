/* append_body.c: see append_body.h. */
#include "serve/rest/append_body.h"

#include <stdatomic.h>
#include <strings.h>

#define PIECE_SIZE (1u << 20)  /* of a body that is streamed; bounds the time of a step */
#define CALL_SIZE (256u << 10) /* of the output of one call */
/* For all compressed bodies together. The server's own limit sees only the bytes that were sent. */
#define MEMORY_MAX (4 * (size_t)HTTP_BODY_MAX)
#define MEMORY_SMALL (256u << 10) /* is granted even then */

static atomic_size_t memory;

/* Accept-Encoding tells the client that the coding is at fault, and not the media type (RFC 9110, section 12.5.3). */
static bool refuse_coding(struct http_request *r, const char *why) {
    sv_set_header(r, "Accept-Encoding", "gzip, zstd");
    return sv_problem(r, 415, ES_EXIT_INVALID, "Content-Encoding: %s", why);
}

bool sv_begin_body(struct http_request *r, struct http_body *b, bool is_whole, bool is_data) {
    const char *coding = sv_header(r, "Content-Encoding");

    b->is_whole = is_whole;
    b->file.kind = is_data ? SV_PLAIN : SV_UNDECIDED;
    if (!coding || *coding == '\0' || strcasecmp(coding, "identity") == 0)
        b->encoded.kind = SV_PLAIN;
    else if (strcasecmp(coding, "gzip") == 0 || strcasecmp(coding, "x-gzip") == 0)
        b->encoded.declared = SV_GZIP;
    else if (strcasecmp(coding, "zstd") == 0)
        b->encoded.declared = SV_ZSTD;
    else
        return refuse_coding(r, "only one of gzip and zstd is supported");
    return true;
}

static void release_layer(struct http_body_layer *l) {
    sv_close_decompressor(l->decompressor);
    es_buffer_release(&l->bytes);
}

void sv_release_body(struct http_body *b) {
    if (b->counted > 0)
        memory -= b->counted;
    release_layer(&b->encoded);
    release_layer(&b->file);
}

bool sv_is_compressed(const struct http_request *r, const struct http_body *b) {
    return b->encoded.kind != SV_PLAIN ||
           (b->file.kind != SV_PLAIN && sv_detect_compression(es_buffer_text(&r->body)) != SV_PLAIN);
}

/* ---- one layer ---- */

/* Moves the contents of `from` to the end of `to`. */
static void move(struct es_buffer *from, struct es_buffer *to) {
    if (to->at) {
        es_buffer_add(to, from->at, from->len);
        es_buffer_release(from);
    } else {
        *to = *from;
        *from = (struct es_buffer){0};
    }
}

/* Sets l->kind, unless that takes more bytes. False: the answer is a problem. */
static bool decide(struct http_request *r, struct http_body_layer *l, bool has_ended) {
    l->kind = sv_detect_compression(es_buffer_text(&l->bytes));
    if (l->kind == SV_UNDECIDED && has_ended)
        l->kind = SV_PLAIN;
    if (l->kind == SV_UNDECIDED || l->bytes.len == 0)
        return true;
    if (l->declared != SV_UNDECIDED && l->kind != l->declared)
        return refuse_coding(r, l->declared == SV_GZIP ? "the body is not gzip data" : "the body is not zstd data");
    if (l->kind == SV_PLAIN)
        return true;
    if (sv_unsupported_compression(l->kind))
        return sv_problem(r, 415, ES_EXIT_INVALID, "%s", sv_unsupported_compression(l->kind));
    l->decompressor = sv_open_decompressor(l->kind);
    return l->decompressor || sv_unavailable(r, "out of memory");
}

/* Adds to `out` until that has more than `most` bytes. Returns NULL, or what is wrong. */
static const char *decompress(struct http_body_layer *l, size_t most, struct es_buffer *out) {
    struct esdb_text rest = {l->bytes.at ? l->bytes.chars + l->taken : "", l->bytes.len - l->taken};
    const char *wrong = NULL;

    l->state = HTTP_BODY_WANTING;
    while (!wrong && (rest.len > 0 || sv_is_output_pending(l->decompressor))) {
        size_t made;

        if (out->len > most || es_buffer_reserve(out, CALL_SIZE) != 0) {
            l->state = HTTP_BODY_PENDING;
            l->taken = l->bytes.len - rest.len;
            return NULL;
        }
        wrong = sv_decompress(l->decompressor, &rest, out->chars + out->len, CALL_SIZE, &made);
        out->len += made;
    }
    es_buffer_release(&l->bytes);
    l->taken = 0;
    return wrong;
}

/* Passes on what a layer has. `source` is the state of what fills it. False: the answer is a problem. */
static bool pass(struct http_request *r, struct http_body *b, struct http_body_layer *l, enum http_body_state source,
                 struct es_buffer *out) {
    const char *wrong = NULL;

    if (l->kind == SV_UNDECIDED && !decide(r, l, source == HTTP_BODY_ENDED))
        return false;
    l->state = HTTP_BODY_WANTING;
    if (l->kind == SV_PLAIN)
        move(&l->bytes, out);
    else if (l->decompressor)
        wrong = decompress(l, b->is_whole ? HTTP_BODY_MAX : PIECE_SIZE, out);
    if (l->decompressor && !wrong && l->state == HTTP_BODY_WANTING && source == HTTP_BODY_ENDED)
        wrong = sv_check_truncation(l->decompressor);
    if (wrong) {
        l->state = HTTP_BODY_DAMAGED;
        b->damage = wrong;
    } else if (l->state == HTTP_BODY_WANTING) {
        l->state = source;
    }
    if (b->is_whole && out->len > HTTP_BODY_MAX)
        return sv_problem(r, 413, ES_EXIT_INVALID,
                          "decompressed, the body is larger than %u MiB; batch=N appends it in several frames",
                          HTTP_BODY_MAX >> 20);
    return sv_check_buffer(r, out);
}

/* ---- both ---- */

static size_t size_of(const struct http_body_layer *l) {
    return l->bytes.len + (l->decompressor ? sv_decompressor_size(l->decompressor) : 0);
}

/* False: the answer is a problem. */
static bool count_memory(struct http_request *r, struct http_body *b, size_t of_caller) {
    size_t size = size_of(&b->encoded) + size_of(&b->file) + of_caller;

    if (size <= b->counted)
        return true;
    size_t before = atomic_fetch_add(&memory, size - b->counted), others = before - b->counted;

    b->counted = size;
    return others == 0 || size <= MEMORY_SMALL || others + size <= MEMORY_MAX ||
           sv_unavailable(r, "the server is decompressing too many large bodies");
}

bool sv_next_piece(struct http_request *r, struct http_body *b, size_t kept, struct es_buffer *piece) {
    bool has_rest = b->file.decompressor && (b->file.bytes.len > 0 || sv_is_output_pending(b->file.decompressor));

    move(&r->body, &b->encoded.bytes);
    if (!sv_check_buffer(r, &b->encoded.bytes))
        return false;
    if (!has_rest && !pass(r, b, &b->encoded, r->body_ended ? HTTP_BODY_ENDED : HTTP_BODY_WANTING, &b->file.bytes))
        return false;
    if (!pass(r, b, &b->file, b->encoded.state, piece))
        return false;
    b->state = b->file.state;
    return (!b->encoded.decompressor && !b->file.decompressor) || count_memory(r, b, kept + piece->len);
}
