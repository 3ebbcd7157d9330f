/* repair_sealed.c: repairs the sealed segments.
 *
 * Each damaged or missing segment is spliced from its own intact frames and those of the backup, and is then installed
 * like a peer's copy. The newest comes first, because it may record erasures of events in the older ones. */
#include <inttypes.h>
#include <stdlib.h>

#include "libcore/backup/intact_frames.h"
#include "libcore/files/splice.h"
#include "libcore/os/calls.h"
#include "libcore/repair/repair_steps.h"
#include "libcore/retention/heal_segment.h"
#include "libcore/store/store.h"

static bool go_on(void *context, uint64_t bytes) {
    (void)context, (void)bytes;
    return true;
}

static const struct es_pace full_speed = {.go_on = go_on};

/* ---- one segment ---- */

/* In this part, ESDB_EINVALID means that the backup cannot repair the segment, and the text says why. */
struct segment_repair {
    esdb *db;
    struct es_frame_sources sources;
    struct fmt_segment header, next;
    struct es_splice splice;
    uint64_t taken; /* frames from the backup */
};

/* The backup's header tells where a segment begins, but not what has become of it since. */
static int find_header(struct segment_repair *x, uint64_t name, struct esdb_error *err) {
    struct fmt_segment *header = &x->header;
    const int found = es_sources_header(&x->sources, name, header, err);
    if (found < 0)
        return found;
    if (!found) {
        *header = (struct fmt_segment){.header_len = FMT_SEGMENT_HEADER_SIZE, .version = FMT_VERSION};
        memcpy(header->store_id, x->next.store_id, sizeof header->store_id);
        if (!es_heal_find_header(x->db, name, &full_speed, header))
            return es_fail(err, ESDB_EINVALID, "its beginning is lost, and %s",
                           es_sources_excuse(&x->sources, x->db, name));
    }
    const bool is_own = x->sources.own.name == name && x->sources.own.has_header;
    const bool may_be_merged = !is_own && x->db->settings.features_required & ES_FEATURE_MERGED;
    const bool is_long = x->next.first_position - header->first_position > FMT_UNMERGED_POSITIONS_MAX;
    if (fmt_is_merged(header) || may_be_merged || is_long)
        fmt_segment_set_merged(header, x->next.first_index);
    return 0;
}

static int splice_frames(struct segment_repair *x, struct esdb_error *err) {
    const struct fmt_walk *log = &x->splice.at;
    const struct es_intact_frames *previous = NULL;
    uint64_t previous_name = 0;
    int rc = 0;
    while (rc == 0 && log->index < x->next.first_index) {
        const struct es_intact_frames *source;
        rc = es_sources_find(&x->sources, log, &source, err);
        if (rc < 0)
            return rc;
        if (!source)
            return es_fail(err, ESDB_EINVALID, "frame %" PRIu64 " (position %" PRIu64 ") is lost, and %s", log->index,
                           log->position, es_sources_excuse(&x->sources, x->db, log->index));
        const bool is_other_file = source != previous || source->name != previous_name;
        rc = es_splice_add_frame(&x->splice, &source->frame, source->bytes, is_other_file);
        x->taken += source == &x->sources.backup;
        previous = source;
        previous_name = source->name;
    }
    if (rc == 0)
        rc = es_splice_finish(&x->splice);
    if (rc == ESDB_ECORRUPT || rc == ESDB_ECONFLICT)
        return es_fail(err, ESDB_EINVALID, "the frames of the backup do not fit: %s", x->splice.fault);
    return rc < 0 ? es_fail_temporary(rc, err) : 0;
}

/* Healing uses up its handle. */
static int install(const struct segment_repair *x, struct es_healing *h, struct esdb_error *err) {
    struct esdb_error why = {0};
    esdb *db;
    int rc = es_open(x->db->path, ESDB_APPEND, &db, err);
    if (rc < 0)
        return rc;
    rc = es_heal_segment(db, h, &why);
    esdb_close(db);
    if (rc == ESDB_EINVALID)
        return es_fail(err, rc, "the backup %s", why.text);
    if (rc == ESDB_ECORRUPT || (rc == ESDB_EUNAVAILABLE && !h->is_newest))
        return es_fail(err, ESDB_EINVALID, "%s", why.text);
    return es_pass_on(err, rc, &why);
}

