/* merge_reminder.h: tells what keeps a store from merging its small segments. */
#ifndef CMD_MERGE_REMINDER_H
#define CMD_MERGE_REMINDER_H

#include "libcore/esdb.h"

/* Prints nothing unless merging would save many files. */
void cmd_remind_of_merging(esdb *db);

#endif
