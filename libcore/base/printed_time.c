/* printed_time.c: see printed_time.h.
 *
 * An import never guesses. What a text leaves open, a template has to add: the order of a date before it, and a zone or unit after it. A
 * form that is ambiguous for some dates is refused for all, so that the first row of a table shows it. A question about
 * a log stores nothing, so es_logged_time() supplies a missing zone or year. */
#include "libcore/base/printed_time.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "format/text/compare.h"
#include "format/text/digits.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/zone_names.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/clock.h"

#define SECOND INT64_C(1000000)
#define DAY_SECONDS INT64_C(86400)
#define NUMBER_LEAST_US INT64_C(631152000000000) /* 1990: 20251123 is a date, not a number of seconds */
#define TICKS_1970 UINT64_C(621355968000000000)  /* .NET counts 100 ns since the year 1 */
#define TICKS_2100 UINT64_C(662380416000000000)
#define DAYS_1970 25569 /* spreadsheets count days since 1899-12-30 */
#define DAYS_2100 73051
#define FRACTION UINT64_C(1000000000000) /* fractions are counted in these parts */
#define SHOWN 60u                        /* bytes of the text in a message */

#define AHEAD_US 86400000000u /* tolerance, since clocks differ and some programs write local time as UTC */

struct date_field {
    unsigned value, digits; /* no digits: the name of a month */
};

struct scan {
    struct esdb_text text, from;
    const char *at, *end;
    bool is_in_line; /* other text may follow the time, and no message is wanted */
    char *wrong;
    size_t room;

    const char *order; /* of the date, as declared: "DMY", "MDY" or "YMD"; NULL: none */
    struct date_field date[3];
    char separator; /* after the first of them; '\0': none */
    int64_t clock_us;
    bool has_clock, has_offset, is_local;
    int64_t offset;        /* seconds ahead of UTC */
    struct esdb_text zone; /* an abbreviation, such as CET */
};

/* ---- messages ---- */

__attribute__((format(printf, 2, 3))) static bool refuse(struct scan *s, const char *format, ...) {
    if (s->is_in_line)
        return false;
    int len =
        snprintf(s->wrong, s->room, "the time %.*s ", (int)(s->text.len < SHOWN ? s->text.len : SHOWN), s->text.at);
    va_list args;

    va_start(args, format);
    vsnprintf(s->wrong + len, s->room - (size_t)len, format, args);
    va_end(args);
    return false;
}

/* Refuses the time, and shows the template that adds what it lacks. */
static bool advise(struct scan *s, const char *problem, const char *before, const char *after, const char *effect) {
    bool is_path = fmt_text_begins(s->from, ".");
    struct es_buffer pattern = {0};

    es_buffer_printf(&pattern, "%s%s%.*s%s%s", before, is_path ? "{" : "", (int)s->from.len, s->from.at,
                     is_path ? "}" : "", after);
    refuse(s, "%s: %s%s %s", problem, is_path ? "--map epoch_us=" : "the template ",
           pattern.failed ? "..." : ES_SHELL_TEXT(es_buffer_text(&pattern)), effect);
    es_buffer_release(&pattern);
    return false;
}

/* ---- characters and words ---- */

static char next(const struct scan *s) {
    return s->at < s->end ? *s->at : '\0';
}

static bool take(struct scan *s, char c) {
    if (next(s) != c)
        return false;
    s->at++;
    return true;
}

/* In any case. */
static bool take_text(struct scan *s, const char *text) {
    size_t len = strlen(text);

    if ((size_t)(s->end - s->at) < len || es_strncasecmp(s->at, text, len) != 0)
        return false;
    s->at += len;
    return true;
}

/* Java and JavaScript put a narrow no-break space before AM and PM. Returns whether there were any. */
static bool skip_blanks(struct scan *s) {
    const char *start = s->at;

    while (take(s, ' ') || take(s, '\t') ||
           ((unsigned char)next(s) >= 0x80 && (take_text(s, "\xe2\x80\xaf") || take_text(s, "\xc2\xa0"))))
        continue;
    return s->at > start;
}

static bool is_at_end(struct scan *s) {
    skip_blanks(s);
    return s->at == s->end;
}

/* Returns whether the character can separate a time from the rest of a line. */
static bool is_delimiter(char c) {
    return strchr(" \t\r\n[]()<>\"'=|,;", c) != NULL;
}

