/* reader_advice.h: how a user defines a reader again. The store knows neither the handler of a subscription nor the program of a
 * projection, so for those the advice names options and not a whole command. */
#ifndef ES_LINK_READER_ADVICE_H
#define ES_LINK_READER_ADVICE_H

#include "libcore/base/warning.h"
#include "libcore/link/readers.h"

/* `with` is what the new definition needs, such as "--upcast". */
void es_advise_redefining(esdb *db, const struct es_named_reader *reader, const char *with,
                          char advice[ES_WARNING_ROOM]);

#endif
