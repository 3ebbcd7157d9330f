/* store.c: see store.h. */
#include "cmd/options/store.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/config/addresses.h"
#include "cmd/config/store_names.h"
#include "cmd/process/full_disk.h"
#include "cmd/process/served.h"
#include "libcore/ops/own_node.h"
#include "libcore/os/sanitizers.h"

static const char *store_option;
static const esdb *opened;

void cmd_set_store(const char *path) {
    store_option = path;
    cmd_hide_path(path);
}

const char *cmd_store_given(void) {
    return store_option;
}

struct place {
    const char *given, *text; /* text: a path or addresses */
    bool is_remote;
    int status;
};

/* NULL: none. */
static const char *chosen(void) {
    const char *value = store_option ? store_option : getenv("ESDB_STORE");

    return value && *value ? value : NULL;
}

static bool is_path(const char *value) {
    struct stat st;

    return (strchr(value, '/') && !cmd_is_address(value)) || (stat(value, &st) == 0 && S_ISDIR(st.st_mode));
}

const struct cmd_config_entry *cmd_store_entry(const struct cmd_config_source **source) {
    const char *value = chosen();
    const struct cmd_config_entry *e = value && !cmd_is_address(value) ? cmd_config_store_entry(value, source) : NULL;

    return e && !is_path(value) ? e : NULL;
}

const char *cmd_store_directory_if_any(void) {
    const struct cmd_config_entry *e = cmd_store_entry(NULL);
    const char *value = e ? e->value : chosen();

    return value && is_path(value) ? value : NULL;
}

/* Returns the directory or the addresses that a value stands for. */
static const char *resolve(const char *value) {
    const struct cmd_config_entry *e =
        is_path(value) || cmd_is_address(value) ? NULL : cmd_config_store_entry(value, NULL);

    return e ? e->value : value;
}

bool cmd_store_is(const char *value) {
    const char *own = chosen() ? resolve(chosen()) : "", *other = resolve(value);
    struct stat a, b;

    if (stat(own, &a) == 0 && stat(other, &b) == 0)
        return a.st_dev == b.st_dev && a.st_ino == b.st_ino;
    return strcmp(own, other) == 0;
}

/* Looks the store up once. A directory takes precedence over a name or an address. */
static const struct place *find_store(void) {
    static struct place p;
    const char *value = chosen();

    if (!value)
        return NULL;
    if (p.given == value)
        return &p;
    p = (struct place){value, value, false, 0};
    if (is_path(value))
        return &p;
    if (!cmd_is_address(value))
        p.status = cmd_config_store(value, &p.text);
    p.is_remote = p.status == 0 && cmd_is_address(p.text);
    if (p.is_remote)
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
        return ES_EXIT_USAGE;
    }
    if (p->is_remote) {
        cmd_message("%s: this tool needs the store's directory, not an address", p->given);
        return ES_EXIT_USAGE;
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

int cmd_open_directory(unsigned flags, esdb **out) {
    struct esdb_error err = {0};
    const char *path;
    int status;

    if ((status = cmd_store_path(&path)) != 0)
        return status;
    esdb_prefer_descriptors();
    if ((status = cmd_report(esdb_open(path, flags, out, &err), &err)) != 0) {
        if (resembles_address(path))
            cmd_message("the address of a server begins with https://, http:// or unix:");
        return status;
    }
    opened = *out;
    if (flags & ESDB_APPEND && !cmd_is_served() && !es_is_node(*out))
        cmd_full_disk_watch(path);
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
#if ES_ADDRESS_SANITIZER
    esdb_close(db);
#else
    (void)db;
#endif
}
