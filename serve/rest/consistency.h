/* consistency.h: the parameters consistent, wait-for and timeout, for what the server looks at itself. */
#ifndef SV_REST_CONSISTENCY_H
#define SV_REST_CONSISTENCY_H

#include "serve/http/request.h"

/* Begins a step on a worker. Returns whether r->db has all that these parameters demand. If not, the step must return: the answer
 * is a problem, or `again` is the next step. */
bool sv_catch_up(struct http_request *r, http_step *again);

#endif
