/* config_keys.c: see config_keys.h. */
#include "cmd/config/config_keys.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "libcore/base/nearest_name.h"
#include "libcore/options/common_options.h"
#include "libcore/options/value.h"

#define HOUR_MS 3600000

/* clang-format off */
const struct cmd_key cmd_keys[] = {
    {"defaults.store", CMD_KEY_TEXT, .variable = "ESDB_STORE"},
    {"defaults.timeout", CMD_KEY_TIME, .most = HOUR_MS, .variable = "ESDB_TIMEOUT", .builtin = "5s",
     .tools = "esdb-append esdb-cluster esdb-fold esdb-read esdb-snapshot esdb-stream esdb-trace"},
    {"defaults.output", CMD_KEY_CHOICE, .choices = "auto, " ES_TERMINAL_OUTPUT_NAMES, .variable = "ESDB_OUTPUT",
     .builtin = "auto"},
    {"defaults.color", CMD_KEY_CHOICE, .choices = "auto, always, never", .variable = "ESDB_COLOR", .builtin = "auto"},
    {"defaults.trace", CMD_KEY_TRACE, .variable = "ESDB_TRACE", .builtin = "false"},
    {"defaults.retention.max_age", CMD_KEY_AGE, .tools = "esdb-init", .unless = "from-log store-id"},
    {"defaults.retention.max_count", CMD_KEY_NUMBER, .most = UINT64_MAX, .tools = "esdb-init",
     .unless = "from-log store-id"},
    {"defaults.retention.archive", CMD_KEY_ARCHIVE, .builtin = "false", .tools = "esdb-scavenge",
     .unless = "plan"},
    {"defaults.retention.compress", CMD_KEY_CODEC, .builtin = "false", .tools = "esdb-scavenge",
     .unless = "plan dry-run erase erase-selected decompress no-compact"},
    {"defaults.schemas.check", CMD_KEY_BOOLEAN, .builtin = "false", .tools = "esdb-append"},

    {"httpd.listen", CMD_KEY_LIST, .builtin = "127.0.0.1:7480", .tools = "esdb-httpd", .unless = "$LISTEN_FDS"},
    {"httpd.stores", CMD_KEY_BOOLEAN, .builtin = "false", .tools = "esdb-httpd", .unless = "store"},
    {"httpd.tls_cert", CMD_KEY_PATH, .tools = "esdb-httpd"},
    {"httpd.tls_key", CMD_KEY_PATH, .tools = "esdb-httpd"},
    {"httpd.max_connections", CMD_KEY_NUMBER, .least = 1, .most = 1000000, .builtin = "20000", .tools = "esdb-httpd"},
    {"httpd.timeout", CMD_KEY_TIME, .least = 1000, .most = INT32_MAX, .builtin = "60s", .tools = "esdb-httpd"},
    {"httpd.allow_origin", CMD_KEY_LIST, .tools = "esdb-httpd"},
    {"httpd.read_only", CMD_KEY_BOOLEAN, .builtin = "false", .tools = "esdb-httpd"},
    {"httpd.access_log", CMD_KEY_PATH, .tools = "esdb-httpd"},
    {"httpd.stamp", CMD_KEY_BOOLEAN, .builtin = "false", .tools = "esdb-httpd"},
    {"httpd.verbose", CMD_KEY_BOOLEAN, .builtin = "false", .tools = "esdb-httpd"},

    {"raftd.config", CMD_KEY_PATH, .tools = "esdb-raftd", .unless = "keygen"},
    {"raftd.log", CMD_KEY_CHOICE, .choices = "plain, json", .builtin = "plain", .tools = "esdb-raftd"},

    {"memory.watch", CMD_KEY_BOOLEAN, .variable = "ESDB_MEMORY_WATCH", .builtin = "true"},
    {"memory.elevated", CMD_KEY_NUMBER, .most = 100, .variable = "ESDB_MEMORY_ELEVATED", .builtin = "70"},
    {"memory.critical", CMD_KEY_NUMBER, .most = 100, .variable = "ESDB_MEMORY_CRITICAL", .builtin = "85"},
    {"memory.hysteresis", CMD_KEY_NUMBER, .most = 100, .variable = "ESDB_MEMORY_HYSTERESIS", .builtin = "5"},
    {"memory.stall", CMD_KEY_NUMBER, .most = 100, .variable = "ESDB_MEMORY_STALL", .builtin = "20"},
    {"memory.interval", CMD_KEY_TIME, .least = 100, .most = HOUR_MS, .variable = "ESDB_MEMORY_INTERVAL", .builtin = "1s"},
    {"memory.wait", CMD_KEY_TIME, .most = INT32_MAX, .variable = "ESDB_MEMORY_WAIT", .builtin = "30s"},
    {"memory.cgroup", CMD_KEY_TEXT, .variable = "ESDB_MEMORY_CGROUP"},
    {"memory.command", CMD_KEY_TEXT, .variable = "ESDB_MEMORY_COMMAND"},
    {0},
};
/* clang-format on */

const struct cmd_key *cmd_key_find(const char *name) {
    for (const struct cmd_key *k = cmd_keys; k->name; k++)
        if (strcmp(k->name, name) == 0)
            return k;
    return NULL;
}

bool cmd_key_is_section(const char *name) {
    size_t len = strlen(name);
    for (const struct cmd_key *k = cmd_keys; k->name; k++)
        if (strncmp(k->name, name, len) == 0 && k->name[len] == '.')
            return true;
    return false;
}

/* ---- values ---- */

