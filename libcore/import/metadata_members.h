/* metadata_members.h: members that are added to the metadata of each event that lacks them. */
#ifndef ES_METADATA_MEMBERS_H
#define ES_METADATA_MEMBERS_H

#include "libcore/esdb.h"

struct es_member {
    struct esdb_text key;   /* as text; owned */
    struct esdb_text json;  /* "key":value; in the object that they come from */
    struct esdb_text value; /* the end of that */
    bool replaces;          /* an event's own member with this key */
};

struct es_members {
    struct es_member *at; /* owned */
    size_t count;
    size_t size; /* how much longer the metadata may become */
};

/* Checks that the text is absent, or a JSON object without white space. 0 or ESDB_EUSAGE. */
int es_members_check(struct esdb_text object, struct esdb_error *err);

/* Finds the members of such an object, which is borrowed. `replacing`: the key of the member that replaces an event's
 * own; may be NULL. 0 or -ENOMEM; release it either way. */
int es_members_init(struct es_members *m, struct esdb_text object, const char *replacing, struct esdb_error *err);
void es_members_release(struct es_members *m);

/* Adds the members that the object lacks. The object has `len` bytes, and enough room after them. Returns its new
 * length. */
size_t es_members_merge(const struct es_members *m, char *object, size_t len);

#endif
