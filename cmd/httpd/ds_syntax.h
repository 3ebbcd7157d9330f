/* ds_syntax.h: the values in requests and answers of the Durable Streams protocol. Pure functions on buffers. */
#ifndef CMD_DS_SYNTAX_H
#define CMD_DS_SYNTAX_H

#include "format/limits.h"
#include "libcore/esdb.h"

#define DS_NUMBER_MAX ((UINT64_C(1) << 53) - 1) /* exact in JavaScript */

/* Parses a decimal number up to DS_NUMBER_MAX, without a sign or leading zeros. */
bool cmd_ds_parse_number(struct esdb_text text, uint64_t *out);

/* Parses a time as in RFC 3339. */
bool cmd_ds_parse_time(const char *text, uint64_t *epoch_us);

/* ---- offsets ---- */

/* A place between two events, written "VERSION_TIME" with fixed widths, so that offsets sort as text. The time
 * distinguishes histories, as in a mark (http_syntax.h). */
struct ds_offset {
    uint64_t version;  /* of the event after it */
    uint64_t epoch_us; /* of the event before it; 0: there is none, or it was removed */
};

#define DS_OFFSET_ROOM 48
const char *cmd_ds_put_offset(char out[DS_OFFSET_ROOM], struct ds_offset offset); /* returns `out` */
bool cmd_ds_parse_offset(const char *text, struct ds_offset *out);

/* ---- content types ---- */

#define DS_TYPE_ROOM (FMT_CONTENT_TYPE_MAX + 1)

enum ds_kind { DS_JSON, DS_TEXT, DS_BYTES };

/* Checks that `text` is one media type, with or without parameters, and copies it with type and subtype in lower case. */
bool cmd_ds_parse_type(const char *text, char out[DS_TYPE_ROOM]);

/* These take results of cmd_ds_parse_type(), and ignore parameters. */
bool cmd_ds_is_same_type(const char *a, const char *b);
enum ds_kind cmd_ds_kind(const char *type);

/* ---- server-sent events ---- */

/* Writes text as "data:" lines, so that nothing in it can end the event. CR and CRLF arrive as LF. Returns the length. */
size_t cmd_ds_put_lines(struct esdb_text text, char *out);
size_t cmd_ds_lines_room(struct esdb_text text);

#endif
