/* command_line.c: arguments and environment of a child. They are not passed through a shell, but the command may be one. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "format/text/json_path.h"
#include "libcore/base/field_names.h"
#include "libcore/base/shell_word.h"
#include "libcore/consumer/command_worker.h"
#include "libcore/consumer/follower.h"
#include "libcore/consumer/script_arguments.h"
#include "libcore/filter/native/path.h"
#include "libcore/observe/spans.h"
#include "libcore/os/c_locale.h"
#include "libcore/os/calls.h"
#include "libcore/os/input_mark.h"
#include "libcore/os/spawn.h"

extern char **environ;

enum { VARIABLES_MAX = 13, WORDS_ROOM = 4096 /* enough for the variables */ };

enum field {
    POSITION,
    STREAM_ID,
    VERSION,
    EVENT_ID,
    EVENT_TYPE,
    EPOCH_US,
    CORRELATION_ID,
    SUBSCRIPTION,
    ATTEMPT,
    SOURCE,
    FIELDS
};

static const struct {
    const char *placeholder, *variable;
    bool is_chosen; /* by whoever appends */
} fields[FIELDS] = {
    [POSITION] = {"position", "ESDB_POSITION", false},
    [STREAM_ID] = {"stream_id", "ESDB_STREAM_ID", .is_chosen = true},
    [VERSION] = {"version", "ESDB_VERSION", false},
    [EVENT_ID] = {"event_id", "ESDB_EVENT_ID", .is_chosen = true},
    [EVENT_TYPE] = {"event_type", "ESDB_EVENT_TYPE", .is_chosen = true},
    [EPOCH_US] = {"epoch_us", "ESDB_EPOCH_US", false},
    [CORRELATION_ID] = {"correlation_id", "ESDB_CORRELATION_ID", .is_chosen = true},
    [SUBSCRIPTION] = {"subscription", "ESDB_SUBSCRIPTION", false},
    [ATTEMPT] = {"attempt", "ESDB_ATTEMPT", false},
    [SOURCE] = {"source", "ESDB_SOURCE", false},
};
/* Variables of a batch, in addition to ESDB_SUBSCRIPTION and ESDB_ATTEMPT. */
static const char *const batch_variables[] = {"ESDB_COUNT", "ESDB_FIRST_POSITION", "ESDB_LAST_POSITION"};
enum { BATCH_VARIABLES = 3 };

static void warn_of_correlation(struct es_commands *s, const struct esdb_event *e) {
    if (!s->has_replaced_correlation)
        es_warn_to(s->t->c.o->tell, s->t->c.o->tell_context, ES_WARN_INPUT_FORMAT,
                   "position %llu: the correlation id is longer than 1 KiB or contains a NUL; for such events, "
                   "the command gets the event's id instead",
                   (unsigned long long)e->position);
    s->has_replaced_correlation = true;
}

/* Returns the name of the placeholder for a field's full or short name, or NULL. */
static const char *placeholder_for(struct esdb_text name) {
    for (int i = POSITION; i <= EPOCH_US; i++)
        if (fmt_text_is(name, fields[i].placeholder))
            return fields[i].placeholder;
    return es_field_for_short_name(name);
}

/* Braces around a path stay text, because programs such as kubectl have their own use for them. But if the event has that
 * field, its value was probably meant. Returns whether it has warned. */
static bool warn_of_path(const struct es_commands *s, const char *brace, const struct esdb_event *e) {
    const struct esdb_consume_options *o = s->t->c.o;
    const char *start = brace + 1 + (brace[1] == '.');
    struct esdb_text name = {start, strcspn(start, "{}")};
    int len = (int)(start + name.len + 1 - brace);
    struct es_value value;
    struct es_path path;
    char text[200];

    if (start[name.len] != '}' || name.len + 2 > sizeof text || !memchr(brace, '.', (size_t)len))
        return false;
    if (placeholder_for(name)) {
        es_warn_to(o->tell, o->tell_context, ES_WARN_DOUBTFUL_ARGUMENT,
                   "%.*s is passed on as text; the placeholder is {%s}; write {{ for a literal {", len, brace,
                   placeholder_for(name));
        return true;
    }
    snprintf(text, sizeof text, ".%.*s", (int)name.len, name.at);
    if (es_path_parse(fmt_text(text), &path, NULL) != 0 || !es_path_find(&path, e, &value))
        return false;
    es_warn_to(o->tell, o->tell_context, ES_WARN_DOUBTFUL_ARGUMENT,
               "%.*s is passed on as text; with --jq %s -R, the command gets that value on standard input; write {{ "
               "for a literal {",
               len, brace, ES_SHELL_WORD(text));
    return true;
}

