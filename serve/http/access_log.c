/* access_log.c: the record of a request, and its line. See audit.h. */
#include <arpa/inet.h>
#include <sys/socket.h>

#include "libcore/base/rfc3339.h"
#include "serve/http/audit.h"
#include "serve/http/log_file.h"
#include "serve/http/server.h"

/* With these, a line stays below the 48 KiB at which the journal would divide it. */
#define NAMES_SIZE_MAX (24u << 10)
#define RANGES_MAX 256
#define HEADER_MAX 256

enum name_kind { OPTION, STREAM, SUBSCRIPTION, TYPE, LINK, EVENT_ID };

static const char *const name_keys[] = {"options", "streams", "subscriptions", "types", "links", "event_ids"};

struct range {
    uint64_t first, last;
};

struct http_record {
    uint64_t began_us; /* monotonic */
    char client[sizeof((struct http_peer *)0)->address];
    char action[48];
    const char *grant;
    unsigned kinds;           /* a bit for each kind among the names */
    struct es_buffer names;   /* for each: a newline, its kind, a JSON string. So memmem() finds only whole ones */
    struct es_buffer ranges;  /* of the positions that were written */
    struct es_buffer refused; /* members about a token that was not accepted */
    uint64_t count;           /* of the events that were written */
    int exit_status;          /* -1: none */
    bool is_admitted, existed, lacks_names, lacks_ranges, is_whole;
};

static struct http_record *record_of(const struct http_request *r) {
    return sv_exchange(r)->record;
}

/* ---- collecting ---- */

static void print_address(struct http_peer *peer, const struct sockaddr *address) {
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;
    struct ucred user;

    if (address && address->sa_family == AF_INET)
        inet_ntop(AF_INET, &v4->sin_addr, peer->address, sizeof peer->address);
    else if (address && address->sa_family == AF_INET6 && IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr))
        inet_ntop(AF_INET, v6->sin6_addr.s6_addr + 12, peer->address, sizeof peer->address);
    else if (address && address->sa_family == AF_INET6)
        inet_ntop(AF_INET6, &v6->sin6_addr, peer->address, sizeof peer->address);
    else if (getsockopt(peer->fd, SOL_SOCKET, SO_PEERCRED, &user, &(socklen_t){sizeof user}) == 0)
        snprintf(peer->address, sizeof peer->address, "unix:uid=%u", (unsigned)user.uid);
}

void sv_log_begin(struct http_exchange *x, const struct sockaddr *client) {
    if (x->peer->address[0] == '\0')
        print_address(x->peer, client);
    x->record = sv_alloc(sizeof *x->record);
    x->record->began_us = es_monotonic_us();
    x->record->exit_status = -1;
    memcpy(x->record->client, x->peer->address, sizeof x->record->client);
}

void sv_log_sent(struct http_exchange *x, bool is_whole) {
    if (x->record)
        x->record->is_whole |= is_whole;
}

void sv_log_action(const struct http_request *r, const char *command, const char *grant) {
    struct http_record *record = record_of(r);

    if (!record || record->action[0] != '\0')
        return;
    const char *options = strstr(command, " -");
    size_t len = options ? (size_t)(options - command) : strlen(command);

    memcpy(record->action, command, len < sizeof record->action ? len : sizeof record->action - 1);
    record->grant = grant;
}

static enum name_kind kind_of(enum esdb_action action) {
    switch (action) {
    case ESDB_SUBSCRIPTION_READ:
    case ESDB_SUBSCRIPTION_CONSUME:
    case ESDB_SUBSCRIPTION_MANAGE:
        return SUBSCRIPTION;
    case ESDB_ADMIN_SCHEMA:
        return TYPE;
    case ESDB_ADMIN_LINK:
        return LINK;
    default:
        return STREAM;
    }
}

