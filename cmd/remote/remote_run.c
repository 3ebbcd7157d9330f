/* remote_run.c: see remote_run.h. */
#include "cmd/remote/remote_run.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "cmd/config/config.h"
#include "cmd/options/config_options.h"
#include "cmd/options/long_running.h"
#include "cmd/options/parser.h"
#include "cmd/output/events.h"
#include "cmd/output/pager.h"
#include "cmd/select/consistency.h"
#include "cmd/select/file_names.h"
#include "cmd/select/seen_option.h"
#include "format/limits.h"

#define SILENCE_MS 45000 /* the server shows every 15 seconds that it is alive */
#define SEND_MS 15000
#define PIECE_SIZE (64u << 10) /* of a pipe */
#define SEND_TRIES 256         /* a load balancer that chooses among 20 servers at random all but never needs more */
#define NAP_MS 2
#define SLICE_MS 1000

void (*cmd_before_remote_output)(void);
bool cmd_remote_run_is_endless;

/* ---- warnings ---- */

/* The named warnings that served tools have sent, as many as fit. */
static struct {
    char lines[8 * ES_WARNING_ROOM];
    size_t len, len_before_run;
} shown;

static void add_warning_set(struct es_buffer *b, const char *variable, uint64_t set) {
    struct es_buffer names = {0};

    for (enum es_warning w = ES_WARN_UNNAMED + 1; w < ES_WARNINGS; w++)
        if (set & ES_WARNING_BIT(w))
            es_buffer_printf(&names, "%s,", es_warning_name(w));
    cmd_add_variable(b, variable, cmd_buffer_text(&names).len > 0 ? names.chars : NULL);
    es_buffer_release(&names);
}

static void describe_warnings(struct es_buffer *b) {
    add_warning_set(b, "WARNED", es_audience()->heard);
    add_warning_set(b, "FAILED", es_audience()->failed);
    cmd_add_variable(b, "NO_WARN", getenv("ESDB_NO_WARN"));
}

/* A tool that is run again, as after a lost connection, repeats the warnings that a local one gives once. */
static void show_message(struct esdb_text line) {
    bool is_named = fmt_text_ends(line, "]\n");

    if (is_named && memmem(shown.lines, shown.len_before_run, line.at, line.len))
        return;
    if (is_named && line.len <= sizeof shown.lines - shown.len) {
        memcpy(shown.lines + shown.len, line.at, line.len);
        shown.len += line.len;
    }
    cmd_write_message(line.at, line.len);
}

/* ---- starting ---- */

static const char *zone_name(char room[PATH_MAX]) {
    const char *zone = getenv("TZ"), *inside;
    ssize_t len;

    if (!zone && (len = readlink("/etc/localtime", room, PATH_MAX - 1)) > 0) {
        room[len] = '\0';
        zone = room;
    }
    if (zone && (inside = strstr(zone, "zoneinfo/")) != NULL)
        return inside + strlen("zoneinfo/");
    return zone && *zone == ':' ? zone + 1 : zone;
}

static void describe_client(struct es_buffer *b) {
    const struct cmd_out *out = cmd_stdout();
    const char *format = cmd_config_value("defaults.output"), *timeout = cmd_configured_timeout();
    char zone[PATH_MAX], offset[24], width[24], paged[24];
    time_t now = (time_t)(es_clock_us() / 1000000);
    bool waits = cmd_find_option("wait-for") && (cmd_was_given("consistent") || cmd_was_given("wait-for"));
    struct tm tm = {0};

    localtime_r(&now, &tm);
    snprintf(offset, sizeof offset, "%ld", tm.tm_gmtoff);
    snprintf(width, sizeof width, "%u", out->width);
    snprintf(paged, sizeof paged, "%u", cmd_pager_threshold());
    if (cmd_output_is_for_people() && format && strcmp(format, "auto") != 0)
        cmd_add_option(b, "output", format);
    if (timeout && waits && !cmd_was_given("timeout"))
        cmd_add_option(b, "timeout", timeout);
    cmd_add_variable(b, "TIMEOUT", timeout);
    cmd_add_variable(b, "ADDRESS", cmd_address()->text);
    cmd_add_variable(b, "WIDTH", out->terminal ? width : NULL);
    cmd_add_variable(b, "PAGED", cmd_pager_threshold() > 0 ? paged : NULL);
    cmd_add_variable(b, "COLOR", out->color ? "1" : NULL);
    cmd_add_variable(b, "WATCHED", es_is_watched() ? "1" : NULL);
    cmd_add_variable(b, "FILES", strcmp(cmd_tool_name(), "esdb-sub") == 0 ? cmd_file_operands() : NULL);
    cmd_add_variable(b, "UTF8", cmd_locale_is_utf8() ? "1" : NULL);
    cmd_add_variable(b, "ZONE", zone_name(zone));
    cmd_add_variable(b, "OFFSET", offset);
    cmd_add_variable(b, "CONFIRM", cmd_address_has_changed() ? "1" : NULL);
    cmd_add_variable(b, "SEEN", cmd_was_given("seen") ? "1" : NULL);
}

