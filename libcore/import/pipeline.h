/* pipeline.h: appends frames to the store and returns their receipts.
 *
 * With slow input, the caller's thread appends each frame and makes it durable at once. With faster input, a second
 * thread appends finished frames, starts writing them to disk, and makes many of them durable with one sync, while the
 * caller fills the next ones. In both cases, a receipt is returned only when its frame is durable, and receipts are in
 * order. */
#ifndef ES_IMPORT_PIPELINE_H
#define ES_IMPORT_PIPELINE_H

#include "libcore/import/framer.h"

struct es_pipeline;

/* Is the side of the framer that appends. With the option `resume`, the last event of each frame records how much of the
 * input is written, and receipts omit it. The handle belongs to the pipeline until it is closed. NULL: out of memory. With
 * `remote` instead of db, each frame is durable before the next one is filled. */
struct es_pipeline *es_pipeline_open(esdb *db, const struct es_remote_store *remote, struct es_framer *framer);

/* Appends the frame, and replaces it by an empty one, whose batch is NULL if memory is short. `full`: more input is likely to
 * follow at once; otherwise, the frame becomes durable without delay. Returns 0, or the code of the append that failed: then
 * nothing more is written, and es_pipeline_close() reports the cause. */
int es_pipeline_submit(struct es_pipeline *p, struct es_frame *frame, bool full);

/* Call when the input pauses: makes the appended frames durable. *busy: the other thread is still doing that. 0 or the
 * code of a failure. */
int es_pipeline_pause(struct es_pipeline *p, bool *busy);

/* Finishes all frames. Sets events, lines and last_position of *out to what is durable. 0 or
 * the first failure. */
int es_pipeline_close(struct es_pipeline *p, struct esdb_import_result *out, struct esdb_error *err);

#endif
