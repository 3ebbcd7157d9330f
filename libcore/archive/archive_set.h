/* archive_set.h: one handle for all locations of a store (locations/locations.h).
 *
 * A *set* has no directory of its own. It opens a member when that is first needed, and a member that fails is left out, which
 * matters only to those who then miss versions. The functions below also accept the handle of a single location. */
#ifndef ES_ARCHIVE_SET_H
#define ES_ARCHIVE_SET_H

#include "libcore/archive/locations/locations.h"

struct es_archive_member {
    const struct es_location *location;
    esdb_archive *handle;      /* owned; NULL: not open */
    struct esdb_error failure; /* why it was left out */
};

/* What the messages about a set must not name, because they go to the client of a server. */
enum es_hidden_locations {
    ES_HIDE_NO_LOCATION,
    ES_HIDE_COMMANDS,      /* they may contain a password */
    ES_HIDE_ALL_LOCATIONS, /* they may belong to streams that the client may not read */
};

struct es_archive_set {
    struct es_locations locations;
    struct esdb_error damage; /* of the log, which may hide further locations */
    enum es_hidden_locations hidden;
    struct es_archive_member members[]; /* one for each location */
};

/* Opens a set for reading, or just the store's own folder if there is no other location. `configured` may be NULL.
 * The caller closes *out. */
int es_archive_open_set(esdb *db, const char *configured, enum es_hidden_locations hidden, esdb_archive **out,
                        struct esdb_error *err);
void es_archive_set_free(struct es_archive_set *set); /* NULL is allowed */

/* Warns if damage of the log may hide further locations. */
void es_archive_warn_of_unknown_members(const esdb_archive *a);

/* Returns NULL after the last member. A single location has none. */
struct es_archive_member *es_archive_member_at(const esdb_archive *a, size_t nth);

/* Returns the member's handle, or NULL if it is left out, was never created, or is another member under a second name. */
esdb_archive *es_archive_member_open(esdb_archive *a, struct es_archive_member *m);

/* Calls fn for each member up to the kind `last`. Its errors leave the member out, unless this process is short of something. */
int es_archive_each_member(esdb_archive *a, enum es_location_kind last,
                           int (*fn)(void *context, esdb_archive *member, struct esdb_error *err), void *context,
                           struct esdb_error *err);

/* Sets *out to the first member that has the key, preferring this store's archive; it belongs to `a`. If none has it, the result
 * is that of es_archive_check_searched(), or else ESDB_ENOTFOUND. A single location is returned without a look. */
int es_archive_holder(esdb_archive *a, const char *key, esdb_archive **out, struct esdb_error *err);

/* Fails, with a stream_id, if versions of the query (NULL: all) were not found and a member was left out. ESDB_EINCOMPLETE or
 * ESDB_EUNAVAILABLE: that is a directory to which the store still archives. ESDB_ENOTFOUND: it is any other. */
int es_archive_check_searched(esdb_archive *a, const struct esdb_query *q, struct esdb_error *err);

/* Returns whether the keys show that versions of the query (NULL: all) are missing, and says which. In archive_check.c. */
bool es_archive_lacks_keys(esdb_archive *a, const struct esdb_query *q, struct esdb_error *gap);

/* Writes "A or B; not searched: C" for a message, without the names that the set hides, and returns it. */
#define ES_SEARCHED_ROOM 448
const char *es_archive_searched(esdb_archive *a, char out[ES_SEARCHED_ROOM]);

#endif
