#include "replicate/common/node_config.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "libcore/base/error.h"
#include "libcore/base/number.h"
#include "libcore/base/yaml_reader.h"
#include "libcore/files/settings.h"
#include "libcore/options/value.h"
#include "libcore/os/calls.h"

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

enum kind {
    NAME,
    PATH,
    UUID,
    ADDRESS,
    PUBLIC_KEY,
    DURATION,
    SIZE,
    COUNT,
    PEERS,
    LIMITS,
    HEALTH,
    DISCOVERY,
    DOMAIN,
    GROUP,
    HOSTS
};

struct field {
    const char *name;
    enum kind kind;
    bool required;
    size_t at;         /* in the structure */
    uint64_t min, max; /* DURATION (ms), SIZE, COUNT */
};

#define MISSING_STORE_ID                                                                                           \
    "is missing; for an existing store, use the one that esdb-stat shows; for a new one, give all nodes the same " \
    "UUID of your choice"

#define AT(member) offsetof(struct rd_config, member)
static const struct field top_fields[] = {
    {"node", NAME, false, AT(node), 0, 0},
    {"store", PATH, false, AT(store), 0, 0},
    {"store_id", UUID, true, AT(store_id), 0, 0},
    {"key_file", PATH, true, AT(key_file), 0, 0},
    {"listen", ADDRESS, true, AT(listen), 0, 0},
    {"advertise", ADDRESS, false, AT(advertise), 0, 0},
    {"metrics", ADDRESS, false, AT(metrics), 0, 0},
    {"peers", PEERS, false, 0, 0, 0},
    {"election_timeout", DURATION, false, AT(election_timeout_ms), 20, 60000},
    {"heartbeat", DURATION, false, AT(heartbeat_ms), 2, 10000},
    {"handshake_timeout", DURATION, false, AT(handshake_timeout_ms), 10, 60000},
    {"disk_timeout", DURATION, false, AT(disk_timeout_ms), 100, 3600000},
    {"limits", LIMITS, false, 0, 0, 0},
    {"health", HEALTH, false, 0, 0, 0},
    {"discovery", DISCOVERY, false, 0, 0, 0},
    {"join_secret_file", PATH, false, AT(join_secret_file), 0, 0},
};
static const struct field discovery_fields[] = {
    {"dns", DOMAIN, false, AT(discovery.dns), 0, 0},
    {"multicast", GROUP, false, AT(discovery.multicast), 0, 0},
    {"static", HOSTS, false, 0, 0, 0},
    {"secret_file", PATH, false, AT(discovery.secret_file), 0, 0},
};
static const struct field health_fields[] = {
    {"interval", DURATION, false, AT(health_interval_ms), 20, 3600000},
    {"timeout", DURATION, false, AT(health_timeout_ms), 10, 60000},
    {"failures", COUNT, false, AT(health_failures), 1, 1000},
};
static const struct field limit_fields[] = {
    {"connections", COUNT, false, AT(connections_max), 16, 100000},
    {"clients", COUNT, false, AT(clients_max), 1, 100000},
    {"send_buffer", SIZE, false, AT(send_buffer_bytes), 1 << 20, UINT64_C(1) << 40},
    {"trail", SIZE, false, AT(trail_bytes), 1 << 16, UINT64_C(1) << 30},
    {"fetch_rate", SIZE, false, AT(fetch_rate_bytes), 1 << 16, UINT64_C(1) << 40},
};
#undef AT
#define AT(member) offsetof(struct rd_peer_config, member)
static const struct field peer_fields[] = {
    {"name", NAME, true, AT(name), 0, 0},
    {"address", ADDRESS, true, AT(address), 0, 0},
    {"public_key", PUBLIC_KEY, true, AT(public_key), 0, 0},
};
#undef AT
#define COUNT_OF(a) (sizeof(a) / sizeof(a)[0])

