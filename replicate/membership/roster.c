#include "replicate/membership/roster.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/json.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"

static const char *const invitation_states[] = {"", "open", "used", "revoked"};

/* ---- records ---- */

static size_t find(const struct rd_roster *r, const char *name) {
    size_t i = 0;
    while (i < r->count && strcmp(r->records[i].name, name) != 0)
        i++;
    return i;
}

const struct rd_record *rd_roster_find(const struct rd_roster *r, const char *name) {
    size_t i = find(r, name);
    return i < r->count ? &r->records[i] : NULL;
}

struct rd_record rd_roster_record(const struct rd_roster *r, const char *name) {
    const struct rd_record *found = rd_roster_find(r, name);
    struct rd_record empty = {0};
    snprintf(empty.name, sizeof empty.name, "%s", name);
    return found ? *found : empty;
}

bool rd_record_is_member(const struct rd_record *record) {
    return record && record->has_key && !record->removed;
}

bool rd_record_is_invited(const struct rd_record *record, uint64_t now_us) {
    return record->invitation == RD_INVITATION_OPEN && now_us < record->expires_us;
}

/* Forgets the oldest record that is not a member's. */
static void make_room(struct rd_roster *r) {
    size_t i = 0;
    while (i < r->count - 1 && rd_record_is_member(&r->records[i]))
        i++;
    memmove(r->records + i, r->records + i + 1, (--r->count - i) * sizeof *r->records);
}

void rd_roster_set(struct rd_roster *r, const struct rd_record *record) {
    if (find(r, record->name) == RD_ROSTER_MAX)
        make_room(r);
    size_t i = find(r, record->name);
    r->records[i] = *record;
    r->count += i == r->count;
}

void rd_roster_set_removed(struct rd_roster *r, const char *name, bool removed) {
    struct rd_record record = rd_roster_record(r, name);
    if (!removed && !record.removed)
        return;
    record.removed = removed;
    if (removed) {
        record.replaces[0] = '\0';
        if (record.invitation == RD_INVITATION_OPEN)
            record.invitation = RD_INVITATION_REVOKED;
    }
    rd_roster_set(r, &record);
    for (size_t i = 0; removed && i < r->count; i++)
        if (strcmp(r->records[i].replaces, name) == 0)
            r->records[i].replaces[0] = '\0';
}

/* ---- writing; names, hosts and keys need no escapes ---- */

void rd_document_put(struct rd_document *out, const char *format, ...) {
    size_t room = sizeof out->at - out->len;
    va_list args;
    va_start(args, format);
    int n = vsnprintf(out->at + out->len, room, format, args);
    va_end(args);
    out->len += n < 0 ? 0 : (size_t)n < room ? (size_t)n : room - 1;
}

static void put_record(const struct rd_record *record, struct rd_document *out) {
    char key[RD_KEY_TEXT_SIZE], address[RD_ADDRESS_TEXT_SIZE];
    rd_document_put(out, "{\"name\":\"%s\"", record->name);
    if (record->has_key) {
        rd_key_print(record->public_key, key);
        rd_document_put(out, ",\"public_key\":\"%s\",\"address\":\"%s\"", key,
                        rd_address_print(&record->address, address));
    }
    rd_document_put(out, "%s%s%s", record->removed ? ",\"removed\":true" : "",
                    record->replica ? ",\"replica\":true" : "", record->joined ? ",\"joined\":true" : "");
    if (record->replaces[0])
        rd_document_put(out, ",\"replaces\":\"%s\"", record->replaces);
    if (record->invitation != RD_NOT_INVITED) {
        rd_key_print(record->invitation_key, key);
        rd_document_put(out, ",\"invitation\":\"%s\",\"invitation_key\":\"%s\",\"expires_us\":%llu",
                        invitation_states[record->invitation], key, (unsigned long long)record->expires_us);
    }
    rd_document_put(out, "}");
}

static void put_records(const struct rd_record *records, size_t count, struct rd_document *out) {
    rd_document_put(out, "\"nodes\":[");
    for (size_t i = 0; i < count; i++) {
        rd_document_put(out, "%s", i ? "," : "");
        put_record(&records[i], out);
    }
    rd_document_put(out, "]");
}

void rd_roster_put_change(const struct rd_roster *r, const struct rd_record *records, size_t count,
                          struct rd_document *out) {
    rd_document_put(out, "\"incarnation\":\"%llx\",", (unsigned long long)r->incarnation);
    put_records(records, count, out);
}

void rd_roster_put_event(const struct rd_roster *r, struct rd_document *out) {
    if (r->supersedes)
        rd_document_put(out, "\"supersedes\":\"%llx\",\"recovered_by\":\"%s\",", (unsigned long long)r->supersedes,
                        r->recovered_by);
    rd_roster_put_change(r, r->records, r->count, out);
}

void rd_roster_put(const struct rd_roster *r, struct rd_document *out) {
    rd_document_put(out, "\"version\":%llu,", (unsigned long long)r->version);
    rd_roster_put_event(r, out);
}

/* ---- reading ---- */

