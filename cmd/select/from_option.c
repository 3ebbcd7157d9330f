#include "cmd/select/from_option.h"

#include "cmd/select/link_option.h"

static bool is_number(const char *text) {
    text += *text == '+' || *text == '-';
    return text[strspn(text, "0123456789")] == '\0';
}

struct cmd_from cmd_parse_from(const char *what, const char *text) {
    struct esdb_error err = {0};
    uint64_t n;

    if (strcmp(text, "start") == 0)
        return (struct cmd_from){0};
    if (strcmp(text, "end") == 0)
        return (struct cmd_from){.position = ESDB_FROM_END};
    if (cmd_parse_position(text, &n) && n <= INT64_MAX)
        return (struct cmd_from){.position = n, .is_position = true};
    if (is_number(text) || /* an invalid position; "-1" does not mean a second ago */
        esdb_time_parse(fmt_text(text), es_clock_us(), &n, &err) != 0)
        cmd_usage_error("%s: invalid value '%s'; use start, end, POSITION, TIME", what, text);
    return (struct cmd_from){.epoch_us = n};
}

int cmd_find_from(esdb *db, const struct cmd_from *from, uint64_t *position, struct esdb_error *err) {
    int rc = 0;

    if (from->epoch_us > 0)
        rc = esdb_position_at(db, from->epoch_us, position, err);
    else if (from->position == ESDB_FROM_END)
        rc = esdb_end_position(db, position, err);
    else
        *position = from->position;
    if (rc == 0)
        *position = cmd_within_link(*position);
    return rc;
}