struct reader {
    struct es_yaml yaml;
    const char *file;
    struct rd_config *out;
    struct esdb_error *err;
    char path[128];                      /* the current field, such as "peers[2].address" */
    struct es_yaml_place beat;           /* the later one of heartbeat and election_timeout */
    struct es_yaml_place discovery, end; /* of that field, and of the top mapping */
    bool has_discovery;
};

/* ---- items ---- */

static int wrong_at(struct reader *r, struct es_yaml_place place, const char *what) {
    return es_fail(r->err, ESDB_EUSAGE, "%s:%zu:%zu: %s%s%s", r->file, place.line, place.column, r->path,
                   r->path[0] ? ": " : "", what);
}

static int wrong(struct reader *r, const char *what) {
    return wrong_at(r, r->yaml.place, what);
}

static int next(struct reader *r) {
    const struct es_yaml *y = &r->yaml;
    int rc = es_yaml_next(&r->yaml);
    if (rc == ESDB_EUSAGE)
        return es_fail(r->err, rc, "%s:%zu:%zu: not YAML: %s", r->file, y->place.line, y->place.column, y->problem);
    if (rc < 0)
        return es_fail(r->err, rc, "%s", r->file);
    if (y->kind == ES_YAML_ALIAS || y->has_anchor || y->has_tag)
        return wrong(r, "anchors, aliases and tags are not allowed");
    return 0;
}

/* ---- values ---- */

bool rd_is_name(const char *s) {
    size_t n = strspn(s, NAME_LETTERS);
    return n > 0 && n <= RD_NAME_MAX && s[n] == '\0' && s[0] != '-' && s[0] != '.';
}

bool rd_address_parse(const char *text, struct rd_address *out) {
    struct rd_address a = {0};
    const char *colon = strrchr(text, ':');
    if (!colon || colon == text)
        return false;
    const char *host = text;
    size_t len = (size_t)(colon - text);
    bool bracketed = *host == '[';
    if (bracketed) {
        if (len < 3 || host[len - 1] != ']')
            return false;
        host++;
        len -= 2;
    }
    if (len > RD_HOST_MAX)
        return false;
    memcpy(a.host, host, len);
    unsigned char ip[16];
    if (bracketed ? inet_pton(AF_INET6, a.host, ip) != 1 : strspn(a.host, NAME_LETTERS) != len)
        return false;
    char *end;
    errno = 0;
    unsigned long port = strtoul(colon + 1, &end, 10);
    if (colon[1] < '0' || colon[1] > '9' || *end || errno || port > 65535)
        return false;
    a.port = (uint16_t)port;
    *out = a;
    return true;
}

const char *rd_address_print(const struct rd_address *a, char out[RD_ADDRESS_TEXT_SIZE]) {
    snprintf(out, RD_ADDRESS_TEXT_SIZE, strchr(a->host, ':') ? "[%s]:%u" : "%s:%u", a->host, a->port);
    return out;
}