/* Returns the letters that come next, without taking them. */
static struct esdb_text next_word(const struct scan *s) {
    const char *p = s->at;

    while (p < s->end && (*p | 0x20) >= 'a' && (*p | 0x20) <= 'z')
        p++;
    return (struct esdb_text){s->at, (size_t)(p - s->at)};
}

static bool take_word(struct scan *s, const char *word) {
    return next_word(s).len == strlen(word) && take_text(s, word);
}

/* Takes one of the names, whole or cut to at least three letters. Returns its number from 1; 0: none. */
static unsigned take_name(struct scan *s, const char *const *names) {
    struct esdb_text word = next_word(s);

    for (unsigned i = 0; word.len >= 3 && names[i]; i++)
        if ((*names[i] | 0x20) == (*word.at | 0x20) && es_strncasecmp(names[i], word.at, word.len) == 0) {
            s->at += word.len;
            return i + 1;
        }
    return 0;
}

/* Takes up to `most` digits, and returns how many. */
static unsigned take_digits(struct scan *s, unsigned most, unsigned *out) {
    unsigned count = 0;

    for (*out = 0; count < most && fmt_is_digit(next(s)); count++)
        *out = *out * 10 + (unsigned)(*s->at++ - '0');
    return count;
}

/* Takes ".25" or ",25", if that comes next. */
static uint64_t take_fraction(struct scan *s) {
    uint64_t parts = 0;

    if (s->end - s->at < 2 || (*s->at != '.' && *s->at != ',') || !fmt_is_digit(s->at[1]))
        return 0;
    s->at++;
    for (uint64_t weight = FRACTION / 10; fmt_is_digit(next(s)); weight /= 10)
        parts += weight * (uint64_t)(*s->at++ - '0');
    return parts;
}

/* ---- zones ---- */

/* Takes "+01", "+0100" or "+01:00". */
static bool take_offset(struct scan *s, int64_t *seconds) {
    bool is_behind = next(s) == '-';
    unsigned hours, minutes = 0;

    if ((!take(s, '+') && !take(s, '-')) || take_digits(s, 2, &hours) != 2)
        return false;
    if ((take(s, ':') || fmt_is_digit(next(s))) && take_digits(s, 2, &minutes) != 2)
        return false;
    *seconds = (int64_t)(hours * 3600 + minutes * 60) * (is_behind ? -1 : 1);
    return hours < 24 && minutes < 60;
}

static bool is_at_sign(const struct scan *s) {
    return next(s) == '+' || next(s) == '-';
}

static struct esdb_text take_abbreviation(struct scan *s) {
    struct esdb_text word = next_word(s);

    if (word.len < 3 || word.len > 5 || *word.at > 'Z')
        return (struct esdb_text){NULL, 0};
    s->at += word.len;
    return word;
}

/* Takes what says an offset once more: "CET" or "+03" of Go, "[Europe/Paris]" of Java, "(CET)" of JavaScript. */
static bool take_zone_name(struct scan *s) {
    bool is_apart = skip_blanks(s);
    int64_t again;

    if (next(s) == '[' || next(s) == '(') {
        const char *close = memchr(s->at, next(s) == '[' ? ']' : ')', (size_t)(s->end - s->at));

        s->at = close ? close + 1 : s->at;
        return close != NULL;
    }
    if (is_apart && is_at_sign(s))
        return take_offset(s, &again) && again == s->offset;
    if (is_apart)
        take_abbreviation(s);
    return true;
}

/* Takes a zone, if one comes next. False: it is invalid. */
static bool take_zone(struct scan *s) {
    if (s->has_offset || s->zone.at)
        return true;
    skip_blanks(s);
    bool is_z = take_word(s, "Z");

    s->has_offset = is_z || is_at_sign(s) || take_word(s, "UTC") || take_word(s, "GMT");
    if (!s->has_offset) {
        s->zone = take_abbreviation(s);
        return true;
    }
    if (!is_z && is_at_sign(s) && !take_offset(s, &s->offset))
        return false;
    return take_zone_name(s);
}

/* Takes the zone and all that may follow it. */
static bool take_rest(struct scan *s) {
    if (!take_zone(s))
        return false;
    if (is_at_end(s))
        return true;
    if (take_text(s, "m=+") || take_text(s, "m=-")) { /* Go's monotonic clock */
        while (fmt_is_digit(next(s)) || next(s) == '.')
            s->at++;
        skip_blanks(s);
    }
    s->is_local = take_word(s, "local");
    return is_at_end(s);
}

