/* utf8_locale.h: the locale C.UTF-8, which libc needs to know the characters beyond ASCII. */
#ifndef ES_OS_UTF8_LOCALE_H
#define ES_OS_UTF8_LOCALE_H

#include <locale.h>

/* Returns its category LC_CTYPE, from the system or else from the portable archive, or 0 if neither has it. Release it with
 * freelocale(). */
locale_t es_utf8_locale_open(void);

#endif
