/* libjq_leaks.h: for tests that run random programs in libjq, which itself leaks memory when some programs fail. */
#ifndef TEST_LIBJQ_LEAKS_H
#define TEST_LIBJQ_LEAKS_H

#include "libcore/os/sanitizers.h"

#if ES_ADDRESS_SANITIZER
__attribute__((visibility("default"))) const char *__lsan_default_suppressions(void); /* called by LeakSanitizer */

const char *__lsan_default_suppressions(void) {
    return "leak:libjq\n";
}
#endif

#endif
