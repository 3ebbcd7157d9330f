/* pipeline.h: appends frames to the store and returns their receipts.
 *
 * With slow input, the caller's thread appends each frame and makes it durable at once. With faster input, a second
 * thread appends finished frames, starts writing them to disk, and makes many of them durable with one sync, while the
 * caller fills the next ones. In both cases, a receipt is returned only when its frame is durable, and receipts are in
 * order. */
#ifndef ES_IMPORT_PIPELINE_H
#define ES_IMPORT_PIPELINE_H

#include "libcore/base/buffer.h"
#include "libcore/import/remote_store.h"

struct es_pipeline;

/* Uses the options linger_ms, receipts, context and resume: with `resume`, the last event of each frame records how
 * much of the input is written, and receipts omit it. `flags`: of esdb_append. *o and the handle belong to the pipeline
 * until it is closed. NULL: out of memory. With `remote` instead of db, each frame is durable before the next one
 * is filled. */
struct es_pipeline *es_pipeline_open(esdb *db, const struct es_remote_store *remote,
                                     const struct esdb_import_options *o, unsigned flags);

/* Expects a version of a stream in the first frame; each later frame expects what the previous one wrote. Copies the
 * text. Call before the first submit. 0 or -ENOMEM. */
int es_pipeline_expect(struct es_pipeline *p, struct esdb_text stream_id, int64_t expected);

/* Returns an empty batch, to be passed to es_pipeline_submit(). NULL: out of memory. */
esdb_batch *es_pipeline_batch(struct es_pipeline *p);

/* Appends the batch as one frame. *event_lines: as for es_rejected_remove(); it is left empty. `lines`: for the
 * receipt. `full`: more input is likely to follow at once; otherwise,
 * the frame becomes durable without delay. `flags`: additional ones for this frame. An empty batch only checks
 * expectations. Returns 0, or the code of the append that failed: then nothing more is written, and es_pipeline_close()
 * reports the cause. */
int es_pipeline_submit(struct es_pipeline *p, esdb_batch *b, struct es_buffer *event_lines, uint64_t lines,
                       unsigned flags, bool full);

/* Call when the input pauses: makes the appended frames durable. *busy: the other thread is still doing that. 0 or the
 * code of a failure. */
int es_pipeline_pause(struct es_pipeline *p, bool *busy);

/* Finishes all frames. Sets events, lines and last_position of *out to what is durable, and adds to `skipped`. 0 or
 * the first failure. */
int es_pipeline_close(struct es_pipeline *p, struct esdb_import_result *out, struct esdb_error *err);

#endif