static void add_name(struct http_record *record, enum name_kind kind, struct esdb_text name) {
    if (!record || name.len == 0 || record->lacks_names)
        return;
    struct es_buffer *names = &record->names;
    const char before[] = {'\n', (char)kind};
    size_t at = names->len;

    es_buffer_add(names, before, sizeof before);
    es_put_text(names, NULL, name);
    if (names->failed || names->len > NAMES_SIZE_MAX)
        record->lacks_names = true;
    if (record->lacks_names || memmem(names->at, at, names->at + at, names->len - at))
        names->len = at;
    else
        record->kinds |= 1u << kind;
}

void sv_log_name(const struct http_request *r, enum esdb_action action, struct esdb_text name) {
    add_name(record_of(r), kind_of(action), name);
}

void sv_log_options(const struct http_request *r) {
    for (size_t i = 0; record_of(r) && i < r->target.pair_count; i++)
        if (strcmp(r->target.pairs[i].name, "stream") != 0)
            add_name(record_of(r), OPTION, fmt_text(r->target.pairs[i].name));
}

void sv_log_event_id(const struct http_request *r, const char *id) {
    add_name(record_of(r), EVENT_ID, fmt_text(id));
}

void sv_log_admitted(const struct http_request *r) {
    if (record_of(r))
        record_of(r)->is_admitted = true;
}

/* Parsing verifies the signatures, so nobody can put the blame on another's key. */
void sv_log_refused_token(const struct http_request *r, const char *text) {
    struct http_record *record = record_of(r);
    esdb_token *token;

    if (!record || esdb_token_parse(fmt_text(text), &token, NULL) != 0)
        return;
    es_put_string(&record->refused, "refused_key", esdb_token_link(token, 0)->issuer);
    es_put_string(&record->refused, "token_id", esdb_token_link(token, 0)->id);
    esdb_token_free(token);
}

/* Beyond RANGES_MAX, the last range also covers what others have written in between. */
static void add_range(struct http_record *record, struct range added) {
    size_t count = record->ranges.len / sizeof added;
    struct range *last = count > 0 ? (struct range *)(void *)record->ranges.at + count - 1 : NULL;

    if (last && last->last + 1 == added.first) {
        last->last = added.last;
    } else if (count == RANGES_MAX) {
        last->last = added.last;
        record->lacks_ranges = true;
    } else if (es_buffer_add(&record->ranges, &added, sizeof added) != 0) {
        record->lacks_ranges = true;
    }
}

void sv_log_appended(const struct http_request *r, const struct esdb_receipt *receipt) {
    struct http_record *record = record_of(r);

    if (!record)
        return;
    record->existed |= receipt->existed;
    if (receipt->frame_index == 0 || receipt->count == 0)
        return;
    record->count += receipt->count;
    add_range(record, (struct range){receipt->first_position, receipt->last_position});
}

void sv_log_exit(const struct http_request *r, int exit_status) {
    if (record_of(r))
        record_of(r)->exit_status = exit_status;
}

/* ---- the line ---- */

static void put_time(struct es_buffer *line, uint64_t epoch_us) {
    char text[ES_RFC3339_ROOM];

    es_put_string(line, "time", es_rfc3339(epoch_us, ES_TO_MICROSECONDS, text));
}

/* Each proxy adds to the end of the list, so that is the part to keep. */
static void put_forwarded(struct es_buffer *line, const char *key, const char *list) {
    size_t len = list ? strlen(list) : 0;

    if (list)
        es_put_string(line, key, len > HEADER_MAX ? list + len - HEADER_MAX : list);
}

static void put_identity(struct es_buffer *line, const struct http_request *r) {
    const struct http_record *record = record_of(r);
    const esdb_token *token = sv_guard->token(r);
    const struct esdb_token_link *link;

    es_put_string(line, "key", token || record->is_admitted ? sv_sender(r) : NULL);
    if (record->refused.len > 0 && !record->refused.failed)
        es_put_json(line, NULL, es_buffer_text(&record->refused));
    if (!token)
        return;
    es_put_string(line, "token_id", esdb_token_link(token, 0)->id);
    es_put_array(line, "chain");
    for (size_t i = 1; (link = esdb_token_link(token, i)) != NULL; i++) {
        es_put_object(line, NULL);
        es_put_string(line, "key", link->issuer);
        es_put_string(line, "id", link->id);
        es_put_end(line);
    }
    es_put_array_end(line);
}

