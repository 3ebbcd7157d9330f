/* cloudevents.h: prints events as CloudEvents 1.0 in JSON, structured mode. The mapping applies in both directions:
 *
 *   CloudEvent                         esdb
 *   id, type                           event_id, event_type
 *   an id longer than 64 bytes         metadata.id; event_id is the UUID that esdb_cloudevent_id derives from source
 *                                      and id
 *   subject                            stream_id
 *   source                             metadata.source if that is a URI reference; otherwise esdb:STORE_ID/STREAM,
 *                                      which is dropped on input
 *   time                               epoch_us (input: only with --preserve)
 *   datacontenttype                    data_content_type; application/json if there is none
 *   dataschema                         metadata.dataschema
 *   data, data_base64                  data
 *   correlationid causationid actorid  metadata.correlation_id, .causation_id, .actor_id
 *   any other extension attribute      the member of metadata with the same name
 *   esdbmetadata                       metadata as JSON in a string, if attributes cannot express all of it
 *   esdbmetadatatype                   metadata_content_type
 *   esdbversion, esdbposition          version, position, as strings, because integers of CloudEvents have 32 bits
 *                                      (input: ignored)
 *
 * The output can be imported again and gives the same event, except that members of metadata follow the order of the
 * attributes. */
#ifndef CMD_OUTPUT_CLOUDEVENTS_H
#define CMD_OUTPUT_CLOUDEVENTS_H

#include "cmd/output/out.h"

/* Prints an event without a newline. */
void cmd_cloudevents_print(struct cmd_out *out, const struct esdb_event *e);

/* The STORE_ID of sources, in a static buffer. It is that of the opened store; a tool that has none sets it. */
const char *cmd_cloudevents_store_id(void);
void cmd_cloudevents_set_store_id(struct esdb_text id);

#endif
