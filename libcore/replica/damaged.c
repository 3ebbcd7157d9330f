/* damaged.c: how a node goes on while a sealed segment is damaged. If all of that segment is committed, consensus needs
 * nothing of it but its last frame, which the next segment's header describes. So its frames are treated like compacted
 * ones: a node that lacks them fetches segments, from a peer that has them. */
#include <errno.h>
#include <stdlib.h>

#include "libcore/files/damage_report.h"
#include "libcore/index/healed_segments.h"
#include "libcore/log/tail_scan.h"
#include "libcore/replica/replica_internal.h"

static bool is_damage(int code) {
    return code == ESDB_ECORRUPT || code == -EIO;
}

/* Reports the segment that should contain a frame, and returns the name of the next one; 0: there is none. */
static uint64_t report(struct es_replica *r, uint64_t index) {
    uint64_t *names, next = 0;
    size_t count;
    if (es_segment_list(r->db, &names, &count, NULL) < 0)
        return 0;
    size_t after = es_segments_before(names, count, index + 1);
    if (after < count) {
        next = names[after];
        es_report_damage(r->db, after > 0 ? names[after - 1] : 1);
    }
    free(names);
    return next;
}

static void give_up_before(struct es_replica *r, uint64_t next) {
    r->reading.segment = NULL;
    if (r->compacted < next - 1)
        r->compacted = next - 1;
}

bool es_replica_pass_damage(struct es_replica *r, uint64_t index, int code) {
    uint64_t next = is_damage(code) ? report(r, index) : 0;
    if (next == 0 || next > r->committed) /* nodes are sent to fetch a segment once the next one has a commit */
        return false;
    give_up_before(r, next);
    return true;
}

int es_replica_walk_past_damage(struct es_replica *r, uint64_t *first, es_replica_walk_fn *fn, void *context,
                                struct esdb_error *err) {
    struct esdb_error damage = {0};
    for (uint64_t index = *first;;) {
        struct esdb_error why = {0};
        int rc = es_replica_walk_on(r, &index, fn, context, &why);
        if (rc == 0)
            break;
        index = is_damage(rc) ? report(r, index) : 0;
        if (index == 0)
            return es_pass_on(err, rc, &why);
        r->reading.segment = NULL;
        damage = why;
        *first = index;
    }
    if (damage.code == 0)
        return 0;
    if (*first - 1 > r->committed)
        return es_pass_on(err, damage.code, &damage);
    give_up_before(r, *first);
    return 0;
}

bool es_replica_look_behind(struct es_replica *r, uint64_t index, struct es_replica_frame *out) {
    struct es_segment *next;
    if (index > r->committed || es_segment_stat(r->db, index + 1, ES_NAME_LOG, NULL) < 0 ||
        es_segment_get(r->db, index + 1, &next, NULL) < 0)
        return false;
    *out = (struct es_replica_frame){
        .mark = es_mark_after(next, index), .term = next->header.last_term, .kind = FMT_FRAME_BARRIER};
    return true;
}

bool es_replica_must_save(struct es_replica *r) {
    struct es_replica_frame f;
    if (!es_replica_look(r, r->committed, &f) || f.mark.segment == r->saved_name)
        return false;
    r->saved_name = f.mark.segment;
    return f.mark.segment > 1;
}

bool es_replica_may_heal(const struct es_replica *r, const struct esdb_error *why) {
    uint64_t segment = es_segment_of_error(why);
    if (!is_damage(why->code) || segment == 0)
        return false;
    if (es_segment_stat(r->db, 1, ES_NAME_LOG, NULL) == -ENOENT) /* that is reported for the first one that exists */
        segment = 1;
    es_report_damage(r->db, segment);
    return segment < r->tail.mark.segment;
}

void es_replica_close_healed(struct es_replica *r) {
    r->reading.segment = NULL;
    es_close_healed(r->db);
}
