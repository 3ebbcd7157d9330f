/* to_utf8.h: converts text to UTF-8 with iconv(3), which runs in a helper process (cmd/helpers/esdb-iconv.c). Text that is in UTF-8
 * already needs no helper. An encoding is a name that iconv knows, or NULL for UTF-8. */
#ifndef ES_BASE_TO_UTF8_H
#define ES_BASE_TO_UTF8_H

#include "libcore/base/buffer.h"
#include "libcore/base/error.h"

/* The message for bytes that iconv rejects; takes the encoding. */
#define ES_REJECTED_BYTES "the text is not valid in the encoding %s"

/* Checks that text in an encoding can be converted. Returns the bytes of its code unit, or an error. */
int es_encoding_check(const char *encoding, struct esdb_error *err);

/* From now on, a helper whose text has ended waits for the next one, which makes many small files faster. For a program that converts
 * in one thread only. */
void es_converters_share_helper(void);

/* ---- text with invalid parts ---- */

/* Zero-initialized, except for the first two members. */
struct es_converter {
    const char *encoding;
    bool may_have_mark;     /* a byte order mark can still set the encoding */
    struct es_buffer start; /* the bytes that may be the beginning of a mark */
    struct es_iconv *helper;
    uint64_t made; /* bytes of UTF-8 so far; it counts only converted text */
    /* The offsets in that text, as uint64_t, of characters that stand for rejected bytes. The caller may remove them. */
    struct es_buffer rejected;
};

/* Returns whether the next bytes, or the end if there are none, are UTF-8 already, so that es_convert() can be left out. */
bool es_converter_passes(struct es_converter *c, struct esdb_text next);

/* Adds the UTF-8 of the next bytes to `out`; none: the text ends. A byte order mark becomes that of UTF-8. */
int es_convert(struct es_converter *c, struct esdb_text next, struct es_buffer *out, struct esdb_error *err);

/* Gives up a text that has not ended. Returns whether some of its bytes have not come out yet. */
bool es_converter_stop(struct es_converter *c);

void es_converter_release(struct es_converter *c);

/* ---- text that must be valid: UTF-8, or marked ---- */

/* Begins as ES_TEXT_DECODER. Release its converter. */
struct es_text_decoder {
    struct es_converter converter;
    uint64_t newlines, column; /* of the converted text */
};
#define ES_TEXT_DECODER ((struct es_text_decoder){.converter.may_have_mark = true})

/* As es_convert(), but rejected bytes, and UTF-16 without a mark, are ESDB_EINVALID. `out` then has the text before them. */
int es_decode_text(struct es_text_decoder *d, struct esdb_text next, struct es_buffer *out, struct esdb_error *err);

/* The same for a whole file, which is replaced. There is room for a NUL after it. */
int es_decode_file(struct es_buffer *file, struct esdb_error *err);

#endif
