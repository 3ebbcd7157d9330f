/* logging.c: see logging.h. */
#include "replicate/common/logging.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "format/text/json.h"
#include "replicate/node/daemon_internal.h"

#define TEXT_ROOM 600

/* A copy of the options: notices come from any thread, also while the configuration is reloaded. */
static struct {
    void (*log)(const char *line);
    char node[RD_NAME_MAX + 1];
} notices;

static void say_json(void (*put)(const char *line), const char *node, const char *text) {
    char time[32], quoted[6 * TEXT_ROOM], line[sizeof quoted + RD_NAME_MAX + 128];
    struct timespec now;
    struct tm tm;
    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &tm);
    strftime(time, sizeof time, "%Y-%m-%dT%H:%M:%S", &tm);
    quoted[fmt_json_escape(text, strnlen(text, TEXT_ROOM - 1), quoted)] = '\0';
    snprintf(line, sizeof line, "{\"time\":\"%s.%03ldZ\",\"node\":\"%s\",\"message\":\"%s\"}", time,
             now.tv_nsec / 1000000, node, quoted);
    put(line);
}

void rd_say(struct rd_daemon *d, const char *format, ...) {
    char text[TEXT_ROOM];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (d->options->json)
        say_json(d->options->log, d->config->node, text);
    else
        d->options->log(text);
}

static void say_notice(void *unused, const char *text) {
    (void)unused;
    say_json(notices.log, notices.node, text);
}

void rd_say_notices(const struct rd_daemon_options *o) {
    if (!o->json)
        return;
    notices.log = o->log;
    snprintf(notices.node, sizeof notices.node, "%s", o->config->node);
    esdb_on_notice(say_notice, NULL);
}
