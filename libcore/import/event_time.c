/* event_time.c: see event_time.h. */
#include "libcore/import/event_time.h"

#include <stdio.h>
#include <string.h>

#include "libcore/base/number.h"

#define DATE_LEN 10u /* 2025-11-23 */

/* Returns whether the text has a time zone after its date. esdb_time_parse checks the syntax. */
static bool has_zone(struct esdb_text text) {
    for (size_t i = DATE_LEN + 1; i < text.len; i++)
        if (strchr("Zz+-", text.at[i]))
            return true;
    return false;
}

bool es_event_time(struct esdb_text text, uint64_t *epoch_us, char wrong[ES_EVENT_TIME_ROOM]) {
    struct esdb_error err = {0};

    if (text.len <= DATE_LEN + 1 || text.at[4] != '-' || !strchr("Tt ", text.at[DATE_LEN]) ||
        memchr(text.at, '\0', text.len) || !has_zone(text)) {
        snprintf(wrong, ES_EVENT_TIME_ROOM, ES_EVENT_TIME_LIKE);
        return false;
    }
    if (esdb_time_parse(text, 0, epoch_us, &err) != 0) {
        snprintf(wrong, ES_EVENT_TIME_ROOM, "is wrong: %.150s", err.text);
        return false;
    }
    if (*epoch_us == 0) /* it would stand for the time of the append */
        snprintf(wrong, ES_EVENT_TIME_ROOM, ES_EVENT_TIME_EARLY);
    return *epoch_us > 0;
}

bool es_event_time_check(struct esdb_text text, char wrong[ES_EVENT_TIME_ROOM]) {
    uint64_t century, epoch_us;
    char later[128];

    if (text.len > DATE_LEN && text.len <= sizeof later && es_digits_parse((struct esdb_text){text.at, 2}, &century)) {
        memcpy(later, text.at, text.len);
        later[0] = '2'; /* the calendar repeats every 400 years */
        later[1] = (char)('0' + century % 4);
        text.at = later;
    }
    return es_event_time(text, &epoch_us, wrong);
}

bool es_newest_time(esdb *db, uint64_t *epoch_us) {
    struct esdb_query q;
    struct esdb_event e;
    esdb_cursor *cursor;
    bool found;

    esdb_query_init(&q);
    q.flags = ESDB_ALL | ESDB_WITH_SYSTEM | ESDB_REVERSE;
    q.limit = 1;
    if (esdb_cursor_open(db, &q, &cursor, NULL) != 0)
        return false;
    found = esdb_cursor_next(cursor, &e, NULL) == 0;
    if (found)
        *epoch_us = e.epoch_us;
    esdb_cursor_close(cursor);
    return found;
}
