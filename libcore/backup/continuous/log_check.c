/* log_check.c: see log_check.h. */
#include "libcore/backup/continuous/log_check.h"

#include <fcntl.h>

#include "libcore/backup/backup_history.h"
#include "libcore/files/seams.h"
#include "libcore/log/read_horizon.h"
#include "libcore/os/calls.h"

#define MAPPED_MAX (4u << 20) /* of a segment stay in memory while it is checked */

/* Checks frames until the one with that index is passed. Returns FMT_OK, or what has stopped the walk. */
static int walk_through(const struct es_segment_file *file, struct fmt_walk *w, uint64_t last_index) {
    size_t forgotten = w->offset;
    int step = FMT_OK;
    while (step == FMT_OK && w->index <= last_index) {
        struct fmt_frame frame;
        step = fmt_walk_peek(w, &frame);
        if (step == FMT_OK)
            step = fmt_walk_check(w, &frame);
        if (step == FMT_OK)
            fmt_walk_pass(w, &frame);
        if (w->offset - forgotten > MAPPED_MAX) {
            es_forget_pages(file->map, 0, file->map_len);
            forgotten = w->offset;
        }
    }
    return step;
}

/* Moves a walk forward if a frame begins at that offset of the file. */
static void skip_to(const struct es_segment_file *file, struct fmt_walk *w, uint64_t offset) {
    if (offset <= w->offset || file->memory)
        return;
    struct fmt_frame frame;
    bool is_frame = !fmt_frame_decode(w->base + offset, w->size - offset, &frame);
    if (is_frame)
        fmt_walk_resume(w, offset, &frame);
}

int es_check_frames(esdb *db, const struct es_checked_segment *f, uint64_t from, struct esdb_error *err) {
    struct es_segment_file file;
    const char *wrong;
    int rc = es_segment_file_open(f->fd, f->size, &file, &wrong);
    if (rc < 0)
        return es_fail_segment(err, rc, db, f->segment, 0, "%s", wrong ? wrong : "reading");

    struct fmt_walk w;
    es_segment_file_walk(&file, &w);
    skip_to(&file, &w, from);
    int step = walk_through(&file, &w, f->end.index);
    es_segment_file_close(&file);

    if (step == FMT_BAD) {
        int code = w.newer ? ESDB_EUSAGE : ESDB_ECORRUPT;
        return es_fail_offset(err, code, db, f->segment, w.fault_offset, "%s", w.fault);
    }
    if (step != FMT_OK)
        return ES_OTHER_HISTORY;
    if (w.index > f->end.index + 1)
        return ES_ENDS_IN_HOLE;
    return ES_CHAIN(w.prev_checksum) == ES_CHAIN(f->end.checksum) ? 0 : ES_OTHER_HISTORY;
}

bool es_segment_is_missing(const esdb *db, uint64_t segment) {
    return es_segment_stat(db, segment, ES_NAME_LOG, NULL) == -ENOENT && !es_segment_is_covered(db, segment);
}

/* A history whose manifest cannot be read cannot be continued either. */
static int compare_with_target(const struct es_sender *s, esdb *db, struct esdb_error *err) {
    struct es_backup_reader reader;
    enum es_backup_relation relation = ES_BACKUP_OF_OTHER_HISTORY;
    struct esdb_error why = {0};
    int rc = es_backup_reader_init(&reader, s->target, false, &why);
    if (rc == 0)
        rc = es_backup_reader_choose(&reader, s->last.history, &why);
    if (rc == 0)
        rc = es_compare_with_backup(db, &reader, &relation, err);
    else
        rc = rc == ESDB_ECORRUPT ? 0 : es_pass_on(err, rc, &why);
    es_backup_reader_release(&reader);
    return rc < 0 || relation == ES_BACKUP_OF_STORE ? rc : ES_OTHER_HISTORY;
}

int es_log_continues(const struct es_sender *sender, esdb *db, const struct es_state *s, struct esdb_error *err) {
    struct es_horizon h;
    int rc = es_horizon_all(db, &h, err);
    if (rc < 0)
        return rc;
    if (h.index < s->end.index && db->settings.replicated)
        return es_fail(err, ESDB_EUNAVAILABLE, "%s: this node is behind its backup", db->path);
    if (h.index < s->end.index || es_segment_is_missing(db, s->segment))
        return ES_OTHER_HISTORY;
    struct es_segment *holder; /* s->segment, or the one into which it was merged */
    rc = es_segment_of_frame(db, s->segment, &holder, err);
    if (rc < 0)
        return rc;

    struct es_checked_segment f = {.segment = holder->name, .fd = -1, .end = s->end};
    struct fmt_segment header;
    struct stat st = {0};
    rc = es_segment_open_file(db, f.segment, O_RDONLY, &f.fd, &st, err);
    f.size = (uint64_t)st.st_size;
    if (rc == 0)
        rc = es_segment_read_header(db, f.fd, f.segment, &header, err);
    if (rc == 0)
        rc = es_check_frames(db, &f, 0, err);
    es_close(&f.fd);
    return rc == ES_ENDS_IN_HOLE ? compare_with_target(sender, db, err) : rc;
}