/* The templates of esdb-append --map have such braces, and mean the fields of this very event. */
static void warn_of_paths(struct es_commands *s, const struct esdb_event *e) {
    for (char *const *arg = s->o->argv; *arg && !strstr(*arg, "--map"); arg++)
        for (const char *at = *arg; !s->has_warned_of_path && (at = strchr(at, '{')); at += at[1] == '{' ? 2 : 1)
            s->has_warned_of_path = warn_of_path(s, at, e);
}

int es_command_note(struct es_commands *s, struct es_worker *w, const struct esdb_event *e) {
    struct esdb_text id = {NULL, 0};
    size_t len = 0;

    warn_of_paths(s, e);
    if (fmt_json_find(e->metadata, "correlation_id", &id) && id.len <= ES_CORRELATION_MAX) {
        if (*id.at == '"')
            len = fmt_json_decode(id, w->correlation, ES_CORRELATION_MAX);
        else if (*id.at != 'n')
            memcpy(w->correlation, id.at, len = id.len);
    }
    if (id.len > ES_CORRELATION_MAX || memchr(w->correlation, '\0', len))
        warn_of_correlation(s, e);
    if (len == 0 || memchr(w->correlation, '\0', len))
        memcpy(w->correlation, e->event_id.at, len = e->event_id.len);
    w->correlation[len] = '\0';
    return s->t->c.o->name && !s->source ? esdb_fork_of(s->t->c.db, e->position, &w->fork, &s->t->c.err) : 0;
}

static int add_value(struct es_buffer *b, const struct es_commands *s, enum field field, const struct es_worker *w) {
    const char *name = s->t->c.o->name;

    if (field == SUBSCRIPTION) /* a loop may have no event */
        return es_buffer_add_string(b, name);

    const struct es_delivery *e = w->given[w->first].event;

    switch (field) {
    case POSITION:
        return es_buffer_printf(b, "%" PRIu64, e->position);
    case VERSION:
        return es_buffer_printf(b, "%" PRIu64, e->version);
    case EPOCH_US:
        return es_buffer_printf(b, "%" PRIu64, e->epoch_us);
    case ATTEMPT:
        return es_buffer_printf(b, "%u", e->attempts);
    case STREAM_ID: /* "%.*s" ends at a NUL, which a server might send */
        return es_buffer_printf(b, "%.*s", (int)e->stream_id.len, e->stream_id.at);
    case EVENT_ID:
        return es_buffer_printf(b, "%.*s", (int)e->event_id.len, e->event_id.at);
    case EVENT_TYPE:
        return es_buffer_printf(b, "%.*s", (int)e->event_type.len, e->event_type.at);
    case CORRELATION_ID:
        return es_buffer_add_string(b, w->correlation);
    default: /* SOURCE */
        return w->fork ? es_buffer_printf(b, "%s@%" PRIx64 ":%" PRIu64, name, w->fork, e->position)
                       : es_buffer_printf(b, "%s:%" PRIu64, name, e->position);
    }
}

/* ---- placeholders ---- */

/* Parses the placeholder "{name}" at `at`. Returns its field, and its length in *len; FIELDS: not a known placeholder.
 * *unknown: it has the form of a placeholder, but an unknown name. */
static enum field placeholder(const char *at, size_t *len, bool *unknown) {
    size_t n = at[0] == '{' ? strspn(at + 1, "abcdefghijklmnopqrstuvwxyz_") : 0;

