/* only_copies.h: an erasure or a permanent deletion gives up the only copy of a state only if the user says so.
 *
 * Open a guard, ask it about everything that is to go, and check it before the first change. While it is open, the records that
 * the handle writes keep the states that the user has chosen, also if they are of events that turn up later. */
#ifndef ES_RETENTION_ONLY_COPIES_H
#define ES_RETENTION_ONLY_COPIES_H

#include "libcore/retention/needs.h"
#include "libcore/stream/keeper.h"

struct es_state_guard {
    struct es_needs needs;
    bool may_give_up;
    struct es_buffer choice;  /* the states to keep, as JSON: true for all, or a list of names; empty: none */
    struct es_buffer at_risk; /* struct state_at_risk */
    struct es_buffer streams; /* struct esdb_text: those that were asked about, if the choice has names */
    struct es_pool texts;
    struct esdb_error doubt; /* why more states may be at risk */
    struct es_keeper keeper;
};

/* `consent` may be NULL. The caller closes *g in any case, and must not move it. ESDB_EUSAGE: a node could not keep states. */
int es_state_guard_open(struct es_state_guard *g, esdb *db, const struct esdb_consent *consent, struct esdb_error *err);
void es_state_guard_close(struct es_state_guard *g);

/* Takes the choice of a recorded erasure, unless the user has made one. */
void es_state_guard_recall(struct es_state_guard *g, struct esdb_text choice);

/* Returns whether the guard needs to be asked at all. */
static inline bool es_state_guard_has_work(const struct es_state_guard *g) {
    return !g->may_give_up || g->choice.len > 0;
}

/* Notes the states that cannot be computed again without an event. event == NULL: without the whole stream. */
void es_state_guard_ask(struct es_state_guard *g, struct esdb_text stream, const struct es_erased_event *event);

/* Notes a state that would outlast the erasure with a text of its filters (erase_states.h). The caller discards it unless it is
 * kept. The texts of the state are borrowed. */
void es_state_guard_note_text(struct es_state_guard *g, struct es_saved_state state);
bool es_state_guard_keeps(const struct es_state_guard *g, struct es_saved_state state);

/* ESDB_ENEEDED: one of those is neither kept nor given up. ESDB_EUSAGE: one would be given up, and a name seems misspelt. */
int es_state_guard_check(struct es_state_guard *g, struct esdb_error *err);

/* Makes the records that the handle writes keep the same states as `record`, until db->keeper is cleared. Both are borrowed. */
struct es_recorded_keeper {
    struct es_keeper keeper;
    esdb *db;
    const struct esdb_event *record;
};
void es_keep_as_recorded(struct es_recorded_keeper *k, esdb *db, const struct esdb_event *record);

/* Adds "the projection NAME" or "the snapshots STREAM:KIND" to a list for a message, or counts it if the list is long. */
struct es_name_list {
    struct es_buffer text;
    size_t unnamed;
};
void es_name_list_add(struct es_name_list *l, const char *noun, struct esdb_text name);
void es_name_list_add_state(struct es_name_list *l, struct es_saved_state state);
const char *es_name_list_end(struct es_name_list *l); /* valid until l->text is released */

#endif
