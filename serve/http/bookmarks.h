/* bookmarks.h: bookmarks (esdb/bookmarks.h) as clients get them. Offsets of /ds are in ds/syntax.h.
 *
 *   id of a server-sent event   POSITION-BOOKMARK[.LINK]     after the event; an EventSource with bounds also gets "!REQUEST[nLEFT][tLAST]"
 *   entity tag                  "VERSION-BOOKMARK.STREAM"    after the stream's last change; a read adds ".REPRESENTATION"
 *
 * STREAM and REQUEST are hashes of its name and of the URL; LINK tells a link from others of its name (libcore/ops/reader_checks.h).
 * LEFT is what remains of the limit, and LAST the last position to send; with neither, nothing is left.
 * Clients may also send the leading number alone, or a form in released_bookmarks.h. */
#ifndef SV_HTTP_BOOKMARKS_H
#define SV_HTTP_BOOKMARKS_H

#include "serve/http/released_bookmarks.h"

#define HTTP_BOOKMARK_ROOM (ESDB_BOOKMARK_SIZE + 64)

struct http_bookmark {
    enum { HTTP_BARE_NUMBER, HTTP_BOOKMARK, HTTP_RELEASED } form;
    uint64_t number;
    struct esdb_bookmark bookmark; /* of an id in another form: only the position */
    uint32_t stream;
    uint64_t link_us;    /* 0: none */
    uint64_t request;    /* 0: none */
    uint64_t left, last; /* with `request`; UINT64_MAX: no bound */
    struct http_released released;
};

uint32_t sv_name_hash(const char *stream);

/* Makes the bookmark of a position that was read or appended. A node of a cluster may have to wait for it. If that takes too
 * long, or the log is damaged there, the bookmark has no history. */
void sv_make_bookmark(esdb *db, uint64_t position, struct esdb_bookmark *out);

/* Returns the length, and adds a NUL. */
size_t sv_print_id(char out[HTTP_BOOKMARK_ROOM], const struct esdb_bookmark *b);
bool sv_parse_id(const char *text, struct http_bookmark *out);

/* With its quotes. representation NULL: of an append. */
void sv_print_tag(char out[HTTP_BOOKMARK_ROOM], const char *stream, uint64_t version, const struct esdb_bookmark *b,
                  const uint64_t *representation);
/* The quotes are optional. Accepts what proxies that compress make of a tag, too. */
bool sv_parse_tag(const char *text, struct http_bookmark *out);

#endif
