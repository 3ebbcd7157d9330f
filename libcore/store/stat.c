#include <stdlib.h>
#include <string.h>

#include "format/text/compare.h"
#include "libcore/files/segment.h"
#include "libcore/index/replaced_files.h"
#include "libcore/index/segment_view.h"
#include "libcore/log/recover.h"
#include "libcore/log/shared_head.h"
#include "libcore/os/calls.h"

struct tally {
    int dir;
    struct esdb_stat *out;
};

static uint64_t allocated(int dir, const char *name) {
    struct stat st;
    return es_fstatat(dir, name, &st) == 0 ? (uint64_t)st.st_blocks * 512 : 0;
}

static int tally_log(void *context, const char *name) {
    struct tally *t = context;
    if (fmt_text_ends(fmt_text(name), ".log")) {
        t->out->segments++;
        t->out->log_size += allocated(t->dir, name);
    } else
        t->out->index_size += allocated(t->dir, name);
    return 0;
}

static int tally_table(void *context, const char *name) {
    struct tally *t = context;
    t->out->tables++;
    t->out->table_size += allocated(t->dir, name);
    return 0;
}

/* Counts a compressed segment. Segments that cannot be opened are reported by verification. */
static void tally_compressed(esdb *db, uint64_t name, struct esdb_stat *out) {
    struct es_segment *seg;
    bool was_open = es_segment_is_open(db, name);
    if (es_segment_open(db, name, &seg, NULL) < 0)
        return;
    if (seg->is_compressed) {
        out->compressed++;
        out->compressed_used += seg->file_size;
        out->compressed_content += seg->size;
    }
    if (!was_open) /* there may be any number of them */
        es_segment_close(db, name);
}

/* Adds up the bytes of headers and frames: whole files before the active segment, and its visible part. Also finds the
 * time of the first event. */
static int tally_segments(esdb *db, const struct es_horizon *v, struct esdb_stat *out, struct esdb_error *err) {
    uint64_t *names;
    size_t count;
    struct es_view view;
    struct fmt_event e;
    int rc = es_segment_list(db, &names, &count, err);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < count; i++) {
        struct stat st;
        if (names[i] == v->segment) {
            out->log_used += v->end_offset;
            continue;
        }
        if (es_segment_stat(db, names[i], ES_NAME_LOG, &st) == 0)
            out->log_used += (uint64_t)st.st_size;
        tally_compressed(db, names[i], out);
    }
    if (v->end_position > 0 && count > 0 && (rc = es_view_visible(db, v, names[0], &view, err)) == 0 &&
        es_view_event(&view, 0, &e, NULL) == 0)
        out->first_epoch_us = e.epoch_us;
    free(names);
    return rc;
}

int esdb_stat(esdb *db, struct esdb_stat *out, struct esdb_error *err) {
    struct es_horizon v;
    struct esdb_error poison = {0};
    struct esdb_stat s = {
        .incarnation = db->settings.incarnation, .created_us = db->settings.created_us, .settings = db->settings.user};
    memcpy(s.store_id, db->settings.user.store_id, sizeof s.store_id);
    s.head = es_head_state(db);
    es_release_replaced(db);
    int rc = es_horizon(db, &v, err);
    if (rc < 0)
        return rc;
    s.committed = s.synced = s.appended = v.index;
    if (es_head_valid(db)) {
        s.synced = es_head_synced(db);
        s.appended = es_head_appended(db);
    }
    s.end_position = v.end_position;
    s.last_epoch_us = v.last_epoch_us;
    if (es_check_poison(db, &poison) < 0) {
        s.poisoned = true;
        memcpy(s.poison, poison.text, sizeof s.poison - 1);
    }
    struct tally t = {db->log, &s};
    rc = es_list_dir(db->dir, "log", tally_log, &t);
    t.dir = db->tables;
    if (rc == 0 && db->tables >= 0)
        rc = es_list_dir(db->dir, "tables", tally_table, &t);
    if (rc < 0)
        return es_fail(err, rc, "%s", db->path);
    rc = tally_segments(db, &v, &s, err);
    if (rc < 0)
        return rc;
    s.clock_behind_us = s.last_epoch_us ? (int64_t)(s.last_epoch_us - es_clock_us()) : 0;
    *out = s;
    return 0;
}
