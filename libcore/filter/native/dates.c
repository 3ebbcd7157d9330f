/* dates.c: jq's conversions between seconds since 1970 and dates in UTC; see builtin.h. */
#include <time.h>

#include "libcore/filter/native/builtin.h"
#include "libcore/filter/native/number.h"
#include "libcore/os/c_locale.h"

#define YEAR_10000 253402300800.0
#define DAY_SECONDS 86400
#define FORMAT_MAX 32 /* libjq fails if a date is 100 bytes longer than its format */
#define DATE_MAX 100

/* Returns whether the result of a format depends neither on the locale nor on the time zone. */
static bool is_numeric_format(struct esdb_text format) {
    for (size_t i = 0; i < format.len; i++) {
        if (format.at[i] != '%')
            continue;
        if (++i == format.len || !strchr("YymdejuwHMSFTRD%", format.at[i]))
            return false;
    }
    return !memchr(format.at, '\0', format.len);
}

bool es_fn_strftime(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text format;
    double seconds;
    if (!es_number_to_double(v, &seconds) || seconds < 0 || seconds >= YEAR_10000)
        return false;
    if (!es_run_text(r, argument, &format) || format.len > FORMAT_MAX || !is_numeric_format(format))
        return false;
    char terminated[FORMAT_MAX + 1] = "", *date = es_run_take(r, DATE_MAX);
    time_t whole = (time_t)seconds;
    struct tm tm;
    if (!date || !gmtime_r(&whole, &tm))
        return false;
    memcpy(terminated, format.at, format.len);
    *v = es_value_of_text(date, es_strftime(date, DATE_MAX, terminated, &tm));
    return v->text.len > 0;
}

static bool parse_date(struct esdb_text text, struct tm *out) {
    static const char shape[] = "0000-00-00T00:00:00Z";
    enum { YEAR, MONTH, DAY, HOUR, MINUTE, SECOND, PARTS };
    int part[PARTS] = {0}, *current = part;
    if (text.len != sizeof shape - 1)
        return false;
    for (size_t i = 0; i < text.len; i++) {
        if (shape[i] == '0' && fmt_is_digit(text.at[i]))
            *current = *current * 10 + (text.at[i] - '0');
        else if (shape[i] == text.at[i])
            current++;
        else
            return false;
    }
    *out = (struct tm){.tm_year = part[YEAR] - 1900,
                       .tm_mon = part[MONTH] - 1,
                       .tm_mday = part[DAY],
                       .tm_hour = part[HOUR],
                       .tm_min = part[MINUTE],
                       .tm_sec = part[SECOND]};
    return part[YEAR] >= 1970 && part[MONTH] >= 1 && part[MONTH] <= 12 && part[DAY] >= 1 && part[DAY] <= 31 &&
           part[HOUR] < 24 && part[MINUTE] < 60 && part[SECOND] < 60;
}

/* jq 1.6 converts by way of local time, and is an hour off while daylight saving time applies. */
static bool is_standard_time_around(time_t when) {
    time_t earlier = when - DAY_SECONDS, later = when + DAY_SECONDS;
    struct tm before, after;
    return localtime_r(&earlier, &before) && localtime_r(&later, &after) && before.tm_isdst == 0 &&
           after.tm_isdst == 0 && before.tm_gmtoff == after.tm_gmtoff;
}

bool es_fn_fromdate(struct es_run *r, struct es_value *v, const struct es_value *argument) {
    struct esdb_text text;
    struct tm tm;
    (void)argument;
    if (!es_run_text(r, v, &text) || !parse_date(text, &tm))
        return false;
    time_t seconds = timegm(&tm);
    *v = es_value_of_count((uint64_t)seconds);
    return seconds >= 0 && is_standard_time_around(seconds);
}