int cmd_run_begin(struct cmd_run *r, struct esdb_text request) {
    struct es_buffer body = {0};
    char target[96];

    if (r->input_size > 0)
        snprintf(target, sizeof target, "/tools/%s?input-size=%zu", cmd_tool_name(), r->input_size);
    else
        snprintf(target, sizeof target, "/tools/%s", cmd_tool_name());
    describe_client(&body);
    describe_warnings(&body);
    shown.len_before_run = shown.len;
    cmd_add_variable(&body, "AT_ONCE", r->at_once ? "1" : NULL);
    cmd_add_variable(&body, "HAS_HEADER", r->has_output && cmd_csv_is_chosen() ? "1" : NULL);
    es_buffer_add(&body, request.at, request.len);
    r->id[0] = '\0';
    r->was_declined = false;
    r->ended = cmd_request_begin(&r->down, target, cmd_buffer_text(&body), SILENCE_MS, &r->err);
    r->token = r->ended == 0 ? cmd_token_generation() : 0;
    es_buffer_release(&body);
    return r->ended;
}

void cmd_run_release(struct cmd_run *r) {
    cmd_connection_close(&r->down);
    cmd_connection_close(&r->up);
}

/* ---- to the tool ---- */

/* Repeats a request until a load balancer passes it to the server of the run; the others do nothing with it. ESDB_ENOTFOUND: the
 * run has ended. */
static int reach(struct cmd_run *r, const char *target, struct esdb_text body) {
    uint64_t end_ms = es_monotonic_ms() + CMD_RETRY_MS;

    for (unsigned tries = 1;; tries++) {
        int rc = cmd_request(&r->up, target, body, SEND_MS, &r->err);

        if (rc == 0)
            r->misses = 0;
        if (rc != ESDB_EUNAVAILABLE || r->up.status != RUN_STATUS_ELSEWHERE)
            return rc;
        if (tries >= SEND_TRIES || es_monotonic_ms() > end_ms) {
            r->misses++;
            return cmd_remote_fail(&r->err, ESDB_EUNKNOWN, RUN_ELSEWHERE);
        }
    }
}

/* The first miss may mean that the server has died, or was taken out of service. */
bool cmd_run_is_out_of_reach(const struct cmd_run *r) {
    return r->misses > 1;
}

/* Every request also renews the token of the run. Any failure means that the run is lost. */
static int send_to(struct cmd_run *r, const char *to, size_t most, struct esdb_text *bytes) {
    struct esdb_text piece = {bytes->at ? bytes->at : "", bytes->len < most ? bytes->len : most}, answer;
    char target[RUN_ID_SIZE + 64];
    uint64_t taken = bytes->len;
    int rc;

    snprintf(target, sizeof target, "/tools/input?run=%s&to=%s", r->id, to);
    r->token = cmd_token_generation();
    rc = reach(r, target, piece);
    if (rc != 0 && rc != ESDB_ENOTFOUND)
        return r->err.code = ESDB_EUNKNOWN;
    answer = sv_packets_rest(&r->up.body);
    if (rc == 0 && !sv_packet_take(&(struct esdb_text){answer.at, answer.len}, &(struct sv_packet){0}))
        return cmd_remote_incomplete(&r->err);
    if (rc == 0 && (taken = sv_record_number(&answer)) > piece.len)
        taken = piece.len;
    if (taken > 0)
        *bytes = (struct esdb_text){bytes->at + taken, bytes->len - taken};
    return 0;
}

static int send_all(struct cmd_run *r, const char *to, size_t most, struct esdb_text *bytes) {
    size_t before;
    int rc;

    do {
        before = bytes->len;
        if ((rc = send_to(r, to, most, bytes)) == 0 && bytes->len > 0 && bytes->len == before)
            poll(NULL, 0, NAP_MS);
    } while (rc == 0 && bytes->len > 0);
    return rc;
}

int cmd_run_control(struct cmd_run *r, struct esdb_text bytes) {
    return send_all(r, "control", PIECE_SIZE, &bytes);
}

int cmd_run_input(struct cmd_run *r, struct esdb_text *bytes) {
    return send_to(r, "input", RUN_INPUT_PIECE, bytes);
}

int cmd_run_stop(struct cmd_run *r) {
    return send_to(r, "stop", 0, &(struct esdb_text){0});
}

