/* live.h: the live index of the active segment (format/live_index.h). */
#ifndef ES_INDEX_LIVE_H
#define ES_INDEX_LIVE_H

#include "libcore/batch/batch.h"
#include "libcore/files/handle.h"
#include "libcore/files/segment.h"
#include "libcore/log/live_handle.h"
#include "libcore/log/recover.h"

/* Makes the live index of the active segment cover everything up to *tail, with room for more; append lock held. Opens,
 * creates or rebuilds the index, and adds the missing frames. A failure such as a full disk is an error only if `must`
 * is set: then nothing may be appended. */
int es_live_prepare(esdb *db, const struct es_tail *tail, uint32_t more_events, uint64_t more_keys, bool must,
                    struct esdb_error *err);

/* Returns whether a segment of `events` events should end rather than take `more`, because its live index would outgrow
 * the memory of the process's control group. The index is written at random, so the kernel would page it in and out. */
bool es_live_outgrows_memory(uint64_t events, uint64_t more);

/* Returns the number of keys (format/event_keys.h) of a batch's events. */
uint64_t es_live_keys_of(const esdb_batch *b);

/* Adds the events of a frame that was just written at `offset` of the active segment; append lock held, index prepared.
 * Streams whose `last` is known are found without reading the log, and `last` is updated. Returns false if the index
 * does not contain the events; the next es_live_prepare corrects this. */
bool es_live_add(esdb *db, esdb_batch *b, const struct fmt_frame *f, uint64_t offset);

/* For readers: opens the live index of that segment. Returns false if it is missing, invalid, or does not cover
 * `events` events. */
bool es_live_open(esdb *db, uint64_t segment, uint64_t events);

/* Announces that this number of events will be added or looked up, which determines whether to map the index.
 * Optional. */
void es_live_expect(esdb *db, uint64_t events);

/* Uses the index and its segment through mappings from now on, for a handle that will add many events. Optional. */
void es_live_map_early(esdb *db);

/* ---- look-ups: ordinals count events from the segment's first position ---- */

/* Finds the newest event of the stream with an ordinal below `events`. Returns 0, ESDB_ENOTFOUND, or ESDB_ECORRUPT if
 * the index is damaged (the caller then discards it and continues without it). seg: the active segment. */
int es_live_last(esdb *db, struct es_segment *seg, struct esdb_text stream, uint64_t events, uint32_t *ordinal,
                 struct fmt_live_entry *entry);

/* Reads the entry of an event; its stream_next is not verified. Returns false if the entry is damaged. */
bool es_live_entry(esdb *db, uint32_t ordinal, struct fmt_live_entry *out);

/* Reads consecutive entries, which the caller must verify. Returns false if they cannot be read. */
bool es_live_copy_entries(esdb *db, uint32_t first, uint32_t count, struct fmt_live_entry *out);

/* Reads the event of an entry from a mapped segment. The log must be checked, because a hash alone proves nothing. */
bool es_live_read(const struct es_segment *seg, const struct fmt_live_entry *e, struct fmt_event *out);

/* Finds event number `nth` of a stream, starting from an entry of the same stream whose number is not lower. Returns 0
 * or ESDB_ECORRUPT. */
int es_live_back(esdb *db, uint32_t ordinal, uint32_t nth, uint32_t *out);

/* Finds the events that may have a key with this hash (fmt_event_key_hash), and adds their ordinals (u32) below
 * `events` to an empty buffer, ascending. They must be checked against the log. Returns 0, -ENOMEM or ESDB_ECORRUPT.
 * ESDB_END: there are more than `most`. */
int es_live_keys(esdb *db, uint64_t hash, uint64_t events, uint64_t most, struct es_buffer *ordinals);

#endif
