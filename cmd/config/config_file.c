/* config_file.c: see config_file.h. Each read_ function begins at the first item of a value and ends at its last.
 *
 * Files that only name stores are read leniently, as esdb-config(5) says: a bad path affects only its
 * store, a repeated name replaces the earlier one, and there may be several documents, or just a word. */
#include "cmd/config/config_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/config/addresses.h"
#include "format/limits.h"
#include "libcore/base/yaml_reader.h"

#define PROBLEMS_MAX 100 /* of the kind that makes a file unusable; then parsing stops */

struct reader {
    struct cmd_config_source *source;
    struct es_yaml yaml; /* its item is ES_YAML_END once parsing has stopped */
    bool has_stopped;
    unsigned errors;
    char *files[CMD_STORE_FILES]; /* of the current store; owned */
    size_t file_lines[CMD_STORE_FILES];
    char *timeout; /* likewise */
    size_t timeout_line;
};

const struct cmd_store_file cmd_store_files[CMD_STORE_FILES] = {
    {"key_file", "ESDB_KEY_FILE"}, {"token_file", "ESDB_TOKEN_FILE"}, {"ca_file", "ESDB_CA_FILE"}};

/* ---- results ---- */

static char *join(const char *a, const char *b, const char *c) {
    size_t size = strlen(a) + strlen(b) + strlen(c) + 1;
    char *text = cmd_alloc(size);
    snprintf(text, size, "%s%s%s", a, b, c);
    return text;
}

static char *copy(const char *text) {
    return join(text, "", "");
}

static char *with_home(const char *path) {
    const char *home = fmt_begins(path, "~/") ? getenv("HOME") : NULL;
    return home ? join(home, path + 1, "") : copy(path);
}

static void add_entry(struct cmd_config_source *s, struct cmd_config_entry e) {
    s->entries = cmd_grow(s->entries, (s->entry_count + 1) * sizeof *s->entries);
    s->entries[s->entry_count++] = e;
}

static struct cmd_config_problem *add_problem(struct cmd_config_source *s, const char *place, const char *text) {
    s->problems = cmd_grow(s->problems, (s->problem_count + 1) * sizeof *s->problems);
    s->problems[s->problem_count] = (struct cmd_config_problem){.text = join(place, ": ", text)};
    return &s->problems[s->problem_count++];
}

static struct cmd_config_problem *__attribute__((format(printf, 3, 4))) problem_at(struct reader *r, size_t line,
                                                                                   const char *format, ...) {
    char text[2 * CMD_KEY_ROOM];
    int len = snprintf(text, sizeof text, "line %zu: ", line);
    va_list args;
    va_start(args, format);
    vsnprintf(text + len, sizeof text - (size_t)len, format, args);
    va_end(args);
    return add_problem(r->source, r->source->path, text);
}

void cmd_config_source_release(struct cmd_config_source *s) {
    for (size_t i = 0; i < s->entry_count; i++) {
        free(s->entries[i].store);
        free(s->entries[i].value);
        free(s->entries[i].timeout);
        for (int k = 0; k < CMD_STORE_FILES; k++)
            free(s->entries[i].files[k]);
    }
    for (size_t i = 0; i < s->problem_count; i++) {
        free(s->problems[i].text);
        free(s->problems[i].store);
    }
    free(s->entries);
    free(s->problems);
    *s = (struct cmd_config_source){.name = s->name, .path = s->path};
}

const char *cmd_config_error(const struct cmd_config_source *s) {
    for (size_t i = 0; i < s->problem_count; i++)
        if (!s->problems[i].store && !s->problems[i].is_warning)
            return s->problems[i].text;
    return NULL;
}

/* ---- items ---- */

static size_t line_of(const struct reader *r) {
    return r->yaml.place.line;
}

/* Returns the text of the current item, or NULL if it is not a scalar. */
static const char *scalar(const struct reader *r) {
    return r->yaml.scalar;
}

static const char *forbidden(const struct es_yaml *y) {
    if (y->kind == ES_YAML_ALIAS)
        return "aliases are not allowed";
    if (y->has_anchor || y->has_tag)
        return "anchors and tags are not allowed";
    return y->has_nul ? "a NUL character" : NULL;
}

