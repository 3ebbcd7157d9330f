/* Base 64 as in RFC 4648 section 4: the standard alphabet, always padded, no line breaks. */
#ifndef FMT_TEXT_BASE64_H
#define FMT_TEXT_BASE64_H

#include <stddef.h>

/* Returns the exact encoded size of `len` bytes, without terminating NUL. `len` <= SIZE_MAX / 2. */
static inline size_t fmt_base64_encoded_size(size_t len) {
    return (len + 2) / 3 * 4;
}

/* Returns an upper bound for the decoded size of `len` characters: exact without padding, otherwise up to 2 bytes too
 * high. */
static inline size_t fmt_base64_decoded_size_max(size_t len) {
    return len / 4 * 3;
}

/* Encodes `len` bytes into `out`, which has room for fmt_base64_encoded_size(len) characters. Returns that size. */
size_t fmt_base64_encode(const void *bytes, size_t len, char *out);

/*
 * Decodes `len` characters. Strict: anything outside the alphabet, missing or misplaced padding, and bits that are
 * not zero under the padding (RFC 4648 section 3.5) are refused, so that every byte string has exactly one encoding.
 * `text` is the body of a JSON string: when that holds escapes ("\/"), fmt_json_unescape() comes first.
 *
 * `out` has room for fmt_base64_decoded_size_max(len) and may be `text` itself. Returns 0 and sets *out_len, or
 * -EILSEQ and sets *bad_offset (may be NULL) to the offending character: `len` when characters are missing.
 * `out` holds garbage after an error.
 */
int fmt_base64_decode(const char *text, size_t len, void *out, size_t *out_len, size_t *bad_offset);

#endif
