/* selected_types.h: decides whether a query can select an event, by its type and by whether it has metadata. Every other filter is
 * assumed to let it pass. */
#ifndef ES_STORE_SELECTED_TYPES_H
#define ES_STORE_SELECTED_TYPES_H

#include "libcore/filter/filter.h"
#include "libcore/query/removed_types.h"

/* The caller sets db and query, which are borrowed. The filter is compiled when it is first needed. */
struct es_selected_types {
    esdb *db;
    const struct esdb_query *query;
    enum { ES_TYPES_UNCOMPILED, ES_TYPES_COMPILED, ES_TYPES_ALL } state;
    struct es_filter filter;
    bool knows_metadata, needs_metadata; /* the second counts once the first is set */
};

/* Returns false only if the query selects none of these events. */
bool es_selected_types_include(struct es_selected_types *s, const struct es_removed_types *removed);

void es_selected_types_release(struct es_selected_types *s);

#endif
