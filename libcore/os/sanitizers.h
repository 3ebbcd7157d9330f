/* sanitizers.h: which sanitizers this build has, as 1 or 0. gcc tells that by macros, and clang by __has_feature(). */
#ifndef ES_OS_SANITIZERS_H
#define ES_OS_SANITIZERS_H

#ifdef __has_feature
#define ES_HAS_FEATURE(name) __has_feature(name)
#else
#define ES_HAS_FEATURE(name) 0
#endif

#if defined(__SANITIZE_ADDRESS__) || ES_HAS_FEATURE(address_sanitizer)
#define ES_ADDRESS_SANITIZER 1
#else
#define ES_ADDRESS_SANITIZER 0
#endif

#if defined(__SANITIZE_THREAD__) || ES_HAS_FEATURE(thread_sanitizer)
#define ES_THREAD_SANITIZER 1
#else
#define ES_THREAD_SANITIZER 0
#endif

#endif
