/* file_refusals.h: a file that seems to repeat imported text is refused until the user says what it is.
 *
 * Its record describes its text as if that had been imported, and has the flag ES_FILE_IS_REFUSED. So the rules that recognize
 * files follow it through renaming and compression like any other, and the refusal goes with it. */
#ifndef CMD_APPEND_FILE_REFUSALS_H
#define CMD_APPEND_FILE_REFUSALS_H

#include "cmd/append/file_reports.h"
#include "cmd/append/file_survey.h"

struct cmd_refusals {
    char *arguments;           /* that run this import once, quoted for the shell, each after a space; owned */
    struct es_buffer paths;    /* of the files that the last look has refused, each with a NUL */
    struct es_buffer released; /* const struct cmd_given *: the uses of --reimport and --mark-read that have acted */
    bool has_unreadable_table; /* in the last look */
};

/* `db` is NULL if a dry run has no store. */
void cmd_refusals_init(struct cmd_refusals *r, const esdb *db);
void cmd_refusals_release(struct cmd_refusals *r);

/* Sets `seems_repeated` of the files, from the doubts of a look. */
void cmd_find_repeated_files(const struct es_look *look);

/* Returns whether nothing of the file is imported, because it seems to repeat text or did so at an earlier look. */
bool cmd_file_is_refused(const struct es_look *look, const struct es_file *f);

/* Call it after es_files_note(). Records new refusals, ends those that the options name, and reports the others. Returns whether
 * the records must be saved before any text is imported. */
bool cmd_settle_refusals(struct cmd_refusals *r, const struct cmd_survey *s, struct cmd_file_reports *reports);

/* Names the command that imports only this table, which cannot be read without a further option. */
void cmd_advise_on_table(struct cmd_refusals *r, const esdb *db, const char *path, struct cmd_file_reports *reports);

/* Reports each use of --reimport and --mark-read that has not acted. */
void cmd_report_unreleased(const struct cmd_refusals *r, struct cmd_file_reports *reports);

/* Adds the `refusals` of es_import_note_status(), if there are any. */
void cmd_describe_refusals(const struct cmd_refusals *r, struct es_buffer *out);

#endif
