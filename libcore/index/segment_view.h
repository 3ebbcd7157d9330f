/* segment_view.h: a uniform interface to a segment's index, whether it is the live one, a sealed file, or built in
 * memory because neither exists. Ordinals count events from the segment's first position. Damage in an index never
 * affects results: the index is rebuilt from the log. */
#ifndef ES_INDEX_SEGMENT_VIEW_H
#define ES_INDEX_SEGMENT_VIEW_H

#include "libcore/files/segment.h"
#include "libcore/index/directory.h"
#include "libcore/index/seal.h"
#include "libcore/log/read_horizon.h"

/* A segment as seen through its index, up to a number of events. Valid until the store is closed. */
struct es_view {
    esdb *db;
    struct es_segment *seg;
    bool live;
    uint64_t end_position; /* limit that it was opened with; UINT64_MAX: the segment is sealed */
    uint64_t events;       /* ordinals below this are visible */
};

/* Opens the view of a segment. end_position limits it (to what is visible); UINT64_MAX: all of a sealed segment. */
int es_view_open(esdb *db, uint64_t segment, uint64_t end_position, struct es_view *out, struct esdb_error *err);

/* The same for as much of a segment as is visible. */
static inline int es_view_visible(esdb *db, const struct es_horizon *visible, uint64_t segment, struct es_view *out,
                                  struct esdb_error *err) {
    return es_view_open(db, segment, segment == visible->segment ? visible->end_position : UINT64_MAX, out, err);
}

/* The same for *name, which is in an array from es_segment_list(), with es_segment_check_listed(). */
int es_view_listed(esdb *db, const struct es_horizon *visible, const uint64_t *name, struct es_view *out,
                   struct esdb_error *err);

/* A stream in a view, whose events are numbered nth = 0 .. count-1. It is looked up again if the view's index
 * changes. */
struct es_view_stream {
    uint64_t count;
    uint64_t first_version;       /* of event 0; sealed only */
    struct es_event_place newest; /* the newest event */
    uint32_t first_posting;       /* sealed only */
    bool live;                    /* found in the live index */
    uint32_t index_generation;
    uint8_t name_len;
    char name[FMT_STREAM_NAME_MAX];
};

/* Finds a stream. ESDB_ENOTFOUND: it has no event here. */
int es_view_stream(struct es_view *v, struct esdb_text stream, struct es_view_stream *out, struct esdb_error *err);

/* Writes the places of events from..to-1 of the stream to `out`. */
int es_view_places(struct es_view *v, struct es_view_stream *s, uint64_t from, uint64_t to, struct es_event_place *out,
                   struct esdb_error *err);

/* Finds the ordinal of event `nth` of the stream, which must exist. */
int es_view_ordinal(struct es_view *v, struct es_view_stream *s, uint64_t nth, uint32_t *out, struct esdb_error *err);

/* Finds the first of the events from..to-1 of the stream that is at or after a position; `to`: none. */
int es_view_search(struct es_view *v, struct es_view_stream *s, uint64_t from, uint64_t to, uint64_t position,
                   uint64_t *out, struct esdb_error *err);

/* Finds the offset of an event's record in the segment; 0: it is unreadable; ES_OFFSET_REMOVED. */
int es_view_offset(struct es_view *v, uint32_t ordinal, uint64_t *offset, struct esdb_error *err);

/* Lets a loop over ordinals skip what was removed: es_index_gap_end(). */
static inline uint64_t es_view_gap_end(const struct es_view *v, uint64_t ordinal, bool reverse) {
    return v->seg->header.rewritten_us != 0 ? es_index_gap_end(&v->seg->index.table, (uint32_t)ordinal, reverse)
                                            : ordinal;
}

/* Finds the offset of the header of the frame that contains the event. */
int es_view_frame(struct es_view *v, uint32_t ordinal, uint64_t *offset, struct esdb_error *err);

/* Finds the events that may have a key with this hash (fmt_event_key_hash), and writes their ordinals (u32) to the
 * buffer, ascending. Each must be checked against its event. ESDB_END: there are more than `most`. */
int es_view_few_keys(struct es_view *v, uint64_t hash, uint64_t most, struct es_buffer *ordinals,
                     struct esdb_error *err);

/* The same, however many there are. */
static inline int es_view_keys(struct es_view *v, uint64_t hash, struct es_buffer *ordinals, struct esdb_error *err) {
    return es_view_few_keys(v, hash, UINT64_MAX, ordinals, err);
}

/* Checks an event's record, of which `room` bytes are at `at`. Returns what is wrong; NULL: nothing, and *out is the
 * event. */
const char *es_view_check(const struct es_view *v, const unsigned char *at, uint64_t offset, size_t room,
                          struct fmt_event *out);