/* For a name that it cannot find, libc silently takes UTC, and makes an abbreviation of the name's first letters. */
static bool is_unknown_zone(const struct tm *t) {
    static const char *const at_greenwich[] = {"UTC", "GMT", "WET", "+00", "-00"};

    if (t->tm_gmtoff != 0)
        return false;
    for (size_t i = 0; i < sizeof at_greenwich / sizeof *at_greenwich; i++)
        if (strcmp(t->tm_zone, at_greenwich[i]) == 0)
            return false;
    const char *name = getenv("TZ");

    return name && *name && !fmt_is_digit(name[strcspn(name, "/0123456789")]); /* a rule like XYZ0 needs no file */
}

/* Finds the offset of the zone in TZ for a time of its clocks. Where they change, the abbreviation may decide. */
static bool find_local_offset(struct scan *s, int64_t shown) {
    unsigned found = 0;

    for (int days = -1; days <= 1; days += 2) {
        struct tm near, then;

        if (!localtime_r(&(time_t){shown + days * DAY_SECONDS}, &near))
            continue;
        if (is_unknown_zone(&near))
            return refuse(s,
                          "cannot be read: TZ names no known zone; check its spelling, and that tzdata is installed");
        if (!localtime_r(&(time_t){shown - near.tm_gmtoff}, &then) || then.tm_gmtoff != near.tm_gmtoff ||
            (s->zone.at && !fmt_text_is(s->zone, then.tm_zone)))
            continue;
        found += found == 0 || s->offset != then.tm_gmtoff;
        s->offset = then.tm_gmtoff;
        if (s->is_in_line) /* the earlier of two, as for --since */
            break;
    }
    if (found == 0)
        return refuse(s, "does not exist in the local time zone, which TZ sets");
    return found == 1 || refuse(s, "is ambiguous: the clocks of the local time zone showed it twice");
}

/* Converts what a clock showed, in microseconds since it showed 1970. */
static bool settle(struct scan *s, int64_t shown_us, uint64_t *epoch_us) {
    if (s->is_local && !s->has_offset && !find_local_offset(s, shown_us / SECOND))
        return false;
    if (shown_us <= s->offset * SECOND)
        return refuse(s, ES_EVENT_TIME_EARLY);
    *epoch_us = (uint64_t)shown_us - (uint64_t)(s->offset * SECOND);
    return true;
}

/* ---- numbers ---- */

enum unit { SECONDS, MILLISECONDS, MICROSECONDS, NANOSECONDS, TICKS, DAYS, NO_UNIT };

static enum unit take_unit(struct scan *s) {
    static const char *const names[] = {"s", "ms", "us", "ns", "ticks", "days"};
    enum unit unit = SECONDS;

    while (unit < NO_UNIT && !take_word(s, names[unit]))
        unit++;
    return unit;
}

static enum unit unit_by_size(size_t digits) {
    if (digits <= 11) /* Eleven digits of seconds are the year 5138, of milliseconds 1973. */
        return SECONDS;
    if (digits <= 14)
        return MILLISECONDS;
    return digits <= 17 ? MICROSECONDS : NANOSECONDS;
}

/* Returns microseconds since 1970. A number that is too large still gives a time far ahead. */
static int64_t in_microseconds(uint64_t n, uint64_t fraction, enum unit unit) {
    const uint64_t most = INT64_MAX / 2;

    switch (unit) {
    case SECONDS:
        return (int64_t)(n > most / SECOND ? most : n * SECOND + fraction / (FRACTION / SECOND));
    case MILLISECONDS:
        return (int64_t)(n > most / 1000 ? most : n * 1000 + fraction / (FRACTION / 1000));
    case MICROSECONDS:
        return (int64_t)(n > most ? most : n);
    case NANOSECONDS:
        return (int64_t)(n / 1000);
    case TICKS:
        return (int64_t)(n / 10) - (int64_t)(TICKS_1970 / 10);
    default: /* a floating-point number of days is exact to about a millisecond */
        if (n > most / DAY_SECONDS / SECOND)
            return (int64_t)most;
        return ((int64_t)n - DAYS_1970) * DAY_SECONDS * SECOND +
               (int64_t)((fraction * DAY_SECONDS + FRACTION / 2000) / (FRACTION / 1000)) * 1000;
    }
}

