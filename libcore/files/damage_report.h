/* damage_report.h: whoever meets damage in a segment of a replicated store says so, and the node's daemon examines that
 * segment and heals it. A report is only a hint: it may be lost, repeated or wrong. */
#ifndef ES_FILES_DAMAGE_REPORT_H
#define ES_FILES_DAMAGE_REPORT_H

#include "libcore/files/handle.h"

/* Reports a segment that is damaged or missing, or that the next one does not continue. es_fail_segment and
 * es_fail_offset call this. Does nothing in a standalone store. */
void es_report_damage(const esdb *db, uint64_t segment);

/* Returns whether this process has reported any. */
bool es_has_reported_damage(void);

/* Sets the receiver for this process, unless it has one. It is called from any thread, and must not wait. */
typedef void es_damage_fn(const esdb *db, uint64_t segment);
void es_send_damage_to(es_damage_fn *receiver);

/* Returns the segment in which an error is located; 0: none. */
uint64_t es_segment_of_error(const struct esdb_error *err);

#endif