bool cmd_is_absolute(const char *value) {
    return value[0] == '/' || fmt_begins(value, "~/");
}

bool cmd_key_accepts(const struct cmd_key *key, const char *value, char why[CMD_KEY_ROOM]) {
    bool ok = true, is_boolean = cmd_is_true(value) || cmd_is_false(value);
    unsigned long long least = key->least, most = key->most;
    const char *use = key->choices;
    char range[80];
    uint64_t n;
    switch (key->kind) {
    case CMD_KEY_TEXT:
    case CMD_KEY_LIST:
        break;
    case CMD_KEY_PATH:
        ok = cmd_is_absolute(value);
        use = "a path that begins with / or ~/";
        break;
    case CMD_KEY_BOOLEAN:
        ok = is_boolean;
        use = "true or false";
        break;
    case CMD_KEY_CHOICE:
        ok = es_has_word(key->choices, value);
        break;
    case CMD_KEY_NUMBER:
        ok = es_parse_number_in(value, least, most, &n, NULL) == 0;
        snprintf(range, sizeof range, "a number from %llu to %llu", least, most);
        use = most == UINT64_MAX ? "a number" : range;
        break;
    case CMD_KEY_TIME:
        ok = es_parse_duration(value, &n, NULL) == 0 && n >= least && n <= most;
        snprintf(range, sizeof range, "a time such as 30s or 2min, from %llu%s to %lluh",
                 least % 1000 ? least : least / 1000, least % 1000 ? "ms" : "s", most / HOUR_MS);
        use = range;
        break;
    case CMD_KEY_AGE:
        ok = es_parse_removal_age(value, &n, NULL) == 0;
        use = "an age such as 90d, 12h or 30min";
        break;
    case CMD_KEY_CODEC:
        ok = is_boolean || esdb_codec_parse(value, &(struct esdb_codec){0}, NULL) == 0;
        use = "lz4[:1-12], zstd[:1-19], true or false";
        break;
    case CMD_KEY_TRACE:
        ok = is_boolean || cmd_is_absolute(value) || fmt_begins(value, "unix:/") || strcmp(value, "2") == 0;
        use = "a path that begins with / or ~/, unix:/PATH, true for standard error, or false";
        break;
    case CMD_KEY_ARCHIVE:
        ok = is_boolean || cmd_is_absolute(value) || fmt_begins(value, "exec:") || fmt_begins(value, "file:/");
        use = "true, false, a path that begins with / or ~/, or exec:COMMAND";
    }
    if (*value == '\0')
        snprintf(why, CMD_KEY_ROOM, "the value is missing");
    else if (!ok)
        snprintf(why, CMD_KEY_ROOM, "invalid value '%.40s'; use %s", value, use);
    return ok && *value != '\0';
}

/* ---- unknown names ---- */

#define PART_ROOM 32
#define ELSEWHERE 3 /* added to the score of a name in another section */

static void copy_part(const char *at, char out[PART_ROOM]) {
    size_t i = 0;
    for (; at[i] && at[i] != '.' && i < PART_ROOM - 1; i++)
        out[i] = at[i] == '-' ? '_' : (char)tolower((unsigned char)at[i]);
    out[i] = '\0';
}

/* The search for the nearest name. */
struct guess {
    const char *name;
    size_t section_len; /* of name, with its last dot */
    char word[PART_ROOM], siblings[CMD_KEY_ROOM / 2];
    const char *best; /* its first best_len characters */
    int best_len;
    unsigned score;
};

/* Considers each part of a known name. One in the same section may be misspelled more, and is preferred. */
static void consider(struct guess *g, const char *known) {
    for (size_t at = 0, len; at < strlen(known); at += len + 1) {
        char part[PART_ROOM];
        copy_part(known + at, part);
        len = strlen(part);
        bool is_sibling = at == g->section_len && strncmp(known, g->name, at) == 0;
        unsigned distance = es_edit_distance(fmt_text(g->word), fmt_text(part));
        unsigned score = distance + (is_sibling ? 0 : ELSEWHERE);
        if (distance <= (is_sibling && len > 4 ? 2u : 1u) && (!g->best || score < g->score)) {
            g->best = is_sibling ? known + at : known;
            g->best_len = (int)(is_sibling ? len : at + len);
            g->score = score;
        }
        size_t used = strlen(g->siblings);
        if (is_sibling && !es_has_word(g->siblings, part))
            snprintf(g->siblings + used, sizeof g->siblings - used, "%s%s", used ? ", " : "", part);
    }
}

bool cmd_key_explain_unknown(const char *name, char out[CMD_KEY_ROOM]) {
    static const char stores[] = "stores";
    const char *dot = strrchr(name, '.');
    struct guess g = {.name = name, .section_len = dot ? (size_t)(dot - name) + 1 : 0};
    copy_part(name + g.section_len, g.word);
    consider(&g, stores);
    for (const struct cmd_key *k = cmd_keys; k->name; k++)
        consider(&g, k->name);
    if (g.best)
        snprintf(out, CMD_KEY_ROOM, "unknown key '%.80s'; did you mean '%.*s'?", name, g.best_len, g.best);
    else
        snprintf(out, CMD_KEY_ROOM, "unknown key '%.80s'%s%s", name, g.siblings[0] ? "; use " : "", g.siblings);
    /* Not the keys of daemons outside their section: the file of a node, which has "listen", may be named config.yaml. */
    return g.best && g.best != stores && (g.score < ELSEWHERE || fmt_begins(g.best, "defaults."));
}
