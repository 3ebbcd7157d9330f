/* file_plan.h: --dry-run, which says what the next import would do with each file. */
#ifndef CMD_APPEND_FILE_PLAN_H
#define CMD_APPEND_FILE_PLAN_H

#include "libcore/import/log_files/file_match.h"

/* The files of the look must be those of struct cmd_log. */
void cmd_print_file_plan(const struct es_look *look);

#endif
