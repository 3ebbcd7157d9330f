/* oniguruma.h: the engine for regular expressions of the native evaluator. It is the library that libjq uses, with the syntax
 * and the flags that jq's manual names. Nothing here limits time or memory: that is left to the sandbox. */
#ifndef CMD_HELPERS_JQ_ONIGURUMA_H
#define CMD_HELPERS_JQ_ONIGURUMA_H

#include "libcore/filter/native/regex.h"

struct oniguruma {
    struct es_regex_engine engine;
    struct oniguruma_pattern *patterns; /* owned: a list of all that were compiled */
};

void oniguruma_init(struct oniguruma *o);
void oniguruma_release(struct oniguruma *o); /* frees the patterns */

#endif
