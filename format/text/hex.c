#include "format/text/hex.h"

void fmt_hex_print(const void *bytes, size_t len, char *out) {
    static const char digits[] = "0123456789abcdef";
    const unsigned char *at = bytes;
    for (size_t i = 0; i < len; i++) {
        *out++ = digits[at[i] >> 4];
        *out++ = digits[at[i] & 15];
    }
    *out = '\0';
}

void fmt_hex_number(uint64_t n, char out[16]) {
    for (int i = 15; i >= 0; i--, n >>= 4)
        out[i] = "0123456789abcdef"[n & 15];
}

bool fmt_hex_parse(const char *digits, size_t len, void *out) {
    unsigned char *to = out;
    for (size_t i = 0; i < len; i++) {
        int high = fmt_hex_digit(digits[2 * i]);
        int low = high < 0 ? -1 : fmt_hex_digit(digits[2 * i + 1]);
        if (low < 0)
            return false;
        to[i] = (unsigned char)(high << 4 | low);
    }
    return true;
}
