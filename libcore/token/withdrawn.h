/* withdrawn.h: finds out whether a token that was valid has been withdrawn since, for a process that knows only its ids. */
#ifndef ES_TOKEN_WITHDRAWN_H
#define ES_TOKEN_WITHDRAWN_H

#include "libcore/esdb.h"

/* The types of the events in "$tokens". */
#define ES_ISSUER_TRUSTED "$issuer-trusted"
#define ES_ISSUER_DISTRUSTED "$issuer-distrusted"
#define ES_REVOKED "$revoked"

/* ids: the id and the issuer of each link, separated by spaces, so that the trusted issuer is the last. ESDB_EDENIED: an event of
 * "$tokens" after `version` revokes one of them, or distrusts that issuer. */
int es_check_withdrawn(esdb *db, int64_t version, const char *ids, struct esdb_error *err);

#endif