    *unknown = false;
    if (n == 0 || at[n + 1] != '}')
        return FIELDS;
    *len = n + 2;
    for (int i = 0; i < FIELDS; i++)
        if (fmt_text_is((struct esdb_text){at + 1, n}, fields[i].placeholder))
            return (enum field)i;
    *unknown = true;
    return FIELDS;
}

/* Returns whether the value may become code, in place of the placeholder at `at` in argv[index], and says so in `why`. */
static bool becomes_code(const struct es_commands *s, size_t index, const char *at, enum field field,
                         struct esdb_text value, char why[ES_REASON_MAX]) {
    const char *interpreter = es_find_interpreter_of(s->o->argv, index, (size_t)(at - s->o->argv[index]), value);

    if (interpreter)
        snprintf(
            why, ES_REASON_MAX,
            "%.200s would interpret the value of {%s} as code; use the environment variable %s in the script instead",
            interpreter, fields[field].placeholder, fields[field].variable);
    else if (es_audience()->is_strict && !es_is_plain_value(value) &&
             (interpreter = es_find_runner_of(s->o->argv, index)))
        snprintf(
            why, ES_REASON_MAX,
            "with --strict, a script of %.200s gets only plain characters, and the value of {%s} has others; use the "
            "environment variable %s in the script instead",
            interpreter, fields[field].placeholder, fields[field].variable);
    return interpreter != NULL;
}

/* Returns what can be said about a field's value before there is an event. A digit stands for any number. */
static struct esdb_text known_part(const struct es_commands *s, enum field field) {
    if (field == SUBSCRIPTION || field == SOURCE)
        return es_consumer_name(&s->t->c);
    return fmt_text(field == POSITION || field == VERSION || field == EPOCH_US || field == ATTEMPT ? "0" : "");
}

/* Checks the placeholders of an argument. Returns 0, or exit status 2 after a message. */
static int check_argument(struct es_commands *s, size_t index) {
    const char *text = s->o->argv[index];
    char why[ES_REASON_MAX];

    for (const char *at = text; (at = strchr(at, '{')); at++) {
        size_t len = 0;
        bool unknown;
        enum field field;

        if (at[1] == '{') {
            at++;
            continue;
        }
        field = placeholder(at, &len, &unknown);

        const char *meant = unknown ? placeholder_for((struct esdb_text){at + 1, len - 2}) : NULL;

        if (meant) {
            es_command_say(s, "%s: unknown placeholder %.*s; use {%s}", text, (int)len, at, meant);
            return ES_EXIT_USAGE;
        }
        if (unknown) {
            es_command_say(
                s, "%s: unknown placeholder %.*s; write {{ for a literal {; the event itself is on standard input",
                text, (int)len, at);
            return ES_EXIT_USAGE;
        }
        if (field == FIELDS)
            continue;
        if ((field == SUBSCRIPTION || field == SOURCE) && !s->t->c.o->name) {
            es_command_say(s, "%s: %.*s needs --name", text, (int)len, at);
            return ES_EXIT_USAGE;
        }
        if (field != SUBSCRIPTION && s->o->mode != ES_COMMAND_EVENT) {
            es_command_say(s, "%s: %.*s cannot be used with --batch or --exec-loop", text, (int)len, at);
            return ES_EXIT_USAGE;
        }
        if (becomes_code(s, index, at, field, known_part(s, field), why)) {
            es_command_say(s, "%s, or write {{ for a literal {", why);
            return ES_EXIT_USAGE;
        }
    }
    return 0;
}

/* Returns the value of a field that is chosen by whoever appends; otherwise an absent text. */
static struct esdb_text chosen_value(enum field field, const struct es_worker *w, const struct es_delivery *d) {
    switch (field) {
    case STREAM_ID:
        return d->stream_id;
    case EVENT_ID:
        return d->event_id;
    case EVENT_TYPE:
        return d->event_type;
    case CORRELATION_ID:
        return fmt_text(w->correlation);
    default:
        return (struct esdb_text){0};
    }
}

