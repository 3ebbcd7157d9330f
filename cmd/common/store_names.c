/* store_names.c: finds stores by name, in the first configuration file that exists:
 *
 *   $XDG_CONFIG_HOME/esdb/config.yaml, else ~/.config/esdb/config.yaml; /etc/esdb/config.yaml
 *
 *   stores:
 *     orders: /srv/orders
 *     notes: ~/notes
 *
 * The file is parsed with libyaml's event parser. It may have at most 64 KiB, and no anchors, aliases or tags. Other
 * keys are an error, so that a misspelled one is noticed. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <yaml.h>

#include "cmd/common/internal.h"
#include "cmd/common/store_names.h"
#include "format/limits.h"
#include "format/utf8.h"

/* State of the parser. */
struct reader {
    const char *file;   /* for messages */
    const char *wanted; /* the only store to report; NULL: all */
    cmd_named_store *fn;
    void *context;
    char *name;     /* the last key in `stores`; owned */
    unsigned depth; /* number of open maps and sequences */
    bool in_stores; /* inside the map of `stores:` */
    bool is_value;  /* at depth 1 and, in stores, 2: the next scalar is a value */
    bool key_is_stores;
};

static int bad(const struct reader *r, const yaml_event_t *e, const char *what) {
    cmd_message("%s: line %zu: %s", r->file, e->start_mark.line + 1, what);
    return 2;
}

/* Replaces a leading "~/". */
static void take_store(struct reader *r, const char *path) {
    const char *home = strncmp(path, "~/", 2) == 0 ? getenv("HOME") : NULL;
    size_t size = (home ? strlen(home) : 0) + strlen(path) + 1;
    char *full = cmd_alloc(size);

    snprintf(full, size, "%s%s", home ? home : "", path + (home != NULL));
    r->fn(r->context, r->name, full);
    free(full);
}

static int take_scalar(struct reader *r, const yaml_event_t *e) {
    const char *text = (const char *)e->data.scalar.value;
    size_t len = e->data.scalar.length;

    if (e->data.scalar.anchor || e->data.scalar.tag)
        return bad(r, e, "anchors and tags are not allowed");
    if (memchr(text, '\0', len))
        return bad(r, e, "a NUL character");
    if (r->depth == 1 && !r->is_value) {
        r->key_is_stores = strcmp(text, "stores") == 0;
        if (!r->key_is_stores) {
            char what[80];

            snprintf(what, sizeof what, "unknown key '%.40s': only 'stores' is known", text);
            return bad(r, e, what);
        }
    } else if (r->depth == 1 && r->key_is_stores && len > 0) {
        return bad(r, e, "stores: must be a map of names to paths");
    } else if (r->in_stores && r->depth == 2) {
        if (r->is_value && (!r->wanted || strcmp(r->name, r->wanted) == 0)) {
            if (text[0] != '/' && strncmp(text, "~/", 2) != 0)
                return bad(r, e, "the path of a store must begin with '/' or '~/'");
            take_store(r, text);
        } else if (!r->is_value) {
            r->name = cmd_grow(r->name, len + 1);
            memcpy(r->name, text, len + 1);
        }
    }
    r->is_value = !r->is_value;
    return 0;
}

static int open_collection(struct reader *r, const yaml_event_t *e, bool is_map, bool decorated) {
    if (decorated)
        return bad(r, e, "anchors and tags are not allowed");
    if (r->depth == 0 && !is_map)
        return bad(r, e, "must be a map");
    if (r->depth == 1 && r->key_is_stores) {
        if (!is_map)
            return bad(r, e, "stores: must be a map of names to paths");
        r->in_stores = true;
    } else if (r->in_stores && r->depth == 2) {
        return bad(r, e, "stores: must be a map of names to paths");
    }
    r->depth++; /* at most 2: `stores` and its map */
    r->is_value = false;
    return 0;
}

static void close_collection(struct reader *r) {
    r->depth--;
    if (r->depth == 1)
        r->in_stores = false;
    r->is_value = false; /* the closed collection was a value */
}