/* A run that cannot be reached goes on until its token expires. */
static int renew_token(struct cmd_run *r) {
    unsigned misses = r->misses;
    int rc = cmd_run_control(r, fmt_text(""));

    if (r->misses <= misses)
        return rc;
    r->misses = misses;
    es_warn(ES_WARN_UNNAMED, "the token cannot be renewed: %s", r->err.text);
    return 0;
}

/* ---- from the tool ---- */

/* The response is over, and the tool's exit was not in it. */
static int explain_end(struct cmd_run *r) {
    struct esdb_text rest = sv_packets_rest(&r->down.body);
    int rc = 0;

    if (r->down.status == 200 && rest.len > 0 && rest.at[0] == RUN_BROKEN)
        rc = cmd_remote_problem(rest, &r->err);
    if (rc == ESDB_EUNAVAILABLE && r->id[0])
        return r->err.code = ESDB_EUNKNOWN;
    if (rc != 0 || r->ended != ESDB_END)
        return rc != 0 ? rc : r->ended;
    if (r->id[0]) /* a proxy that speaks HTTP/1.0 to the server takes any end for a proper one */
        return cmd_remote_fail(&r->err, ESDB_EUNKNOWN, "the server closed the connection");
    return cmd_remote_incomplete(&r->err);
}

static bool is_id(struct esdb_text text) {
    size_t len = 0;

    while (len < text.len && memchr("0123456789abcdef", text.at[len], 16))
        len++;
    return len == text.len && len == RUN_ID_SIZE - 1;
}

/* ESDB_PAUSED: there is none for the caller. */
static int take_packet(struct cmd_run *r, struct sv_packet *out) {
    while (r->down.status == 200 && sv_packets_next(&r->down.body, out)) {
        if (out->type == RUN_STARTED && is_id(out->text))
            snprintf(r->id, sizeof r->id, "%.*s", RUN_ID_SIZE - 1, out->text.at);
        if (!r->id[0] || out->type == RUN_STARTED || out->type == RUN_IDLE)
            continue;
        r->was_declined = out->type == RUN_DECLINED;
        if (r->was_declined)
            return cmd_remote_fail(&r->err, ESDB_EUNAVAILABLE, "%.*s", (int)out->text.len, out->text.at);
        cmd_address_note_use();
        if (out->type != RUN_EXIT)
            return 0;
        r->status = (int)(sv_record_number(&out->text) & 255);
        return ESDB_END;
    }
    return ESDB_PAUSED;
}

int cmd_run_next(struct cmd_run *r, int wait_ms, struct sv_packet *out) {
    int rc = take_packet(r, out);

    if (rc == ESDB_PAUSED && r->ended == 0) {
        if (r->id[0] && r->token != cmd_token_generation() && (rc = renew_token(r)) != 0)
            return rc;
        r->ended = cmd_request_continue(&r->down, wait_ms, &r->err);
        rc = take_packet(r, out);
    }
    return rc == ESDB_PAUSED && r->ended != 0 ? explain_end(r) : rc;
}

void cmd_run_show(struct cmd_run *r, const struct sv_packet *p) {
    struct cmd_out *out = cmd_stdout();

    if (p->type == RUN_MESSAGE) {
        show_message(p->text);
    } else if (p->type == RUN_RESULT && r->result) {
        es_buffer_clear(r->result);
        es_buffer_add_text(r->result, p->text);
    } else if (p->type == RUN_SEEN && cmd_seen_write(p->text) != 0) {
        exit(cmd_finish(ES_EXIT_SYSTEM));
    } else if (p->type == RUN_OUTPUT || p->type == RUN_OUTPUT_CONFIRMED) {
        if (!r->has_output && cmd_before_remote_output)
            cmd_before_remote_output();
        r->has_output = true;
        cmd_out_add(out, p->text.at, p->text.len);
        cmd_out_flush(out);
        if (out->failed)
            exit(cmd_finish(0));
    }
}

bool cmd_run_may_move(const struct cmd_run *r, const struct cmd_attempts *a) {
    return r->status == ES_EXIT_UNAVAILABLE && a->failures - a->declines + 1 < cmd_address_count();
}

/* ---- a tool that only prints ---- */

bool cmd_can_run_remotely(void) {
    static const char *const names[] = {"esdb-read",  "esdb-stream", "esdb-snapshot", "esdb-sub",  "esdb-fold",
                                        "esdb-trace", "esdb-stat",   "esdb-schema",   "esdb-link", "esdb-scavenge"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(cmd_tool_name(), names[i]) == 0)
            return true;
    return false;
}

/* Only the state of a snapshot comes from standard input. Returns 0, or an exit status after a message. */
static int read_input(struct sv_packets *input) {
    const struct cmd_args *args = cmd_command_line()->args;
    bool saves =
        strcmp(cmd_tool_name(), "esdb-snapshot") == 0 && args->count > 0 && strcmp(args->operands[0], "save") == 0;
    ssize_t n = saves;

    if (saves && isatty(STDIN_FILENO))
        cmd_message("reading the state from the terminal; press Ctrl-D to end");
    while (n > 0 && input->bytes.len <= FMT_SNAPSHOT_STATE_MAX)
        if ((n = sv_packets_read(input, STDIN_FILENO)) < 0)
            cmd_message("standard input: %s", strerror(errno));
    return n < 0 ? ES_EXIT_SYSTEM : 0;
}

