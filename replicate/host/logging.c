/* logging.c: the daemon's log, as plain lines or JSON. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "libcore/base/json_writer.h"
#include "libcore/base/rfc3339.h"
#include "libcore/os/clock.h"
#include "replicate/host/host.h"

#define TEXT_ROOM 600

/* A copy of the options: notices come from any thread, also while the configuration is reloaded. */
static struct {
    void (*log)(const char *line);
    char node[RD_NAME_MAX + 1];
} notices;

static void say_json(void (*put)(const char *line), const char *node, const char *text) {
    struct es_buffer line = {0};
    char now[ES_RFC3339_ROOM];
    es_put_object(&line, NULL);
    es_put_string(&line, "time", es_rfc3339(es_clock_us(), ES_TO_MILLISECONDS, now));
    es_put_string(&line, "node", node);
    es_put_text(&line, "message", (struct esdb_text){text, strnlen(text, TEXT_ROOM - 1)});
    es_put_end(&line);
    es_buffer_add(&line, "", 1);
    put(es_buffer_check(&line) == 0 ? line.chars : text);
    es_buffer_release(&line);
}

void rd_say(struct rd_host *host, const char *format, ...) {
    char text[TEXT_ROOM];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (host->options->json)
        say_json(host->options->log, host->config->node, text);
    else
        host->options->log(text);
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
