/* argument_options.h: --arg and --argjson, which give values to the variables of jq programs. */
#ifndef ES_OPTIONS_ARGUMENT_OPTIONS_H
#define ES_OPTIONS_ARGUMENT_OPTIONS_H

#include "libcore/filter/syntax/jq_arguments.h"
#include "libcore/options/option.h"

enum { ES_OPT_ARG = 2900, ES_OPT_ARGJSON };

extern const struct es_option es_argument_options[];

#define ES_GROUP_ARGUMENTS {"Variables of jq programs", es_argument_options}

/* Adds NAME=VALUE to `arguments` if the option is one of these two, and otherwise does nothing. Errors as in value.h. */
int es_argument_option_take(struct es_buffer *arguments, int id, const char *pair, struct esdb_error *err);

/* Returns whether the value of an option is a jq program that can use the arguments, or names a file with one. */
bool es_option_takes_program(const struct es_option *o);

#endif
