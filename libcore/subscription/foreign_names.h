/* foreign_names.h: the names of EventStoreDB's system streams, such as "$all". No such stream can exist here, so a subscription to
 * one would look healthy and stay empty. */
#ifndef ES_SUBSCRIPTION_FOREIGN_NAMES_H
#define ES_SUBSCRIPTION_FOREIGN_NAMES_H

#include "libcore/base/shell_word.h"
#include "libcore/esdb.h"

#define ES_FOREIGN_ADVICE_ROOM (ES_SHELL_WORD_ROOM + 64)

/* Returns whether the name is such a one, and then says in `advice` how to select the same events. */
bool es_explain_foreign_name(struct esdb_text name, char advice[ES_FOREIGN_ADVICE_ROOM]);

void es_warn_of_foreign_names(const struct esdb_query *q);

#endif
