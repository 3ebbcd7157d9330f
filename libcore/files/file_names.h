/* file_names.h: the names of the files that esdb creates in a store. Code that removes files only removes those with
 * such names. */
#ifndef ES_FILES_FILE_NAMES_H
#define ES_FILES_FILE_NAMES_H

#include <stdbool.h>

#define ES_STOPPED_IMPORT_PREFIX "stopped-import-" /* in tables/ */

/* In tables/: the index of the archives in some location. */
bool es_is_index_of_archives(const char *name);

/* In log/: a segment's index, or a temporary one left by a process that died. Never a segment. */
bool es_is_index_file(const char *name);
bool es_is_temporary_index(const char *name); /* only a temporary index of a sealed segment */
bool es_is_zone_file(const char *name);       /* which is an index file too */

/* In tables/: a table, or a temporary one left by a process that died. */
bool es_is_table_file(const char *name);
bool es_is_temporary_table(const char *name); /* only a temporary table */

/* In a store or a backup. `folder` is "log", "tables", or "" for the directory itself, whose folders count too. */
bool es_is_store_file(const char *folder, const char *name);

#endif
