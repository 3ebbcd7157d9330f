/* hashed_names.h: the hashes by which records name a stream or a place, so that nothing remains of a name that was erased. */
#ifndef ES_STORE_HASHED_NAMES_H
#define ES_STORE_HASHED_NAMES_H

#include "format/event.h"

/* Returns the hash that names a stream of a store; never 0. */
uint64_t es_origin_name(const unsigned char store_id[16], struct esdb_text stream);

/* Reads a JSON string of 16 hexadecimal digits. */
bool es_json_hash(struct esdb_text value, uint64_t *out);

#endif
