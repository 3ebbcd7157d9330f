/* rereader.h: reads events again that have waited, so that only what is still visible is delivered.
 *
 * A new cursor checks the whole frame of its first event. Events that follow each other closely therefore share one, as long as it
 * shows the log as it is now. Workers take events out of order, so one that this cursor has passed is read through the index of its
 * stream, which checks only that event.
 *
 * An event that the log lacks may be archived. Unpacking its archive for it alone would be slow, so its neighbours are kept too. */
#ifndef ES_CONSUMER_REREADER_H
#define ES_CONSUMER_REREADER_H

#include "libcore/consumer/consumer.h"

/* All zero: new. */
struct es_rereader {
    esdb_cursor *cursor;     /* owned; may be NULL */
    esdb_cursor *of_stream;  /* owned; has the last event that `cursor` had passed; may be NULL */
    uint64_t end, opened_ms; /* of the log, and the time, when it was opened */
    uint64_t asked, limit;   /* it can give the events after the first position and before the second */
    struct esdb_event found; /* the first at or after `asked`; position `limit`: there is none */
    struct es_reread_archives {
        struct es_buffer copies;
        struct es_buffer places; /* the position of each copy, and its offset */
        uint64_t from, limit;    /* the positions that they cover; equal: none */
        uint64_t end;            /* of the log when they were read */
    } archived;
};

/* Returns whether the consumer reads archives, and these may have the event at the position. */
bool es_consumer_may_find_archived(const struct es_consumer *c, uint64_t position);

/* As es_consumer_read_again(). *e is valid until the next call. */
int es_reread(struct es_rereader *r, struct es_consumer *c, uint64_t position, struct esdb_event *e);

/* The same for an event whose stream and version are known. */
int es_reread_version(struct es_rereader *r, struct es_consumer *c, struct esdb_text stream, uint64_t version,
                      uint64_t position, struct esdb_event *e);

void es_rereader_release(struct es_rereader *r);

/* Before waiting: closes an old cursor, which would keep its segment open after compaction. Its last event becomes invalid. */
void es_rereader_rest(struct es_rereader *r);

#endif
