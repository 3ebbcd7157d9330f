/* time_scan.h: the steps of reading a time, which printed_time.c shares with logged_time.c and time_format.c in filter/. */
#ifndef ES_BASE_TIME_SCAN_H
#define ES_BASE_TIME_SCAN_H

#include <string.h>

#include "format/text/digits.h"
#include "libcore/esdb.h"
#include "libcore/os/c_locale.h"

#define SECOND INT64_C(1000000)
#define DAY_SECONDS INT64_C(86400)

struct es_date_field {
    unsigned value, digits; /* no digits: the name of a month */
};

struct es_time_scan {
    struct esdb_text text, from;
    const char *at, *end;
    bool is_in_line; /* other text may follow the time, and no message is wanted */
    char *wrong;
    size_t room;

    const char *order; /* of the date, as declared: "DMY", "MDY" or "YMD"; NULL: none */
    struct es_date_field date[3];
    char separator;       /* after the first of them; '\0': none */
    const char *clock_at; /* where the clock begins, if it follows a whole date with separators; or NULL */
    int64_t clock_us;
    bool has_clock, has_offset, is_local;
    bool has_am, has_doubtful_pm; /* the latter: "PM:" has added twelve hours, but may be the beginning of a message */
    int64_t offset;               /* seconds ahead of UTC */
    struct esdb_text zone;        /* an abbreviation, such as CET */
    bool is_zone_declared;        /* a format says that this word is a zone, and not the beginning of a message */
    bool lacks_local_zone;        /* the time could not be read, because TZ names no known zone */
};

/* ---- characters and words ---- */

static inline char next(const struct es_time_scan *s) {
    return s->at < s->end ? *s->at : '\0';
}

static inline bool take(struct es_time_scan *s, char c) {
    if (next(s) != c)
        return false;
    s->at++;
    return true;
}

/* In any case. */
static inline bool take_text(struct es_time_scan *s, const char *text) {
    size_t len = strlen(text);

    if ((size_t)(s->end - s->at) < len || (*s->at | 0x20) != (*text | 0x20) || es_strncasecmp(s->at, text, len) != 0)
        return false;
    s->at += len;
    return true;
}

/* Java and JavaScript put a narrow no-break space before AM and PM. Returns whether there were any. */
static inline bool skip_blanks(struct es_time_scan *s) {
    const char *start = s->at;

    while (take(s, ' ') || take(s, '\t') ||
           ((unsigned char)next(s) >= 0x80 && (take_text(s, "\xe2\x80\xaf") || take_text(s, "\xc2\xa0"))))
        continue;
    return s->at > start;
}

static inline bool is_at_end(struct es_time_scan *s) {
    skip_blanks(s);
    return s->at == s->end;
}

static inline bool is_letter(char c) {
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

/* Returns the letters that come next, without taking them. */
static inline struct esdb_text next_word(const struct es_time_scan *s) {
    const char *p = s->at;

    while (p < s->end && is_letter(*p))
        p++;
    return (struct esdb_text){s->at, (size_t)(p - s->at)};
}

static inline bool take_word(struct es_time_scan *s, const char *word) {
    return (next(s) | 0x20) == (*word | 0x20) && next_word(s).len == strlen(word) && take_text(s, word);
}

/* Returns whether the character can separate a time from the rest of a line. */
static inline bool is_delimiter(char c) {
    static const bool delimiters[256] = {['\0'] = true, [' '] = true, ['\t'] = true,  ['\r'] = true, ['\n'] = true,
                                         ['['] = true,  [']'] = true, ['('] = true,   [')'] = true,  ['<'] = true,
                                         ['>'] = true,  ['"'] = true, ['\''] = true,  ['='] = true,  ['|'] = true,
                                         [','] = true,  [';'] = true, ['\033'] = true};

    return delimiters[(unsigned char)c];
}

/* Takes an offset whose hour has one digit, as in GMT+2 or UTC+5:30. */
static inline bool take_short_offset(struct es_time_scan *s) {
    const char *at = s->at;
    ptrdiff_t left = s->end - at;

    if (left < 2 || (*at != '+' && *at != '-') || !fmt_is_digit(at[1]) || (left > 2 && fmt_is_digit(at[2])))
        return false;
    int minutes = (at[1] - '0') * 60;

    s->at += 2;
    if (left >= 5 && at[2] == ':' && at[3] >= '0' && at[3] <= '5' && fmt_is_digit(at[4])) {
        minutes += (at[3] - '0') * 10 + (at[4] - '0');
        s->at += 3;
    }
    s->offset = (*at == '-' ? -minutes : minutes) * 60;
    return true;
}

/* ---- parts of a time (printed_time.c) ---- */

/* Takes "+01", "+0100" or "+01:00". */
bool es_time_take_offset(struct es_time_scan *s, int64_t *seconds);

/* Finds the offset of the zone in TZ for a time of its clocks. Where they change, the abbreviation may decide. */
bool es_time_find_local_offset(struct es_time_scan *s, int64_t shown);

/* Converts what a clock showed, in microseconds since it showed 1970. */
bool es_time_settle(struct es_time_scan *s, int64_t shown_us, uint64_t *epoch_us);

/* Takes the whole text if it is a number. Then *is_valid is the result. */
bool es_time_take_number(struct es_time_scan *s, uint64_t *epoch_us, bool *is_valid);

bool es_time_take_date_field(struct es_time_scan *s, struct es_date_field *f);

/* Takes "9:30", "09:30:15.25", "9.30.15" or "9:30 PM"; after a date without separators, also "093015". A second 60 is the
 * first one of the next minute, as in Unix time. */
bool es_time_take_clock(struct es_time_scan *s);

/* Takes "20240304T120000", the basic format of ISO 8601. Without the T it could be a number, so the order must be declared. */
bool es_time_take_compact(struct es_time_scan *s);

bool es_time_take_date_and_clock(struct es_time_scan *s);

/* Returns the order of the date's fields, or NULL if the text does not tell. */
const char *es_time_order(const struct es_time_scan *s);

/* Gives days since 1970. False: there is no such date. */
bool es_time_count_days(const struct es_time_scan *s, const char *order, int64_t *days);

#endif
