/* ingest_inside.h: internal interface of the files that implement ingest.h. */
#ifndef ES_IMPORT_INGEST_INSIDE_H
#define ES_IMPORT_INGEST_INSIDE_H

#include "format/limits.h"
#include "format/text/compare.h"
#include "libcore/import/ingest.h"

/* Maximum length of an event's text, including white space: base64 data is a third longer than the event may be. */
#define EVENT_TEXT_MAX (FMT_EVENT_SIZE_MAX / 3 * 4 + (64u << 10))

static const struct esdb_text json_type = {"application/json", 16};
static const struct esdb_text text_type = {"text/plain", 10};
static const struct esdb_text binary_type = {"application/octet-stream", 24};

/* ---- room for changed texts: one event needs at most `size` bytes in total ---- */

static inline bool es_ingest_make_room(struct es_ingest *g, size_t size) {
    g->room.len = 0;
    return es_buffer_reserve(&g->room, size) == 0;
}

static inline char *es_ingest_room_end(struct es_ingest *g) {
    return g->room.chars + g->room.len;
}

/* Keeps the `len` bytes at es_ingest_room_end(). */
static inline struct esdb_text es_ingest_keep(struct es_ingest *g, size_t len) {
    struct esdb_text text = {es_ingest_room_end(g), len};

    g->room.len += len;
    return text;
}

/* ---- ingest.c ---- */

/* Reports what is wrong at a place in the input. With the second, the rest of the line is lost. */
enum es_ingest_result es_ingest_bad(struct es_ingest *g, const char *at, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
enum es_ingest_result es_ingest_bad_syntax(struct es_ingest *g, const char *at, const char *what);

/* Adds the members that the object lacks. `object` is the last text kept, or absent. */
struct esdb_text es_ingest_merge_members(struct es_ingest *g, struct esdb_text object);

/* Returns the JSON without white space between its tokens. */
struct esdb_text es_ingest_take_json(struct es_ingest *g, const struct fmt_json_value *v);

/* Makes an event from another JSON object without white space, according to the maps. `spare` bytes of room are left. */
enum es_ingest_result es_ingest_take_mapped(struct es_ingest *g, struct esdb_text object, size_t spare,
                                            struct esdb_new_event *e);

/* ---- ingest_syntax.c ---- */

/* Like es_ingest_bad_syntax(), with advice. The second returns ES_INGEST_MORE if a byte order mark may be arriving. */
enum es_ingest_result es_ingest_bad_encoding(struct es_ingest *g, const char *at, const char *encoding);
/* Returns whether this part of the input had bytes that are invalid in its encoding. `bad` then describes the first. */
bool es_ingest_refuse_rejected(struct es_ingest *g, const char *from, const char *to);
enum es_ingest_result es_ingest_bad_json(struct es_ingest *g, const char *at, const char *what);

/* ---- ingest_skip.c ---- */

/* After invalid JSON that is to be skipped: finds its end. ES_INGEST_BAD, or ES_INGEST_MORE if that has not arrived. */
enum es_ingest_result es_ingest_limit_skipping(struct es_ingest *g);

/* ---- ingest_values.c ---- */

/* Like fmt_json_scan_first(), for the next value of --json, which it puts into g->envelope. */
int es_ingest_scan_value(struct es_ingest *g, size_t *consumed, struct fmt_json_error *err);

/* Examines the line of a "[". FMT_JSON_OK: it begins an array. FMT_JSON_ERROR: it is text, and *err has an offset from
 * in->begin. FMT_JSON_MORE: that is not known yet. */
int es_ingest_check_bracket(const struct es_input *in, const char *bracket, struct fmt_json_error *err);

/* ---- ingest_array.c ---- */

#define ES_SEVERAL_ARRAYS "the input goes on after its array; pipe several arrays through jq -c '.[]'"

/* Consumes the brackets and commas before the next event. ES_INGEST_EVENT: one is to be scanned. */
enum es_ingest_result es_ingest_before_element(struct es_ingest *g);
void es_ingest_after_element(struct es_ingest *g);

/* ---- the next event of each form ---- */

enum es_ingest_result es_ingest_next_line(struct es_ingest *g, struct esdb_new_event *e); /* ingest_data.c */
enum es_ingest_result es_ingest_next_raw(struct es_ingest *g, struct esdb_new_event *e);
enum es_ingest_result es_ingest_next_row(struct es_ingest *g, struct esdb_new_event *e); /* rows.c */

#endif
