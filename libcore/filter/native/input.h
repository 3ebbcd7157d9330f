/* input.h: checks that libjq would read an event as the evaluator does, before that makes its output. Programs
 * could store any text with older versions of the library, and can pass any to esdb_jq_put(). */
#ifndef ES_FILTER_NATIVE_INPUT_H
#define ES_FILTER_NATIVE_INPUT_H

#include "libcore/esdb.h"

#define ES_DEPTH_MAX 64 /* libjq reads objects up to 128 levels deep; a program adds at most 64 to what it prints */
#define ES_MEMBERS_MAX 32

/* What the check has found out about an event's data, so that paths need not parse it again. */
struct es_data_members {
    const char *object; /* the data; NULL: nothing is known */
    bool printed;       /* all of it is as every version of jq prints it */
    size_t count;
    struct es_data_member {
        struct esdb_text key, value; /* key: without quotes; it has no escapes */
    } member[ES_MEMBERS_MAX];
};

/* Returns whether data and metadata are compact JSON that all versions of libjq can read. */
bool es_jq_can_read(const struct esdb_event *e, struct es_data_members *data);

/* The same for one value. */
bool es_jq_can_read_json(struct esdb_text json);

/* Returns true only for an object that every version of jq prints as it is. Checking that is faster than printing it. */
bool es_json_is_printed(struct esdb_text json);

#endif
