/* from_option.c: parses start, end, pos:N or a time. See tail.h. */
#include <string.h>

#include "cmd/common/link_option.h"
#include "cmd/tail/tail.h"

static bool is_number(const char *text) {
    text += *text == '+' || *text == '-';
    return text[strspn(text, "0123456789")] == '\0';
}

struct tail_from cmd_tail_parse_from(const char *what, const char *text) {
    struct tail_from from = {TAIL_FROM_START, 0};
    struct esdb_error err = {0};

    if (strcmp(text, "start") == 0)
        return from;
    if (strcmp(text, "end") == 0)
        return (struct tail_from){TAIL_FROM_END, 0};
    from.kind = TAIL_FROM_POSITION;
    if (cmd_parse_position(text, &from.value) && from.value <= INT64_MAX)
        return from;
    from.kind = TAIL_FROM_TIME;
    if (is_number(text) || /* an invalid position; "-1" does not mean a second ago */
        esdb_time_parse(fmt_text(text), es_clock_us(), &from.value, &err) != 0)
        cmd_usage_error("%s: invalid value '%s'; use start, end, POSITION, TIME", what, text);
    return from;
}

static int find(esdb *db, const struct tail_from *from, uint64_t *position, struct esdb_error *err) {
    switch (from->kind) {
    case TAIL_FROM_END:
        return esdb_end_position(db, position, err);
    case TAIL_FROM_TIME:
        return esdb_position_at(db, from->value, position, err);
    case TAIL_FROM_POSITION:
        *position = from->value;
        return 0;
    default:
        *position = 0;
        return 0;
    }
}

int cmd_tail_find_from(esdb *db, const struct tail_from *from, uint64_t *position, struct esdb_error *err) {
    int rc = find(db, from, position, err);

    if (rc == 0)
        *position = cmd_within_link(*position);
    return rc;
}
