/* served.h: a tool that esdb-httpd runs for a client. See cmd/remote/README.md. */
#ifndef CMD_PROCESS_SERVED_H
#define CMD_PROCESS_SERVED_H

#include "cmd/process/process.h"
#include "serve/wire/run_protocol.h"

/* For cmd_begin(): adopts the client's locale, time zone and warnings. */
void cmd_served_begin(void);

/* For cmd_open_store(). Returns 0, or an exit status after a message. */
int cmd_served_opened(esdb *db);

bool cmd_is_served(void);

/* As esdb_confirm(), but declines instead of waiting for a daemon or a leader, if the client has asked for that. */
int cmd_confirm(esdb *db, int timeout_ms, struct esdb_error *err);

/* Sends the client to its next address, and ends the process. */
_Noreturn void cmd_served_decline(const char *why);

/* Call with the size of all of standard input: if the server dies, the pipe from it ends as it does after the last byte. Returns 0,
 * or an exit status after a message. */
int cmd_served_check_input(size_t len);

/* Returns a variable of run_protocol.h, or NULL. */
const char *cmd_client_variable(const char *name);

/* Sends a packet. Ends the process if the server is gone. */
void cmd_served_send(char type, struct esdb_text text);

/* False: the message belongs on standard error. */
bool cmd_served_message(struct esdb_text line);

/* Returns the next packet of the control pipe; it is valid until the next call. False: there is none yet. */
bool cmd_served_receive(struct sv_packet *out, bool waits);

#endif