/* As in 2024030412. */
static bool is_date_and_hour(uint64_t n) {
    uint64_t year = n / 1000000, month = n / 10000 % 100, day = n / 100 % 100;

    return year >= 1970 && year < 2100 && month >= 1 && month <= 12 && day >= 1 && day <= 31 && n % 100 < 24;
}

static bool settle_plain_number(struct scan *s, uint64_t n, size_t digits, uint64_t fraction, uint64_t *epoch_us) {
    int64_t us = in_microseconds(n, fraction, unit_by_size(digits));

    if (n >= TICKS_1970 && n < TICKS_2100)
        return advise(s, "is ambiguous", "", " ticks",
                      "takes it as .NET ticks in UTC; with ns instead, as nanoseconds");
    if (n >= DAYS_1970 && n < DAYS_2100)
        return advise(s, "is ambiguous", "", " days", "takes it as a spreadsheet's days since 1899-12-30, in UTC");
    if ((digits == 8 || digits == 12 || digits == 14) &&
        (fmt_text_begins(s->text, "19") || fmt_text_begins(s->text, "20")))
        return advise(s, "is not a Unix time after 1990", "YMD ", "Z", "takes it as a date without separators, in UTC");
    if (digits == 10 && is_date_and_hour(n) && es_event_time_is_ahead((uint64_t)us))
        return advise(s, "is in the future as a Unix time", "YMD ", "00Z", "takes it as a date and an hour, in UTC");
    if (us < NUMBER_LEAST_US)
        return refuse(s, "is not a Unix time after 1990 in seconds, ms, us or ns");
    return settle(s, us, epoch_us);
}

/* Takes the whole text if it is a number. Then *is_valid is the result. */
static bool take_number(struct scan *s, uint64_t *epoch_us, bool *is_valid) {
    bool is_dotnet = next(s) == '/' && take_text(s, "/Date(");
    struct esdb_text rest = {s->at, (size_t)(s->end - s->at)};
    int64_t ignored;
    uint64_t n;

    if (!fmt_digits_take(&rest, &n))
        return false;
    size_t digits = (size_t)(rest.at - s->at);

    s->at = rest.at;
    if (is_dotnet) { /* the number is UTC, whatever the offset */
        if ((is_at_sign(s) && !take_offset(s, &ignored)) || !take_text(s, ")/") || !is_at_end(s))
            return false;
        *is_valid = settle(s, in_microseconds(n, 0, MILLISECONDS), epoch_us);
        return true;
    }
    uint64_t fraction = take_fraction(s);

    if (take(s, 'E') || take(s, 'e')) {
        *is_valid = refuse(s, "has an exponent, so digits may be lost; export it as a whole number, or as a date");
        return true;
    }
    if (is_at_end(s)) {
        *is_valid = settle_plain_number(s, n, digits, fraction, epoch_us);
        return true;
    }
    enum unit unit = next_word(s).len > 0 ? take_unit(s) : NO_UNIT;

    if (unit == NO_UNIT || !(unit >= TICKS ? take_rest(s) && !s->zone.at : is_at_end(s)))
        return false;
    *is_valid = settle(s, in_microseconds(n, fraction, unit), epoch_us);
    return true;
}

/* ---- dates ---- */

static bool take_date_field(struct scan *s, struct date_field *f) {
    static const char *const months[] = {"January", "February",  "March",   "April",    "May",      "June", "July",
                                         "August",  "September", "October", "November", "December", NULL};

    f->digits = take_digits(s, 4, &f->value);
    if (f->digits == 0)
        f->value = take_name(s, months);
    return f->digits == 0 ? f->value > 0 : f->digits != 3 && !fmt_is_digit(next(s));
}

/* Returns '-', '/', '.', or ' ' for blanks, which a comma may precede; 0: none. */
static char take_separator(struct scan *s) {
    char c = next(s);

    if (take(s, '-') || take(s, '/'))
        return c;
    if (take(s, '.')) {
        skip_blanks(s);
        return c;
    }
    take(s, ',');
    return skip_blanks(s) ? ' ' : '\0';
}

/* Takes AM or PM, but not the beginning of a name like "amavis". */
static bool take_half_day(struct scan *s, const char *text) {
    const char *start = s->at;

    if (take_text(s, text) && s->is_in_line && !is_delimiter(next(s)) && next(s) != ':')
        s->at = start;
    return s->at > start;
}

