/* syntax.h: the values in requests and answers of the Durable Streams protocol. Pure functions on buffers. */
#ifndef SV_DS_SYNTAX_H
#define SV_DS_SYNTAX_H

#include "format/limits.h"
#include "libcore/base/buffer.h"
#include "libcore/esdb.h"

#define DS_NUMBER_MAX ((UINT64_C(1) << 53) - 1) /* exact in JavaScript */

/* Parses a decimal number up to DS_NUMBER_MAX, without a sign or leading zeros. */
bool sv_ds_parse_number(struct esdb_text text, uint64_t *out);

/* Parses a time as in RFC 3339. */
bool sv_ds_parse_time(const char *text, uint64_t *epoch_us);

/* ---- offsets ---- */

/* A place between two events, written "VERSION_" with a fixed width, so that offsets sort as text; then "b" or "e", STREAM, "_",
 * and the bookmark with "_" for ":", so that nothing needs escaping in a URL. See released_bookmarks.h for an earlier form. */
struct ds_offset {
    uint64_t version;              /* of the event after it */
    bool follows_event;            /* "e"; otherwise the stream begins here */
    uint32_t stream;               /* a hash of its name */
    struct esdb_bookmark bookmark; /* after that event, or after the deletion that makes the stream begin here */
    bool is_released;              /* it has a time instead of those two */
    uint64_t released_us;
};

#define DS_OFFSET_ROOM (ESDB_BOOKMARK_SIZE + 32)
const char *sv_ds_put_offset(char out[DS_OFFSET_ROOM], const struct ds_offset *offset); /* returns `out` */
bool sv_ds_parse_offset(const char *text, struct ds_offset *out);

/* ---- content types ---- */

#define DS_TYPE_ROOM (FMT_CONTENT_TYPE_MAX + 1)

enum ds_kind { DS_JSON, DS_TEXT, DS_BYTES };

/* Checks that `text` is one media type, with or without parameters, and copies it with type and subtype in lower case. */
bool sv_ds_parse_type(const char *text, char out[DS_TYPE_ROOM]);

/* These take results of sv_ds_parse_type(), and ignore parameters. */
bool sv_ds_is_same_type(const char *a, const char *b);
enum ds_kind sv_ds_kind(const char *type);

/* ---- server-sent events ---- */

/* Writes text as "data:" lines, so that nothing in it can end the event. CR and CRLF arrive as LF. */
void sv_ds_put_lines(struct es_buffer *b, struct esdb_text text);

#endif
