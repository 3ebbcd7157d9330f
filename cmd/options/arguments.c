/* arguments.c: arguments of options that are numbers, sizes, times or choices. See cmd.h. */
#include <string.h>

#include "cmd/common/internal.h"

bool cmd_parse_number(const char *text, uint64_t *out) {
    uint64_t n = 0;

    if (*text == '\0')
        return false;
    for (; *text; text++) {
        if (*text < '0' || *text > '9' || __builtin_mul_overflow(n, 10, &n) ||
            __builtin_add_overflow(n, (uint64_t)(*text - '0'), &n))
            return false;
    }
    *out = n;
    return true;
}

uint64_t cmd_number(const struct cmd_args *args) {
    uint64_t n;

    if (!cmd_parse_number(args->value, &n))
        cmd_usage_error("%s: '%s' is not a number", args->option, args->value);
    return n;
}

uint64_t cmd_number_in(const struct cmd_args *args, uint64_t least, uint64_t most) {
    uint64_t n = cmd_number(args);

    if (n < least || n > most)
        cmd_usage_error("%s: '%s' is out of range (%llu .. %llu)", args->option, args->value, (unsigned long long)least,
                        (unsigned long long)most);
    return n;
}

int cmd_choice(const struct cmd_args *args, const char *choices) {
    int i = 0;

    for (const char *at = choices; *at; at += strspn(at, ", "), i++) {
        size_t len = strcspn(at, ",");

        if (len == strlen(args->value) && memcmp(at, args->value, len) == 0)
            return i;
        at += len;
    }
    cmd_usage_error("%s: invalid value '%s'; use %s", args->option, args->value, choices);
}

bool cmd_parse_position(const char *text, uint64_t *out) {
    return cmd_parse_number(strncmp(text, "pos:", 4) == 0 ? text + 4 : text, out);
}

uint64_t cmd_position(const struct cmd_args *args) {
    uint64_t n;

    if (!cmd_parse_position(args->value, &n))
        cmd_usage_error("%s: '%s' is not a number", args->option, args->value);
    return n;
}

/* Parses digits, followed by one of the given units or none. False: anything else. */
static bool parse_with_unit(const char *text, const char *const *units, const uint64_t *factors, uint64_t *out) {
    char digits[32];
    size_t len = strspn(text, "0123456789");

    if (len == 0 || len >= sizeof digits)
        return false;
    memcpy(digits, text, len);
    digits[len] = '\0';
    if (!cmd_parse_number(digits, out))
        return false;
    for (int i = 0; units[i]; i++)
        if (strcasecmp(text + len, units[i]) == 0)
            return !__builtin_mul_overflow(*out, factors[i], out);
    return false;
}

uint64_t cmd_size(const struct cmd_args *args) {
    static const char *const units[] = {"", "k", "kib", "m", "mib", "g", "gib", NULL};
    static const uint64_t factors[] = {1, 1u << 10, 1u << 10, 1u << 20, 1u << 20, 1u << 30, 1u << 30};
    uint64_t n;

    if (!parse_with_unit(args->value, units, factors, &n))
        cmd_usage_error("%s: '%s' is not a size (as 65536, 64K, 128M, 1G)", args->option, args->value);
    return n;
}

bool cmd_parse_milliseconds(const char *text, uint64_t *out) {
    static const char *const units[] = {"", "ms", "s", "min", "h", NULL};
    static const uint64_t factors[] = {1, 1, 1000, 60000, 3600000};

    return parse_with_unit(text, units, factors, out) && *out <= INT32_MAX;
}

uint64_t cmd_milliseconds(const struct cmd_args *args) {
    uint64_t n;

    if (!cmd_parse_milliseconds(args->value, &n))
        cmd_usage_error("%s: '%s' is not a time (as 250, 250ms, 2s)", args->option, args->value);
    return n;
}
