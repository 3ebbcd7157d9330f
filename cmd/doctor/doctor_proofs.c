/* doctor_proofs.c: whether checkpoints are still being signed. Only esdb-proof verify, with a checkpoint that was kept elsewhere,
 * can say that the history is unchanged. */
#include "cmd/doctor/doctor.h"
#include "format/system_streams.h"
#include "libcore/base/error.h"

/* Finds the first event of a query. Returns 0, ESDB_END or an error. The texts of *out are not valid. */
static int find(esdb *db, const struct esdb_query *q, struct esdb_event *out, struct esdb_error *err) {
    esdb_cursor *c;
    int rc = esdb_cursor_resume(db, q, NULL, 0, &c, err);
    if (rc != 0)
        return rc;
    struct esdb_error why;
    do { /* events that a scavenge removes meanwhile need no backup or signature */
        why = (struct esdb_error){0};
        rc = esdb_cursor_next(c, out, &why);
    } while (rc == ESDB_EINCOMPLETE);
    esdb_cursor_close(c);
    return es_pass_on(err, rc, &why);
}

static int find_newest(esdb *db, struct esdb_text stream, struct esdb_event *out, struct esdb_error *err) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    q.flags = ESDB_REVERSE;
    return find(db, &q, out, err);
}

int cmd_doctor_age_from(esdb *db, uint64_t position, uint64_t *age_us, struct esdb_error *err) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_query_init(&q);
    q.flags = ESDB_ALL;
    q.from_position = position;
    const int rc = find(db, &q, &e, err);
    *age_us = rc == 0 ? cmd_doctor_since(e.epoch_us) : 0;
    return rc < 0 ? rc : 0;
}

static int check(struct doctor *d, struct esdb_error *err) {
    struct esdb_event start, checkpoint;
    int rc = find_newest(d->db, FMT_TEXT(FMT_PROOFS_STREAM), &start, err);
    if (rc == ESDB_END)
        cmd_doctor_ok(d, "they are not turned on");
    if (rc != 0)
        return rc;
    rc = find_newest(d->db, FMT_TEXT(FMT_CHECKPOINTS_STREAM), &checkpoint, err);
    struct doctor_finding f = {DOCTOR_NOTE, .text = "no checkpoint has been signed yet"};
    uint64_t unsigned_us = cmd_doctor_since(start.epoch_us);
    if (rc == 0) {
        f.state = DOCTOR_OK;
        f.text = cmd_doctor_text("the newest checkpoint was signed %s ago",
                                 cmd_doctor_age(cmd_doctor_since(checkpoint.epoch_us)));
        rc = cmd_doctor_age_from(d->db, checkpoint.position, &unsigned_us, err); /* an idle store needs no new one */
    }
    if (rc < 0)
        return rc;
    if (unsigned_us > d->max_age_us) {
        f.state = DOCTOR_WARNING;
        f.advice = "See whether esdb-proof@.timer runs, or sign one now with esdb-proof checkpoint --key FILE.";
    }
    cmd_doctor_report(d, f);
    return 0;
}

void cmd_doctor_proofs(struct doctor *d) {
    struct esdb_error err = {0};
    const int rc = check(d, &err);
    if (rc < 0)
        cmd_doctor_failed(d, rc, &err);
}
