/* rfc3339.c: see rfc3339.h. Times are printed for each event and each request, so this does without printf. */
#include "libcore/base/rfc3339.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "libcore/os/c_locale.h"

#define SECOND_US 1000000u

/* Writes a separator and the last `count` digits of n. Returns their end. */
static char *put_digits(char *at, char separator, unsigned n, unsigned count) {
    *at = separator;
    for (unsigned i = count; i > 0; i--, n /= 10)
        at[i] = (char)('0' + n % 10);
    return at + 1 + count;
}

static char *put_fraction(char *at, uint64_t epoch_us, enum es_time_precision precision) {
    if (precision == ES_TO_SECONDS)
        return at;
    put_digits(at, '.', (unsigned)(epoch_us % SECOND_US), ES_TO_MICROSECONDS);
    return at + 1 + precision;
}

static size_t put_date_and_clock(char out[ES_RFC3339_ROOM], const struct tm *tm) {
    return es_strftime(out, ES_RFC3339_ROOM, "%Y-%m-%dT%H:%M:%S", tm);
}

/* Returns the length, or 0. A log prints the same second many times, so each thread remembers its last one. */
static size_t put_utc_second(char out[ES_RFC3339_ROOM], time_t second) {
    static _Thread_local struct {
        time_t second;
        size_t len;
        char text[ES_RFC3339_ROOM];
    } last;
    struct tm tm;

    if (last.len == 0 || last.second != second) {
        last.second = second;
        last.len = gmtime_r(&second, &tm) ? put_date_and_clock(last.text, &tm) : 0;
    }
    memcpy(out, last.text, last.len);
    return last.len;
}

const char *es_rfc3339(uint64_t epoch_us, enum es_time_precision precision, char out[ES_RFC3339_ROOM]) {
    size_t len = put_utc_second(out, (time_t)(epoch_us / SECOND_US));

    memcpy(put_fraction(out + len, epoch_us, precision), "Z", 2);
    return out;
}

const char *es_rfc3339_of_seconds(int64_t seconds, char out[ES_RFC3339_ROOM]) {
    size_t len = put_utc_second(out, (time_t)seconds);

    if (len > 0)
        out[len++] = 'Z';
    out[len] = '\0';
    return out;
}

size_t es_rfc3339_local(uint64_t epoch_us, enum es_time_precision precision, char out[ES_RFC3339_ROOM]) {
    const time_t second = (time_t)(epoch_us / SECOND_US);
    struct tm tm;

    if (!localtime_r(&second, &tm) || tm.tm_year > 9999 - 1900)
        return 0;
    const unsigned offset_minutes = (unsigned)(labs(tm.tm_gmtoff) / 60);
    char *at = put_fraction(out + put_date_and_clock(out, &tm), epoch_us, precision);

    at = put_digits(at, tm.tm_gmtoff < 0 ? '-' : '+', offset_minutes / 60, 2);
    at = put_digits(at, ':', offset_minutes % 60, 2);
    *at = '\0';
    return (size_t)(at - out);
}
