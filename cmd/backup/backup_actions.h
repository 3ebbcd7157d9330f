/* backup_actions.h: internal interface of the files of esdb-backup. */
#ifndef CMD_BACKUP_ACTIONS_H
#define CMD_BACKUP_ACTIONS_H

#include "cmd/common/cmd.h"
#include "libcore/backup/backup_record.h"
#include "libcore/backup/continuous/continuous_backup.h"
#include "libcore/backup/ordinary_backup.h"
#include "libcore/ops/store_figures.h"

/* The actions of esdb-backup. Each returns the exit status. */
int cmd_backup_verify(const char *backup, bool json, bool quiet);

/* t->context is a struct cmd_progress. */
int cmd_backup_follow(struct es_target *t);
int cmd_backup_list(const struct es_target *t);
int cmd_backup_forget(const struct es_target *t);
int cmd_backup_drill(const struct es_target *t);
int cmd_backup_check_age(uint64_t age_us);

/* file: a path, or "-". name: of the directory in the archive; NULL: the store's name. codec NULL: not compressed. */
int cmd_backup_tar(const char *file, const char *name, const struct esdb_codec *codec, bool json, bool quiet);

/* Refuses a file that is a tar archive of this store and may have events that the store has lost. Returns an exit status.
 * *out says what else is known of it. */
struct cmd_earlier_tar {
    const char *reason_to_keep; /* a static text that says what the file is; NULL: it may be replaced */
    bool is_backup;
    bool no_archive; /* it is a backup of this store that was made with --no-archive */
};
int cmd_backup_check_earlier_tar(esdb *db, const char *file, struct cmd_earlier_tar *out);

/* After a backup with gaps: returns whether that file must be set aside, by the rule of kept_backup.h. */
bool cmd_backup_needs_earlier_tar(const struct es_backup_source *s, const char *file);

/* On a node of a replicated store, waits until it has everything that was committed; warns if that cannot be confirmed.
 * Returns the time for es_note_backup(). */
uint64_t cmd_backup_begin(esdb *db);

/* Returns what the options say about the archives outside the store. */
enum es_outside_archives cmd_backup_outside_archives(void);

/* After the restore of a backup that lacks the archives outside the store: gives a failure if their directory is lost too. */
void cmd_backup_check_directories(const char *store);

/* After the restore of a backup that includes outside archives, or with --archive: says how the new store takes over their
 * directories, or stops using them. `archive` is the directory of that option, or NULL. */
void cmd_backup_tell_last_step(const char *store, const char *archive);

/* After a restore has filled the disk: says how the backup's archives can stay outside the store. */
void cmd_backup_tell_archive_option(const char *backup, const char *archive);

/* After a restore: says how the new store treats the location of defaults.retention.archive. `archive` is as above. */
void cmd_backup_tell_configured(const char *store, const char *archive);

/* Like cmd_report(), and points to --salvage after damage. */
int cmd_backup_report(int rc, const struct esdb_error *err);

/* These print the summary of a backup that was made at `target`, and of one that was restored. */
void cmd_backup_summary(const char *target, const struct esdb_backup_result *r, const struct es_backup_outcome *outcome,
                        bool json);
void cmd_restore_summary(const struct esdb_backup_result *r, bool json);

/* After a restore that was not told what to do about later erasures and revocations: says which it has repeated, or that it
 * could not know them. `is_from_store`: it has salvaged a store, which is its own original. Returns an exit status. */
int cmd_backup_tell_erasures(const char *target, const struct es_repeated *repeated, bool is_from_store);

#endif
