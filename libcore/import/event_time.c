/* event_time.c: see event_time.h. */
#include "libcore/import/event_time.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "format/text/compare.h"
#include "libcore/base/number.h"
#include "libcore/os/clock.h"

#define AHEAD_US 86400000000u            /* tolerance, since clocks differ and some programs write local time as UTC */
#define NUMBER_LEAST_US 631152000000000u /* 1990: 20251123 is a date, not a number of seconds */
#define DATE_LEN 10u                     /* 2025-11-23 */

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
        snprintf(wrong, ES_EVENT_TIME_ROOM, "must be like 2025-11-23T15:04:05.123456Z (RFC 3339)");
        return false;
    }
    if (esdb_time_parse(text, 0, epoch_us, &err) == 0)
        return true;
    snprintf(wrong, ES_EVENT_TIME_ROOM, "is wrong: %.150s", err.text);
    return false;
}

/* Parses a number, whose digits determine its unit. False: not a number. */
static bool take_number(struct esdb_text text, uint64_t *epoch_us) {
    size_t digits = 0, len;
    uint64_t n = 0;

    while (digits < text.len && fmt_is_digit(text.at[digits]))
        digits++;
    len = digits;
    if (digits < text.len && text.at[digits] == '.')
        for (len++; len < text.len && fmt_is_digit(text.at[len]);)
            len++;
    if (digits == 0 || len < text.len)
        return false;
    size_t decimals = 0; /* that make microseconds */

    if (digits <= 14) /* Eleven digits of seconds are the year 5138, of milliseconds 1973. */
        decimals = digits <= 11 ? 6 : 3;
    if (digits < 20)
        es_digits_parse((struct esdb_text){text.at, digits}, &n);
    for (size_t i = digits + 1; i <= digits + decimals; i++)
        n = n * 10 + (uint64_t)(i < text.len ? text.at[i] - '0' : 0);
    *epoch_us = digits > 17 ? n / 1000 : n;
    return true;
}

bool es_event_time_loose(struct esdb_text text, uint64_t *epoch_us, char wrong[ES_EVENT_TIME_ROOM],
                         const char **lacks) {
    char iso[64], *comma;
    uint64_t us = 0;

    *lacks = NULL;
    if (take_number(text, &us)) {
        *epoch_us = us;
        snprintf(wrong, ES_EVENT_TIME_ROOM, "is not a Unix time after 1990 in seconds, ms, us or ns");
        return us >= NUMBER_LEAST_US;
    }
    if (text.len < DATE_LEN || text.len >= sizeof iso || text.at[4] != '-')
        return es_event_time(text, epoch_us, wrong);
    memcpy(iso, text.at, text.len);
    if ((comma = memchr(iso, ',', text.len)))
        *comma = '.';
    if (text.len > 4 && (memcmp(iso + text.len - 4, " UTC", 4) == 0 || memcmp(iso + text.len - 4, " GMT", 4) == 0)) {
        text.len -= 3;
        iso[text.len - 1] = 'Z';
    }
    text.at = iso;
    if (text.len == DATE_LEN)
        *lacks = "T00:00Z";
    else if (strchr("Tt ", text.at[DATE_LEN]) && !has_zone(text))
        *lacks = "Z";
    return es_event_time(text, epoch_us, wrong);
}

void es_event_time_put(char out[ES_EVENT_TIME_TEXT], uint64_t epoch_us) {
    time_t seconds = (time_t)(epoch_us / 1000000);
    struct tm t;
    size_t len;

    gmtime_r(&seconds, &t);
    len = strftime(out, ES_EVENT_TIME_TEXT, "%Y-%m-%dT%H:%M:%S", &t);
    snprintf(out + len, ES_EVENT_TIME_TEXT - len, ".%06uZ", (unsigned)(epoch_us % 1000000));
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

bool es_event_time_is_ahead(uint64_t epoch_us) {
    return epoch_us > es_clock_us() + AHEAD_US;
}
