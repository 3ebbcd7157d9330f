/* retention_options.c: see retention_options.h. */
#include "cmd/common/retention_options.h"

#include <stdio.h>
#include <string.h>

/* The age "90d" is the time "-90d". */
bool cmd_parse_age(const char *text, uint64_t *out) {
    const uint64_t now = UINT64_C(1) << 60;
    uint64_t then = now;
    char time[64];
    snprintf(time, sizeof time, "-%s", text);
    if (strcmp(text, "0") != 0 &&
        (text[0] < '0' || text[0] > '9' || esdb_time_parse(fmt_text(time), now, &then, NULL) != 0 || then >= now))
        return false;
    *out = now - then;
    return true;
}

uint64_t cmd_age(const struct cmd_args *args) {
    const char *unit = args->value + strspn(args->value, "0123456789");
    uint64_t age_us;
    if (!cmd_parse_age(args->value, &age_us))
        cmd_usage_error("%s: invalid age '%s'; use e.g. 90d or 12h", args->option, args->value);
    if (age_us > 0 && *unit == '\0')
        cmd_message("%s %s: seconds; write %sd for days", args->option, args->value, args->value);
    else if (strcmp(unit, "m") == 0)
        cmd_message("%s %s: minutes, not months", args->option, args->value);
    return age_us;
}

struct esdb_codec cmd_codec(const struct cmd_args *args) {
    struct esdb_codec codec = {ESDB_ZSTD, 0};
    struct esdb_error err = {0};
    if (args->value && esdb_codec_parse(args->value, &codec, &err) != 0)
        cmd_usage_error("%s: %s", args->option, err.text);
    return codec;
}
