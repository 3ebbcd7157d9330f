/* snapshot_actions.c: what esdb-snapshot does. */
#include "cmd/snapshot/snapshot_actions.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/common/cmd.h"
#include "cmd/process/served.h"
#include "format/limits.h"
#include "format/text/encoding.h"
#include "format/text/json.h"
#include "libcore/base/json_object.h"
#include "libcore/base/to_utf8.h"

/* ---- saving ---- */

/* Reads standard input until its end, or until it exceeds the limit. Returns an exit status. */
static int read_state(struct es_buffer *input) {
    if (isatty(0))
        cmd_message("reading the state from the terminal; press Ctrl-D to end");
    int rc = es_read_all(STDIN_FILENO, FMT_SNAPSHOT_STATE_MAX, input);
    if (rc < 0 && rc != -EFBIG) {
        cmd_message("standard input: %s", strerror(-rc));
        return ES_EXIT_SYSTEM;
    }
    return rc == -EFBIG ? 0 : cmd_served_check_input(input->len); /* the rest was not read */
}

/* Converts JSON that is not in UTF-8. Other states are bytes, even if they begin like a byte order mark. */
static int decode_state(struct es_buffer *input) {
    struct esdb_error err = {0};

    if (input->len > FMT_SNAPSHOT_STATE_MAX || !fmt_wide_encoding(input->chars, input->len))
        return 0;
    size_t start = input->len < 4 ? input->len : 4;

    if ((!memchr(input->at, '{', start) && !memchr(input->at, '[', start)) || es_decode_file(input, &err) == 0)
        return 0;
    cmd_message("standard input: %s (--raw saves it as it is)", err.text);
    return esdb_exit_status(err.code);
}

static void place_of(const char *at, size_t offset, uint64_t *line, uint64_t *byte) {
    *line = *byte = 1;
    for (size_t i = 0; i < offset; i++) {
        *byte = at[i] == '\n' ? 1 : *byte + 1;
        *line += at[i] == '\n';
    }
}

/* Stores JSON without white space, and anything else as bytes. Input that starts like an object or array but is invalid
 * is rejected. */
static int take_state(const struct cmd_snapshot_request *r, char *at, size_t len, struct esdb_new_snapshot *s) {
    struct fmt_json_value value;
    struct fmt_json_error wrong;
    uint64_t line, byte;
    size_t blank = fmt_bom(at, len);

    if (len > FMT_SNAPSHOT_STATE_MAX) {
        cmd_message("the state is larger than %u MiB: nothing was saved", FMT_SNAPSHOT_STATE_MAX >> 20);
        return ES_EXIT_INVALID;
    }
    s->state = (struct esdb_text){at, len};
    if (r->raw)
        return 0;
    blank += fmt_space(at + blank, len - blank);
    if (blank == len) {
        cmd_message("no state on standard input; nothing was saved (--raw saves an empty one)");
        return ES_EXIT_INVALID;
    }
    if (fmt_json_scan(at + blank, len - blank, &value, &wrong) == FMT_JSON_OK) {
        char *stripped = cmd_grow(NULL, value.len);

        s->state = (struct esdb_text){stripped, fmt_json_strip(&value, stripped)};
        s->json = true;
        return 0;
    }
    if (at[blank] != '{' && at[blank] != '[')
        return 0;
    place_of(at, blank + wrong.offset, &line, &byte);
    cmd_message("line %" PRIu64 ", byte %" PRIu64 ": %s (--raw saves the state as bytes)", line, byte, wrong.what);
    return ES_EXIT_INVALID;
}

static void print_receipt(const struct cmd_snapshot_request *r, const struct esdb_new_snapshot *s,
                          const struct esdb_receipt *receipt) {
    struct cmd_out *out = cmd_stdout();

    if (out->terminal) {
        cmd_out_text(out, "Saved a snapshot of ");
        cmd_out_plain(out, r->stream);
        cmd_out_printf(out, " at version %llu.\n", (unsigned long long)s->version);
        return;
    }

    struct es_buffer *b = cmd_record();

    es_put_text(b, "stream_id", r->stream);
    es_put_number(b, "version", s->version);
    es_put_number(b, "position", receipt->first_position);
    es_put_number(b, "epoch_us", receipt->epoch_us);
    es_put_number(b, "size", s->state.len);
    cmd_print_record(b);
}

