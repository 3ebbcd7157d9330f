/* hex.h: bytes as hexadecimal digits. */
#ifndef FMT_TEXT_HEX_H
#define FMT_TEXT_HEX_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns the value of a digit in either case, or -1. */
static inline int fmt_hex_digit(char c) {
    if (c >= '0' && c <= '9')
        return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Writes 2 * len digits in lower case, and a NUL. */
void fmt_hex_print(const void *bytes, size_t len, char *out);

/* Writes a number as 16 digits in lower case, without a NUL. */
void fmt_hex_number(uint64_t n, char out[16]);

/* Reads 2 * len digits into len bytes. False at the first character that is no digit; none after it is read. */
bool fmt_hex_parse(const char *digits, size_t len, void *out);

#endif
