#include "libcore/os/c_locale.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static locale_t c_locale;

static void find_c_locale(void) {
    c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    assert(c_locale); /* it is built into libc, so nothing is read or allocated */
}

locale_t es_c_locale(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, find_c_locale);
    return c_locale;
}

double es_strtod(const char *text, char **end) {
    return strtod_l(text, end, es_c_locale());
}

int es_strcasecmp(const char *a, const char *b) {
    return strcasecmp_l(a, b, es_c_locale());
}

int es_strncasecmp(const char *a, const char *b, size_t len) {
    return strncasecmp_l(a, b, len, es_c_locale());
}

size_t es_strftime(char *out, size_t room, const char *format, const struct tm *tm) {
    return strftime_l(out, room, format, tm, es_c_locale());
}

const char *es_strptime(const char *text, const char *format, struct tm *tm) {
    locale_t before = uselocale(es_c_locale());
    const char *end = strptime(text, format, tm);
    uselocale(before);
    return end;
}

const char *es_strerror(int number) {
    return strerror_l(number, es_c_locale());
}

const char *es_strsignal(int number) {
    const locale_t before = uselocale(es_c_locale());
    const char *text = strsignal(number);
    uselocale(before);
    return text;
}

int es_print_significant(char *out, size_t room, double x, int digits) {
    const locale_t before = uselocale(es_c_locale());
    const int len = snprintf(out, room, "%.*g", digits, x);
    uselocale(before);
    return len;
}

int es_print_fixed(char *out, size_t room, double x, int decimals) {
    const locale_t before = uselocale(es_c_locale());
    const int len = snprintf(out, room, "%.*f", decimals, x);
    uselocale(before);
    return len;
}
