/* process.c: the process, its messages, and the store to use. See cmd.h. */
#include "cmd/common/cmd.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cmd/options/config_options.h"
#include "cmd/common/internal.h"
#include "cmd/select/link_option.h"
#include "cmd/process/unit_instance.h"
#include "cmd/process/write_behind.h"
#include "cmd/remote/remote_run.h"
#include "cmd/process/served.h"
#include "format/text/utf8.h"

/* ---- the process ---- */

static char prefix[40] = "esdb: "; /* "esdb-append: " */
static char bus_text[100];
static size_t bus_len;
volatile sig_atomic_t cmd_stopped;

static void on_bus(int signal) {
    (void)signal;
    cmd_write_behind_wait(); /* so that the output ends with a whole line */
    if (write(STDERR_FILENO, bus_text, bus_len) < 0)
        _exit(1);
    _exit(1);
}

static void on_stop(int signal) {
    cmd_stopped = signal;
}

void cmd_catch_signals(void) {
    struct sigaction action = {.sa_handler = on_stop}; /* no SA_RESTART, so that the signal interrupts waiting */

    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

/* Opens descriptors 0, 1 and 2 if they are closed. Otherwise, a file of the store could get one of them, and messages
 * would be written into it. */
static void fill_descriptors(void) {
    for (int fd = 0; fd <= 2; fd++)
        if (fcntl(fd, F_GETFD) < 0 && open("/dev/null", fd == 0 ? O_WRONLY : O_RDONLY) != fd)
            _exit(1);
}

static void on_notice(void *context, const char *text) {
    (void)context;
    cmd_message("%s", text);
}

void cmd_begin(const struct cmd_tool *tool, struct cmd_args *args, int argc, char **argv) {
    struct sigaction bus = {.sa_handler = on_bus}, ignore = {.sa_handler = SIG_IGN};

    fill_descriptors();
    snprintf(prefix, sizeof prefix, "%.*s: ", (int)strcspn(tool->name, " "), tool->name);
    bus_len = (size_t)snprintf(bus_text, sizeof bus_text, "%sI/O error while reading the log\n", prefix);
    sigaction(SIGBUS, &bus, NULL);
    sigaction(SIGXFSZ, &ignore, NULL);
    esdb_on_notice(on_notice, NULL);
    if (strcmp(tool->name, "esdb") != 0) /* it only executes another tool */
        esdb_telemetry_main();
    cmd_unescape_unit_instance();
    cmd_served_begin();
    cmd_record_begin(args);
    cmd_begin_action(tool, args, argc, argv);
}

static void *allocated(void *at) {
    if (!at) {
        cmd_write_behind_wait();
        cmd_message("out of memory");
        exit(1);
    }
    return at;
}

void *cmd_alloc(size_t size) {
    return allocated(calloc(1, size));
}

void *cmd_grow(void *at, size_t size) {
    return allocated(realloc(at, size));
}

struct esdb_text cmd_buffer_text(const struct es_buffer *b) {
    if (b->failed)
        allocated(NULL);
    return b->at ? es_buffer_text(b) : FMT_TEXT("");
}

/* ---- messages ---- */

static const char *store_option;
static bool is_plugin;

void cmd_be_plugin(void) {
    is_plugin = true;
    if (!cmd_client_variable("SERVED")) /* otherwise the client does it */
        dup2(STDOUT_FILENO, STDERR_FILENO);
}

size_t cmd_make_visible(const char *text, size_t len, const char *keep, char *out) {
    static const char hex[] = "0123456789abcdef";
    const char *p = text, *end = text + len;
    char *o = out;

    while (p < end) {
        unsigned char c = (unsigned char)*p;
        int n = 1;
        bool plain = c >= 0x20 && c < 0x7f && !(is_plugin && c == '|');

        if (c >= 0x80) {
            n = fmt_utf8_sequence(p, end);
            plain = n > 0 && !fmt_utf8_is_unseen(p, n);
            if (n <= 0)
                n = 1;
        } else if (!plain && c != '\0' && strchr(keep, c)) {
            plain = true;
        }
        for (; n > 0; n--, p++) {
            if (plain) {
                *o++ = *p;
                continue;
            }
            *o++ = '\\';
            *o++ = 'x';
            *o++ = hex[(unsigned char)*p >> 4];
            *o++ = hex[*p & 15];
        }
    }
    return (size_t)(o - out);
}

void cmd_write_message(const char *text, size_t len) {
    if (cmd_served_message((struct esdb_text){text, len}))
        return;
    /* A single write, so that messages of several processes do not mix. There is nowhere to report a failure. */
    while (write(STDERR_FILENO, text, len) < 0 && errno == EINTR)
        ;
}

static void message(const char *format, va_list args) {
    char text[1024], line[sizeof prefix + 4 * sizeof text + 1];
    int n = vsnprintf(text, sizeof text, format, args);
    size_t len = n < 0 ? 0 : (size_t)n < sizeof text ? (size_t)n : sizeof text - 1;
    size_t begin = strlen(prefix);

    if (n >= 0 && store_option && cmd_client_variable("ADDRESS")) {
        cmd_replace_path(text, sizeof text, store_option, cmd_client_variable("ADDRESS"));
        len = strlen(text);
    }
    memcpy(line, prefix, begin);
    len = begin + cmd_make_visible(text, len, "", line + begin);
    line[len++] = '\n';
    cmd_write_message(line, len);
}

void cmd_message(const char *format, ...) {
    va_list args;

    va_start(args, format);
    message(format, args);
    va_end(args);
}

void cmd_usage_error(const char *format, ...) {
    va_list args;

    va_start(args, format);
    message(format, args);
    va_end(args);
    cmd_message("try '%s --help'", cmd_tool()->name);
#ifdef __SANITIZE_ADDRESS__ /* callers free nothing before this exit, which is not a leak */
    fflush(NULL);
    _exit(is_plugin ? 3 : 2);
#else
    exit(is_plugin ? 3 : 2);
#endif
}

int cmd_report(int code, const struct esdb_error *err) {
    if (code != 0)
        cmd_message("%s", err && err->code != 0 ? err->text : esdb_strerror(code));
    return esdb_exit_status(code);
}

/* ---- the store ---- */

const struct cmd_option cmd_store_options[] = {
    {'S', "store", "STORE", "the store: a directory, or a name from config.yaml; default $ESDB_STORE", CMD_OPT_STORE},
    {0, NULL, NULL, NULL, 0},
};

static const esdb *opened;

bool cmd_store_option(const struct cmd_args *args, int id) {
    if (!cmd_option_is_configured())
        cmd_record_option(args);
    if (id != CMD_OPT_STORE)
        return false;
    if (*args->value == '\0')
        cmd_usage_error("%s: the store's name is empty", args->option);
    store_option = args->value;
    return true;
}

void cmd_set_store(const char *path) {
    store_option = path;
}

bool cmd_store_given(void) {
    return store_option != NULL;
}

bool cmd_stands_for_option(const char *operand) {
    return operand == store_option || cmd_is_link_stream(operand);
}

struct place {
    const char *given, *text; /* text: a path or addresses */
    bool is_remote;
    int status;
};

/* Looks the store up once. A directory takes precedence over a name or an address. */
static const struct place *find_store(void) {
    static struct place p;
    const char *value = store_option ? store_option : getenv("ESDB_STORE");
    struct stat st;

    if (!value || *value == '\0')
        return NULL;
    if (p.given == value)
        return &p;
    p = (struct place){value, value, false, 0};
    if ((strchr(value, '/') && !cmd_is_address(value)) || (stat(value, &st) == 0 && S_ISDIR(st.st_mode)))
        return &p;
    if (!cmd_is_address(value) && (p.status = cmd_config_store(value, &p.text)) == CMD_CONFIG_FOUND)
        p.status = 0;
    if ((p.is_remote = p.status == 0 && cmd_is_address(p.text)))
        cmd_addresses_parse(p.text);
    return &p;
}

bool cmd_store_is_remote(void) {
    return find_store() && find_store()->is_remote;
}

int cmd_store_path(const char **out) {
    const struct place *p = find_store();

    if (!p) {
        cmd_message("no store given: use -S STORE or set ESDB_STORE");
        return 2;
    }
    if (p->is_remote) {
        cmd_message("%s: this tool needs the store's directory, not an address", p->given);
        return 2;
    }
    *out = p->text;
    return p->status;
}

/* HOST:PORT, or a URL with an unknown scheme. */
static bool resembles_address(const char *path) {
    const char *after = path + strcspn(path, ":/");
    size_t digits = *after == ':' ? strspn(after + 1, "0123456789") : 0;

    return (strncmp(after, "://", 3) == 0 || (digits > 0 && strchr("/,", after[1 + digits]))) &&
           access(path, F_OK) != 0;
}

int cmd_open_store(unsigned flags, esdb **out) {
    struct esdb_error err = {0};
    const char *path;
    int status;

    if (cmd_store_is_remote() && cmd_can_run_remotely())
        return cmd_run_remotely(flags & ESDB_APPEND);
    if ((status = cmd_store_path(&path)) != 0)
        return status;
    esdb_prefer_descriptors();
    if ((status = cmd_report(esdb_open(path, flags, out, &err), &err)) != 0) {
        if (resembles_address(path))
            cmd_message("the address of a server begins with https://, http:// or unix:");
        return status;
    }
    opened = *out;
    if ((status = cmd_served_opened(*out)) != 0)
        cmd_leave_store(*out);
    return status;
}

const char *cmd_store_label(const esdb *db) {
    return cmd_client_variable("ADDRESS") ? cmd_client_variable("ADDRESS") : esdb_path(db);
}

const esdb *cmd_opened_store(void) {
    return opened;
}

void cmd_leave_store(esdb *db) {
#ifdef __SANITIZE_ADDRESS__
    esdb_close(db);
#else
    (void)db;
#endif
}
