/* reader_advice.c: see reader_advice.h. */
#include "libcore/link/reader_advice.h"

#include <stdio.h>

#include "libcore/base/shell_word.h"

void es_advise_redefining(esdb *db, const struct es_named_reader *reader, const char *with,
                          char advice[ES_WARNING_ROOM]) {
    const bool has_copies = reader->kind == ES_READER_LINK;
    if (reader->kind == ES_READER_SUBSCRIPTION)
        snprintf(advice, ES_WARNING_ROOM,
                 "restart its consumer with %s and --change, giving its whole selection but no --from", with);
    else if (reader->kind == ES_READER_PROJECTION)
        snprintf(advice, ES_WARNING_ROOM,
                 "run its fold with %s and, once, --change, which starts over from the events that remain", with);
    else
        snprintf(advice, ES_WARNING_ROOM, "run: esdb-link delete %s-S %s %s; then create it again with %s%s",
                 has_copies ? "--with-stream " : "", ES_SHELL_WORD(esdb_path(db)), ES_SHELL_OPERAND(reader->name), with,
                 has_copies ? ", which copies only the events that remain" : "");
}