/* Returns 0, or 2 after a message. */
static int take_event(struct reader *r, const yaml_event_t *e) {
    switch (e->type) {
    case YAML_SCALAR_EVENT:
        return take_scalar(r, e);
    case YAML_MAPPING_START_EVENT:
        return open_collection(r, e, true, e->data.mapping_start.anchor || e->data.mapping_start.tag);
    case YAML_SEQUENCE_START_EVENT:
        return open_collection(r, e, false, e->data.sequence_start.anchor || e->data.sequence_start.tag);
    case YAML_MAPPING_END_EVENT:
    case YAML_SEQUENCE_END_EVENT:
        close_collection(r);
        return 0;
    case YAML_ALIAS_EVENT:
        return bad(r, e, "aliases are not allowed");
    default:
        return 0;
    }
}

/* Reports a syntax error. For text that libyaml cannot read, it only gives the offset. */
static int bad_yaml(const struct reader *r, const yaml_parser_t *p, const char *text) {
    size_t line = p->problem_mark.line + 1, column = p->problem_mark.column + 1;

    if (p->error == YAML_MEMORY_ERROR) {
        cmd_message("%s: %s", r->file, strerror(ENOMEM));
        return 1;
    }
    if (p->error == YAML_READER_ERROR)
        fmt_utf8_place(text, p->problem_offset, &line, &column);
    cmd_message("%s: line %zu, column %zu: %s", r->file, line, column, p->problem ? p->problem : "not YAML");
    return 2;
}

static int parse(struct reader *r, const char *text, size_t len) {
    yaml_parser_t parser;
    yaml_event_t event;
    int status = 0;

    if (!yaml_parser_initialize(&parser)) {
        cmd_message("out of memory");
        return 1;
    }
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, len);
    for (bool end = false; !end && status == 0;) {
        if (!yaml_parser_parse(&parser, &event)) {
            status = bad_yaml(r, &parser, text);
            break;
        }
        end = event.type == YAML_STREAM_END_EVENT;
        status = take_event(r, &event);
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&parser);
    return status;
}

/* Reads the file into `text`, which has room for one byte more than the maximum size. Returns its length; -1: no such
 * file; -2: an error, after a message. */
static ssize_t read_file(const char *file, char *text) {
    int fd = open(file, O_RDONLY | O_CLOEXEC);
    size_t len = 0;

    if (fd < 0) {
        if (errno == ENOENT || errno == ENOTDIR)
            return -1;
        cmd_message("%s: %s", file, strerror(errno));
        return -2;
    }
    while (len <= FMT_SETTINGS_SIZE_MAX) {
        ssize_t n = read(fd, text + len, FMT_SETTINGS_SIZE_MAX + 1 - len);

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0) {
            cmd_message("%s: %s", file, strerror(errno));
            close(fd);
            return -2;
        }
        if (n == 0)
            break;
        len += (size_t)n;
    }
    close(fd);
    if (len > FMT_SETTINGS_SIZE_MAX) {
        cmd_message("%s: larger than 64 KiB", file);
        return -2;
    }
    return (ssize_t)len;
}

static char *found; /* last result of cmd_config_store() */

void cmd_config_release(void) {
    free(found);
    found = NULL;
}

static int each_store(const char *wanted, cmd_named_store *fn, void *context) {
    char files[2][PATH_MAX] = {"", "/etc/esdb/config.yaml"};
    const char *base = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    char *text = cmd_alloc(FMT_SETTINGS_SIZE_MAX + 1);
    int status = 0;

    if (base && base[0] == '/')
        snprintf(files[0], sizeof files[0], "%s/esdb/config.yaml", base);
    else if (home && home[0] == '/')
        snprintf(files[0], sizeof files[0], "%s/.config/esdb/config.yaml", home);
    for (int i = 0; i < 2; i++) {
        struct reader r = {.file = files[i], .wanted = wanted, .fn = fn, .context = context};
        ssize_t len = files[i][0] ? read_file(files[i], text) : -1;

        if (len == -1)
            continue;
        status = len < 0 ? 2 : parse(&r, text, (size_t)len);
        free(r.name);
        break;
    }
    free(text);
    return status;
}

int cmd_config_stores(cmd_named_store *fn, void *context) {
    return each_store(NULL, fn, context);
}

static void keep(void *context, const char *name, const char *path) {
    (void)context, (void)name;
    found = memcpy(cmd_grow(found, strlen(path) + 1), path, strlen(path) + 1);
}

int cmd_config_store(const char *name, const char **out) {
    int status;

    cmd_config_release();
    if ((status = each_store(name, keep, NULL)) != 0 || !found)
        return status;
    *out = found;
    return CMD_CONFIG_FOUND;
}
