/* command_line.c: arguments and environment of a child. They are never passed through a shell. */
#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "format/text/json_path.h"
#include "libcore/consumer/command_worker.h"
#include "libcore/observe/spans.h"
#include "libcore/os/spawn.h"

extern char **environ;

enum { VARIABLES_MAX = 12, VARIABLES_ROOM = 4096, VALUE_ROOM = ES_CORRELATION_MAX + 1 };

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
} fields[FIELDS] = {
    [POSITION] = {"position", "ESDB_POSITION"},
    [STREAM_ID] = {"stream_id", "ESDB_STREAM_ID"},
    [VERSION] = {"version", "ESDB_VERSION"},
    [EVENT_ID] = {"event_id", "ESDB_EVENT_ID"},
    [EVENT_TYPE] = {"event_type", "ESDB_EVENT_TYPE"},
    [EPOCH_US] = {"epoch_us", "ESDB_EPOCH_US"},
    [CORRELATION_ID] = {"correlation_id", "ESDB_CORRELATION_ID"},
    [SUBSCRIPTION] = {"subscription", "ESDB_SUBSCRIPTION"},
    [ATTEMPT] = {"attempt", "ESDB_ATTEMPT"},
    [SOURCE] = {"source", "ESDB_SOURCE"},
};
/* Variables of a batch, in addition to ESDB_SUBSCRIPTION and ESDB_ATTEMPT. */
static const char *const batch_variables[] = {"ESDB_COUNT", "ESDB_FIRST_POSITION", "ESDB_LAST_POSITION"};
enum { BATCH_VARIABLES = 3 };

int es_command_note(struct es_commands *s, struct es_worker *w, const struct esdb_event *e) {
    struct esdb_text id = {NULL, 0};
    size_t len = 0;

    if (fmt_json_find(e->metadata, "correlation_id", &id) && id.len <= ES_CORRELATION_MAX) {
        if (*id.at == '"')
            len = fmt_json_decode(id, w->correlation, ES_CORRELATION_MAX);
        else if (*id.at != 'n')
            memcpy(w->correlation, id.at, len = id.len);
    }
    if (len == 0 || memchr(w->correlation, '\0', len))
        memcpy(w->correlation, e->event_id.at, len = e->event_id.len);
    w->correlation[len] = '\0';
    return s->t->c.o->name && !s->o->source ? esdb_fork_of(s->t->c.db, e->position, &w->fork, &s->t->c.err) : 0;
}

/* Writes the field's value to `out` (VALUE_ROOM). Returns its length. */
static size_t value(const struct es_commands *s, enum field field, const struct es_worker *w, char *out) {
    const struct es_delivery *e = field == SUBSCRIPTION ? NULL : w->given[w->first].event; /* a loop may have none */
    const char *name = s->t->c.o->name ? s->t->c.o->name : "";
    int n = 0;

    switch (field) {
    case POSITION:
        n = snprintf(out, VALUE_ROOM, "%llu", (unsigned long long)e->position);
        break;
    case VERSION:
        n = snprintf(out, VALUE_ROOM, "%llu", (unsigned long long)e->version);
        break;
    case EPOCH_US:
        n = snprintf(out, VALUE_ROOM, "%llu", (unsigned long long)e->epoch_us);
        break;
    case ATTEMPT:
        n = snprintf(out, VALUE_ROOM, "%u", e->attempts);
        break;
    case STREAM_ID:
        n = snprintf(out, VALUE_ROOM, "%.*s", (int)e->stream_id.len, e->stream_id.at);
        break;
    case EVENT_ID:
        n = snprintf(out, VALUE_ROOM, "%.*s", (int)e->event_id.len, e->event_id.at);
        break;
    case EVENT_TYPE:
        n = snprintf(out, VALUE_ROOM, "%.*s", (int)e->event_type.len, e->event_type.at);
        break;
    case CORRELATION_ID:
        n = snprintf(out, VALUE_ROOM, "%s", w->correlation);
        break;
    case SUBSCRIPTION:
        n = snprintf(out, VALUE_ROOM, "%s", name);
        break;
    case SOURCE:
        n = w->fork ? snprintf(out, VALUE_ROOM, "%s@%llx:%llu", name, (unsigned long long)w->fork,
                               (unsigned long long)e->position)
                    : snprintf(out, VALUE_ROOM, "%s:%llu", name, (unsigned long long)e->position);
        break;
    case FIELDS:
        break;
    }
    return n < 0 ? 0 : n < VALUE_ROOM ? (size_t)n : VALUE_ROOM - 1;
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
        if (strlen(fields[i].placeholder) == n && memcmp(fields[i].placeholder, at + 1, n) == 0)
            return (enum field)i;
    *unknown = true;
    return FIELDS;
}