/* The tool does nothing until it has all of its input, so an earlier loss leaves no doubt. */
static int send_input(struct cmd_run *r, struct esdb_text input) {
    int rc = send_all(r, "input", RUN_INPUT_PIECE, &input);

    if (rc != 0 && input.len > RUN_INPUT_PIECE)
        return r->err.code = ESDB_EUNAVAILABLE;
    return rc != 0 ? rc : cmd_run_input(r, &input);
}

static int run_once(struct cmd_run *r, struct esdb_text input) {
    struct esdb_span span = {.op = "request", .store = cmd_address()->text};
    struct es_buffer request = {0};
    bool owes_input = r->input_size > 0;
    struct sv_packet p;
    int rc;

    if (!owes_input)
        sv_packet_add(&request, RUN_INPUT, input);
    cmd_record_write(&request, NULL);
    esdb_span_start(&span);
    rc = cmd_run_begin(r, cmd_buffer_text(&request));
    es_buffer_release(&request);
    while ((rc == 0 || rc == ESDB_PAUSED) && !cmd_stopped) {
        if ((rc = cmd_run_next(r, SLICE_MS, &p)) == 0) {
            cmd_run_show(r, &p);
        } else if (rc == ESDB_PAUSED && owes_input && r->id[0]) {
            owes_input = false;
            rc = send_input(r, input);
        }
    }
    esdb_span_end(&span, rc < 0 ? rc : 0, NULL);
    return rc;
}

/* A large input follows in pieces, unless they do not reach the server. */
static int run_with_input(struct cmd_run *r, struct esdb_text input) {
    r->input_size = input.len > CMD_BODY_BYTES ? input.len : 0;
    int rc = run_once(r, input);

    if (r->input_size == 0 || rc != ESDB_EUNAVAILABLE || r->misses == 0)
        return rc;
    r->input_size = 0;
    return run_once(r, input);
}

static int report_loss(const struct cmd_run *r, int rc, bool changes) {
    if (rc != ESDB_EUNKNOWN)
        return cmd_report(rc, &r->err);
    if (changes) {
        cmd_message("%s; whether the store was changed is unknown", r->err.text);
        return ES_EXIT_UNKNOWN;
    }
    cmd_message("%s%s", r->err.text, r->has_output ? "; the output is incomplete" : "");
    return ES_EXIT_UNAVAILABLE;
}

/* Releases the run. ESDB_END: the tool has exited. */
static int run_to_end(struct cmd_run *r, struct esdb_text input, bool changes) {
    struct cmd_attempts attempts = {.retry_ms = CMD_RETRY_MS};
    bool needs_leader = changes || cmd_wants_consistency();
    int rc = 0;

    for (bool again = true; again; again = again && !r->has_output && cmd_try_again(&attempts, &r->err)) {
        r->at_once = cmd_prefers_next_address(&attempts, needs_leader);
        rc = run_with_input(r, input);
        if (cmd_remote_run_is_endless && r->has_output && rc != ESDB_END) {
            cmd_wait_long();
            attempts = (struct cmd_attempts){.retry_ms = (uint64_t)cmd_first_timeout_ms()};
            r->has_output = false;
        }
        attempts.declines += r->was_declined;
        if (r->was_declined && needs_leader) /* as long as the node would have waited */
            attempts.retry_ms = cmd_consistency_timeout_ms();
        again = rc == ESDB_END ? cmd_run_may_move(r, &attempts)
                               : rc == ESDB_EUNAVAILABLE || (rc == ESDB_EUNKNOWN && !changes);
    }
    cmd_run_release(r);
    return rc;
}

int cmd_run_remotely(bool changes) {
    struct sv_packets input = {0};
    struct cmd_run r = {0};
    int status = read_input(&input);
    int rc = status == 0 ? run_to_end(&r, sv_packets_rest(&input), changes) : 0;

    sv_packets_release(&input);
    if (rc == ESDB_END || cmd_stopped) /* only esdb-stat --watch catches signals */
        exit(cmd_finish(rc == ESDB_END ? r.status : 0));
    return status != 0 ? status : report_loss(&r, rc, changes);
}

int cmd_run_with_input(bool changes, struct esdb_text input, struct es_buffer *result) {
    struct cmd_run r = {.result = result};
    int rc = run_to_end(&r, input, changes);

    return rc == ESDB_END ? r.status : report_loss(&r, rc, changes);
}
