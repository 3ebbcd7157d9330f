/* arguments.c: see arguments.h. */
#include "cmd/options/arguments.h"

void cmd_check_argument(const struct cmd_args *args, int rc, const struct esdb_error *err) {
    if (rc != 0)
        cmd_usage_error("%s: %s", args->option, err->text);
}

static uint64_t parse(const struct cmd_args *args, int (*parser)(const char *, uint64_t *, struct esdb_error *)) {
    struct esdb_error err = {0};
    uint64_t n = 0;

    cmd_check_argument(args, parser(args->value, &n, &err), &err);
    return n;
}

uint64_t cmd_number(const struct cmd_args *args) {
    return parse(args, es_parse_number);
}

uint64_t cmd_position(const struct cmd_args *args) {
    return parse(args, es_parse_position);
}

uint64_t cmd_size(const struct cmd_args *args) {
    return parse(args, es_parse_size);
}

uint64_t cmd_milliseconds(const struct cmd_args *args) {
    return parse(args, es_parse_duration);
}

uint64_t cmd_time(const struct cmd_args *args) {
    return parse(args, es_parse_time);
}

uint64_t cmd_first_time(const struct cmd_args *args) {
    uint64_t us = cmd_time(args);

    return us > 0 ? us : 1;
}

uint64_t cmd_age(const struct cmd_args *args) {
    const char *unit = args->value + strspn(args->value, "0123456789");
    uint64_t age_us = parse(args, es_parse_age);

    if (age_us > 0 && *unit == '\0')
        cmd_message("%s %s: seconds; write %sd for days", args->option, args->value, args->value);
    else if (strcmp(unit, "m") == 0)
        cmd_message("%s %s: minutes, not months", args->option, args->value);
    return age_us;
}

uint64_t cmd_number_in(const struct cmd_args *args, uint64_t least, uint64_t most) {
    struct esdb_error err = {0};
    uint64_t n = 0;

    cmd_check_argument(args, es_parse_number_in(args->value, least, most, &n, &err), &err);
    return n;
}

int cmd_choice(const struct cmd_args *args, const char *choices) {
    struct esdb_error err = {0};
    int index = 0;

    cmd_check_argument(args, es_parse_choice(args->value, choices, &index, &err), &err);
    return index;
}

bool cmd_position_or_time(const struct cmd_args *args, uint64_t *out) {
    struct esdb_error err = {0};
    bool is_position;

    cmd_check_argument(args, es_parse_position_or_time(args->value, &is_position, out, &err), &err);
    return is_position;
}

int64_t cmd_expected(const struct cmd_args *args) {
    struct esdb_error err = {0};
    int64_t expected = ESDB_ANY;

    cmd_check_argument(args, es_parse_expected(args->value, &expected, &err), &err);
    return expected;
}

void cmd_versions(const struct cmd_args *args, struct esdb_query *q) {
    struct esdb_error err = {0};

    cmd_check_argument(args, es_parse_versions(args->value, q, &err), &err);
}

struct esdb_codec cmd_codec(const struct cmd_args *args) {
    struct esdb_codec codec = {ESDB_ZSTD, 0};
    struct esdb_error err = {0};

    if (args->value)
        cmd_check_argument(args, esdb_codec_parse(args->value, &codec, &err), &err);
    return codec;
}
