/* locations.h: the one list of the locations of a store's archives. Unless the user names a location, its kind decides its use:
 *
 *   kind         read, listed, verified, proved                              deleted from
 *   own          yes                                                         yes
 *   policy       if it passes es_archive_check_directory()                   unless it is inherited
 *   configured   yes                                                         no
 *   former       if it passes that check; read only for what others lack     no
 *   command      no                                                          no
 *
 * In a policy's directory, only the archives of those streams are deleted whose own policy names it. */
#ifndef ES_LOCATIONS_H
#define ES_LOCATIONS_H

#include "libcore/base/pool.h"
#include "libcore/esdb.h"

enum es_location_kind {
    ES_LOCATION_OWN,        /* the store's own folder */
    ES_LOCATION_POLICY,     /* the directory of an archive policy */
    ES_LOCATION_CONFIGURED, /* the directory of defaults.retention.archive */
    ES_LOCATION_FORMER,     /* any other directory to which the store has archived */
    ES_LOCATION_COMMAND,    /* exec: */
};

struct es_location {
    const char *where;          /* belongs to the list */
    enum es_location_kind kind; /* the first that applies */
    bool is_recorded;           /* in "$archives" */
};

struct es_locations {
    struct es_buffer
        all; /* struct es_location; the directories are in the order of their kinds, former ones newest first */
    size_t count;
    struct es_pool texts;
};

/* Reads the list from the log. It touches no location, since a mount may hang. `configured` may be NULL. If the log is damaged,
 * *out has what could be read. The caller releases *out in any case. */
int es_locations_load(esdb *db, const char *configured, struct es_locations *out, struct esdb_error *err);
void es_locations_release(struct es_locations *list);

#endif
