/* logging.c: the daemon's log, as plain lines or JSON. */
#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#include "replicate/daemon/daemon_internal.h"

void rd_say(struct rd_daemon *d, const char *format, ...) {
    char text[600], line[1400];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!d->options->json) {
        d->options->log(text);
        return;
    }
    struct timespec now;
    char time[32], quoted[1200];
    struct tm tm;
    size_t n = 0;
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &tm);
    strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%S", &tm);
    for (const char *p = text; *p && n + 8 < sizeof quoted; p++) {
        if (*p == '"' || *p == '\\')
            quoted[n++] = '\\';
        quoted[n++] = (unsigned char)*p < 0x20 ? ' ' : *p;
    }
    quoted[n] = '\0';
    snprintf(line, sizeof line, "{\"time\":\"%s.%03ldZ\",\"node\":\"%s\",\"message\":\"%s\"}", time,
             now.tv_nsec / 1000000, d->config->node, quoted);
    d->options->log(line);
}
