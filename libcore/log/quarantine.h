/* quarantine.h: keeps bytes of the log that recovery considers unfinished appends. Only a person removes these files.
 * FORMAT.md section 2 describes them. */
#ifndef ES_LOG_QUARANTINE_H
#define ES_LOG_QUARANTINE_H

#include "libcore/files/handle.h"
#include "libcore/log/tail_scan.h"

#define ES_QUARANTINE "quarantine"
#define ES_QUARANTINE_HEADER 512u /* text padded with newlines; the original bytes of the segment follow */

/* Copies the bytes after s->end durably to quarantine and reports this (esdb_on_notice). Append lock held, the segment
 * open for writing. Does nothing if no bytes follow, or if a truncation in a replicated store has begun to remove
 * them. */
int es_set_aside(esdb *db, const struct es_tail_scan *s, struct esdb_error *err);

/* For readers that stop at an unfinished append: reports, once, if intact frames follow it. A power cut can cause that,
 * but so can damage to a copy that has no head page, and then those frames were acknowledged. */
void es_notice_hidden_frames(esdb *db, const struct es_tail_scan *s);

#endif