/* Takes "9:30", "09:30:15.25", "9.30.15" or "9:30 PM"; after a date without separators, also "093015". A second 60 is the
 * first one of the next minute, as in Unix time. */
static bool take_clock(struct scan *s) {
    unsigned hour, minute, second = 0;
    uint64_t fraction = 0;

    if (take_digits(s, 2, &hour) == 0)
        return false;
    bool is_compact = !s->separator && fmt_is_digit(next(s));
    char separator = next(s) == '.' ? '.' : ':';

    if ((!is_compact && !take(s, separator)) || take_digits(s, 2, &minute) != 2)
        return false;
    if (is_compact ? fmt_is_digit(next(s)) : take(s, separator)) {
        if (take_digits(s, 2, &second) != 2)
            return false;
        fraction = take_fraction(s);
    }
    if (fmt_is_digit(next(s)))
        return false;
    skip_blanks(s);
    bool is_pm = take_half_day(s, "PM") || take_text(s, "p.m.");

    if (is_pm || take_half_day(s, "AM") || take_text(s, "a.m.")) {
        if (hour < 1 || hour > 12)
            return false;
        hour = hour % 12 + (is_pm ? 12 : 0);
    }
    s->has_clock = true;
    s->clock_us = (int64_t)(hour * 3600 + minute * 60 + second) * SECOND + (int64_t)(fraction / (FRACTION / SECOND));
    return hour < 24 && minute < 60 && second <= 60;
}

/* Takes the clock and the year of "Mar 4 12:00:00 UTC 2024", as date(1), Java and PostgreSQL print it. */
static bool take_year_last(struct scan *s) {
    if (!take_clock(s) || !take_zone(s))
        return false;
    skip_blanks(s);
    return take_date_field(s, &s->date[2]) && s->date[2].digits == 4;
}

/* Takes "20240304T120000", the basic format of ISO 8601. Without the T it could be a number, so the order must be declared. */
static bool take_compact(struct scan *s) {
    struct scan ahead = *s;

    for (size_t i = 0; i < 3; i++)
        ahead.date[i].digits = take_digits(&ahead, i == 0 ? 4 : 2, &ahead.date[i].value);
    if (ahead.date[2].digits != 2)
        return false;
    bool is_announced = take(&ahead, 'T');

    if (s->order ? *s->order != 'Y' : !is_announced)
        return false;
    skip_blanks(&ahead);
    if ((is_announced || fmt_is_digit(next(&ahead))) && !take_clock(&ahead))
        return false;
    *s = ahead;
    return true;
}

static bool take_date_and_clock(struct scan *s) {
    static const char *const weekdays[] = {"Monday", "Tuesday",  "Wednesday", "Thursday",
                                           "Friday", "Saturday", "Sunday",    NULL};

    if (take_name(s, weekdays) > 0 && take_separator(s) != ' ')
        return false;
    if (!take_date_field(s, &s->date[0]) || !(s->separator = take_separator(s)) || !take_date_field(s, &s->date[1]) ||
        take_separator(s) != s->separator)
        return false;
    const char *third = s->at;

    if (!take_date_field(s, &s->date[2]) || s->date[2].digits == 0)
        return false;
    if (s->separator == ' ' && s->date[2].digits <= 2 && next(s) == ':') {
        s->at = third;
        return take_year_last(s);
    }
    if (next(s) == '-') /* a clock or an offset */
        return false;
    bool is_announced = take(s, 'T') || take(s, 't') || take(s, ':') || take(s, ',');

    skip_blanks(s);
    if (take_word(s, "at"))
        skip_blanks(s);
    return fmt_is_digit(next(s)) ? take_clock(s) : !is_announced;
}

/* Returns the order of the date's fields, or NULL if the text does not tell. */
static const char *order_of(const struct scan *s) {
    if (s->date[0].digits == 4)
        return "YMD";
    if (s->date[0].digits == 0)
        return "MDY";
    if (s->date[2].digits == 4 && s->date[1].digits == 0)
        return "DMY";
    if (s->order)
        return s->order;
    return s->date[2].digits == 4 && s->separator == '.' ? "DMY" : NULL;
}

