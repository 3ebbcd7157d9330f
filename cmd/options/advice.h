/* advice.h: says what to type instead of an option that the tool does not have.
 *
 * The advice names the options whose rows list the word among their `other_names`, and those that begin with it. If there
 * are none, it names the nearest option, by spelling or by a shared word, and another tool that has the option, if that tool does the job.
 * A script gets the same advice as a person. */
#ifndef CMD_OPTIONS_ADVICE_H
#define CMD_OPTIONS_ADVICE_H

#include "libcore/options/option.h"

/* `options` are those of the tool, and end with NULL. `word` is an option as it was typed, with its dashes but without a value. */

/* Exits 2, saying that the word is unknown. */
void cmd_refuse_option(const struct es_option *const *options, const char *word) __attribute__((noreturn));

/* Exits 2 for "--version NUMBER" in a tool whose --version only prints the release. */
void cmd_refuse_version_number(const struct es_option *const *options) __attribute__((noreturn));

#endif
