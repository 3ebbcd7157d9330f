/* clock.h: the clocks, for the library, the tools and the servers. */
#ifndef ES_OS_CLOCK_H
#define ES_OS_CLOCK_H

#include <stdint.h>

uint64_t es_clock_us(void);     /* wall clock, microseconds since 1970 */
uint64_t es_monotonic_ms(void); /* for time-outs */
uint64_t es_monotonic_us(void);
uint64_t es_monotonic_ns(void);
uint64_t es_boottime_ms(void); /* includes time in suspend */
uint64_t es_machine_ms(void);  /* the same without the offset of a time namespace, so that containers agree on it */
uint64_t es_coarse_ms(void);   /* monotonic, of low resolution: cheap enough to read for each event */
void es_sleep_ms(int ms);

#endif
