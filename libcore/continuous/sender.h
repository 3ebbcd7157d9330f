/* sender.h: checks the files of a store, and sends what a manifest lacks of them. TARGET.md section 4. */
#ifndef ES_CONTINUOUS_SENDER_H
#define ES_CONTINUOUS_SENDER_H

#include "libcore/continuous/target_manifest.h"

enum { ES_OTHER_HISTORY = 2 };

struct es_sender {
    struct es_target target;
    struct es_object last;              /* store, incarnation, history, number and stamp of the latest object */
    struct es_target_manifest manifest; /* keeps what was sent, also after a failure */
    bool needs_manifest;                /* no run may be sent before the next one */
    uint64_t calls, sent;               /* bytes of the store's files */
    void (*progress)(void *context, uint64_t done, uint64_t total);
    void *context;
};

/* Returns the key of a new object, without offset, size and hash. No key is ever used twice. */
struct es_object es_sender_key(struct es_sender *s, enum es_object_kind kind, struct es_log_end end);

/* Sends what is new as a run; or as pieces, and sets needs_manifest. Then the manifest's files are a state that the
 * store has had, which ends at *out. ES_OTHER_HISTORY: its log does not continue what was sent. */
int es_send(struct es_sender *s, esdb *db, struct es_saved_state *out, struct esdb_error *err);

/* Returns 1 if the store's log is, or continues, that of the state; 0 if not; or an error. */
int es_log_continues(esdb *db, const struct es_saved_state *s, struct esdb_error *err);

#endif
