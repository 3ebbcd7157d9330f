/* trace_otlp.h: events as OpenTelemetry spans, in the JSON encoding of OTLP (opentelemetry-proto, docs/specification.md).
 * An event is a span that lasts from the time of its cause to its own time. */
#ifndef CMD_TRACE_OTLP_H
#define CMD_TRACE_OTLP_H

#include "cmd/common/cmd.h"

/* Collects the events, because the trace of each depends on its causes. {0} is empty. */
struct cmd_otlp {
    struct otlp_span *spans; /* owned */
    size_t count, room;
};

void cmd_otlp_add(struct cmd_otlp *o, const struct esdb_event *e);

/* Prints one ExportTraceServiceRequest. */
void cmd_otlp_print(struct cmd_otlp *o, const esdb *db);
void cmd_otlp_release(struct cmd_otlp *o);

#endif
