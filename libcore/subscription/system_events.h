/* system_events.h: appends the records of subscriptions and links. Each is decided on what was read, expects the version
 * that was read, and is decided again after a conflict. */
#ifndef ES_SUBSCRIPTION_SYSTEM_EVENTS_H
#define ES_SUBSCRIPTION_SYSTEM_EVENTS_H

#include "libcore/base/error.h"
#include "libcore/base/json_writer.h"

#define ES_SUB_CONFLICTS_MAX 1000 /* maximum number of retries after conflicts */

/* Another process has written first: reload the state and retry the change. */
#define ES_SUB_OVERTAKEN 1

int es_system_add(esdb_batch *b, struct esdb_text stream, const char *type, struct esdb_text data,
                  struct esdb_error *err);

/* Likewise for the event that follows the version `expected`, or any (ESDB_ANY). Checks `data`, and releases it. */
int es_system_add_next(esdb_batch *b, struct esdb_text stream, int64_t expected, const char *type,
                       struct es_buffer *data, struct esdb_error *err);

/* Appends a record that expects nothing. Ends the object that has begun in `data`, checks it, and releases it.
 * A cluster does not store a policy of a permanently deleted stream (append/checks.c). That is no error, since it has no effect. */
int es_append_record(esdb *db, struct esdb_text stream, struct esdb_text type, struct es_buffer *data, unsigned flags,
                     struct esdb_error *err);

/* Like esdb_append(), but a conflict is ES_SUB_OVERTAKEN, and leaves *err alone. */
int es_system_append(esdb *db, esdb_batch *b, unsigned flags, struct esdb_receipt *out, struct esdb_error *err);

/* Gives up after too many conflicts: ESDB_EUNAVAILABLE. */
int es_system_contended(struct esdb_text name, struct esdb_error *err);

#endif
