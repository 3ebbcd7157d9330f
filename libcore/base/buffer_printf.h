/* buffer_printf.h: formatted text in a buffer. */
#ifndef ES_BASE_BUFFER_PRINTF_H
#define ES_BASE_BUFFER_PRINTF_H

#include "libcore/base/buffer.h"

/* Adds the text, of any length, without its NUL. 0 or -ENOMEM (unchanged). */
__attribute__((format(printf, 2, 3))) int es_buffer_printf(struct es_buffer *b, const char *format, ...);

#endif
