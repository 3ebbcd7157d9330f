/* sources.h: a grant covers data wherever it was copied to, so a request is judged by the sources of what it reads.
 *
 * A link or a subscription is only a name, which can be given other streams at any time. Whatever admits a request to one goes
 * through the functions here, which note it in the exchange. No step hands anything to the client until
 * sv_check_sources() has looked at those names again (workers.c), so neither a route nor a tool in a child
 * process has to. */
#ifndef SV_AUTH_SOURCES_H
#define SV_AUTH_SOURCES_H

#include "libcore/link/provenance.h"
#include "serve/http/request.h"

/* The names that an answer depends on. All zero: none. */
struct http_sources {
    struct es_buffer links;   /* owned; of struct noted_link */
    const char *subscription; /* NULL: none */
    bool is_watched;          /* the members below are set */
    uint64_t checked_end;     /* what the log says before this position was checked */
    int64_t link_creations;   /* the version of FMT_LINK_CREATIONS_STREAM then */
};

/* How far the copies of some links were found readable with some tokens. It belongs to one handle of a store. */
#define HTTP_SCANS_KEPT 8
struct http_scans {
    struct http_scan {
        char token[ESDB_TOKEN_ID_SIZE], link[ESDB_LINK_NAME_MAX + 1];
        struct es_copy_range asked, rest;
    } kept[HTTP_SCANS_KEPT];
    unsigned oldest;
};

/* All of these are for workers. False: the answer is a problem. */

bool sv_allow_link(struct http_request *r, struct esdb_text name);

/* For a record that tells of the event with this version. */
bool sv_allow_version(struct http_request *r, struct esdb_text stream, uint64_t version);

/* For the subscription or projection r->names[0]: call the first before reading its selector, and the second with that. */
bool sv_watch_subscription(struct http_request *r);
bool sv_allow_selected(struct http_request *r, const struct esdb_query *selected);

/* For a request that turns out to read nothing by that selector. */
void sv_unwatch_subscription(const struct http_request *r);

/* Checks that the client may still read all that the request was admitted to. */
bool sv_check_sources(struct http_request *r);

/* For a cursor that is older than the request, and may still give copies that were deleted with their link: returns
 * ESDB_EUNAVAILABLE for those. */
int sv_check_copy(const struct http_request *r, const struct esdb_event *e, struct esdb_error *err);

#endif