/* Reports this error with its location. Returns ESDB_ECORRUPT, or ESDB_EUSAGE if the event has a newer format. */
int es_view_wrong(const struct es_view *v, uint32_t ordinal, uint64_t offset, const char *wrong,
                  struct esdb_error *err);

/* Reads an event and verifies its checksum. ESDB_ECORRUPT: err has the location. ESDB_ENOTFOUND, without an error text:
 * retention has removed it. */
int es_view_event(struct es_view *v, uint32_t ordinal, struct fmt_event *out, struct esdb_error *err);
int es_view_event_at(struct es_view *v, struct es_event_place place, struct fmt_event *out, struct esdb_error *err);

/* Streams of the active segment whose names cannot be read in any of their events. All zero: there are none. */
struct es_unnamed {
    struct esdb_error damage; /* ESDB_ECORRUPT, with the location of the newest such event */
    uint64_t position;        /* of that event */
};

/* Adds the streams of the segment whose names begin with `prefix` to out, each as a length byte and the name. May include
 * streams whose events are all after the end of the view. A name that cannot be read may have that prefix, so it is reported in
 * *unnamed, which is otherwise left alone. The handle does not remember this damage, so other streams stay usable. */
int es_view_list_names(struct es_view *v, struct esdb_text prefix, struct es_buffer *out, struct es_unnamed *unnamed,
                       struct esdb_error *err);

/* The same for a caller that does no harm if it overlooks a stream. */
int es_view_names(struct es_view *v, struct esdb_text prefix, struct es_buffer *out, struct esdb_error *err);

/* Returns ESDB_ECORRUPT if the index of that segment was built from damaged data, or the next segment is missing. */
int es_segment_is_whole(const esdb *db, const struct es_segment *s, struct esdb_error *err);

/* Returns ESDB_ECORRUPT, with the first location, if an index that this handle uses was built from a damaged segment:
 * then events that were not found may have been there. Returns 0 otherwise. */
int es_index_is_whole(const esdb *db, struct esdb_error *err);

/* Of the damaged or missing parts for which that fails: returns where the last one begins that does so before `end`; 0: none. */
uint64_t es_index_last_damage(const esdb *db, uint64_t end);

/* Returns a position at or before which a segment begins, or else `end`. It opens no file, so it serves for one that is lost. */
uint64_t es_segment_begins_by(const esdb *db, uint64_t name, uint64_t end);

/* Opens or refreshes the directory of all sealed segments before `active`. *out is borrowed. */
int es_directory_get(esdb *db, uint64_t active, struct es_directory **out, struct esdb_error *err);

/* The same, but the caller owns *out, and closes it with es_directory_close. */
int es_directory_active(esdb *db, uint64_t active, struct es_directory **out, struct esdb_error *err);

/* es_directory_places() in that directory. */
int es_sealed_places(esdb *db, uint64_t active, struct esdb_text stream, struct es_place **out, size_t *count,
                     struct esdb_error *err);

/* The same, followed by a place for the segment `active`, which may not contain the stream. Never ESDB_ENOTFOUND. */
int es_stream_places(esdb *db, uint64_t active, struct esdb_text stream, struct es_place **out, size_t *count,
                     struct esdb_error *err);

/* Closes the segments that are not needed, and lets the directory release their indexes; nothing if any may be borrowed. */
void es_segments_rest(esdb *db, bool (*is_needed)(esdb *db, const struct es_segment *s));

/* Performs the directory merges that are due; compaction lock held. After a failure, they are done later. */
void es_directory_tidy(esdb *db, uint64_t active);

/* Finds the version of the stream's newest event in the view of the active segment, or in a segment before it.
 * ESDB_ENOTFOUND: there is no such stream. last: may be NULL; the place of that event in the live index, as in struct
 * es_batch_stream. */
int es_stream_version(struct es_view *active, struct esdb_text stream, uint64_t *version, uint32_t *last,
                      struct esdb_error *err);

/* Converts a stored event to the form in which callers get it. *out borrows from the same bytes. */
static inline void es_event_show(const struct fmt_event *e, uint64_t position, struct esdb_event *out) {
    *out = (struct esdb_event){.position = position,
                               .version = e->version,
                               .epoch_us = e->epoch_us,
                               .stream_id = e->stream_id,
                               .event_type = e->event_type,
                               .event_id = e->event_id,
                               .data = e->flags & FMT_EVENT_HAS_DATA ? e->data : (struct esdb_text){0},
                               .metadata = e->flags & FMT_EVENT_HAS_METADATA ? e->metadata : (struct esdb_text){0},
                               .data_content_type = e->data_content_type,
                               .metadata_content_type = e->metadata_content_type,
                               .binary = e->flags & FMT_EVENT_BINARY};
}

#endif