/* Gives days since 1970. False: there is no such date. */
static bool count_days(const struct scan *s, const char *order, int64_t *days) {
    static const unsigned short days_before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    struct date_field y = s->date[strchr(order, 'Y') - order], m = s->date[strchr(order, 'M') - order],
                      d = s->date[strchr(order, 'D') - order];
    int64_t year = y.value;

    if (y.digits < 2 || m.digits > 2 || d.digits < 1 || d.digits > 2 || m.value < 1 || m.value > 12 || d.value < 1)
        return false;
    if (y.digits == 2)
        year += year < 70 ? 2000 : 1900;
    unsigned leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    unsigned first = days_before[m.value - 1] + (m.value > 2 ? leap : 0);
    unsigned after = days_before[m.value] + (m.value >= 2 ? leap : 0);

    *days = 365 * (year - 1970) + (year - 1969) / 4 - (year - 1901) / 100 + (year - 1601) / 400 + first + d.value - 1;
    return d.value <= after - first;
}

static bool advise_order(struct scan *s, bool has_zone) {
    bool is_day_first = s->date[0].value > 12 || s->date[1].digits == 0 || s->separator == '.';
    const char *zone = has_zone ? "" : "Z";
    char effect[100];

    snprintf(effect, sizeof effect, "takes the %s first%s; the other orders are %s and YMD",
             is_day_first ? "day" : "month", has_zone || s->zone.at ? "" : ", and the time as UTC",
             is_day_first ? "MDY" : "DMY");
    return advise(s, "is ambiguous", is_day_first ? "DMY " : "MDY ", !has_zone && s->zone.at ? " local" : zone, effect);
}

static bool settle_date(struct scan *s, uint64_t *epoch_us) {
    bool has_zone = s->has_offset || s->is_local;
    const char *order = order_of(s);
    int64_t days;

    if (!order)
        return advise_order(s, has_zone);
    if (!count_days(s, order, &days))
        return refuse(s, "is no date in the order %s", order);
    if (!has_zone && s->zone.at)
        return advise(s, "has an abbreviated zone, which is ambiguous", "", " local",
                      "reads it if TZ names the place, as in TZ=Europe/Paris");
    if (!has_zone)
        return advise(s, "has no time zone", "", "Z", "takes it as UTC");
    return settle(s, days * DAY_SECONDS * SECOND + s->clock_us, epoch_us);
}

static void take_order(struct scan *s) {
    static const char *const orders[] = {"DMY", "MDY", "YMD", NULL};
    unsigned number = take_name(s, orders);

    s->order = number > 0 ? orders[number - 1] : NULL;
    skip_blanks(s);
}

bool es_printed_time(struct esdb_text text, struct esdb_text from, uint64_t *epoch_us, char *wrong, size_t room) {
    struct scan s = {
        .text = text, .from = from, .at = text.at, .end = text.at + text.len, .wrong = wrong, .room = room};
    bool is_valid;

    if (is_at_end(&s)) {
        snprintf(wrong, room, "the time is empty");
        return false;
    }
    struct scan number = s;

    if (take_number(&number, epoch_us, &is_valid))
        return is_valid;
    take_order(&s);
    if (!take_compact(&s) && !take_date_and_clock(&s))
        return refuse(&s, ES_EVENT_TIME_LIKE);
    if (!take_rest(&s))
        return refuse(&s, "ends with an unknown or ambiguous zone; it " ES_EVENT_TIME_LIKE);
    return settle_date(&s, epoch_us);
}

bool es_event_time_is_ahead(uint64_t epoch_us) {
    return epoch_us > es_clock_us() + AHEAD_US;
}

/* ---- lines of logs ---- */

/* Takes a zone only if it cannot be the beginning of the message, as "INFO" or "-12 degrees" could. Notes a word
 * that may be an abbreviation. */
static void take_certain_zone(struct scan *s) {
    skip_blanks(s);
    bool is_attached = fmt_is_digit(s->at[-1]);
    struct esdb_text word = next_word(s);

    if (!s->zone.at && (word.at + word.len == s->end || is_delimiter(word.at[word.len]) || word.at[word.len] == ':'))
        s->zone = word;
    s->has_offset = take_word(s, "UTC") || take_word(s, "GMT") || (is_attached && take_word(s, "Z"));
    const char *sign = s->at;
    int64_t offset;

    if (!take_offset(s, &offset) || fmt_is_digit(next(s)))
        return;
    if (is_attached || s->has_offset || (size_t)(s->at - sign) >= FMT_LEN("+0100")) {
        s->has_offset = true;
        s->offset = offset;
    }
}

