#include "libcore/base/buffer_printf.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

int es_buffer_printf(struct es_buffer *b, const char *format, ...) {
    for (size_t wanted = 1; es_buffer_reserve(b, wanted) == 0;) {
        va_list args;
        va_start(args, format);
        int n = vsnprintf((char *)b->at + b->len, b->room - b->len, format, args);
        va_end(args);
        if (n < 0)
            break;
        wanted = (size_t)n + 1;
        if (wanted <= b->room - b->len) {
            b->len += (size_t)n;
            return 0;
        }
    }
    return -ENOMEM;
}
