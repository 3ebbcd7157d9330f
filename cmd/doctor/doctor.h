/* doctor.h: the checks of esdb-doctor, and how they report.
 *
 * A check asks the function or the tool that decides the same question elsewhere, so that they cannot disagree. It opens
 * nothing for writing. Its advice follows three rules:
 *
 *   1. A command is complete, and destroys nothing. A step that gives something up is a last resort instead.
 *   2. No command replaces a backup while the store is damaged, since that backup may be the only good copy.
 *   3. No command contains a place that only the log names, since any writer of the store can have put it there. */
#ifndef CMD_DOCTOR_DOCTOR_H
#define CMD_DOCTOR_DOCTOR_H

#include <sys/types.h>

#include "cmd/common/cmd.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/ops/log_files.h"
#include "libcore/ops/store_figures.h"

/* The option with which esdb-scavenge removes no further events. Without it, it would apply the retention policies, and perhaps
 * without the --archive that its timer gives it. */
#define DOCTOR_REMOVE_NOTHING "--compact-only"

#define DOCTOR_CLOCK_TOLERANCE_US 60000000 /* the clocks of a cluster's nodes differ a little */

/* In ascending order of gravity. The first two are no problems. */
enum doctor_state { DOCTOR_OK, DOCTOR_NOTE, DOCTOR_UNKNOWN, DOCTOR_WARNING, DOCTOR_DAMAGED };

/* All but the state and the text may be NULL. */
struct doctor_finding {
    enum doctor_state state;
    const char *text;
    const char *advice, *command;
    const char *loss, *last_resort; /* when to take the last resort and what it costs; its command */
};

/* One that --backup names. */
struct doctor_backup {
    const char *where;
    enum { DOCTOR_NO_BACKUP, DOCTOR_ORDINARY, DOCTOR_CONTINUOUS } kind;
    struct esdb_error fault;            /* code 0: none was found */
    struct esdb_error refusal;          /* why its next run would fail although it is intact; code 0: it would not */
    uint64_t end_position, incarnation; /* 0: unknown */
    uint64_t history;                   /* the newest one of a continuous backup */
};

struct doctor {
    /* The request. Paths are absolute, so that advice works in any directory. */
    const char *path;
    const char *store; /* the path as a word of the shell */
    struct es_audit_request audit;
    struct doctor_backup *backups;
    size_t backup_count;
    uint64_t max_age_us, max_wait_us;
    bool deep, quiet, json;
    bool expects_backup; /* it is a problem if there is none */

    /* What is known so far. */
    esdb *db; /* NULL: open_error says why */
    struct esdb_error open_error;
    bool is_node;
    bool has_readable_log;
    bool has_unmounted_archives;
    bool may_need_backup; /* events in the log or in archives are damaged, or could not be read */
    struct es_log_files files;
    struct es_store_figures figures; /* if the log is readable */

    const char *check; /* the one that is running */
    size_t findings;   /* of that check */
    enum doctor_state worst;
};

/* ---- doctor_report.c ---- */

void cmd_doctor_report(struct doctor *d, struct doctor_finding f);

/* Reports that all is well, unless the check has reported something else. */
void cmd_doctor_ok(struct doctor *d, const char *text);

void cmd_doctor_note(struct doctor *d, const char *text);

/* Returns whether the log can be read and, if asked, has all events of its cluster. Otherwise reports that the check was not made. */
bool cmd_doctor_can_rely_on_log(struct doctor *d, bool must_be_current);

/* Reports the error that has kept a check from its answer. */
void cmd_doctor_failed(struct doctor *d, int code, const struct esdb_error *err);

/* ---- doctor_text.c: the results are valid until cmd_doctor_release_texts() ---- */

__attribute__((format(printf, 1, 2))) const char *cmd_doctor_text(const char *format, ...);
const char *cmd_doctor_string(struct esdb_text text);
const char *cmd_doctor_count(uint64_t n, const char *noun); /* "1 link", "2 links" */
const char *cmd_doctor_age(uint64_t age_us);                /* "3 days" */
const char *cmd_doctor_size(uint64_t bytes);                /* "12 MiB" */
const char *cmd_doctor_word(const char *text);              /* quoted for the shell if necessary */
const char *cmd_doctor_operand(const char *text);           /* likewise, after "--" if it looks like an option */
const char *cmd_doctor_absolute(const char *place);         /* exec:CMD stays as it is */