/* Checks the placeholders of an argument. Returns 0, or exit status 2 after a message. */
static int check_argument(struct es_commands *s, const char *text) {
    for (const char *at = text; (at = strchr(at, '{')); at++) {
        size_t len = 0;
        bool unknown;
        enum field field;

        s->has_placeholders = true;
        if (at[1] == '{') {
            at++;
            continue;
        }
        field = placeholder(at, &len, &unknown);
        if (unknown) {
            es_command_say(
                s, "%s: unknown placeholder %.*s; write {{ for a literal {; the event itself is on standard input",
                text, (int)len, at);
            return 2;
        }
        if (field == FIELDS)
            continue;
        if ((field == SUBSCRIPTION || field == SOURCE) && !s->t->c.o->name) {
            es_command_say(s, "%s: %.*s needs --name", text, (int)len, at);
            return 2;
        }
        if (field != SUBSCRIPTION && s->o->mode != ES_COMMAND_EVENT) {
            es_command_say(s, "%s: %.*s cannot be used with --batch or --exec-loop", text, (int)len, at);
            return 2;
        }
    }
    return 0;
}

/* Returns the argument with its placeholders replaced; owned by the caller. NULL: out of memory. */
static char *expand(const struct es_commands *s, const char *text, const struct es_worker *w) {
    size_t used = 0, room = strlen(text) + VALUE_ROOM;
    char *out = malloc(room), *grown;

    while (out && *text) {
        size_t len = 0;
        bool unknown;
        enum field field = placeholder(text, &len, &unknown);

        if (room - used < VALUE_ROOM + 1) {
            if (!(grown = realloc(out, room *= 2))) {
                free(out);
                return NULL;
            }
            out = grown;
        }
        if (text[0] == '{' && text[1] == '{') {
            out[used++] = '{';
            text += 2;
        } else if (field != FIELDS) {
            used += value(s, field, w, out + used);
            text += len;
        } else {
            out[used++] = *text++;
        }
    }
    if (out)
        out[used] = '\0';
    return out;
}

/* ---- the command ---- */

/* The command is looked up only once, so that a missing one is reported before any event is taken. */
static int look_up(const char *name, char **out) {
    char path[PATH_MAX];
    int rc = es_find_program(name, path);

    if (rc < 0)
        return -rc;
    *out = strdup(path);
    return *out ? 0 : ENOMEM;
}

static bool is_ours(const char *entry) {
    size_t len = strcspn(entry, "=");

    for (int i = 0; i < FIELDS; i++)
        if (strlen(fields[i].variable) == len && memcmp(fields[i].variable, entry, len) == 0)
            return true;
    for (int i = 0; i < BATCH_VARIABLES; i++)
        if (strlen(batch_variables[i]) == len && memcmp(batch_variables[i], entry, len) == 0)
            return true;
    return strlen(ES_PARENT_VARIABLE) == len && memcmp(ES_PARENT_VARIABLE, entry, len) == 0 && esdb_telemetry_is_on();
}