/* Checks --history. *end: the end of the store when the state's events were read, as far as it is known. */
static int check_history(esdb *db, const char *history, uint64_t *end, struct esdb_error *err) {
    struct esdb_bookmark b = {0};

    if (!history)
        return esdb_end_position(db, end, err); /* a pipeline that computes the state starts at about this time */
    if (esdb_bookmark_parse(fmt_text(history), &b, NULL) != 0 || !b.history[0])
        cmd_usage_error("--history: invalid mark '%s'; use the one that load --json prints", history);
    *end = b.position;
    return esdb_bookmark_check(db, &b, err);
}

int cmd_snapshot_save(esdb *db, const struct cmd_snapshot_request *r) {
    struct esdb_new_snapshot s = {.version = r->version, .metadata = es_buffer_text(&r->metadata)};
    struct esdb_receipt receipt;
    struct esdb_error err = {0};
    struct es_buffer input = {0};
    uint64_t begin;
    int rc = r->metadata.failed ? -ENOMEM : check_history(db, r->history, &begin, &err);

    if (rc < 0)
        return cmd_report(rc, &err);
    int status = read_state(&input);

    if (status == 0 && !r->raw)
        status = decode_state(&input);
    if (status == 0)
        status = take_state(r, input.chars, input.len, &s);
    if (status == 0) {
        rc = esdb_snapshot_save_of(db, r->stream, &s, begin, &receipt, &err);
        status = cmd_report(rc, &err);
        if (rc == 0 && !r->quiet)
            print_receipt(r, &s, &receipt);
    }
    if (s.state.at != input.chars)
        free((void *)s.state.at);
    es_buffer_release(&input);
    return status;
}

/* ---- loading ---- */

static void put_members(struct es_buffer *b, const struct esdb_snapshot *s) {
    es_put_number(b, "version", s->version);
    es_put_number(b, "epoch_us", s->epoch_us);
    es_put_number(b, "position", s->position);
    es_put_number(b, "size", s->size);
    es_put_number(b, "stored_size", s->stored_size);
    es_put_string(b, "form", s->json ? "json" : "bytes");
    if (s->metadata.at)
        es_put_json(b, "metadata", s->metadata);
}

/* "history" is that of the store up to the snapshot, for save --history. */
static void print_whole(esdb *db, struct esdb_text stream, const struct esdb_snapshot *s) {
    struct es_buffer *b = cmd_record();
    char text[ESDB_BOOKMARK_SIZE];
    struct esdb_bookmark after;

    es_put_text(b, "stream_id", stream);
    put_members(b, s);
    if (esdb_bookmark_make(db, s->position + 1, &after, NULL) == 0)
        es_put_text(b, "history", (struct esdb_text){text, esdb_bookmark_print(&after, text)});
    if (s->json)
        es_put_json(b, "state", s->state);
    else
        es_put_base64(b, "state_base64", s->state);
    cmd_print_record(b);
}

static void print_state(struct cmd_out *out, const struct esdb_snapshot *s) {
    if (s->json) {
        cmd_out_stored_json(out, s->state);
        cmd_out_text(out, "\n");
    } else if (out->terminal) {
        cmd_out_plain(out, s->state);
    } else {
        cmd_out_add(out, s->state.at, s->state.len);
    }
}

