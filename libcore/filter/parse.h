/* parse.h: --parse, which turns a line of text into an object with its fields, and with the line itself in "line". A query
 * has the pattern (line_fields.h), or the name of a form, in its `match` (union.h):
 *
 *     {"$parse":"<level> [<thread>] <message>"}
 *     {"$parse":"combined"} */
#ifndef ES_FILTER_PARSE_H
#define ES_FILTER_PARSE_H

#include "libcore/base/buffer.h"
#include "libcore/esdb.h"
#include "libcore/filter/log_time.h"
#include "libcore/filter/native/json_value.h"

struct es_parser;

/* The memory of one thread for the event that it has parsed last. {0} at first. */
struct es_parsed {
    struct es_buffer data;
    struct es_buffer quoted, line; /* the line as a JSON string, if it is binary, and without escapes */
    bool is_unmatched;
    struct es_recent_times recent_times; /* for --log-time, with or without --parse */
};

/* ESDB_EUSAGE: the text is neither a pattern nor the name of a form. */
int es_parser_check(struct esdb_text pattern, struct esdb_error *err);

/* Compiles the value of "$parse", which is valid JSON. Close *out. ESDB_EUSAGE, -ENOMEM. */
int es_parser_open(struct esdb_text json, struct es_parser **out, struct esdb_error *err);
void es_parser_close(struct es_parser *p); /* NULL is allowed */

/* Leaves out the fields that none of these jq programs or paths can read, if that is certain. Call before the first event. */
void es_parser_serve_only(struct es_parser *p, const struct esdb_text *programs, size_t count);

/* Turns a stored event into the parsed one, whose data is in `room` until that is used again. Data that is not text stays
 * as it is, and does not match. Several threads may call this at once. 0, or -ENOMEM, which room->data also remembers. */
int es_parse_event(struct es_parser *p, struct esdb_event *e, struct es_parsed *room);

/* Returns whether es_parse_event() has matched any line. */
bool es_parser_has_matched(const struct es_parser *p);

/* Returns "combined" or "logfmt", or NULL for a pattern. */
const char *es_parser_format_name(const struct es_parser *p);

/* Gives a stored event the data that es_parse_event() has made of it. Empty data changes nothing. */
void es_parsed_show(struct esdb_text data, struct esdb_event *e);

void es_parsed_release(struct es_parsed *room);

#endif
