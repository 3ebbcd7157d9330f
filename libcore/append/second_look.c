#include "libcore/append/second_look.h"

#include "libcore/files/handle.h"

bool es_needs_second_look(struct es_change_look *l, int *rc) {
    const bool changes_nothing = *rc == ESDB_END || *rc == ESDB_ENOTFOUND || *rc == ESDB_ECONFLICT;
    if (!changes_nothing || l->is_confirmed || !l->db->settings.replicated)
        return false;
    l->why = (struct esdb_error){0};
    *rc = esdb_confirm(l->db, l->db->lock_timeout_ms, &l->why);
    l->is_confirmed = *rc == 0;
    return l->is_confirmed;
}

int es_confirm_before_look(esdb *db, struct esdb_error *err) {
    return db->settings.replicated ? esdb_confirm(db, db->lock_timeout_ms, err) : 0;
}