bool rd_address_equal(const struct rd_address *a, const struct rd_address *b) {
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

/* Resolves a path relative to the directory of the configuration file. */
static bool take_path(const char *file, const char *text, char out[RD_PATH_SIZE]) {
    const char *slash = strrchr(file, '/');
    int dir = text[0] == '/' || !slash ? 0 : (int)(slash - file + 1);
    int n = snprintf(out, RD_PATH_SIZE, "%.*s%s", dir, file, text);
    return text[0] != '\0' && n > 0 && (size_t)n < RD_PATH_SIZE;
}

static bool take_group(const char *text, struct rd_address *out) {
    struct in_addr ip;
    return rd_address_parse(text, out) && out->port != 0 && inet_pton(AF_INET, out->host, &ip) == 1 &&
           IN_MULTICAST(ntohl(ip.s_addr));
}

/* Stricter than the options of the tools: a duration needs its unit. */
static int set_number(struct reader *r, const struct field *f, void *at) {
    static const struct {
        struct es_unit units[5];
        const char *example;
    } forms[] = {
        [DURATION] = {{{"ms", 1}, {"s", 1000}, {"min", 60000}}, "a time like 200ms, 5s or 1min"},
        [SIZE] = {{{"", 1}, {"K", 1 << 10}, {"M", 1 << 20}, {"G", 1 << 30}}, "a size like 65536, 64K, 16M or 1G"},
        [COUNT] = {{{"", 1}}, "a number"},
    };
    const char *value = r->yaml.scalar;
    char text[160];
    uint64_t n;
    if (at == &r->out->heartbeat_ms || at == &r->out->election_timeout_ms)
        r->beat = r->yaml.place;
    if (!es_scaled_parse(value, forms[f->kind].units, false, &n)) {
        snprintf(text, sizeof text, "'%.40s' is not %s", value, forms[f->kind].example);
        return wrong(r, text);
    }
    if (n < f->min || n > f->max) {
        snprintf(text, sizeof text, "%.40s is out of range: %llu to %llu%s", value, (unsigned long long)f->min,
                 (unsigned long long)f->max, f->kind == DURATION ? " ms" : "");
        return wrong(r, text);
    }
    memcpy(at, &n, sizeof n);
    return 0;
}

static int set_scalar(struct reader *r, const struct field *f, void *base) {
    void *at = (char *)base + f->at;
    if (r->yaml.kind != ES_YAML_SCALAR)
        return wrong(r, f->kind == ADDRESS ? "must be HOST:PORT, or \"[IPV6]:PORT\" in quotation marks"
                                           : "must be a single plain value");
    const char *value = r->yaml.scalar;
    if (r->yaml.has_nul)
        return wrong(r, "contains a NUL byte");
    switch (f->kind) {
    case NAME:
        if (!rd_is_name(value))
            return wrong(r, "must be 1 to 63 letters, digits, '.', '_' or '-', and not start with '.' or '-'");
        memcpy(at, value, strlen(value) + 1);
        return 0;
    case PATH:
        return take_path(r->file, value, at) ? 0 : wrong(r, "must not be empty or too long for a path");
    case UUID:
        return es_uuid_parse(value, at) ? 0 : wrong(r, "must be a UUID, as esdb-stat shows it");
    case ADDRESS:
        return rd_address_parse(value, at) ? 0 : wrong(r, "must be HOST:PORT or [IPV6]:PORT");
    case DOMAIN:
        if (!value[0] || strlen(value) > RD_HOST_MAX || value[strspn(value, NAME_LETTERS)])
            return wrong(r, "must be a DNS name, without a port");
        memcpy(at, value, strlen(value) + 1);
        return 0;
    case GROUP:
        return take_group(value, at) ? 0 : wrong(r, "must be an IPv4 multicast group and port, like 239.255.0.1:45892");
    case PUBLIC_KEY:
        return rd_key_parse(value, at) ? 0 : wrong(r, "must be the 44 characters that esdb-raftd --keygen printed");
    default: /* any kind of number */
        return set_number(r, f, at);
    }
}

/* ---- structures ---- */

static int read_peers(struct reader *r);
static int read_mapping(struct reader *r, const struct field *fields, size_t count, void *base);

static int read_hosts(struct reader *r) {
    struct rd_discovery_config *c = &r->out->discovery;
    int rc;
    if (r->yaml.kind != ES_YAML_LIST)
        return wrong(r, "must be a list: [HOST:PORT, ...]");
    while ((rc = next(r)) == 0 && r->yaml.kind != ES_YAML_CLOSE) {
        if (c->host_count == REP_SERVERS_MAX)
            return wrong(r, "more than 16 addresses");
        rc = set_scalar(r, &(struct field){.kind = ADDRESS}, &c->hosts[c->host_count]);
        if (rc < 0)
            return rc;
        if (c->hosts[c->host_count++].port == 0)
            return wrong(r, "a port cannot be 0");
    }
    return rc;
}

static int read_value(struct reader *r, const struct field *f, void *base) {
    int rc = next(r);
    if (rc < 0)
        return rc;
    if (f->kind == PEERS)
        return read_peers(r);
    if (f->kind == HOSTS)
        return read_hosts(r);
    if (f->kind == DISCOVERY) {
        r->has_discovery = true;
        r->discovery = r->yaml.place;
        return read_mapping(r, discovery_fields, COUNT_OF(discovery_fields), base);
    }
    if (f->kind == LIMITS)
        return read_mapping(r, limit_fields, COUNT_OF(limit_fields), base);
    if (f->kind == HEALTH)
        return read_mapping(r, health_fields, COUNT_OF(health_fields), base);
    return set_scalar(r, f, base);
}

/* The current item is its beginning. */
static int read_mapping(struct reader *r, const struct field *fields, size_t count, void *base) {
    unsigned seen = 0;
    size_t prefix = strlen(r->path);
    if (r->yaml.kind != ES_YAML_MAP)
        return wrong(r, "must be 'field: value' lines");
    for (;;) {
        int rc = next(r);
        if (rc < 0)
            return rc;
        r->path[prefix] = '\0';
        if (r->yaml.kind == ES_YAML_CLOSE)
            break;
        if (r->yaml.kind != ES_YAML_SCALAR)
            return wrong(r, "field names must be plain text");
        const char *name = r->yaml.scalar;
        snprintf(r->path + prefix, sizeof r->path - prefix, "%s%.40s", prefix ? "." : "", name);
        size_t i = 0;
        while (i < count && strcmp(fields[i].name, name) != 0)
            i++;
        if (i == count)
            return wrong(r, "unknown field");
        if (seen & (1u << i))
            return wrong(r, "duplicate field");
        seen |= 1u << i;
        rc = read_value(r, &fields[i], base);
        if (rc < 0)
            return rc;
    }
    for (size_t i = 0; i < count; i++) {
        if (fields[i].required && !(seen & (1u << i))) {
            snprintf(r->path + prefix, sizeof r->path - prefix, "%s%s", prefix ? "." : "", fields[i].name);
            return wrong(r, fields[i].kind == UUID ? MISSING_STORE_ID : "is missing");
        }
    }
    return 0;
}

static int check_peer(struct reader *r, size_t n, struct es_yaml_place place) {
    const struct rd_peer_config *p = r->out->peers;
    if (p[n].address.port == 0)
        return wrong_at(r, place, "address: a peer's port cannot be 0");
    for (size_t i = 0; i < n; i++) {
        if (strcmp(p[i].name, p[n].name) == 0)
            return wrong_at(r, place, "name: used by another peer");
        if (memcmp(p[i].public_key, p[n].public_key, RD_KEY_SIZE) == 0)
            return wrong_at(r, place, "public_key: used by another peer");
        if (rd_address_equal(&p[i].address, &p[n].address))
            return wrong_at(r, place, "address: used by another peer");
    }
    return 0;
}

static int read_peers(struct reader *r) {
    if (r->yaml.kind != ES_YAML_LIST)
        return wrong(r, "must be a list: '- name: ...'");
    for (;;) {
        snprintf(r->path, sizeof r->path, "peers");
        int rc = next(r);
        if (rc < 0)
            return rc;
        if (r->yaml.kind == ES_YAML_CLOSE)
            return 0;
        size_t n = r->out->peer_count;
        struct es_yaml_place place = r->yaml.place;
        if (n == REP_SERVERS_MAX)
            return wrong(r, "more than 16 nodes");
        snprintf(r->path, sizeof r->path, "peers[%zu]", n + 1);
        rc = read_mapping(r, peer_fields, COUNT_OF(peer_fields), &r->out->peers[n]);
        if (rc == 0)
            rc = check_peer(r, n, place);
        if (rc < 0)
            return rc;
        r->out->peer_count++;
    }
}

/* Nodes that an orchestrator starts share one configuration, so they are named after their hosts. */
static int name_node(struct reader *r) {
    char host[RD_HOST_MAX + 1];
    snprintf(r->path, sizeof r->path, "node");
    if (!r->out->join_secret_file[0])
        return wrong_at(r, r->end, "is missing");
    es_host_name(host, sizeof host);
    host[strcspn(host, ".")] = '\0';
    if (!rd_is_name(host))
        return wrong_at(r, r->end, "is missing, and the host's name is not valid for a node");
    memcpy(r->out->node, host, strlen(host));
    return 0;
}

const char *rd_config_secret_file(const struct rd_config *c) {
    return c->join_secret_file[0] ? c->join_secret_file : c->discovery.secret_file[0] ? c->discovery.secret_file : NULL;
}

/* Returns what is wrong, or NULL. */
static const char *check_discovery(const struct rd_config *c, bool given) {
    const struct rd_discovery_config *y = &c->discovery;
    if (given && !y->dns[0] && !y->multicast.host[0] && y->host_count == 0)
        return "discovery: needs dns, multicast or static";
    if (given && !rd_config_secret_file(c))
        return "discovery: needs a secret_file, or join_secret_file to admit new nodes too";
    if (y->secret_file[0] && c->join_secret_file[0])
        return "discovery: remove secret_file, since join_secret_file takes its place";
    if (rd_config_secret_file(c) && (c->listen.port == 0 || c->listen.port == y->multicast.port))
        return "listen: with discovery, the port must not be 0 or that of the multicast group";
    return NULL;
}

/* Checks relations between fields. */
static int check_whole(struct reader *r) {
    struct rd_config *c = r->out;
    struct es_yaml_place top = {1, 1};
    int rc = c->node[0] ? 0 : name_node(r);
    if (rc < 0)
        return rc;
    for (c->self = 0; c->self < c->peer_count; c->self++)
        if (strcmp(c->peers[c->self].name, c->node) == 0)
            break;
    r->path[0] = '\0';
    if (c->heartbeat_ms * 4 > c->election_timeout_ms)
        return wrong_at(r, r->beat, "heartbeat: must be at most a quarter of election_timeout");
    if (c->self == c->peer_count && c->peer_count == REP_SERVERS_MAX)
        return wrong_at(r, top, "peers: more than 16 nodes with this one");
    const char *why = check_discovery(c, r->has_discovery);
    return why ? wrong_at(r, r->discovery, why) : 0;
}

static int read_document(struct reader *r) {
    int rc;
    do
        rc = next(r);
    while (rc == 0 && r->yaml.kind == ES_YAML_DOCUMENT);
    if (rc == 0 && r->yaml.kind == ES_YAML_END)
        return wrong(r, "is empty");
    if (rc == 0)
        rc = read_mapping(r, top_fields, COUNT_OF(top_fields), r->out);
    r->end = r->yaml.place;
    while (rc == 0 && r->yaml.kind != ES_YAML_END) {
        rc = next(r);
        r->path[0] = '\0';
        if (rc == 0 && r->yaml.kind == ES_YAML_DOCUMENT)
            return wrong(r, "more than one document");
    }
    return rc == 0 ? check_whole(r) : rc;
}

int rd_config_parse(const char *file, const char *text, size_t len, struct rd_config *out, struct esdb_error *err) {
    struct rd_config c = {.election_timeout_ms = 200,
                          .heartbeat_ms = 25,
                          .handshake_timeout_ms = 3000,
                          .disk_timeout_ms = 5000,
                          .health_interval_ms = 2000,
                          .health_timeout_ms = 1000,
                          .health_failures = 3,
                          .connections_max = 256,
                          .clients_max = 1024,
                          .send_buffer_bytes = 64u << 20,
                          .trail_bytes = 256u << 20,
                          .fetch_rate_bytes = 256u << 20};
    struct reader r = {.file = file, .out = &c, .err = err, .beat = {1, 1}, .discovery = {1, 1}};
    if (len > RD_CONFIG_SIZE_MAX)
        return es_fail(err, ESDB_EUSAGE, "%s: larger than 64 KiB", file);
    if (es_yaml_init(&r.yaml, text, len) != 0)
        return es_fail(err, -ENOMEM, "%s", file);
    int rc = read_document(&r);
    es_yaml_release(&r.yaml);
    if (rc == 0)
        *out = c;
    return rc;
}

int rd_config_check_key(const struct rd_config *c, const unsigned char key[RD_KEY_SIZE], struct esdb_error *err) {
    for (size_t i = 0; i < c->peer_count; i++) {
        bool same = memcmp(c->peers[i].public_key, key, RD_KEY_SIZE) == 0;
        if (i == c->self && !same)
            return es_fail(err, ESDB_EUSAGE,
                           "%s: does not match the public key of peers[%zu] (%s); correct key_file, or remove that "
                           "entry if this node joins with a new key",
                           c->key_file, i + 1, c->node);
        if (i != c->self && same)
            return es_fail(err, ESDB_EUSAGE,
                           "%s: peers[%zu] (%s) has the public key of this node; give each node its own with "
                           "esdb-raftd --keygen",
                           c->key_file, i + 1, c->peers[i].name);
    }
    return 0;
}

/* ---- files ---- */

ssize_t rd_read_all(int fd, char *at, size_t room) {
    size_t len = 0;
    for (;;) {
        char beyond;
        ssize_t n = len < room ? read(fd, at + len, room - len) : read(fd, &beyond, 1);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return -errno;
        if (n == 0)
            return (ssize_t)len;
        if (len == room)
            return (ssize_t)room + 1;
        len += (size_t)n;
    }
}

static int sync_directory_of(const char *file) {
    char directory[RD_PATH_SIZE];
    int fd = take_path(file, ".", directory) ? es_open_directory(directory) : -ENAMETOOLONG;
    int rc = fd >= 0 ? es_fsync(fd) : fd == -EACCES ? 0 : fd; /* it may be writable without being readable */
    es_close(&fd);
    return rc;
}

int rd_create_file(const char *file, const char *text, size_t len, mode_t mode) {
    char temporary[PATH_MAX];
    if (snprintf(temporary, sizeof temporary, "%s.XXXXXX", file) >= (int)sizeof temporary)
        return -ENAMETOOLONG;
    int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0)
        return -errno;
    int rc = es_set_mode(fd, mode);
    if (rc == 0)
        rc = es_pwrite(fd, text, len, 0);
    if (rc == 0)
        rc = es_fsync(fd);
    es_close(&fd);
    if (rc == 0 && link(temporary, file) < 0)
        rc = -errno;
    unlink(temporary);
    return rc < 0 ? rc : sync_directory_of(file);
}

int rd_config_load(const char *file, struct rd_config *out, struct esdb_error *err) {
    int fd = open(file, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return es_fail(err, ESDB_EUSAGE, "%s: %s", file, strerror(errno));
    struct stat st;
    char *text = malloc(RD_CONFIG_SIZE_MAX);
    int rc = text ? 0 : es_fail(err, -ENOMEM, "%s", file);
    if (rc == 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & S_IWOTH))
        rc = es_fail(err, ESDB_EDENIED, "%s: is world-writable; run chmod o-w on it", file);
    ssize_t n = rc == 0 ? rd_read_all(fd, text, RD_CONFIG_SIZE_MAX) : 0;
    if (rc == 0)
        rc = n < 0 ? es_fail(err, ESDB_EUSAGE, "%s: %s", file, strerror((int)-n))
                   : rd_config_parse(file, text, (size_t)n, out, err);
    free(text);
    close(fd);
    return rc;
}
