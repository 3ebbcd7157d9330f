/* log_file.h: where the lines of the access log go. Only a thread of its own opens and writes it, and complains about it, since
 * standard error may lead to the same reader: the event loop just copies lines to a buffer.
 *
 * Lines that cannot be written stay in memory and are tried again. When that is full, further ones are dropped and counted.
 * These functions are for the event loop, and do nothing without an access log. */
#ifndef SV_HTTP_LOG_FILE_H
#define SV_HTTP_LOG_FILE_H

#include "libcore/base/prometheus.h"

int sv_open_log(void);    /* 0, or an exit status after a message */
void sv_reopen_log(void); /* before the next line is written */
void sv_close_log(void);  /* writes the rest, but does not wait long for that */

void sv_write_log(const struct es_buffer *line); /* with its newline; one that has failed counts as dropped */
void sv_put_log_metrics(struct es_metrics *m);

#endif