int cmd_snapshot_load(esdb *db, const struct cmd_snapshot_request *r) {
    struct esdb_snapshot_query q = {.max_version = UINT64_MAX, .as_of = r->as_of, .no_state = r->action == EXISTS};
    struct esdb_snapshot s;
    struct esdb_error err = {0};
    int rc;

    if (r->has_at)
        q.min_version = q.max_version = r->at;
    if (r->has_upto)
        q.max_version = r->upto;
    rc = r->nothing_yet ? ESDB_ENOTFOUND : esdb_snapshot_load(db, r->stream, &q, &s, &err);
    if (rc == ESDB_ENOTFOUND && r->action == EXISTS)
        return ES_EXIT_NOT_FOUND;
    if (r->nothing_yet) {
        cmd_message("%s: no snapshot at that time", r->stream.at);
        return ES_EXIT_NOT_FOUND;
    }
    if (rc != 0)
        return cmd_report(rc, &err);
    if (r->action == LOAD && r->json)
        print_whole(db, r->stream, &s);
    else if (r->action == LOAD)
        print_state(cmd_stdout(), &s);
    esdb_snapshot_release(&s);
    return 0;
}

/* ---- listing ---- */

static void print_row(struct cmd_out *out, const struct esdb_snapshot *s) {
    char time[CMD_TIME_ROOM];
    size_t len = cmd_put_time(time, s->epoch_us);

    cmd_out_printf(out, "%10" PRIu64 "  %.*s %10" PRIu64 " %10" PRIu64 "  %-5s  ", s->version, (int)len, time, s->size,
                   s->stored_size, s->json ? "json" : "bytes");
    if (s->metadata.at)
        cmd_out_stored_json(out, s->metadata);
    cmd_out_text(out, "\n");
}

int cmd_snapshot_list(esdb *db, const struct cmd_snapshot_request *r) {
    struct cmd_out *out = cmd_stdout();
    struct esdb_snapshot *list = NULL;
    struct esdb_stream_info info;
    struct esdb_error err = {0};
    size_t count = 0;
    bool json = r->json || !out->terminal;
    int rc = r->nothing_yet ? 0 : esdb_snapshots_list(db, r->stream, r->as_of, &list, &count, &err);

    if (rc == 0 && count == 0 && (rc = esdb_stream_info(db, r->stream, &info, NULL)) == ESDB_ENOTFOUND) {
        cmd_message("%s: no such stream", r->stream.at);
        return ES_EXIT_NOT_FOUND;
    }
    if (rc != 0)
        return cmd_report(rc, &err);
    if (!json) {
        cmd_out_color(out, CMD_DIM);
        cmd_out_printf(out, "%10s  %-32s %10s %10s  %-5s  %s\n", "version", "saved", "size", "stored", "form",
                       "metadata");
        cmd_out_color(out, CMD_PLAIN);
    }
    cmd_records_begin("version,epoch_us,position,size,stored_size,form,metadata");
    for (size_t i = 0; i < count; i++) {
        if (!json) {
            print_row(out, &list[i]);
            continue;
        }
        struct es_buffer *b = cmd_record();

        put_members(b, &list[i]);
        cmd_print_record(b);
    }
    esdb_snapshots_free(list, count);
    return 0;
}

/* ---- removing ---- */

static int delete_kind(esdb *db, const struct cmd_snapshot_request *r) {
    struct esdb_error err = {0};
    size_t streams = 0;
    const int rc = esdb_snapshot_delete_kind(db, r->stream, fmt_text(r->kind), r->without_snapshot, &streams, &err);

    if (streams > 0 && !r->quiet) {
        struct es_buffer *b = cmd_record();

        es_put_string(b, "kind", r->kind);
        es_put_number(b, "streams", streams);
        cmd_print_record(b);
    }
    return cmd_report(rc, &err);
}

int cmd_snapshot_remove(esdb *db, const struct cmd_snapshot_request *r) {
    struct esdb_error err = {0};
    size_t count = 0;
    int rc;

    if (r->kind)
        return delete_kind(db, r);
    if (r->action == PRUNE)
        rc = esdb_snapshot_prune(db, r->stream, r->keep, &count, &err);
    else
        rc = esdb_snapshot_delete(db, r->stream, r->has_at ? r->at : 0, r->has_at ? r->at : UINT64_MAX, &count, &err);
    if (rc != 0)
        return cmd_report(rc, &err);
    if (!r->quiet) {
        struct es_buffer *b = cmd_record();

        es_put_text(b, "stream_id", r->stream);
        es_put_number(b, "deleted", count);
        cmd_print_record(b);
    }
    return 0;
}
