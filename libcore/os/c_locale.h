/* c_locale.h: functions of libc as they behave in the locale "C".
 *
 * A program that uses the library may have called setlocale(). Then libc may print 0.5 as "0,5", deny that "I" is the capital of
 * "i", and give messages that are not UTF-8. What esdb stores and answers must not depend on that, so the library uses these
 * functions instead. `scripts/lint locales` refuses the originals, and printf's conversions of floating-point numbers. */
#ifndef ES_OS_C_LOCALE_H
#define ES_OS_C_LOCALE_H

#include <locale.h>
#include <stddef.h>
#include <time.h>

/* The locale "C", for uselocale(). It must not be freed. */
locale_t es_c_locale(void);

double es_strtod(const char *text, char **end);
int es_strcasecmp(const char *a, const char *b);
int es_strncasecmp(const char *a, const char *b, size_t len);
size_t es_strftime(char *out, size_t room, const char *format, const struct tm *tm);
const char *es_strptime(const char *text, const char *format, struct tm *tm);
const char *es_strerror(int number);
const char *es_strsignal(int number);

/* These print a number with so many significant digits, or with so many after the point. They return what snprintf() does. */
int es_print_significant(char *out, size_t room, double x, int digits);
int es_print_fixed(char *out, size_t room, double x, int decimals);

#endif
