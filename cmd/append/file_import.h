/* file_import.h: imports the new text of one file. */
#ifndef CMD_APPEND_FILE_IMPORT_H
#define CMD_APPEND_FILE_IMPORT_H

#include <pthread.h>

#include "cmd/append/append_input.h"
#include "cmd/append/file_reports.h"

/* What the imports of one run share. */
struct cmd_file_importer {
    const struct cmd_append *a;
    struct esdb_import_options options;
    esdb *db;
    struct es_file_records records;
    struct cmd_file_reports reports;
    pthread_mutex_t reports_mutex;   /* both threads of an import may give warnings */
    uint64_t reported_maps;          /* each file is an import of its own, which would repeat these warnings */
    const char *path;                /* of the file being imported */
    struct es_buffer refused_series; /* uint64_t: the logs whose streams have refused their events in this run */
    bool must_reload;   /* after such a refusal, or an unnoticed edit: the run can go on with the stored records */
    bool is_ahead;      /* after a failure: the records claim more than the store has, and must not be saved */
    bool is_unreadable; /* skipping would not get past the fault in the last file */
};

void cmd_file_importer_init(struct cmd_file_importer *i, const struct cmd_append *a, esdb *db);
void cmd_file_importer_release(struct cmd_file_importer *i);

/* Returns whether the store's progress record is the one that the records know. */
bool cmd_file_records_are_current(const struct cmd_file_importer *i);

/* These return false, after a message, if the look must end. The file has a record. */
bool cmd_import_file(struct cmd_file_importer *i, struct cmd_log *log);
bool cmd_save_file_records(struct cmd_file_importer *i);

#endif
