/* fitter.h: appends the frames of an import, and fits them to what the store already has: --skip-known and --raise-times.
 *
 * Other processes may append at any moment, so the fitter takes no lock and relies on no look at the store. The append itself
 * refuses a frame with a known id or with a time that steps back. After such a conflict the fitter looks again, adapts the
 * frame and repeats it. This works alike on a standalone store and on any node of a cluster. Only archived events must be
 * found beforehand, since the append does not know them. */
#ifndef ES_IMPORT_FITTER_H
#define ES_IMPORT_FITTER_H

#include "libcore/import/archived_ids.h"

/* Zero-initialized. It belongs to the side of the framer that appends. */
struct es_fitter {
    uint64_t known, raised; /* how many events so far */
    bool expects_known;     /* the last frame had known events, so the next one is examined before its first attempt */
    uint64_t newest_us;     /* the store's time is at least this */
    esdb_batch *copy;       /* of the frame, with raised times; owned */
    struct es_archived_ids archived;
};

/* As esdb_append(). Known events are removed from the frame, and the receipt does not count them. */
int es_fitter_append(struct es_fitter *fit, esdb *db, const struct es_dialect *dialect, struct es_frame *frame,
                     unsigned flags, struct esdb_receipt *out, struct esdb_error *err);

/* Tells how many events were skipped or raised, unless the import wants no receipts. */
void es_fitter_report(const struct es_fitter *fit, const struct esdb_import_options *o);

void es_fitter_release(struct es_fitter *fit);

#endif
