/* metadata_members.h: members that are added to the metadata of each event. */
#ifndef ES_IMPORT_METADATA_MEMBERS_H
#define ES_IMPORT_METADATA_MEMBERS_H

#include "libcore/base/pool.h"
#include "libcore/esdb.h"

/* What happens if an event has a member with the same key. */
enum es_member_rule {
    ES_MEMBER_DEFAULT,  /* the event's own stays */
    ES_MEMBER_REPLACES, /* it is replaced */
    ES_MEMBER_JOINS,    /* it must be an array, and gets the elements that it lacks: tags */
    ES_MEMBER_REQUIRED, /* it must be equal */
};

struct es_member {
    struct esdb_text key;   /* as text */
    struct esdb_text json;  /* "key":value; in the object that they come from */
    struct esdb_text value; /* the end of that */
    enum es_member_rule rule;
};

struct es_members {
    struct es_pool memory;
    struct es_member *at;
    size_t count;
    size_t size; /* how much longer the metadata may become */
};

/* Checks that the text is absent, or a JSON object without white space. 0 or ESDB_EUSAGE. */
int es_members_check(struct esdb_text object, struct esdb_error *err);

/* Finds the members of such an object, which is borrowed. An array of tags joins; all others are defaults. 0 or
 * -ENOMEM; release m->memory either way. */
int es_members_init(struct es_members *m, struct esdb_text object, struct esdb_error *err);

/* Changes the rule of the member with this key, if there is one. */
void es_members_set_rule(struct es_members *m, const char *key, enum es_member_rule rule);

/* Returns why the members cannot be added to this object, as the text after "metadata"; NULL: they can. */
const char *es_members_conflict(const struct es_members *m, struct esdb_text object);

/* Adds the members to an object without a conflict. It has `len` bytes, and enough room after them. Returns its new
 * length. */
size_t es_members_merge(const struct es_members *m, char *object, size_t len);

#endif
