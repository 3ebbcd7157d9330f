#include "libcore/log/quarantine.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "libcore/os/calls.h"

struct content {
    const esdb *db;
    const struct es_tail_scan *scan;
    const char *reason;
};

static int fill(void *context, int fd) {
    const struct content *c = context;
    const struct fmt_mark *end = &c->scan->end;
    unsigned char block[64 << 10];
    memset(block, '\n', ES_QUARANTINE_HEADER);
    int len = snprintf((char *)block, ES_QUARANTINE_HEADER,
                       "esdb quarantine: the original log bytes start at offset %u of this file\n"
                       "segment: %016" PRIx64 "\noffset: %" PRIu64 "\nlength: %" PRIu64 "\nframe: %" PRIu64
                       "\nreason: %s\nset_aside_us: %" PRIu64 "\n",
                       ES_QUARANTINE_HEADER, end->segment, end->end_offset, c->scan->rest_end - end->end_offset,
                       end->index + 1, c->reason, es_clock_us());
    block[len] = '\n';
    int rc = es_pwrite(fd, block, ES_QUARANTINE_HEADER, 0);
    uint64_t at = end->end_offset;
    while (rc == 0 && at < c->scan->rest_end) {
        uint64_t left = c->scan->rest_end - at;
        ssize_t n = es_pread(c->db->active.fd, block, left < sizeof block ? (size_t)left : sizeof block, at);
        if (n <= 0)
            return n < 0 ? (int)n : -EIO;
        rc = es_pwrite(fd, block, (size_t)n, ES_QUARANTINE_HEADER + at - end->end_offset);
        at += (uint64_t)n;
    }
    return rc;
}

/* Chooses the first free name SEGMENT-OFFSET.N. */
static void choose_name(int dir, const struct fmt_mark *end, char name[ES_NAME_SIZE]) {
    struct stat st;
    for (unsigned n = 1;; n++) {
        snprintf(name, ES_NAME_SIZE, "%016" PRIx64 "-%016" PRIx64 ".%u", end->segment, end->end_offset, n);
        if (es_fstatat(dir, name, &st) < 0)
            return;
    }
}

int es_set_aside(esdb *db, const struct es_tail_scan *s, struct esdb_error *err) {
    assert(db->holds_append && es_may_recover(db));
    const struct fmt_mark *end = &s->end;
    struct content c = {db, s, s->fault ? s->fault : "zeros followed by other data"};
    char name[ES_NAME_SIZE];
    int dir = -1;
    if (s->rest_end <= end->end_offset || es_limit_proof(db, end->index + 1) <= end->index)
        return 0;
    int rc = es_make_folder(db, ES_QUARANTINE, &dir);
    if (rc == 0) {
        choose_name(dir, end, name);
        rc = es_create_durably(db, dir, name, fill, &c);
    }
    if (rc == 0)
        rc = es_fsync(db->dir); /* the folder may be new */
    es_close(&dir);
    if (rc < 0)
        return es_fail_at(err, rc, ES_QUARANTINE, 0, "%s/" ES_QUARANTINE ": saving an incomplete append", db->path);
    es_notice("%s/log/%016" PRIx64 ".log, offset %" PRIu64 ": incomplete append (%s); moved its %" PRIu64
              " bytes to " ES_QUARANTINE "/%s; see esdb-verify",
              db->path, end->segment, end->end_offset, c.reason, s->rest_end - end->end_offset, name);
    return 0;
}

void es_notice_hidden_frames(esdb *db, const struct es_tail_scan *s) {
    if (s->last.index <= s->end.index || db->noticed_index == s->last.index)
        return;
    db->noticed_index = s->last.index;
    es_notice("%s/log/%016" PRIx64 ".log, offset %" PRIu64 ": incomplete append; frames %" PRIu64 " to %" PRIu64
              " are not shown, although some are intact; the next append moves them to " ES_QUARANTINE "/",
              db->path, s->end.segment, s->end.end_offset, s->end.index + 1, s->last.index);
}