bool rd_document_read(struct esdb_text text, struct rd_document *out) {
    struct fmt_json_value value;
    struct fmt_json_error err;
    if (text.len == 0 || text.len >= sizeof out->at || fmt_json_scan(text.at, text.len, &value, &err) != FMT_JSON_OK ||
        value.kind != '{')
        return false;
    out->len = fmt_json_strip(&value, out->at);
    out->at[out->len] = '\0';
    return true;
}

bool rd_json_string(struct esdb_text object, const char *key, char *out, size_t room) {
    struct esdb_text value;
    if (!fmt_json_find(object, key, &value) || value.at[0] != '"' || fmt_json_body(value).len >= room)
        return false;
    out[fmt_json_decode(value, out, room - 1)] = '\0';
    return true;
}

bool rd_json_number(struct esdb_text object, const char *key, uint64_t *out) {
    return es_digits_parse(fmt_json_get(object, key), out);
}

bool rd_json_is_true(struct esdb_text object, const char *key) {
    struct esdb_text value;
    return fmt_json_find(object, key, &value) && value.at[0] == 't';
}

static bool read_name(struct esdb_text object, const char *key, char out[RD_NAME_MAX + 1]) {
    return rd_json_string(object, key, out, RD_NAME_MAX + 1) && rd_is_name(out);
}

static bool read_key(struct esdb_text object, const char *key, unsigned char out[RD_KEY_SIZE]) {
    char text[2 * RD_KEY_TEXT_SIZE]; /* a JSON tool may have escaped its slashes */
    return rd_json_string(object, key, text, sizeof text) && rd_key_parse(text, out);
}

static uint64_t read_incarnation(struct esdb_text object, const char *key) {
    char text[17];
    return rd_json_string(object, key, text, sizeof text) ? strtoull(text, NULL, 16) : 0;
}

static bool read_invitation(struct esdb_text object, struct rd_record *out) {
    char state[16];
    if (!rd_json_string(object, "invitation", state, sizeof state))
        return true;
    for (enum rd_invitation_state s = RD_INVITATION_OPEN; s <= RD_INVITATION_REVOKED; s++)
        if (strcmp(state, invitation_states[s]) == 0)
            out->invitation = s;
    return read_key(object, "invitation_key", out->invitation_key) &&
           rd_json_number(object, "expires_us", &out->expires_us);
}

static bool read_record(struct esdb_text object, struct rd_record *out) {
    char address[RD_ADDRESS_TEXT_SIZE];
    struct esdb_text value;
    *out = (struct rd_record){.has_key = fmt_json_find(object, "public_key", &value),
                              .removed = rd_json_is_true(object, "removed"),
                              .replica = rd_json_is_true(object, "replica"),
                              .joined = rd_json_is_true(object, "joined")};
    if (out->has_key &&
        !(read_key(object, "public_key", out->public_key) &&
          rd_json_string(object, "address", address, sizeof address) && rd_address_parse(address, &out->address)))
        return false;
    if (fmt_json_find(object, "replaces", &value) && !read_name(object, "replaces", out->replaces))
        return false;
    return read_name(object, "name", out->name) && read_invitation(object, out);
}

/* Reads the records into r, or only checks them if r is NULL. */
static bool read_records(struct esdb_text nodes, struct rd_roster *r) {
    struct fmt_json_walk walk;
    struct esdb_text object;
    struct rd_record record;
    fmt_json_walk_init(&walk, nodes);
    while (fmt_json_element(&walk, &object)) {
        if (!read_record(object, &record))
            return false;
        if (r)
            rd_roster_set(r, &record);
    }
    return true;
}

bool rd_roster_apply(struct rd_roster *r, struct esdb_text data) {
    struct esdb_text nodes;
    char recovered_by[RD_NAME_MAX + 1];
    if (data.len == 0 || read_incarnation(data, "incarnation") != r->incarnation) /* copied from another cluster */
        return false;
    if (!fmt_json_find(data, "nodes", &nodes) || nodes.at[0] != '[' || !read_records(nodes, NULL))
        return false;
    read_records(nodes, r);
    if (read_name(data, "recovered_by", recovered_by)) {
        r->supersedes = read_incarnation(data, "supersedes");
        memcpy(r->recovered_by, recovered_by, strlen(recovered_by) + 1);
    }
    r->finalized = true;
    return true;
}

void rd_roster_apply_removals(struct rd_roster *r, struct esdb_text data) {
    struct fmt_json_walk walk;
    struct esdb_text nodes, object;
    struct rd_record record;
    if (data.len == 0 || !fmt_json_find(data, "nodes", &nodes) || nodes.at[0] != '[')
        return;
    fmt_json_walk_init(&walk, nodes);
    while (fmt_json_element(&walk, &object) && read_record(object, &record))
        rd_roster_set_removed(r, record.name, record.removed);
}

bool rd_roster_parse(struct esdb_text object, struct rd_roster *out) {
    *out = (struct rd_roster){.incarnation = read_incarnation(object, "incarnation")};
    return out->incarnation != 0 && rd_json_number(object, "version", &out->version) && rd_roster_apply(out, object);
}
