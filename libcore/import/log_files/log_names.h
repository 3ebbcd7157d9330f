/* log_names.h: what the name of a file says about its rotation. A name is never taken as evidence that two texts are the same. */
#ifndef ES_IMPORT_LOG_NAMES_H
#define ES_IMPORT_LOG_NAMES_H

#include <stdint.h>

#include "format/text/compare.h"

/* Return the last part of a path, and what comes before it, which is empty or ends with a slash. */
const char *es_path_name(const char *path);
struct esdb_text es_path_folder(const char *path);

/* Return whether the name of a folder, or of the one that holds the file, is one such as "old" or "log-archive". A name with any
 * other word, such as "order-history", may be that of a service. */
bool es_folder_is_archive(struct esdb_text name);
bool es_path_is_in_archive(const char *path);

struct esdb_text es_name_without_compression(const char *name);
bool es_name_has_extension(struct esdb_text name);
bool es_name_is_compressed(const char *name);

/* Returns whether the two paths end with the same name, apart from a suffix of compression. */
bool es_paths_share_name(const char *a, const char *b);

/* What rotation has added to the name of a log. */
enum es_name_addition {
    ES_ADDS_NUMBER,       /* app.log.1; also a word, as in app.log.old */
    ES_ADDS_LARGE_NUMBER, /* app.log.4711, which may also be the id of a process */
    ES_ADDS_INNER_NUMBER, /* app-1.log and app.1.log, which may also be a log of its own */
    ES_ADDS_DATE,         /* app.log-20240305, app.log20240305, app-2024-03-05.log */
};

/* The name that a file may have had before its rotation is `stem` followed by `extension`. */
struct es_earlier_name {
    struct esdb_text stem, extension;
    enum es_name_addition addition;
    size_t step; /* for the function below; 0 at first */
};

/* Finds the next such name, the shortest first. False: there is none. */
bool es_name_next_earlier(const char *name, struct es_earlier_name *e);

/* Returns whether the name in the first path may be that in the second one after a rotation. *addition may be NULL. */
bool es_name_may_be_rotation(const char *path, const char *log, enum es_name_addition *addition);

/* Returns the 2 of app.log.2.gz and of app-2.log if the log is named app.log, and 0 for a name without such a number. */
uint64_t es_name_rotation_number(const char *path, const char *log);

/* Returns whether the first path is the second one with the ~ that an editor adds for its backup. */
bool es_path_is_backup_of(const char *path, const char *original);

/* Returns whether the first path is the second one as people and file managers name a copy, as in app.log.save and "sales (1).csv". */
bool es_path_is_named_as_copy(const char *path, const char *original);

/* svlogd and multilog rename "current" to an @ and a time. */
bool es_name_is_of_svlogd(const char *name);

/* Finds the 2 of app.log.2.gz. */
bool es_name_generation(const char *name, uint64_t *out);

/* Returns the date in a name, with any time of day after it, or the name of a weekday; at == NULL: there is none. */
struct esdb_text es_name_date(const char *name);

/* Returns < 0 or > 0 if the date in the first name is certainly earlier or later than that in the second, and otherwise 0. */
int es_names_compare_dates(const char *a, const char *b);

/* Returns whether both names have dates, and these differ. */
bool es_names_differ_in_date(const char *a, const char *b);

/* Returns whether the two paths stand for different days or times, by the last date in each, which may be that of a folder.
 * Dates that differ only in their punctuation or precision do not. */
bool es_paths_differ_in_date(const char *a, const char *b);

/* Returns a hash that is the same for paths that differ only in the date of their names, or in having one. */
uint64_t es_path_series(const char *path);

#endif
