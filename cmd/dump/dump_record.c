#include "cmd/dump/dump.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "format/text/hex.h"
#include "format/text/utf8.h"

static void put_key(struct dump *d, const char *key) {
    cmd_out_add(d->out, " ", 1);
    cmd_out_color(d->out, CMD_DIM);
    cmd_out_text(d->out, key);
    cmd_out_add(d->out, "=", 1);
    cmd_out_color(d->out, CMD_PLAIN);
}

static enum cmd_color color_of(const char *what) {
    if (strcmp(what, "damage") == 0)
        return CMD_BAD;
    return strcmp(what, "torn") == 0 ? CMD_WARN : CMD_KEY;
}

void cmd_dump_begin(struct dump *d, uint64_t offset, uint64_t length, const char *what) {
    if (d->json) {
        d->record = cmd_record();
        es_put_string(d->record, "file", d->file);
        es_put_number(d->record, "offset", offset);
        es_put_number(d->record, "length", length);
        es_put_string(d->record, "what", what);
        return;
    }
    cmd_out_printf(d->out, "%10" PRIu64 " %10" PRIu64 "  ", offset, length);
    cmd_out_color(d->out, color_of(what));
    cmd_out_printf(d->out, "%-7s", what);
    cmd_out_color(d->out, CMD_PLAIN);
}

void cmd_dump_end(struct dump *d) {
    if (d->json)
        cmd_print_record(d->record);
    else
        cmd_out_text(d->out, "\n");
}

void cmd_dump_word(struct dump *d, const char *key, const char *value) {
    if (d->json) {
        es_put_string(d->record, key, value);
        return;
    }
    put_key(d, key);
    cmd_out_text(d->out, value);
}

void cmd_dump_number(struct dump *d, const char *key, uint64_t value) {
    if (d->json) {
        es_put_number(d->record, key, value);
        return;
    }
    put_key(d, key);
    cmd_out_number(d->out, value);
}

void cmd_dump_checksum(struct dump *d, const char *key, uint64_t value) {
    char text[17];
    snprintf(text, sizeof text, "%016" PRIx64, value);
    cmd_dump_word(d, key, text);
}

void cmd_dump_state(struct dump *d, const char *state) {
    cmd_dump_word(d, d->json ? "state" : "checksum", state);
}

void cmd_dump_time(struct dump *d, const char *key, uint64_t epoch_us) {
    char text[CMD_TIME_ROOM];
    if (d->json || epoch_us == 0) {
        cmd_dump_number(d, key, epoch_us);
        return;
    }
    put_key(d, key);
    cmd_out_add(d->out, text, cmd_put_time(text, epoch_us));
}

void cmd_dump_hex(struct dump *d, const char *key, const unsigned char *at, size_t len) {
    char *digits = cmd_alloc(2 * len + 1);
    fmt_hex_print(at, len, digits);
    cmd_dump_word(d, key, digits);
    free(digits);
}

void cmd_dump_uuid(struct dump *d, const char *key, const unsigned char at[16]) {
    char text[37];
    es_uuid_print(at, text);
    cmd_dump_word(d, key, text);
}

/* A text that needs no quotes after '='. */
static bool is_plain(struct esdb_text t) {
    for (size_t i = 0; i < t.len; i++)
        if ((unsigned char)t.at[i] <= ' ' || t.at[i] == '"' || t.at[i] == '\\' || t.at[i] == 0x7f)
            return false;
    return t.len > 0;
}

void cmd_dump_text(struct dump *d, const char *key, struct esdb_text text) {
    bool valid = fmt_utf8_valid(text.at, text.len, NULL), controls = valid && fmt_has_control(text.at, text.len);
    if (!valid || (controls && d->out->terminal)) {
        char named[64];
        snprintf(named, sizeof named, "%s_hex", key);
        cmd_dump_hex(d, named, (const unsigned char *)text.at, text.len);
    } else if (d->json) {
        es_put_text(d->record, key, text);
    } else {
        put_key(d, key);
        if (is_plain(text) && !controls)
            cmd_out_add(d->out, text.at, text.len);
        else
            cmd_out_json(d->out, text);
    }
}

void cmd_dump_note(struct dump *d, uint64_t offset, uint64_t length, const char *what, const char *text) {
    cmd_dump_begin(d, offset, length, what);
    cmd_dump_word(d, "text", text);
    cmd_dump_end(d);
}

void cmd_dump_damage(struct dump *d, uint64_t offset, uint64_t length, const char *text) {
    d->damaged = true;
    cmd_dump_note(d, offset, length, "damage", text);
}

bool cmd_dump_wanted(const struct dump *d, uint64_t offset, uint64_t length) {
    return length > 0 && offset <= d->to && offset + length - 1 >= d->from;
}
