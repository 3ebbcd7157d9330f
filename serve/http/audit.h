/* audit.h: who did what: the access log, and the stamp on appended events. See AUDITING in esdb-httpd(8).
 *
 * Routes need none of this. Every exchange collects a record while grants are checked and batches are appended, and the record
 * becomes a line when the exchange is freed, so after its last step, whether the client has waited for that or not. Of what a
 * client has sent, a line has only the names that grants are about, the names of known options, the ids to be erased, and what
 * proxies say of its address: a URL or a message may contain a token or data. Without an access log there is no record,
 * and nothing is noted. */
#ifndef SV_HTTP_AUDIT_H
#define SV_HTTP_AUDIT_H

#include "serve/http/request.h"

struct http_exchange;
struct sockaddr;

/* ---- access_log.c, for the event loop ---- */

void sv_log_begin(struct http_exchange *x, const struct sockaddr *client); /* only with a log; NULL: unknown */
void sv_log_sent(struct http_exchange *x, bool is_whole);                  /* once whole, an answer stays so */
void sv_log_end(struct http_exchange *x);                                  /* writes the line, and frees the record */

/* ---- access_log.c, for whoever runs a step ---- */

/* Notes a command line up to its first option, and the grant that it needs in the first place (static; NULL: none). Only the
 * first call counts. */
void sv_log_action(const struct http_request *r, const char *command, const char *grant);

/* Notes the stream, subscription, event type or link, or a pattern, that the request wants to do the action on. */
void sv_log_name(const struct http_request *r, enum esdb_action action, struct esdb_text name);

/* Notes the names of the request's parameters, which must have been checked. "stream" is left out: it stands for operands. */
void sv_log_options(const struct http_request *r);

void sv_log_event_id(const struct http_request *r, const char *id); /* of events to be erased */
void sv_log_admitted(const struct http_request *r);                 /* without a token */
void sv_log_refused_token(const struct http_request *r, const char *text);
void sv_log_appended(const struct http_request *r, const struct esdb_receipt *receipt);
void sv_log_exit(const struct http_request *r, int exit_status);

/* ---- stamp.c ---- */

/* Returns the key that has signed the token of an admitted request, or a word for a client without one. */
const char *sv_sender(const struct http_request *r);

/* For each batch on its way to the writer: notes its streams, and stamps its events. False: the answer is a problem. */
bool sv_attribute(struct http_request *r, esdb_batch *b);

/* Returns why an event with this metadata would be refused there, for a parser that knows its line. NULL: it would not. */
const char *sv_why_no_stamp(struct esdb_text metadata);

#endif