/* Moves to the next item. False: parsing has stopped. */
static bool next(struct reader *r) {
    struct es_yaml *y = &r->yaml;
    char text[CMD_KEY_ROOM];
    if (!r->has_stopped && r->errors < PROBLEMS_MAX) {
        if (es_yaml_next(y) != 0) {
            snprintf(text, sizeof text, "line %zu, column %zu: %s", y->place.line, y->place.column, y->problem);
            add_problem(r->source, r->source->path, text);
        } else if (forbidden(y)) {
            problem_at(r, line_of(r), "%s", forbidden(y));
        } else {
            return true;
        }
    }
    r->has_stopped = true;
    y->kind = ES_YAML_END;
    y->scalar = NULL;
    return false;
}

static void skip_value(struct reader *r) {
    int depth = 0;
    r->errors++;
    do {
        depth += r->yaml.kind == ES_YAML_MAP || r->yaml.kind == ES_YAML_LIST;
        depth -= r->yaml.kind == ES_YAML_CLOSE;
    } while (depth > 0 && next(r));
}

static void refuse_value(struct reader *r, const char *name, const char *what) {
    problem_at(r, line_of(r), "%s%s%s", name, *name ? ": " : "", what);
    skip_value(r);
}

/* Calls fn at the value of each key of a map. An empty value is an empty map; anything else gets the message. */
typedef void member_fn(struct reader *r, const char *parent, const char *key, size_t line);
static void read_map(struct reader *r, const char *name, const char *message, member_fn *fn) {
    if (r->yaml.kind != ES_YAML_MAP) {
        if (!scalar(r) || *scalar(r))
            refuse_value(r, "", message);
        return;
    }
    while (next(r) && r->yaml.kind != ES_YAML_CLOSE) {
        size_t line = line_of(r);
        char *key = scalar(r) ? copy(scalar(r)) : NULL;
        if (!key)
            refuse_value(r, "", "a key must be plain text");
        if (next(r) && key)
            fn(r, name, key, line);
        else if (!r->has_stopped)
            skip_value(r);
        free(key);
    }
}

/* Moves to the next text of a value that is one text or a list of them; *count is 0 at first. False: there is none. */
static bool next_item(struct reader *r, const char *name, size_t *count, bool is_list) {
    if (!is_list && *count > 0)
        return false;
    while (!is_list || (next(r) && r->yaml.kind != ES_YAML_CLOSE)) {
        ++*count;
        if (scalar(r))
            return true;
        refuse_value(r, name, "must be a single value; put it in quotes if it contains [ ] { } or ': '");
        if (!is_list)
            return false;
    }
    if (*count == 0 && !r->has_stopped)
        problem_at(r, line_of(r), "%s: the list is empty", name);
    return false;
}

/* ---- stores ---- */

static void add_store(struct reader *r, const char *name, const char *value, size_t line) {
    const struct cmd_config_source *s = r->source;
    for (size_t i = s->entry_count; i-- > 0;)
        if (s->entries[i].store && strcmp(s->entries[i].store, name) == 0) {
            problem_at(r, line, "warning: the store '%.80s' replaces that of line %zu", name, s->entries[i].line)
                ->is_warning = true;
            break;
        }
    add_entry(r->source, (struct cmd_config_entry){.store = copy(name), .value = with_home(value), .line = line});
}

static void read_directory(struct reader *r, const char *name, size_t line) {
    if (!scalar(r))
        refuse_value(r, "directory", "must be a path");
    else if (cmd_is_absolute(scalar(r)))
        add_store(r, name, scalar(r), line);
    else
        problem_at(r, line_of(r), "the path of a store must begin with '/' or '~/'")->store = copy(name);
}

static void read_addresses(struct reader *r, const char *name, size_t line) {
    bool is_list = r->yaml.kind == ES_YAML_LIST;
    char *all = NULL;
    for (size_t count = 0; next_item(r, "addresses", &count, is_list);) {
        char *longer = all ? join(all, ",", scalar(r)) : copy(scalar(r));
        if (!cmd_is_address(scalar(r)))
            problem_at(r, line_of(r), "'%.80s' must begin with https://, http:// or unix:", scalar(r))->store =
                copy(name);
        free(all);
        all = longer;
    }
    if (all && cmd_is_address(all))
        add_store(r, name, all, line);
    free(all);
}