int es_command_line_open(struct es_commands *s) {
    size_t count = 0;
    int rc;

    for (char *const *arg = s->o->argv; *arg; arg++)
        if ((rc = check_argument(s, *arg)) != 0)
            return rc;
    while (environ[count])
        count++;
    rc = look_up(s->o->argv[0], &s->path);
    if (rc == 0 && !(s->env = malloc((count + VARIABLES_MAX + 1) * sizeof *s->env)))
        rc = ENOMEM;
    if (rc != 0) {
        es_command_say(s, "%s: %s", s->o->argv[0], strerror(rc));
        if (rc == ENOENT && strchr(s->o->argv[0], ' '))
            es_command_say(s, "the command is not run by a shell; use -- sh -c 'COMMAND'");
        free(s->path);
        return es_spawn_exit_status(-rc);
    }
    for (size_t i = 0; i < count; i++)
        if (!is_ours(environ[i]))
            s->env[s->env_count++] = environ[i];
    return 0;
}

void es_command_line_close(struct es_commands *s) {
    free(s->path);
    free(s->env);
}

/* ---- the environment ---- */

struct variables {
    char **env;
    size_t count, used;
    char room[VARIABLES_ROOM];
};

static void set(struct variables *v, const char *name, const char *text, size_t len) {
    int n = snprintf(v->room + v->used, sizeof v->room - v->used, "%s=%.*s", name, (int)len, text);

    v->env[v->count++] = v->room + v->used;
    v->used += (size_t)n + 1;
    assert(v->used <= sizeof v->room); /* names and ids have much lower limits */
}

static void set_number(struct variables *v, const char *name, uint64_t n) {
    char digits[24];

    set(v, name, digits, (size_t)snprintf(digits, sizeof digits, "%llu", (unsigned long long)n));
}

static void set_variables(const struct es_commands *s, const struct es_worker *w, struct variables *v) {
    const struct es_given *given = w->given + w->first;
    const char *name = s->t->c.o->name;
    char text[VALUE_ROOM];

    if (s->o->mode == ES_COMMAND_EVENT) {
        for (int i = 0; i < FIELDS; i++)
            if (name || (i != SUBSCRIPTION && i != SOURCE))
                set(v, fields[i].variable, text, value(s, (enum field)i, w, text));
    } else if (name) {
        set(v, fields[SUBSCRIPTION].variable, name, strlen(name));
    }
    if (s->o->mode == ES_COMMAND_BATCH) {
        set_number(v, batch_variables[0], w->count);
        set_number(v, batch_variables[1], given[0].event->position);
        set_number(v, batch_variables[2], given[w->count - 1].event->position);
        set_number(v, fields[ATTEMPT].variable, given[0].event->attempts);
    }
    if (w->span.id != 0) {
        es_span_id_text(w->span.id, text);
        set(v, ES_PARENT_VARIABLE, text, strlen(text));
    }
    v->env[v->count] = NULL;
}

static void free_arguments(char **argv) {
    for (char **arg = argv; arg && *arg; arg++)
        free(*arg);
    free(argv);
}

/* Returns all arguments with their placeholders replaced; owned by the caller. NULL: out of memory. */
static char **expand_all(const struct es_commands *s, const struct es_worker *w) {
    size_t count = 0;
    char **argv;

    while (s->o->argv[count])
        count++;
    if (!(argv = calloc(count + 1, sizeof *argv)))
        return NULL;
    for (size_t i = 0; i < count; i++)
        if (!(argv[i] = expand(s, s->o->argv[i], w))) {
            free_arguments(argv);
            return NULL;
        }
    return argv;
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
    struct variables v = {.env = s->env + s->env_count};
    char **expanded = NULL;
    int rc;

    if (s->has_placeholders && !(expanded = expand_all(s, w)))
        return ENOMEM;
    start_span(s, w);
    set_variables(s, w, &v);
    const struct es_spawn command = {.program = s->path,
                                     .argv = expanded ? expanded : s->o->argv,
                                     .environment = s->env,
                                     .fds = fds,
                                     .fd_count = 3,
                                     .group = ES_OWN_GROUP,
                                     .ends_with_thread = true};

    rc = es_spawn(&command, &w->pid);
    free_arguments(expanded);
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
