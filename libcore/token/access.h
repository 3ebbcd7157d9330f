/* access.h: a store's trusted issuers and revocations: the events of "$tokens" (FORMAT.md, "Trust and revocations").
 * Scavenging never removes them. */
#ifndef ES_TOKEN_ACCESS_H
#define ES_TOKEN_ACCESS_H

#include "libcore/token/did_key.h"

/* Applies to `to`, which is open for appending, the revocations of `from`, and withdraws or shortens the trust that was
 * withdrawn or shortened there. Never adds trust. */
int es_revocations_take(esdb *from, esdb *to, struct esdb_error *err);

#endif
