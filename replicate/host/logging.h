/* logging.h: the daemon's log, as plain lines or JSON. */
#ifndef RD_COMMON_LOGGING_H
#define RD_COMMON_LOGGING_H

struct rd_daemon_options;

/* If the log is in JSON, makes the library's notices part of it. Call before any thread is started. */
void rd_say_notices(const struct rd_daemon_options *o);

#endif
