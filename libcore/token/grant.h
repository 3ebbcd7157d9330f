/* grant.h: the syntax of actions and resources, and what a grant covers. */
#ifndef ES_TOKEN_GRANT_H
#define ES_TOKEN_GRANT_H

#include "format/limits.h"
#include "libcore/token/did_key.h"

#define ES_STORE_URI_LEN 43 /* "esdb://" and a UUID */
#define ES_RESOURCE_SIZE (ES_STORE_URI_LEN + sizeof "/subscription/*" + FMT_STREAM_ID_MAX)

void es_store_uri(const unsigned char store_id[16], char out[ES_STORE_URI_LEN + 1]);

/* Returns whether text begins with the URI of a store, in lower case. */
bool es_has_store_uri(const char *text);

/* Returns what is wrong with the syntax of a grant, as a static string; NULL: nothing. An unknown action or kind of
 * resource is not wrong: it may come from a later version, and allows nothing here. */
const char *es_grant_wrong(const struct esdb_grant *g);

/* Returns whether one of the link's grants allows everything that g allows. */
bool es_link_covers(const struct esdb_token_link *link, const struct esdb_grant *g);

/* Makes the full resource of a grant that is to be issued, in the store with that URI unless it names one. ESDB_EUSAGE:
 * the grant is invalid, or could never allow anything. */
int es_grant_resolve(const struct esdb_grant *g, const char *store, char out[ES_RESOURCE_SIZE], struct esdb_error *err);

#endif
