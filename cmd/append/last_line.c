/* last_line.c: see last_line.h. */
#include "cmd/append/last_line.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/append/log_files.h"
#include "cmd/common/cmd.h"
#include "format/system_streams.h"

#define MINUTE_US (60 * ES_SECOND_US)
#define DAY_US (24 * ES_HOUR_US)

bool cmd_is_of_tables(const struct cmd_append *a) {
    return a->import.form == ESDB_IMPORT_CSV || a->import.form == ESDB_IMPORT_TSV;
}

bool cmd_last_line_is_overdue(uint64_t modified_us, uint64_t now_us, bool is_new_table) {
    return modified_us + (is_new_table ? MINUTE_US : DAY_US) <= now_us;
}

/* The oldest progress record tells when the input was first seen. */
bool cmd_last_line_of_input_is_overdue(const struct cmd_append *a, esdb *db) {
    const uint64_t now_us = es_clock_us();
    struct esdb_stream_info info;
    char name[FMT_NAME_ROOM];
    struct stat st;

    if (fstat(STDIN_FILENO, &st) != 0 || st.st_mtime < 0)
        return false;
    const uint64_t modified_us = (uint64_t)st.st_mtime * ES_SECOND_US;

    if (cmd_last_line_is_overdue(modified_us, now_us, false))
        return true;
    if (!cmd_is_of_tables(a))
        return false;
    snprintf(name, sizeof name, FMT_IMPORT_PREFIX "%s", a->import.resume);
    const bool is_known = esdb_stream_info(db, fmt_text(name), &info, NULL) == 0;

    return cmd_last_line_is_overdue(modified_us, is_known ? info.first_epoch_us : now_us, true);
}