bool es_command_would_run_values(const struct es_commands *s, const struct es_worker *w, const struct es_delivery *d,
                                 char why[ES_REASON_MAX]) {
    for (size_t i = 0; s->o->argv[i]; i++)
        for (const char *at = s->o->argv[i]; (at = strchr(at, '{')); at += at[1] == '{' ? 2 : 1) {
            size_t len;
            bool unknown;
            enum field field = placeholder(at, &len, &unknown);
            struct esdb_text value = chosen_value(field, w, d);

            if (value.at && becomes_code(s, i, at, field, value, why))
                return true;
        }
    return false;
}

bool es_find_placeholder_in_script(char *const *argv, const char **name, const char **variable) {
    for (size_t i = 0; argv[i]; i++)
        for (const char *at = argv[i]; (at = strchr(at, '{')); at += at[1] == '{' ? 2 : 1) {
            size_t len;
            bool unknown;
            enum field field = placeholder(at, &len, &unknown);

            if (field != FIELDS && fields[field].is_chosen && es_find_runner_of(argv, i)) {
                *name = fields[field].placeholder;
                *variable = fields[field].variable;
                return true;
            }
        }
    return false;
}

/* Adds an argument with its placeholders replaced. */
static void add_argument(struct es_commands *s, const char *text, const struct es_worker *w) {
    while (*text) {
        size_t len = 1 + strcspn(text + 1, "{");
        bool unknown, is_escape = text[0] == '{' && text[1] == '{';
        enum field field = placeholder(text, &len, &unknown);

        if (field != FIELDS)
            add_value(&s->words, s, field, w);
        else
            es_buffer_add(&s->words, text, len);
        text += is_escape ? 2 : len;
    }
    es_buffer_add(&s->words, "", 1);
}

/* ---- the command ---- */

static bool is_ours(const char *entry) {
    struct esdb_text name = {entry, strcspn(entry, "=")};

    for (int i = 0; i < FIELDS; i++)
        if (fmt_text_is(name, fields[i].variable))
            return true;
    for (int i = 0; i < BATCH_VARIABLES; i++)
        if (fmt_text_is(name, batch_variables[i]))
            return true;
    return fmt_text_is(name, ES_INPUT_VARIABLE) || fmt_text_is(name, ES_RUN_VARIABLE) ||
           (fmt_text_is(name, ES_PARENT_VARIABLE) && esdb_telemetry_is_on());
}

static bool is_set(const struct es_commands *s, enum field field) {
    if ((field == SUBSCRIPTION || field == SOURCE) && !s->t->c.o->name)
        return false;
    return s->o->mode == ES_COMMAND_EVENT || field == SUBSCRIPTION ||
           (field == ATTEMPT && s->o->mode == ES_COMMAND_BATCH);
}

/* The command is looked up only once, so that a missing one is reported before any event is taken. */
int es_command_line_open(struct es_commands *s) {
    size_t arguments = 0, count = 0;
    int rc;

    s->notes = -1;
    for (; s->o->argv[arguments]; arguments++)
        if ((rc = check_argument(s, arguments)) != 0)
            return rc;
    while (environ[count])
        count++;
    s->argv = calloc(arguments + 1, sizeof *s->argv);
    s->env = calloc(count + VARIABLES_MAX + 1, sizeof *s->env);
    rc = s->argv && s->env ? es_buffer_reserve(&s->words, WORDS_ROOM) : -ENOMEM;
    if (rc != 0 || (rc = es_find_program(s->o->argv[0], s->path)) < 0) {
        es_command_say(s, "%s: %s", s->o->argv[0], es_strerror(-rc));
        if (rc == -ENOENT && strchr(s->o->argv[0], ' '))
            es_command_say(s, "the command is not run by a shell; use -- sh -c 'COMMAND'");
        return es_spawn_exit_status(rc);
    }
    for (size_t i = 0; i < count; i++)
        if (!is_ours(environ[i]))
            s->env[s->env_count++] = environ[i];
    if (is_set(s, SOURCE) && (rc = es_memory_file("sources")) >= 0) /* the commands work without it too */
        s->notes = rc;
    return 0;
}

