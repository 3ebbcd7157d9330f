/* file_survey.h: one look at the files. It gathers the evidence from which libcore/import/log_files/file_match.h decides, and reads as
 * little as it can. */
#ifndef CMD_APPEND_FILE_SURVEY_H
#define CMD_APPEND_FILE_SURVEY_H

#include "cmd/append/log_files.h"
#include "libcore/import/importing.h"

struct cmd_survey {
    struct es_look look; /* the caller sets its records, now_us, overdue_series, is_final and header_lines */
    struct cmd_logs *logs;
    const struct cmd_logs *earlier; /* of the look before */
    enum esdb_import_form form;
    const struct es_dialect *dialect;
    struct fmt_line_ends line_ends; /* as an import begins with them, since its records describe the converted text */
};

/* Judges the files. Release the look afterwards. */
void cmd_survey_files(struct cmd_survey *s);

/* Reads all of a judged file, and moves the mark to the end of its last complete line. False: reading has failed. */
bool cmd_find_end_of_text(const struct cmd_survey *s, struct cmd_log *log, struct es_input_mark *mark);

/* Returns whether the file has both passages, at any place. */
bool cmd_has_passages(struct cmd_log *log, struct es_passages wanted);

/* Ends the program with a message unless the condition holds. */
void cmd_need_memory(bool has_it);

#endif