static int replace(struct segment_repair *x, bool is_newest, struct esdb_error *err) {
    struct es_healing h = {.name = x->header.first_index,
                           .fd = es_scratch_file(),
                           .is_newest = is_newest,
                           .pace = &full_speed,
                           .mixed = &x->splice};
    if (h.fd < 0)
        return es_fail_temporary(h.fd, err);
    es_splice_init_mixed(&x->splice, h.fd, &x->header, &x->next);
    int rc = splice_frames(x, err);
    es_sources_release(&x->sources); /* the temporary files may be on the store's disk */
    if (rc == 0)
        rc = install(x, &h, err);
    es_splice_release(&x->splice);
    es_close(&h.fd);
    return rc;
}

/* `file` is the segment whose file may still have some of the frames from `name` to before `next`. */
static int repair_segment(struct es_repairing *r, esdb *db, uint64_t file, uint64_t name, uint64_t next,
                          struct esdb_error *err) {
    struct segment_repair x = {.db = db, .sources.reader = &r->backup};
    struct esdb_error why = {0};
    int rc = es_frames_of_store(&x.sources.own, db, file, &why);
    if (rc == 0 && es_scrub_header(db, next, &x.next, NULL) < 0)
        rc = es_fail(&why, ESDB_EINVALID, "the segment after it must be repaired first");
    const bool was_never_compacted = x.sources.own.has_header && x.sources.own.file.header.rewritten_us == 0;
    if (rc == 0 && r->end_is_damaged && !was_never_compacted)
        rc = es_fail(&why, ESDB_EINVALID, "the newest segment, which may record erasures, must be repaired first");
    if (rc == 0)
        rc = find_header(&x, name, &why);
    if (rc == 0)
        rc = replace(&x, r->segments_left == 0, &why);
    es_sources_release(&x.sources);
    if (rc == 0)
        es_tell_repaired(r, db, name, x.taken);
    if (rc == ESDB_EUNAVAILABLE)
        return es_fail(err, rc, "%s/log/%016" PRIx64 ".log: not repaired: %s; try again", db->path, name, why.text);
    if (rc != ESDB_EINVALID)
        return es_pass_on(err, rc, &why);
    r->segments_left++;
    es_notice("%s/log/%016" PRIx64 ".log: not repaired: %s", db->path, name, why.text);
    return 0;
}

/* ---- all segments ---- */

static uint64_t greater(uint64_t a, uint64_t b) {
    return a > b ? a : b;
}

/* Returns the name of the segment before `next`, which is `lowest` or greater. Readers keep lists of segments, so it
 * begins where it did, if a header or an index still tells. Otherwise it begins where the backup's does. */
static uint64_t find_beginning(const struct es_repairing *r, const esdb *db, uint64_t lowest, uint64_t next) {
    const uint64_t known = greater(lowest, es_heal_name_before(db, next));
    const uint64_t known_end = es_heal_name_after(db, known);
    if (known_end >= next)
        return known;
    return greater(greater(known, known_end), es_backup_segment_of(&r->backup, next - 1));
}

static bool leads_to(const esdb *db, const struct es_scrubbed *s, uint64_t next) {
    struct fmt_segment header;
    return s->next == next && (es_scrub_header(db, next, &header, NULL) < 0 || es_continues(&header, s));
}

/* Repairs a segment, if it is damaged, and those that are missing between it and `next`. */
static int repair_range(struct es_repairing *r, esdb *db, uint64_t file, uint64_t next, struct esdb_error *err) {
    struct esdb_error why = {0};
    struct es_scrubbed intact = {0};
    int rc = es_scrub_segment(db, file, &full_speed, &intact, &why);
    if (rc < 0 && rc != ESDB_ECORRUPT)
        return es_pass_on(err, rc, &why);
    rc = 0;
    while (rc == 0 && next > file && !leads_to(db, &intact, next)) {
        const bool is_after_file = intact.next != 0 && intact.next < next;
        const uint64_t name = find_beginning(r, db, is_after_file ? intact.next : file, next);
        assert(file <= name && name < next);
        rc = repair_segment(r, db, is_after_file ? name : file, name, next, err);
        next = name;
    }
    return rc;
}

int es_repair_sealed(struct es_repairing *r, esdb *db, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = count; rc == 0 && i > 0 && names[i - 1] > 1; i--)
        rc = repair_range(r, db, i > 1 ? names[i - 2] : 1, names[i - 1], err);
    free(names);
    return rc;
}
