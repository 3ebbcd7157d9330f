/* each.h: a loop over a buffer that holds an array. */
#ifndef ES_BASE_EACH_H
#define ES_BASE_EACH_H

/* for (ES_EACH(tag, p, b)) visits the structures in an es_buffer. */
/* clang-format off */
#define ES_EACH(tag, p, b) struct tag *p = (void *)(b).at; p && (unsigned char *)p < (b).at + (b).len; p++
/* clang-format on */

#endif
