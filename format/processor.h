/* processor.h: which instructions this processor has. Header only. */
#ifndef FMT_PROCESSOR_H
#define FMT_PROCESSOR_H

#include <stdbool.h>

#if defined(__x86_64__) && __has_include(<sys/platform/x86.h>)
#include <sys/platform/x86.h>
#endif

/* glibc has asked the processor at startup (see "X86-specific Facilities" in its manual). The compiler's built-in function
 * asks again in every process, which is slow in a virtual machine, so it is only the fallback. */
static inline bool fmt_has_avx2(void) {
#if defined(CPU_FEATURE_ACTIVE)
    return CPU_FEATURE_ACTIVE(AVX2);
#elif defined(__x86_64__)
    return __builtin_cpu_supports("avx2");
#else
    return false;
#endif
}

#endif
