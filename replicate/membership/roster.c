#include "replicate/membership/roster.h"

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

/* ---- writing ---- */

static void put_key(struct es_buffer *out, const char *name, const unsigned char key[RD_KEY_SIZE]) {
    char text[RD_KEY_TEXT_SIZE];
    rd_key_print(key, text);
    es_put_string(out, name, text);
}

static void put_record(const struct rd_record *record, struct es_buffer *out) {
    char address[RD_ADDRESS_TEXT_SIZE];
    es_put_object(out, NULL);
    es_put_string(out, "name", record->name);
    if (record->has_key) {
        put_key(out, "public_key", record->public_key);
        es_put_string(out, "address", rd_address_print(&record->address, address));
    }
    if (record->removed)
        es_put_bool(out, "removed", true);
    if (record->replica)
        es_put_bool(out, "replica", true);
    if (record->joined)
        es_put_bool(out, "joined", true);
    if (record->replaces[0])
        es_put_string(out, "replaces", record->replaces);
    if (record->invitation != RD_NOT_INVITED) {
        es_put_string(out, "invitation", invitation_states[record->invitation]);
        put_key(out, "invitation_key", record->invitation_key);
        es_put_number(out, "expires_us", record->expires_us);
    }
    es_put_end(out);
}

static void end_with_records(const struct rd_roster *r, const struct rd_record *records, size_t count,
                             struct es_buffer *out) {
    es_put_formatted(out, "incarnation", "%llx", (unsigned long long)r->incarnation);
    es_put_array(out, "nodes");
    for (size_t i = 0; i < count; i++)
        put_record(&records[i], out);
    es_put_array_end(out);
    es_put_end(out);
}

static void end_with_all(const struct rd_roster *r, struct es_buffer *out) {
    if (r->supersedes) {
        es_put_formatted(out, "supersedes", "%llx", (unsigned long long)r->supersedes);
        es_put_string(out, "recovered_by", r->recovered_by);
    }
    end_with_records(r, r->records, r->count, out);
}

void rd_roster_put_change(const struct rd_roster *r, const struct rd_record *records, size_t count,
                          struct es_buffer *out) {
    es_put_object(out, NULL);
    end_with_records(r, records, count, out);
}

void rd_roster_put_event(const struct rd_roster *r, struct es_buffer *out) {
    es_put_object(out, NULL);
    end_with_all(r, out);
}

void rd_roster_put(const struct rd_roster *r, struct es_buffer *out) {
    es_put_number(out, "version", r->version);
    end_with_all(r, out);
}

/* ---- reading ---- */

struct esdb_text rd_json_object(struct esdb_text text, char room[RD_ROSTER_TEXT_MAX]) {
    struct fmt_json_value value;
    struct fmt_json_error err;
    if (text.len == 0 || text.len >= RD_ROSTER_TEXT_MAX ||
        fmt_json_scan(text.at, text.len, &value, &err) != FMT_JSON_OK || value.kind != '{')
        return FMT_TEXT("{}");
    return (struct esdb_text){room, fmt_json_strip(&value, room)};
}

bool rd_json_string(struct esdb_text object, const char *key, char *out, size_t room) {
    struct esdb_text value;
    if (!fmt_json_find(object, key, &value) || value.at[0] != '"' || fmt_json_body(value).len >= room)
        return false;
    out[fmt_json_decode(value, out, room - 1)] = '\0';
    return true;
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
           es_json_number(object, "expires_us", &out->expires_us);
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
    return out->incarnation != 0 && es_json_number(object, "version", &out->version) && rd_roster_apply(out, object);
}
