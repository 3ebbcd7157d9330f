/* file_reports.h: tells the user what has gone wrong with the files of an import, or may have, without stopping it. */
#ifndef CMD_APPEND_FILE_REPORTS_H
#define CMD_APPEND_FILE_REPORTS_H

#include "cmd/append/log_files.h"
#include "libcore/base/warning.h"

/* All zero at first. */
struct cmd_file_reports {
    struct es_buffer said, said_before; /* u64: hashes of the reports in this round, and in the one before */
    int status;                         /* the first one that a report has asked for */
    int lasting_status;                 /* the same among the reports of cmd_file_report(); the caller clears it */
};

/* Reports something once for as long as it lasts, that is, until a round passes without it. */
__attribute__((format(printf, 3, 4))) void cmd_file_report(struct cmd_file_reports *r, int status, const char *format,
                                                           ...);

/* The same as a callback of es_warn_to(). */
void cmd_file_report_warning(void *reports, const char *text);

/* The same for a failure that concerns one file. The audience does not hear it, so the other files go on. */
__attribute__((format(printf, 3, 4))) void cmd_file_failure(struct cmd_file_reports *r, enum es_warning w,
                                                            const char *format, ...);

void cmd_file_reports_end_round(struct cmd_file_reports *r);
void cmd_file_reports_release(struct cmd_file_reports *r);

/* Report why a file cannot be read, a doubtful verdict, and a record's fate, if there is anything to say. */
void cmd_report_condition(struct cmd_file_reports *r, const struct cmd_log *log, uint64_t now_us);
void cmd_report_doubt(struct cmd_file_reports *r, const struct es_file *f);
void cmd_report_fate(struct cmd_file_reports *r, const struct es_file_record *record,
                     const struct es_record_view *view);

/* Reports a finished file that no longer begins with the text of its record. */
void cmd_report_change(struct cmd_file_reports *r, const struct es_file *f, const struct es_file_record *record);

/* Warns of each pattern that has never matched a file while others do, and notes in the records which ones have. */
void cmd_report_patterns(struct cmd_file_reports *r, const struct cmd_logs *logs, struct es_file_records *records);

/* Reports a directory that cannot be read, or that there are no files although there should be. */
void cmd_report_listing(struct cmd_file_reports *r, const struct cmd_logs *logs, const struct es_file_records *records);

/* Returns why a file is skipped. */
const char *cmd_log_trouble(const struct cmd_log *log);

#endif
