/* aliases.c: see aliases.h. */
#include "cmd/options/aliases.h"

#include <string.h>

#include "cmd/process/served.h"
#include "libcore/options/option.h"

static const struct alias {
    enum cmd_alias_place place;
    const char *word, *usual, *tools;
} aliases[] = {
    {CMD_ALIAS_OPTION, "--avg", "--mean", "esdb-read"},
    {CMD_ALIAS_OPTION, "--group-by", "--count-by", "esdb-read"},
    {CMD_ALIAS_OPTION, "-q", "--any", "esdb-read"},
    {CMD_ALIAS_OPTION, "--format", "--output",
     "esdb-archive esdb-fold esdb-link esdb-read esdb-schema esdb-snapshot esdb-stream esdb-sub esdb-tail esdb-token "
     "esdb-trace"},
    {CMD_ALIAS_OPTION, "--from-beginning", "--from=start", "esdb-sub esdb-tail"},
    {CMD_ALIAS_OPTION, "--at", "--upto", "esdb-fold"},
    {CMD_ALIAS_EXPECTED, "none", "no-stream", "esdb-append esdb-stream"},
    {CMD_ALIAS_ACTION, "ls", "list",
     "esdb-archive esdb-crypt esdb-link esdb-schema esdb-snapshot esdb-stream esdb-sub"},
    {CMD_ALIAS_ACTION, "rm", "remove", "esdb-sub"},
    {CMD_ALIAS_PARKED_ACTION, "ls", "list", "esdb-sub"},
};

const char *cmd_usual_name(const char *tool, enum cmd_alias_place place, const char *word) {
    if (cmd_is_served()) /* the server has checked the client's grants for the words as they were sent */
        return NULL;
    for (const struct alias *a = aliases; a < aliases + sizeof aliases / sizeof *aliases; a++)
        if (a->place == place && strcmp(a->word, word) == 0 && es_has_word(a->tools, tool))
            return a->usual;
    return NULL;
}
