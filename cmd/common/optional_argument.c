/* optional_argument.c: see optional_argument.h. */
#include "cmd/common/optional_argument.h"

#include <getopt.h>

#include "cmd/options/config_options.h"

const char *cmd_operand_after_option(const struct cmd_args *args) {
    bool follows = !args->value && !cmd_option_is_configured() && optind < args->argc && args->argv[optind][0] != '-';
    return follows ? args->argv[optind] : NULL;
}
