/* serve.h: the engine of esdb-httpd. See README.md. Call one of these, once. */
#ifndef SV_SERVE_H
#define SV_SERVE_H

#include "libcore/base/buffer.h"
#include "serve/http/options.h"

/* Serves until a signal comes. Returns an exit status. */
int sv_serve(const struct http_options *options);

/* Describes the routes, with their grants and parameters. */
void sv_describe(struct es_buffer *out);

#endif
