/* jq_source.h: the text of a program as libjq gets it. */
#ifndef ES_FILTER_LIBJQ_JQ_SOURCE_H
#define ES_FILTER_LIBJQ_JQ_SOURCE_H

#include "libcore/base/buffer.h"

/* Adds a program to a buffer, with members such as .e1 written as ."e1". libjq 1.6 takes the first for a number and refuses
 * the program, while later versions and the native evaluator accept it. */
void es_jq_source_add(struct es_buffer *out, struct esdb_text program);

#endif