/* Returns the directory above an absolute path. */
const char *cmd_doctor_parent(const char *path);

/* Returns as much of an absolute path as exists; NULL for exec:CMD. */
const char *cmd_doctor_existing_part(const char *place);

/* Returns "PATH.SUFFIX" as a word, with a number if that name is taken. */
const char *cmd_doctor_unused_name(const char *path, const char *suffix);
bool cmd_doctor_has_file(const char *directory, const char *name);
void cmd_doctor_release_texts(void);

/* ---- the checks ---- */

typedef void cmd_doctor_check(struct doctor *d);

cmd_doctor_check cmd_doctor_log;         /* doctor_log.c */
cmd_doctor_check cmd_doctor_space;       /* doctor_space.c */
cmd_doctor_check cmd_doctor_owners;      /* doctor_owners.c */
cmd_doctor_check cmd_doctor_archives;    /* doctor_archives.c */
cmd_doctor_check cmd_doctor_erasures;    /* doctor_erasures.c */
cmd_doctor_check cmd_doctor_backups;     /* doctor_backups.c */
cmd_doctor_check cmd_doctor_proofs;      /* doctor_proofs.c */
cmd_doctor_check cmd_doctor_cluster;     /* doctor_cluster.c */
cmd_doctor_check cmd_doctor_imports;     /* doctor_imports.c */
cmd_doctor_check cmd_doctor_retention;   /* doctor_retention.c */
cmd_doctor_check cmd_doctor_size_limits; /* doctor_size.c */
/* doctor_consumers.c */
cmd_doctor_check cmd_doctor_subscriptions, cmd_doctor_parked, cmd_doctor_links;

/* Fills in d->backups. It runs before the checks, whose advice depends on which backup is good. */
void cmd_doctor_examine_backups(struct doctor *d);

/* Returns the named backup that is most likely to have what the store has lost, or NULL. */
const struct doctor_backup *cmd_doctor_best_backup(const struct doctor *d);

const char *cmd_doctor_repair_command(const struct doctor *d, const struct doctor_backup *b);

/* Sets the advice and the command that bring lost segments or archives back from there. */
void cmd_doctor_advise_repair(const struct doctor *d, struct doctor_finding *f);

/* ---- doctor_mounts.c ---- */

void cmd_doctor_report_mounts(struct doctor *d);

/* `why` may be NULL. For archives, a NULL `where` is the store's own folder. */
bool cmd_doctor_are_archives_unmounted(const struct doctor *d, const char *where, struct esdb_error *why);
bool cmd_doctor_is_backup_unmounted(const struct doctor *d, const char *where, struct esdb_error *why);

/* ---- doctor_users.c ---- */

bool cmd_doctor_is_local_user(uid_t user);

/* `needed` is S_IXOTH, perhaps with S_IWOTH. Returns false only if it is certain that the user lacks those rights. */
bool cmd_doctor_may_use(uid_t user, const char *directory, mode_t needed);

/* ---- doctor_ages.c ---- */

/* Finds how long ago the event at a position was appended. ESDB_EUNAVAILABLE: that was while the clock was ahead. */
int cmd_doctor_age_at(esdb *db, uint64_t position, uint64_t *age_us, struct esdb_error *err);

/* Finds the first event of a query. Returns 0, ESDB_END or an error. The texts of *out are not valid. */
int cmd_doctor_first_event(esdb *db, const struct esdb_query *q, struct esdb_event *out, struct esdb_error *err);

/* Finds the age of the first event of a user's stream from that position on; 0: there is none. */
int cmd_doctor_age_from(esdb *db, uint64_t position, uint64_t *age_us, struct esdb_error *err);

/* Returns how long ago that was; 0 for a time in the future. */
static inline uint64_t cmd_doctor_since(uint64_t epoch_us) {
    const uint64_t now = es_clock_us();
    return now > epoch_us ? now - epoch_us : 0;
}

#endif
