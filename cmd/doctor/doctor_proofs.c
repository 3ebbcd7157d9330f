/* doctor_proofs.c: whether checkpoints are still being signed. Only esdb-proof verify, with a checkpoint that was kept elsewhere,
 * can say that the history is unchanged. */
#include "cmd/doctor/doctor.h"
#include "format/system_streams.h"

static int find_newest(esdb *db, struct esdb_text stream, struct esdb_event *out, struct esdb_error *err) {
    struct esdb_query q;
    esdb_query_init(&q);
    q.streams = &stream;
    q.stream_count = 1;
    q.flags = ESDB_REVERSE;
    return cmd_doctor_first_event(db, &q, out, err);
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
    uint64_t unsigned_us = 0;
    if (rc == ESDB_END) {
        rc = cmd_doctor_age_at(d->db, start.position, &unsigned_us, err);
    } else if (rc == 0) {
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
