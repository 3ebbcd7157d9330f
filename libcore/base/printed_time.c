/* printed_time.c: see printed_time.h.
 *
 * An import never guesses. What a text leaves open, a template has to add: the order of a date before it, and a zone or unit after it. A
 * form that is ambiguous for some dates is refused for all, so that the first row of a table shows it. */
#include "libcore/base/printed_time.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "format/text/compare.h"
#include "format/text/digits.h"
#include "libcore/base/shell_word.h"
#include "libcore/base/time_scan.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/clock.h"

#define NUMBER_LEAST_US INT64_C(631152000000000) /* 1990: 20251123 is a date, not a number of seconds */
#define TICKS_1970 UINT64_C(621355968000000000)  /* .NET counts 100 ns since the year 1 */
#define TICKS_2100 UINT64_C(662380416000000000)
#define DAYS_1970 25569 /* spreadsheets count days since 1899-12-30 */
#define DAYS_2100 73051
#define FRACTION UINT64_C(1000000000000) /* fractions are counted in these parts */
#define SHOWN 60u                        /* bytes of the text in a message */

#define AHEAD_US 86400000000u /* tolerance, since clocks differ and some programs write local time as UTC */

/* ---- messages ---- */

__attribute__((format(printf, 2, 3))) static bool refuse(struct es_time_scan *s, const char *format, ...) {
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
static bool advise(struct es_time_scan *s, const char *problem, const char *before, const char *after,
                   const char *effect) {
    bool is_path = fmt_text_begins(s->from, ".");
    struct es_buffer pattern = {0};

    es_buffer_printf(&pattern, "%s%s%.*s%s%s", before, is_path ? "{" : "", (int)s->from.len, s->from.at,
                     is_path ? "}" : "", after);
    refuse(s, "%s: %s%s %s", problem, is_path ? "--map epoch_us=" : "the template ",
           pattern.failed ? "..." : ES_SHELL_TEXT(es_buffer_text(&pattern)), effect);
    es_buffer_release(&pattern);
    return false;
}

/* ---- names and digits ---- */

/* Takes one of the names, whole or cut to at least three letters. Returns its number from 1; 0: none. */
static unsigned take_name(struct es_time_scan *s, const char *const *names) {
    struct esdb_text word = next_word(s);

    for (unsigned i = 0; word.len >= 3 && names[i]; i++)
        if ((*names[i] | 0x20) == (*word.at | 0x20) && es_strncasecmp(names[i], word.at, word.len) == 0) {
            s->at += word.len;
            return i + 1;
        }
    return 0;
}

/* Takes up to `most` digits, and returns how many. */
static inline unsigned take_digits(struct es_time_scan *s, unsigned most, unsigned *out) {
    unsigned count = 0, value = 0;

    for (; count < most && fmt_is_digit(next(s)); count++)
        value = value * 10 + (unsigned)(*s->at++ - '0');
    *out = value;
    return count;
}

/* Takes ".25" or ",25", if that comes next. */
static uint64_t take_fraction(struct es_time_scan *s) {
    uint64_t parts = 0;

    if (s->end - s->at < 2 || (*s->at != '.' && *s->at != ',') || !fmt_is_digit(s->at[1]))
        return 0;
    s->at++;
    for (uint64_t weight = FRACTION / 10; fmt_is_digit(next(s)); weight /= 10)
        parts += weight * (uint64_t)(*s->at++ - '0');
    return parts;
}

/* ---- zones ---- */

bool es_time_take_offset(struct es_time_scan *s, int64_t *seconds) {
    bool is_behind = next(s) == '-';
    unsigned hours, minutes = 0;

    if ((!take(s, '+') && !take(s, '-')) || take_digits(s, 2, &hours) != 2)
        return false;
    if ((take(s, ':') || fmt_is_digit(next(s))) && take_digits(s, 2, &minutes) != 2)
        return false;
    *seconds = (int64_t)(hours * 3600 + minutes * 60) * (is_behind ? -1 : 1);
    return hours < 24 && minutes < 60;
}

static bool is_at_sign(const struct es_time_scan *s) {
    return next(s) == '+' || next(s) == '-';
}

static struct esdb_text take_abbreviation(struct es_time_scan *s) {
    struct esdb_text word = next_word(s);

    if (word.len < 3 || word.len > 5 || *word.at > 'Z')
        return (struct esdb_text){NULL, 0};
    s->at += word.len;
    return word;
}

/* Takes what says an offset once more: "CET" or "+03" of Go, "[Europe/Paris]" of Java, "(CET)" of JavaScript. */
static bool take_zone_name(struct es_time_scan *s) {
    bool is_apart = skip_blanks(s);
    int64_t again;

    if (next(s) == '[' || next(s) == '(') {
        const char *close = memchr(s->at, next(s) == '[' ? ']' : ')', (size_t)(s->end - s->at));

        s->at = close ? close + 1 : s->at;
        return close != NULL;
    }
    if (is_apart && is_at_sign(s))
        return es_time_take_offset(s, &again) && again == s->offset;
    if (is_apart)
        take_abbreviation(s);
    return true;
}

/* Takes a zone, if one comes next. False: it is invalid. */
static bool take_zone(struct es_time_scan *s) {
    if (s->has_offset || s->zone.at)
        return true;
    skip_blanks(s);
    bool is_z = take_word(s, "Z");

    s->has_offset = is_z || is_at_sign(s) || take_word(s, "UTC") || take_word(s, "GMT");
    if (!s->has_offset) {
        s->zone = take_abbreviation(s);
        return true;
    }
    if (!is_z && is_at_sign(s) && !es_time_take_offset(s, &s->offset))
        return false;
    return take_zone_name(s);
}

/* Takes the zone and all that may follow it. */
static bool take_rest(struct es_time_scan *s) {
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

bool es_time_find_local_offset(struct es_time_scan *s, int64_t shown) {
    unsigned found = 0;

    for (int days = -1; days <= 1; days += 2) {
        struct tm near, then;

        if (!localtime_r(&(time_t){shown + days * DAY_SECONDS}, &near))
            continue;
        s->lacks_local_zone = is_unknown_zone(&near);
        if (s->lacks_local_zone)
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

bool es_time_settle(struct es_time_scan *s, int64_t shown_us, uint64_t *epoch_us) {
    if (s->is_local && !s->has_offset && !es_time_find_local_offset(s, shown_us / SECOND))
        return false;
    if (shown_us <= s->offset * SECOND)
        return refuse(s, ES_EVENT_TIME_EARLY);
    *epoch_us = (uint64_t)shown_us - (uint64_t)(s->offset * SECOND);
    return true;
}

/* ---- numbers ---- */

enum unit { SECONDS, MILLISECONDS, MICROSECONDS, NANOSECONDS, TICKS, DAYS, NO_UNIT };

static enum unit take_unit(struct es_time_scan *s) {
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

static bool settle_plain_number(struct es_time_scan *s, uint64_t n, size_t digits, uint64_t fraction,
                                uint64_t *epoch_us) {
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
    return es_time_settle(s, us, epoch_us);
}

/* Takes the "+09" of 1.7096328e+09, and moves the point of a number with one digit before it. */
static bool apply_exponent(struct es_time_scan *s, uint64_t *n, size_t *digits, uint64_t *fraction) {
    unsigned exponent;

    take(s, '+');
    if (*digits != 1 || take_digits(s, 2, &exponent) == 0 || exponent > 18)
        return false;
    for (; exponent > 0; exponent--, ++*digits) {
        *n = *n * 10 + *fraction * 10 / FRACTION;
        *fraction = *fraction * 10 % FRACTION;
    }
    return true;
}

bool es_time_take_number(struct es_time_scan *s, uint64_t *epoch_us, bool *is_valid) {
    bool is_dotnet = next(s) == '/' && take_text(s, "/Date(");
    struct esdb_text rest = {s->at, (size_t)(s->end - s->at)};
    int64_t ignored;
    uint64_t n;

    if (!fmt_digits_take(&rest, &n))
        return false;
    size_t digits = (size_t)(rest.at - s->at);

    s->at = rest.at;
    if (is_dotnet) { /* the number is UTC, whatever the offset */
        if ((is_at_sign(s) && !es_time_take_offset(s, &ignored)) || !take_text(s, ")/") || !is_at_end(s))
            return false;
        *is_valid = es_time_settle(s, in_microseconds(n, 0, MILLISECONDS), epoch_us);
        return true;
    }
    uint64_t fraction = take_fraction(s);
    /* A question stores nothing, so it can do with the digits that a field of the log has. */
    bool is_logged_field = s->is_in_line && s->end == s->text.at + s->text.len;

    if ((take(s, 'E') || take(s, 'e')) && !(is_logged_field && apply_exponent(s, &n, &digits, &fraction))) {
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
    *is_valid = es_time_settle(s, in_microseconds(n, fraction, unit), epoch_us);
    return true;
}

/* ---- dates ---- */

bool es_time_take_date_field(struct es_time_scan *s, struct es_date_field *f) {
    static const char *const months[] = {"January", "February",  "March",   "April",    "May",      "June", "July",
                                         "August",  "September", "October", "November", "December", NULL};

    f->digits = take_digits(s, 4, &f->value);
    if (f->digits == 0)
        f->value = take_name(s, months);
    return f->digits == 0 ? f->value > 0 : f->digits != 3 && !fmt_is_digit(next(s));
}

/* Returns '-', '/', '.', or ' ' for blanks, which a comma may precede; 0: none. */
static char take_separator(struct es_time_scan *s) {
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
static inline bool take_half_day(struct es_time_scan *s, const char *text) {
    const char *start = s->at;

    if (take_text(s, text) && s->is_in_line && !is_delimiter(next(s)) && next(s) != ':')
        s->at = start;
    return s->at > start;
}

bool es_time_take_clock(struct es_time_scan *s) {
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
    /* The kernel begins messages with "PM:", so in a line that only counts if the hour allows it. */
    bool may_have_half = !s->is_in_line || (hour >= 1 && hour <= 12);
    bool is_pm = may_have_half && (take_half_day(s, "PM") || take_text(s, "p.m."));

    if (is_pm || (may_have_half && (take_half_day(s, "AM") || take_text(s, "a.m.")))) {
        if (hour < 1 || hour > 12)
            return false;
        s->has_am = !is_pm;
        s->has_doubtful_pm = is_pm && hour < 12 && next(s) == ':' && s->at[-1] != '.';
        hour = hour % 12 + (is_pm ? 12 : 0);
    }
    s->has_clock = true;
    s->clock_us = (int64_t)(hour * 3600 + minute * 60 + second) * SECOND + (int64_t)(fraction / (FRACTION / SECOND));
    return hour < 24 && minute < 60 && second <= 60;
}

/* In a line of syslog, the host follows the clock. Its name may begin with four digits, as in 2001:db8::7, or be a number. */
static bool may_be_host(struct es_time_scan s) {
    if (!take(&s, ':'))
        take(&s, '.');
    return !is_delimiter(next(&s)) || s.date[2].value < 1970 || s.date[2].value >= 2100;
}

/* Takes the clock and the year of "Mar 4 12:00:00 UTC 2024", as date(1), Java and PostgreSQL print it. */
static bool take_year_last(struct es_time_scan *s) {
    if (!es_time_take_clock(s) || !take_zone(s))
        return false;
    skip_blanks(s);
    return es_time_take_date_field(s, &s->date[2]) && s->date[2].digits == 4 && !(s->is_in_line && may_be_host(*s));
}

bool es_time_take_compact(struct es_time_scan *s) {
    for (const char *p = s->at; p - s->at < 8; p++)
        if (p == s->end || !fmt_is_digit(*p))
            return false;
    struct es_time_scan ahead = *s;

    for (size_t i = 0; i < 3; i++)
        ahead.date[i].digits = take_digits(&ahead, i == 0 ? 4 : 2, &ahead.date[i].value);
    bool is_announced = take(&ahead, 'T');

    if (s->order ? *s->order != 'Y' : !is_announced)
        return false;
    skip_blanks(&ahead);
    if ((is_announced || fmt_is_digit(next(&ahead))) && !es_time_take_clock(&ahead))
        return false;
    *s = ahead;
    return true;
}

bool es_time_take_date_and_clock(struct es_time_scan *s) {
    static const char *const weekdays[] = {"Monday", "Tuesday",  "Wednesday", "Thursday",
                                           "Friday", "Saturday", "Sunday",    NULL};

    if (take_name(s, weekdays) > 0 && take_separator(s) != ' ')
        return false;
    if (!es_time_take_date_field(s, &s->date[0]) || !(s->separator = take_separator(s)) ||
        !es_time_take_date_field(s, &s->date[1]) || take_separator(s) != s->separator)
        return false;
    const char *third = s->at;

    if (!es_time_take_date_field(s, &s->date[2]) || s->date[2].digits == 0)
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
    if (!fmt_is_digit(next(s)))
        return !is_announced;
    s->clock_at = s->at;
    return es_time_take_clock(s);
}

const char *es_time_order(const struct es_time_scan *s) {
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

static struct es_date_field find_date_field(const struct es_time_scan *s, const char *order, char letter) {
    return s->date[order[0] == letter ? 0 : order[1] == letter ? 1 : 2];
}

bool es_time_count_days(const struct es_time_scan *s, const char *order, int64_t *days) {
    static const unsigned short days_before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    struct es_date_field y = find_date_field(s, order, 'Y'), m = find_date_field(s, order, 'M'),
                         d = find_date_field(s, order, 'D');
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

static bool advise_order(struct es_time_scan *s, bool has_zone) {
    bool is_day_first = s->date[0].value > 12 || s->date[1].digits == 0 || s->separator == '.';
    const char *zone = has_zone ? "" : "Z";
    char effect[100];

    snprintf(effect, sizeof effect, "takes the %s first%s; the other orders are %s and YMD",
             is_day_first ? "day" : "month", has_zone || s->zone.at ? "" : ", and the time as UTC",
             is_day_first ? "MDY" : "DMY");
    return advise(s, "is ambiguous", is_day_first ? "DMY " : "MDY ", !has_zone && s->zone.at ? " local" : zone, effect);
}

static bool settle_date(struct es_time_scan *s, uint64_t *epoch_us) {
    bool has_zone = s->has_offset || s->is_local;
    const char *order = es_time_order(s);
    int64_t days;

    if (!order)
        return advise_order(s, has_zone);
    if (!es_time_count_days(s, order, &days))
        return refuse(s, "is no date in the order %s", order);
    if (!has_zone && s->zone.at)
        return advise(s, "has an abbreviated zone, which is ambiguous", "", " local",
                      "reads it if TZ names the place, as in TZ=Europe/Paris");
    if (!has_zone)
        return advise(s, "has no time zone", "", "Z", "takes it as UTC");
    return es_time_settle(s, days * DAY_SECONDS * SECOND + s->clock_us, epoch_us);
}

static void take_order(struct es_time_scan *s) {
    static const char *const orders[] = {"DMY", "MDY", "YMD", NULL};
    unsigned number = take_name(s, orders);

    s->order = number > 0 ? orders[number - 1] : NULL;
    skip_blanks(s);
}

bool es_printed_time(struct esdb_text text, struct esdb_text from, uint64_t *epoch_us, char *wrong, size_t room) {
    struct es_time_scan s = {
        .text = text, .from = from, .at = text.at, .end = text.at + text.len, .wrong = wrong, .room = room};
    bool is_valid;

    if (is_at_end(&s)) {
        snprintf(wrong, room, "the time is empty");
        return false;
    }
    struct es_time_scan number = s;

    if (es_time_take_number(&number, epoch_us, &is_valid))
        return is_valid;
    take_order(&s);
    if (!es_time_take_compact(&s) && !es_time_take_date_and_clock(&s))
        return refuse(&s, ES_EVENT_TIME_LIKE);
    if (!take_rest(&s))
        return refuse(&s, "ends with an unknown or ambiguous zone; it " ES_EVENT_TIME_LIKE);
    return settle_date(&s, epoch_us);
}

bool es_event_time_is_ahead(uint64_t epoch_us) {
    return epoch_us > es_clock_us() + AHEAD_US;
}
