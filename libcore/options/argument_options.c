/* argument_options.c: see argument_options.h. */
#include "libcore/options/argument_options.h"

#include "format/text/compare.h"
#include "libcore/base/error.h"

/* A client sends its programs with the arguments in them, which servers of any version understand. */
#define FLAGS (ES_ON_CLIENT | ES_REST | ES_REPEATS)

const struct es_option es_argument_options[] = {
    {0, "arg", "NAME VALUE", "set $NAME to this string, as in --arg who ann; repeatable", ES_OPT_ARG, .flags = FLAGS,
     .rest_help = "set $NAME in jq programs to this string", .rest_argument = "NAME=VALUE"},
    {0, "argjson", "NAME JSON", "set $NAME to this JSON value, as in --argjson least 100; repeatable", ES_OPT_ARGJSON,
     .flags = FLAGS, .rest_help = "set $NAME in jq programs to this JSON value", .rest_argument = "NAME=JSON"},
    {0},
};

int es_argument_option_take(struct es_buffer *arguments, int id, const char *pair, struct esdb_error *err) {
    if (id != ES_OPT_ARG && id != ES_OPT_ARGJSON)
        return 0;

    struct esdb_text name = {pair, strcspn(pair, "=")};

    if (pair[name.len] == '\0')
        return es_fail(err, ESDB_EUSAGE, "'%s' is not NAME=VALUE", pair);
    return es_jq_argument_add(arguments, name, fmt_text(pair + name.len + 1), id == ES_OPT_ARGJSON, err);
}

bool es_option_takes_program(const struct es_option *o) {
    if (!o->name || !o->argument)
        return false;
    return strcmp(o->argument, "EXPR") == 0 || strcmp(o->argument, "PROGRAM") == 0 ||
           es_has_word("select-file jq-file reduce-file", o->name);
}