static void read_timeout(struct reader *r, size_t line) {
    char why[CMD_KEY_ROOM];
    if (r->timeout || !scalar(r)) {
        refuse_value(r, "timeout", "must be given once, as a time such as 30s");
    } else if (!cmd_key_accepts(cmd_key_find("defaults.timeout"), scalar(r), why)) {
        refuse_value(r, "timeout", why);
    } else {
        r->timeout = copy(scalar(r));
        r->timeout_line = line;
    }
}

static void read_store_member(struct reader *r, const char *name, const char *key, size_t line) {
    int file = 0;
    while (file < CMD_STORE_FILES && strcmp(key, cmd_store_files[file].key) != 0)
        file++;
    if (file < CMD_STORE_FILES && (r->files[file] || !scalar(r) || !cmd_is_absolute(scalar(r)))) {
        refuse_value(r, key, "must be given once, as a path that begins with / or ~/");
    } else if (file < CMD_STORE_FILES) {
        r->files[file] = with_home(scalar(r));
        r->file_lines[file] = line;
    } else if (strcmp(key, "directory") == 0) {
        read_directory(r, name, line);
    } else if (strcmp(key, "addresses") == 0) {
        read_addresses(r, name, line);
    } else if (strcmp(key, "timeout") == 0) {
        read_timeout(r, line);
    } else {
        problem_at(r, line,
                   "unknown key 'stores.%.80s.%.40s'; use directory, addresses, timeout, key_file, token_file, ca_file",
                   name, key);
        skip_value(r);
    }
}

/* Moves the files and the timeout that were read to the store, if there is one. */
static void attach_members(struct reader *r, struct cmd_config_entry *store) {
    for (int i = 0; i < CMD_STORE_FILES; i++) {
        if (store && r->files[i] && !cmd_is_address(store->value))
            problem_at(r, r->file_lines[i], "stores.%.80s: %s requires addresses", store->store,
                       cmd_store_files[i].key);
        if (store) {
            store->files[i] = r->files[i];
            store->file_lines[i] = r->file_lines[i];
        } else {
            free(r->files[i]);
        }
        r->files[i] = NULL;
    }
    if (store) {
        store->timeout = r->timeout;
        store->timeout_line = r->timeout_line;
    } else {
        free(r->timeout);
    }
    r->timeout = NULL;
}

static void read_store(struct reader *r, const char *parent, const char *name, size_t line) {
    const struct cmd_config_source *s = r->source;
    size_t entries = s->entry_count, problems = s->problem_count;
    (void)parent;
    if (scalar(r) && cmd_is_address(scalar(r))) {
        read_addresses(r, name, line);
    } else if (scalar(r)) {
        read_directory(r, name, line);
    } else {
        read_map(r, name, "stores: must be a map of names to paths", read_store_member);
        if (s->entry_count > entries + 1 || (s->entry_count == entries && s->problem_count == problems))
            problem_at(r, line, "stores.%.80s: must have either directory or addresses", name);
        attach_members(r, s->entry_count > entries ? &s->entries[entries] : NULL);
    }
}

/* ---- settings ---- */

static void read_setting(struct reader *r, const struct cmd_key *key, size_t line) {
    struct cmd_config_source *s = r->source;
    bool is_list = key->kind == CMD_KEY_LIST && r->yaml.kind == ES_YAML_LIST;
    char why[CMD_KEY_ROOM];
    for (size_t i = 0; i < s->entry_count; i++)
        if (s->entries[i].key == key) {
            problem_at(r, line, "%s: is already set in line %zu", key->name, s->entries[i].line);
            skip_value(r);
            return;
        }
    for (size_t count = 0; next_item(r, key->name, &count, is_list);) {
        size_t at = is_list ? line_of(r) : line;
        if (cmd_key_accepts(key, scalar(r), why))
            add_entry(s, (struct cmd_config_entry){.key = key, .value = with_home(scalar(r)), .line = at});
        else
            problem_at(r, at, "%s: %s", key->name, why);
    }
}

static void read_member(struct reader *r, const char *section, const char *key, size_t line) {
    char name[CMD_KEY_ROOM], text[CMD_KEY_ROOM];
    snprintf(name, sizeof name, "%.80s%s%.80s", section, *section ? "." : "", key);
    if (strcmp(name, "stores") == 0) {
        read_map(r, name, "stores: must be a map of names to paths", read_store);
    } else if (cmd_key_is_section(name)) {
        r->source->has_settings = true;
        snprintf(text, sizeof text, "%.80s: must be a map of keys to values", name);
        read_map(r, name, text, read_member);
    } else if (cmd_key_find(name)) {
        r->source->has_settings = true;
        read_setting(r, cmd_key_find(name), line);
    } else {
        r->source->has_settings |= cmd_key_explain_unknown(name, text);
        problem_at(r, line, "%s", text);
        skip_value(r);
    }
}