static void put_names(struct es_buffer *line, const struct es_buffer *names, enum name_kind kind) {
    es_put_array(line, name_keys[kind]);
    for (size_t at = 0, end; at < names->len; at = end) {
        const char *next = memchr(names->chars + at + 1, '\n', names->len - at - 1);

        end = next ? (size_t)(next - names->chars) : names->len;
        if (names->chars[at + 1] == (char)kind)
            es_put_json(line, NULL, (struct esdb_text){names->chars + at + 2, end - at - 2});
    }
    es_put_array_end(line);
}

static void put_request(struct es_buffer *line, const struct http_exchange *x) {
    const struct http_record *record = x->record;

    es_put_string(line, "method", x->method);
    es_put_string(line, "route", x->r.route ? x->r.route->path : NULL);
    if (x->r.store && x->r.store->name)
        es_put_string(line, "store", x->r.store->name);
    if (record->action[0] != '\0')
        es_put_string(line, "action", record->action);
    if (record->grant)
        es_put_string(line, "grant", record->grant);
    for (enum name_kind kind = 0; record->kinds >> kind != 0; kind++)
        if (record->kinds & 1u << kind)
            put_names(line, &record->names, kind);
}

static void put_positions(struct es_buffer *line, const struct es_buffer *ranges) {
    const struct range *range = (const void *)ranges->at;

    es_put_array(line, "positions");
    for (size_t i = 0; i < ranges->len / sizeof *range; i++) {
        es_put_array(line, NULL);
        es_put_number(line, NULL, range[i].first);
        es_put_number(line, NULL, range[i].last);
        es_put_array_end(line);
    }
    es_put_array_end(line);
}

static void put_outcome(struct es_buffer *line, const struct http_exchange *x) {
    const struct http_record *record = x->record;

    es_put_number_or_null(line, "status", x->sent_status != 0, x->sent_status);
    if (record->exit_status >= 0)
        es_put_number(line, "exit_status", (uint64_t)record->exit_status);
    if (record->count > 0) {
        put_positions(line, &record->ranges);
        es_put_number(line, "count", record->count);
    }
    if (record->existed)
        es_put_bool(line, "existed", true);
    if (!record->is_whole || x->is_broken)
        es_put_bool(line, "incomplete", true);
    if (record->lacks_names || record->lacks_ranges)
        es_put_bool(line, "truncated", true);
}

void sv_log_end(struct http_exchange *x) {
    static struct es_buffer line; /* keeps its memory */
    struct http_record *record = x->record;

    if (!record)
        return;
    uint64_t duration_us = es_monotonic_us() - record->began_us;

    if (x->r.route && !x->r.route->is_public)
        sv_guard->log_route(&x->r);
    es_buffer_clear(&line);
    es_put_object(&line, NULL);
    put_time(&line, es_clock_us() - duration_us);
    es_put_string(&line, "client", record->client);
    put_forwarded(&line, "forwarded_for", sv_header(&x->r, "X-Forwarded-For"));
    put_forwarded(&line, "forwarded", sv_header(&x->r, "Forwarded"));
    put_identity(&line, &x->r);
    put_request(&line, x);
    put_outcome(&line, x);
    es_put_number(&line, "duration_us", duration_us);
    es_buffer_add(&line, "}\n", 2);
    sv_write_log(&line);
    es_buffer_release(&record->names);
    es_buffer_release(&record->ranges);
    es_buffer_release(&record->refused);
    free(record);
    x->record = NULL;
}
