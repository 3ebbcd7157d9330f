/* lost_selector.h: a subscription whose newest state refers to a record that the log no longer has. A restore to a time before a
 * scavenge can leave it so. Without its selector, it can only be listed, removed, or given another record. */
#ifndef ES_SUBSCRIPTION_LOST_SELECTOR_H
#define ES_SUBSCRIPTION_LOST_SELECTOR_H

#include "libcore/esdb.h"

/* Opens the whole of such a subscription. Its selector is JSON's null. ESDB_END: there is no such subscription, or it has its record. */
int es_sub_open_without_selector(esdb *db, struct esdb_text name, esdb_subscription **out, struct esdb_error *err);

/* Like esdb_subscription_open() for the whole, but also opens such a one. */
int es_sub_open_even_without_selector(esdb *db, struct esdb_text name, esdb_subscription **out, struct esdb_error *err);

/* Returns ESDB_ECORRUPT, and says in *err what to do. */
int es_sub_explain_lost_selector(esdb *db, struct esdb_text name, struct esdb_error *err);

#endif