/* ---- sources ---- */

/* Returns whether a line begins with the name of a section. If it is indented, a map must follow: otherwise it may be a
 * store of that name. */
static bool begins_section(const char *line) {
    char word[CMD_KEY_ROOM];
    size_t indent = strspn(line, " \t"), len = strspn(line + indent, "abcdefghijklmnopqrstuvwxyz");
    const char *rest = line + indent + len;
    snprintf(word, sizeof word, "%.*s", (int)len, line + indent);
    bool map_follows = *rest == ':' && strchr("{#\r", rest[1 + strspn(rest + 1, " \t")]); /* or the line ends */
    return cmd_key_is_section(word) && (indent == 0 || map_follows);
}

/* For text with errors, whose structure cannot be trusted. */
static bool seems_to_have_settings(const char *text, size_t len) {
    for (size_t at = 0, end = 0; at < len; at = end + 1) {
        char line[CMD_KEY_ROOM];
        for (end = at; end < len && text[end] != '\n';)
            end++;
        snprintf(line, sizeof line, "%.*s", (int)(end - at), text + at);
        if (begins_section(line))
            return true;
    }
    return false;
}

void cmd_config_parse(struct cmd_config_source *s, const char *text, size_t len) {
    struct reader r = {.source = s};
    if (len > FMT_SETTINGS_SIZE_MAX || es_yaml_init(&r.yaml, text, len) != 0) {
        add_problem(s, s->path, len > FMT_SETTINGS_SIZE_MAX ? "larger than 64 KiB" : "out of memory");
        s->has_settings = seems_to_have_settings(text, len);
        return;
    }
    while (next(&r) && r.yaml.kind != ES_YAML_END) {
        if (r.yaml.kind != ES_YAML_DOCUMENT || !next(&r))
            continue;
        if (scalar(&r) && *scalar(&r))
            problem_at(&r, line_of(&r), "warning: '%.40s' is ignored; write 'key: value'", scalar(&r))->is_warning =
                true;
        else
            read_map(&r, "", "must be a map", read_member);
    }
    if (cmd_config_error(s))
        s->has_settings |= seems_to_have_settings(text, len);
    es_yaml_release(&r.yaml);
}

void cmd_config_read_file(struct cmd_config_source *s, bool is_required) {
    int fd = open(s->path, O_RDONLY | O_CLOEXEC);
    s->exists = fd >= 0 || (errno != ENOENT && errno != ENOTDIR);
    if (fd < 0) {
        s->is_unreadable = s->exists;
        if (s->exists || is_required)
            add_problem(s, s->path, strerror(errno));
        return;
    }
    struct es_buffer text = {0};
    int rc = es_read_all(fd, FMT_SETTINGS_SIZE_MAX, &text);
    const struct esdb_text contents = cmd_buffer_text(&text); /* a lack of memory is no mistake in the file */
    s->is_unreadable = rc < 0 && rc != -EFBIG;                /* the parser names the limit */
    if (s->is_unreadable)
        add_problem(s, s->path, strerror(-rc));
    else if (contents.len > 0)
        cmd_config_parse(s, contents.at, contents.len);
    close(fd);
    es_buffer_release(&text);
}

void cmd_config_read_environment(struct cmd_config_source *s) {
    char why[CMD_KEY_ROOM];
    s->exists = s->has_settings = true;
    for (const struct cmd_key *k = cmd_keys; k->name; k++) {
        const char *variable = k->variable, *value = variable ? getenv(variable) : NULL;
        const char *no_color = strcmp(k->name, "defaults.color") == 0 ? getenv("NO_COLOR") : NULL;
        if (!(value && *value) && no_color && *no_color) {
            variable = "NO_COLOR";
            value = "never";
        }
        if (value && *value && (k->kind == CMD_KEY_TRACE || cmd_key_accepts(k, value, why)))
            add_entry(s, (struct cmd_config_entry){.key = k, .value = copy(value), .variable = variable});
        else if (value && *value)
            add_problem(s, variable, why);
    }
}
