#include "libcore/backup/continuous/full_target.h"

static bool is_expired(const struct es_sender *s, const struct es_file_part *part) {
    if (part->last == ES_STILL_THERE)
        return false;
    for (ES_EACH(es_state, past, s->manifest.past))
        if (ES_STATE_HAS(past, part) && !es_state_has_expired(s, past))
            return false;
    return true;
}

static void mark_needed(const struct es_sender *s, struct es_buffer listing, bool drops_expired) {
    for (ES_EACH(es_file_part, part, s->known))
        es_target_mark(listing, &part->object);
    for (ES_EACH(es_file_part, part, s->manifest.parts))
        if (!drops_expired || !is_expired(s, part))
            es_target_mark(listing, &part->object);
}

/* Returns the stamp of the newest manifest that may exist. A command may have stored one that it does not list yet. */
static uint64_t newest_manifest(const struct es_sender *s, const struct es_backup_record *record,
                                struct es_buffer listing) {
    if (es_target_is_command(s->target->where))
        return record->manifest;
    uint64_t stamp_us = 0;
    for (ES_EACH(es_object, o, listing))
        if (o->history == record->history && o->kind == ES_MANIFEST)
            stamp_us = o->stamp_us;
    return stamp_us;
}

uint64_t es_target_make_room(const struct es_sender *s, const struct es_backup_record *record, struct es_buffer listing,
                             bool drops_expired) {
    const uint64_t newest = newest_manifest(s, record, listing);
    const bool is_confirmed = record->confirmed == s->manifest.now.id && es_target_mark(listing, &s->manifest.key);
    uint64_t lowest = UINT64_MAX;
    mark_needed(s, listing, drops_expired);
    for (ES_EACH(es_object, o, listing)) { /* manifests come first, so none outlives its objects */
        if (o->history != record->history || o->is_needed)
            continue;
        const bool is_superseded = is_confirmed && o->stamp_us < record->confirmed;
        const bool is_abandoned = o->kind == ES_PIECE && o->stamp_us > newest;
        if (!is_superseded && !is_abandoned)
            continue;
        if (es_target_delete(s->target, o, NULL) < 0)
            break;
        if (o->stamp_us < lowest)
            lowest = o->stamp_us;
    }
    return lowest;
}
