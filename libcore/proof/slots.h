/* slots.h: what the log has at each position: an event, the entry of a removed one, or nothing.
 *
 * Compaction leaves behind the digest of each event that it removes or empties. A position therefore has the same entry
 * before and after, and signed checkpoints stay valid.
 *
 *   the event is   stored   is_present   its digest is
 *   intact         set      true         computed from the event by es_slot_entry()
 *   emptied        set      false        the data of the emptied event
 *   removed        NULL     false        in the list of entries that its frame keeps
 *
 * There is no entry if proofs do not cover the event's stream, or if it was removed before they were turned on. */
#ifndef ES_PROOF_SLOTS_H
#define ES_PROOF_SLOTS_H

#include "format/entry.h"
#include "libcore/base/event_json.h"
#include "libcore/index/segment_view.h"

/* The texts whose hashes are digests: salt, a space, and the event's line. All zero: empty. */
struct es_preimages {
    struct es_buffer text;
    struct es_event_room room;
    bool mended; /* the last event was not stored as compact JSON: es_event_mend() */
};
#define ES_PREIMAGE_LINE_AT (2 * FMT_SALT_SIZE + 1)

/* Sets out->digest, and leaves this event's text in p. Returns 0 or -ENOMEM. */
int es_digest(struct es_preimages *p, const struct esdb_event *e, const unsigned char *salt, struct fmt_entry *out);
void es_preimages_release(struct es_preimages *p);

struct es_slot {
    uint64_t position;
    const struct fmt_event *stored; /* NULL: removed */
    uint32_t nth;                   /* of those that its frame stores */
    bool is_present; /* stored, and not emptied. Then `event` is set, and the digest is yet to be computed */
    bool has_entry;
    struct esdb_event event;
    struct fmt_entry entry;
};

/* Describes a stored event, which *out borrows. out->nth is left as it is. */
void es_slot_of(const struct fmt_event *e, uint64_t position, struct es_slot *out);

/* Gives the entry of a slot together with its digest. Returns 0 or -ENOMEM. */
int es_slot_entry(const struct es_slot *s, struct es_preimages *scratch, struct fmt_entry *out);

/* Calls fn for the committed positions from .. end - 1, until it fails. From position 0, no index is used. */
typedef int es_slot_visitor(void *context, const struct es_slot *s);
int es_slots_each(esdb *db, uint64_t from, uint64_t end, es_slot_visitor *fn, void *context, struct esdb_error *err);
/* The same within one frame that was checked, and which `end` must not exceed. */
int es_frame_slots(const struct fmt_frame *f, const unsigned char *frame, uint64_t from, uint64_t end,
                   es_slot_visitor *fn, void *context);

#endif
