/* unclear_time.h: an option whose local time occurs twice, or never, gets a warning. */
#ifndef ES_OPTIONS_UNCLEAR_TIME_H
#define ES_OPTIONS_UNCLEAR_TIME_H

/* Takes any option or parameter, by its long name. Both may be NULL. */
void es_warn_of_unclear_time(const char *name, const char *value);

#endif