void es_command_line_close(struct es_commands *s) {
    es_close(&s->notes);
    es_buffer_release(&s->words);
    free(s->argv);
    free(s->env);
}

static void add_variables(struct es_commands *s, const struct es_worker *w, int input) {
    struct es_buffer *b = &s->words;
    char parent[ES_SPAN_ID_ROOM], mark[ES_INPUT_MARK_ROOM];

    for (enum field i = 0; i < FIELDS; i++)
        if (is_set(s, i)) {
            es_buffer_printf(b, "%s=", fields[i].variable);
            add_value(b, s, i, w);
            es_buffer_add(b, "", 1);
        }
    if (s->o->mode == ES_COMMAND_BATCH) {
        const struct es_given *given = w->given + w->first;
        const uint64_t values[] = {w->count, given[0].event->position, given[w->count - 1].event->position};

        for (int i = 0; i < BATCH_VARIABLES; i++)
            es_buffer_printf(b, "%s=%" PRIu64 "%c", batch_variables[i], values[i], '\0');
    }
    if (!s->o->reshapes && es_get_input_mark(input, mark))
        es_buffer_printf(b, ES_INPUT_VARIABLE "=%s%c", mark, '\0');
    if (s->notes >= 0 && es_get_input_mark(s->notes, mark))
        es_buffer_printf(b, ES_RUN_VARIABLE "=%" PRIu64 ":%d:%d:%s%c", ++s->runs, (int)getpid(), s->notes, mark, '\0');
    if (w->span.id != 0) {
        es_span_id_text(w->span.id, parent);
        es_buffer_printf(b, ES_PARENT_VARIABLE "=%s%c", parent, '\0');
    }
}

/* Fills `argv` and the rest of `env` for the worker's events. 0 or -ENOMEM. */
static int make_words(struct es_commands *s, const struct es_worker *w, int input) {
    char **env = s->env + s->env_count;

    es_buffer_clear(&s->words);
    for (char *const *arg = s->o->argv; *arg; arg++)
        add_argument(s, *arg, w);
    add_variables(s, w, input);
    if (es_buffer_check(&s->words) != 0)
        return -ENOMEM;
    for (size_t at = 0, i = 0; at < s->words.len; at += strlen(s->words.chars + at) + 1)
        *(s->o->argv[i] ? &s->argv[i++] : env++) = s->words.chars + at;
    *env = NULL;
    return 0;
}

static void start_span(const struct es_commands *s, struct es_worker *w) {
    const struct es_consumer *c = &s->t->c;

    w->span = (struct esdb_span){.op = "command",
                                 .store = c->db ? esdb_path(c->db) : NULL,
                                 .name = c->span.name,
                                 .detached = true,
                                 .parent = c->span.id};
    esdb_span_start(&w->span);
}

int es_command_spawn(struct es_commands *s, struct es_worker *w, const int fds[3]) {
    const struct es_spawn command = {.program = s->path,
                                     .argv = s->argv,
                                     .environment = s->env,
                                     .fds = fds,
                                     .fd_count = 3,
                                     .group = ES_OWN_GROUP,
                                     .ends_with_thread = true};

    start_span(s, w);

    int rc = make_words(s, w, fds[0]);

    if (rc == 0)
        rc = es_spawn(&command, &w->pid);
    return rc < 0 ? -esdb_span_end(&w->span, rc, NULL) : 0;
}

void es_command_exited(const struct es_commands *s, struct es_worker *w, int wait_status) {
    int status = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 128 + WTERMSIG(wait_status);

    if (s->o->mode == ES_COMMAND_LOOP || w->count == 0) {
        es_span_exited(&w->span, status, NULL);
        return;
    }
    const struct es_delivery *first = w->given[w->first].event;

    es_span_exited(&w->span, status,
                   ESDB_FIELDS(ES_COUNT("events", w->count), ES_COUNT("position", first->position),
                               ES_COUNT("attempt", first->attempts)));
}
