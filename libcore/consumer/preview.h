/* preview.h: prints what the next run of a subscription would deliver if every handler succeeded, in the same order.
 *
 * It only reads the store, so it needs neither the subscription's lock nor write access. Both functions return 0, or a code with
 * the cause in c->err. */
#ifndef ES_CONSUMER_PREVIEW_H
#define ES_CONSUMER_PREVIEW_H

#include "libcore/consumer/consumer.h"

/* Replaces es_consumer_open() for a consumer with `is_dry_run` and `once`, and refuses the same requests. */
int es_preview_open(struct es_consumer *c);

/* Sets *has_stopped if the run would stop at a parked event, because of ES_PARK_STOP. */
int es_preview_print(struct es_consumer *c, const struct es_printer *printer, bool *has_stopped);

#endif