/* Takes a date with its clock, or a date that is the whole text. */
static bool take_with_year(struct scan *s) {
    struct scan ahead = *s;

    if (!take_compact(&ahead) && !take_date_and_clock(&ahead))
        return false;
    if (!ahead.has_clock && !(s->at == s->text.at && is_at_end(&ahead)))
        return false;
    if (!ahead.has_offset)
        take_certain_zone(&ahead);
    *s = ahead;
    return true;
}

/* Takes "Mar  4 12:00:00", as syslog prints it. */
static bool take_without_year(struct scan *s) {
    struct scan ahead = *s;

    ahead.separator = ' ';
    if (!take_date_field(&ahead, &ahead.date[0]) || ahead.date[0].digits > 0 || !skip_blanks(&ahead) ||
        !take_date_field(&ahead, &ahead.date[1]) || !skip_blanks(&ahead) || !take_clock(&ahead))
        return false;
    take_certain_zone(&ahead);
    *s = ahead;
    return true;
}

/* Chooses the last year in which the date had come when the line was appended, in any time zone. */
static bool choose_year(struct scan *s, uint64_t appended_us) {
    const unsigned years_tried = 10; /* enough to reach a February 29 */
    int64_t last_day = (int64_t)(appended_us / SECOND / DAY_SECONDS) + 1, days;
    unsigned last_year = 1970 + (unsigned)(last_day / 365);

    for (unsigned back = 0; back < years_tried; back++) {
        s->date[2] = (struct date_field){last_year - back, 4};
        if (count_days(s, "MDY", &days) && days <= last_day)
            return true;
    }
    return false;
}

static bool recall_local_offset(struct scan *s, int64_t shown, struct es_offset_cache *offsets) {
    uint64_t minute = (uint64_t)shown / 60 + 1; /* 0 is an empty slot */
    _Atomic uint64_t *slot = &offsets->slots[minute % ES_OFFSET_SLOTS];
    uint64_t known = *slot;

    if (known >> 32 == minute) {
        s->offset = (int32_t)(uint32_t)known;
        return true;
    }
    if (!find_local_offset(s, shown))
        return false;
    *slot = minute << 32 | (uint32_t)s->offset;
    return true;
}

/* The time is local whatever its abbreviation, which only decides between the two occurrences when the clocks go back. */
static bool find_logged_offset(struct scan *s, int64_t shown, struct es_offset_cache *offsets) {
    const struct esdb_text word = s->zone;

    s->zone = (struct esdb_text){NULL, 0};
    if (!recall_local_offset(s, shown, offsets))
        return false;
    const char *foreign = es_zone_contradicting(word, s->offset);

    s->zone = word;
    if (foreign && !find_local_offset(s, shown) && !offsets->foreign_zone)
        offsets->foreign_zone = foreign;
    return true;
}

static bool settle_logged(struct scan *s, struct es_offset_cache *offsets, uint64_t *epoch_us) {
    const char *order = order_of(s);
    int64_t days;

    if (!order || !count_days(s, order, &days) || days < 0)
        return false;
    int64_t shown_us = days * DAY_SECONDS * SECOND + s->clock_us;

    if (!s->has_offset && !find_logged_offset(s, shown_us / SECOND, offsets))
        return false;
    return settle(s, shown_us, epoch_us);
}

/* Returns whether the first word is a Unix time. */
static bool begins_with_unix_time(struct scan s, uint64_t *epoch_us) {
    const char *blank = memchr(s.at, ' ', s.text.len);
    bool is_valid = false;

    if (blank)
        s.end = blank;
    return take_number(&s, epoch_us, &is_valid) && is_valid && (!blank || !es_event_time_is_ahead(*epoch_us));
}

bool es_logged_time(struct esdb_text line, const char *order, uint64_t appended_us, struct es_offset_cache *offsets,
                    uint64_t *epoch_us) {
    struct scan s = {.text = line, .at = line.at, .end = line.at + line.len, .order = order, .is_in_line = true};

    if (!order && begins_with_unix_time(s, epoch_us))
        return true;
    for (size_t i = 0; i < line.len && i < ES_LOGGED_TIME_REACH; i++) {
        if (i > 0 && !is_delimiter(line.at[i - 1]))
            continue;
        s.at = line.at + i;
        if (take_with_year(&s))
            return settle_logged(&s, offsets, epoch_us);
        if (take_without_year(&s))
            return choose_year(&s, appended_us) && settle_logged(&s, offsets, epoch_us);
    }
    return false;
}
