/* file_survey.h: gathers the evidence from which libcore/import/file_match.h decides, and reads as little as it can. */
#ifndef CMD_APPEND_FILE_SURVEY_H
#define CMD_APPEND_FILE_SURVEY_H

#include "cmd/append/log_files.h"

#define CMD_REST_US UINT64_C(5000000)     /* a file that has not changed for so long has stopped growing */
#define CMD_COPYING_US UINT64_C(60000000) /* syncing a large copy may take so long, before its original is truncated */

struct cmd_survey {
    struct cmd_logs *logs;
    const struct cmd_logs *earlier; /* of the last look whose evidence counted */
    const struct es_file_records *records;
    enum fmt_encoding encoding;
    uint64_t now_us;
    bool is_patient; /* it can wait for what is only likely to be a rotation */
};

/* Sets `own`, `fits`, `mark` and `original` of the files. False: a rotation is under way, so look again. */
bool cmd_survey_files(const struct cmd_survey *s);

/* Returns whether a time is less than `span_us` from now. One that is far ahead comes from a wrong clock. */
bool cmd_is_recent(uint64_t then_us, uint64_t now_us, uint64_t span_us);

/* Returns a file to which the writer of this one has moved on, if possible one that is not empty; or NULL. */
const struct cmd_log *cmd_log_successor(const struct cmd_logs *logs, const struct cmd_log *log);

#endif
