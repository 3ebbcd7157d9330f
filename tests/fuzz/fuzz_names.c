/* Fuzzes the configuration file of store names, looking up one name, or all. A returned path must be one that the file is
 * allowed to specify; an error must produce a single message. */
#include <assert.h>
#include <stdarg.h>

#include "cmd/common/store_names.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static unsigned messages;

void cmd_message(const char *format, ...) {
    char text[4096];
    va_list args;

    va_start(args, format);
    assert(vsnprintf(text, sizeof text, format, args) > 0);
    va_end(args);
    messages++;
}

void *cmd_alloc(size_t size) {
    void *at = calloc(1, size ? size : 1);

    assert(at);
    return at;
}

void *cmd_grow(void *at, size_t size) {
    void *grown = realloc(at, size ? size : 1);

    assert(grown);
    return grown;
}

static void check_store(void *context, const char *name, const char *path) {
    const struct reader *r = context;

    assert(!r->wanted || strcmp(name, r->wanted) == 0);
    assert(path[0] == '/' || strncmp(path, "~/", 2) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const char *const names[] = {"orders", "a", NULL};

    if (size > FMT_SETTINGS_SIZE_MAX)
        return 0;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        struct reader r = {.file = "config.yaml", .wanted = names[i], .fn = check_store, .context = &r};
        int status;

        messages = 0;
        status = parse(&r, (const char *)data, size);
        assert((status != 0) == (messages == 1) && messages <= 1);
        assert(status != 0 || r.depth == 0);
        free(r.name);
    }
    return 0;
}
