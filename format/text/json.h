/* The JSON scanner: validates JSON strictly (RFC 8259) in one pass and locates the members of an event. It builds no
 * tree, converts nothing, allocates nothing and keeps no state: all results point into the input. An empty input may be
 * passed as NULL, 0.
 *
 * Strict means valid UTF-8 (no overlong forms, no surrogates, nothing above U+10FFFF), no byte order mark, no control
 * characters (including NUL) in strings, no leading zeros, no '+', no NaN, no trailing commas, and at most
 * FMT_JSON_DEPTH_MAX levels of nesting. Nesting is counted per value, so the limit for an event's data does not depend
 * on whether it is part of a larger object. What RFC 8259 leaves open is accepted and preserved: numbers of any size
 * and precision, escapes of lone surrogates ("\ud800"), duplicate keys inside a value. */
#ifndef FMT_TEXT_JSON_H
#define FMT_TEXT_JSON_H

#include <stdbool.h>
#include <stddef.h>

#define FMT_JSON_DEPTH_MAX 256u /* nesting; deeper input is a mistake or an attack */

enum fmt_json_status {
    FMT_JSON_OK = 0,
    FMT_JSON_EMPTY = 1,  /* only white space is left */
    FMT_JSON_MORE = 2,   /* valid so far but incomplete: call again with more bytes, from the same start */
    FMT_JSON_ERROR = -1, /* invalid, whatever follows */
};

/* An error: the offset of the offending byte in the buffer, and a static message. */
struct fmt_json_error {
    size_t offset;
    const char *what;
};

/* A value, from its first to its last byte (strings include their quotes). at == NULL: absent. */
struct fmt_json_value {
    const char *at;
    size_t len;
    char kind;      /* '{' '[' '"' '0' (a number) 't' 'f' 'n' */
    bool has_space; /* contains white space between tokens, which fmt_json_strip() removes */
};

/* The members of an event. */
enum fmt_envelope_key {
    FMT_KEY_EVENT_TYPE,
    FMT_KEY_DATA,
    FMT_KEY_METADATA,
    FMT_KEY_EVENT_ID,
    FMT_KEY_STREAM_ID,
    FMT_KEY_DATA_CONTENT_TYPE,
    FMT_KEY_METADATA_CONTENT_TYPE,
    FMT_KEY_DATA_BASE64,
    FMT_KEY_POSITION,
    FMT_KEY_VERSION,
    FMT_KEY_EPOCH_US,
    FMT_ENVELOPE_KEYS,
};

/* An event as found in the input. Values may be of any type: the caller must check them. */
struct fmt_envelope {
    struct fmt_json_value key[FMT_ENVELOPE_KEYS]; /* by enum fmt_envelope_key */
    struct fmt_json_value whole;                  /* from '{' to '}' */
    const char *unknown;                          /* the first unknown key as written, without quotes; NULL: none */
    size_t unknown_len;
};

/* Returns the name of a key, such as "event_type". */
const char *fmt_envelope_key_name(enum fmt_envelope_key key);

/*
 * Scans the first event in a buffer: optional white space, then a JSON object. White space between events is optional.
 * A known key may occur only once, even if it is written with escapes ("event\u005ftype"). Unknown members are
 * validated, and the first one is reported.
 *
 * `final`: no bytes follow `buf`, so an incomplete event is an error ("unexpected end of input", offset `len`).
 *
 *   FMT_JSON_OK     *out is set, *consumed is the offset after the event's '}'
 *   FMT_JSON_EMPTY  *consumed is `len`
 *   FMT_JSON_MORE   only if !final; *consumed is the number of leading white-space bytes, which can be dropped.
 *                   The next call starts over, so double the amount of input each time
 *   FMT_JSON_ERROR  *err is set, *consumed is not
 *
 * *out is set only with FMT_JSON_OK.
 */
int fmt_envelope_scan(const char *buf, size_t len, bool final, size_t *consumed, struct fmt_envelope *out,
                      struct fmt_json_error *err);

/* Scans a buffer that contains exactly one value of any type, optionally surrounded by white space. Returns FMT_JSON_OK
 * and sets *out (without that white space), or returns FMT_JSON_ERROR and sets *err. */
int fmt_json_scan(const char *buf, size_t len, struct fmt_json_value *out, struct fmt_json_error *err);

/* Like fmt_envelope_scan(), for the first value of any type. Only out->whole is set. A number, true, false or null must be
 * followed by white space, ',', ']' or the end of the input, so that 2025-11-23 is not taken for three numbers. */
int fmt_json_scan_first(const char *buf, size_t len, bool final, size_t *consumed, struct fmt_envelope *out,
                        struct fmt_json_error *err);

/* Copies a value without the white space between its tokens. `out` has room for v->len bytes and must not overlap the
 * value. Returns the length written. */
size_t fmt_json_strip(const struct fmt_json_value *v, char *out);

/* Decodes a string value (kind '"') to UTF-8, including surrogate pairs; "\u0000" becomes a NUL byte. `out` has room
 * for v->len bytes and must not overlap the value. Returns 0 and sets *out_len, or -EILSEQ if the string contains the
 * escape of a lone surrogate, which UTF-8 cannot represent. */
int fmt_json_unescape(const struct fmt_json_value *v, char *out, size_t *out_len);

/* Writes UTF-8 text as the body of a JSON string, without quotes. '"', '\' and U+0000..U+001F are escaped, in the short
 * form if possible. `out` has room for 6 * len bytes and must not overlap the text. Returns the length written. */
size_t fmt_json_escape(const char *text, size_t len, char *out);

#endif
