/* media_type.h: the value of Content-Type (RFC 9110, section 8.3). Everywhere, `type` may be NULL, and case does not matter. */
#ifndef SV_REST_MEDIA_TYPE_H
#define SV_REST_MEDIA_TYPE_H

#include <stdbool.h>

#include "libcore/esdb/text.h"

#define HTTP_CLOUDEVENTS "application/cloudevents"

/* `name` and `prefix` are in lower case. */
bool sv_is_type(const char *type, const char *name); /* with any parameters */
bool sv_type_begins(const char *type, const char *prefix);

bool sv_is_json_type(const char *type);        /* .../json or ...+json */
bool sv_is_cloudevents_type(const char *type); /* structured or batched mode, in any format */
bool sv_lacks_header_row(const char *type);    /* header=absent (RFC 4180) */

/* Returns the character set that the type names, if the text may mean something else in it than in UTF-8; otherwise at == NULL. */
struct esdb_text sv_foreign_charset(const char *type, struct esdb_text text);

#endif
