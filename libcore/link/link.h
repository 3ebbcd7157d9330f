/* link.h: links (esdb/links.h) and their records. FORMAT.md, "Links".
 *
 *   $link-def:NAME       the definition, and whether it is started, stopped or deleted; the newest event says it all
 *   $link-state:NAME     checkpoints; the newest event says it all
 *   $link:NAME           the copies
 *   $parked:$link:NAME   the events that were skipped, and why
 *
 * Copies, skipped events and the checkpoint after them are one frame, which expects the versions of the definition and
 * of the previous checkpoint. That alone makes a link exactly-once: a crash or a restore keeps both or neither, and a
 * second runner, or one whose link was stopped, gets a conflict. The lock byte and the lease (link_claim.c) only keep
 * runners from wasting each other's work. */
#ifndef ES_LINK_H
#define ES_LINK_H

#include "libcore/base/pool.h"
#include "libcore/index/copy_source.h"
#include "libcore/subscription/subscription.h"

enum es_link_stream { ES_LINK_DEFINITIONS, ES_LINK_CHECKPOINTS, ES_LINK_COPIES, ES_LINK_SKIPS, ES_LINK_STREAMS };
enum es_link_kind { ES_LINK_CREATED, ES_LINK_STARTED, ES_LINK_STOPPED, ES_LINK_DELETED, ES_LINK_KINDS };

/* An event of "$link-def:NAME". */
struct es_link_record {
    int64_t version; /* of that event; -1: there is none, and kind is ES_LINK_DELETED */
    enum es_link_kind kind;
    struct esdb_text selector; /* JSON */
    struct esdb_text program;  /* at == NULL: none */
    uint64_t timeout_ms, start, created_us;
    uint64_t first_copy, first_skip; /* lower versions in those streams belong to earlier links of the same name */
};

/* An event of "$link-state:NAME". */
struct es_link_checkpoint {
    int64_t version;               /* of that event; -1: there is none */
    uint64_t saved_us;             /* likewise */
    uint64_t position;             /* everything before it was processed */
    uint64_t checked;              /* as in struct esdb_bookmark; 0: the position of the event that it is saved in */
    uint64_t next_copy, next_skip; /* the next versions of those streams */
    uint64_t last_position, last_epoch_us;
    uint64_t events_per_second;
    char host[65]; /* of the runner; "": none */
    uint64_t pid;
    uint64_t node, lease_ms; /* in a replicated store: the runner's raft id, and its lease from this event on */
    bool repeats_nothing;    /* the link began where an earlier one of its name, which has made copies, had stopped */
    bool leaves_gap;         /* it began after sources that the earlier one had not reached */
    bool reads_archives;     /* it is kept here, because version 2.0 refuses a definition with an unknown member */
    bool is_lost;            /* by a restore or by damage: `position` is unknown */
};

struct esdb_link {
    esdb *db;
    char name[ESDB_LINK_NAME_MAX + 1];
    char stream_names[ES_LINK_STREAMS][FMT_STREAM_NAME_MAX + 1];
    struct esdb_text stream[ES_LINK_STREAMS];
    struct es_link_record record;
    struct es_link_checkpoint checkpoint;
    char *texts;                     /* of the record; owned */
    esdb_selector *selector;         /* owned; NULL: the link does not exist */
    struct es_buffer wheres, select; /* of esdb_link_narrow() */
    struct es_pool match;            /* likewise */
    uint64_t removals; /* how often its copier has found that retention had removed events before they were read */
};

static inline bool es_link_exists(const esdb_link *l) {
    return l->record.kind != ES_LINK_DELETED;
}

/* Returns whether a runner should serve the link. */
static inline bool es_link_is_started(const esdb_link *l) {
    return l->record.program.at && (l->record.kind == ES_LINK_CREATED || l->record.kind == ES_LINK_STARTED);
}

/* Returns whether the link may copy sources again that an earlier one of its name has copied. */
static inline bool es_link_may_repeat(const esdb_link *l) {
    return l->record.first_copy > 0 && !l->checkpoint.repeats_nothing && !l->checkpoint.leaves_gap;
}

/* ---- link_record.c ---- */

/* Like esdb_link_open(), but also succeeds if the link does not exist. */
int es_link_load(esdb *db, struct esdb_text name, esdb_link **out, struct esdb_error *err);

/* esdb_link_names(). With accepts_damage, it leaves out a link whose name cannot be read. */
int es_link_names(esdb *db, bool accepts_damage, struct esdb_text **names, size_t *count, struct esdb_error *err);

/* Fail with ESDB_ENOTFOUND if the link does not exist; the second also with ESDB_EUSAGE if it has no program. */
int es_link_must_exist(const esdb_link *l, struct esdb_error *err);
int es_link_must_have_program(const esdb_link *l, struct esdb_error *err);

/* Decode an event of "$link-def:NAME" or "$link-state:NAME". Texts point into the event, and `program` is still a JSON
 * string. False: it is invalid or of a newer version, and *out has what could be understood. */
bool es_link_decode_record(const struct esdb_event *e, struct es_link_record *out);
bool es_link_decode_checkpoint(const struct esdb_event *e, struct es_link_checkpoint *out);

/* Add the next definition, or the next checkpoint, to a batch that then expects what `l` has loaded: the first its
 * definition, the second both. */
int es_link_add_record(esdb_batch *b, const esdb_link *l, const struct es_link_record *r, struct esdb_error *err);
int es_link_add_checkpoint(esdb_batch *b, const esdb_link *l, const struct es_link_checkpoint *c,
                           struct esdb_error *err);

/* ---- link_info.c ---- */

/* Opens a cursor over the events that a link with a program passes to jq after a checkpoint. --select is left to jq:
 * link_program.h. */
int es_link_open_sources(const esdb_link *l, const struct es_link_checkpoint *from, uint64_t step_max,
                         esdb_cursor **out, struct esdb_error *err);

/* Returns whether a runner would find nothing to copy or report, and no reason to move the checkpoint. False if in doubt. */
bool es_link_is_idle(const esdb_link *l);

/* ---- link_sources.c ---- */

/* Checks that a link with a program may read these streams, and would not feed itself. ESDB_EUSAGE. */
int es_link_check_sources(const esdb_link *l, const struct esdb_query *q, struct esdb_error *err);

/* Returns 1, with a text in err, if events of the selected streams from `start` on were truncated, or may have been. */
int es_link_lacks_history(esdb *db, const struct esdb_query *q, uint64_t start, struct esdb_error *err);

/* ---- link_claim.c ---- */

/* Take and release the link's lock byte on this host. False: another process has it. */
bool es_link_lock(esdb *db, const char *name);
void es_link_unlock(esdb *db, const char *name);

/* Returns whether the checkpoint has a lease of a node other than `node`; and whether that lease still lasts according
 * to the clocks of both. */
bool es_link_has_foreign_lease(const esdb_link *l, uint64_t node);
bool es_link_lease_lasts(const esdb_link *l);

enum esdb_link_state es_link_state(const esdb_link *l);

#endif
