/* Fuzzes config.yaml. Every value that is returned must be one that its key accepts, and every problem must name the
 * file. */
#include <assert.h>

/* Fuzz targets are not linked with the tools' code. */
#include "cmd/config/config_file.c"
#include "cmd/config/config_keys.c"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Parsing prints nothing and never exits. */
void cmd_message(const char *format, ...) {
    (void)format;
    abort();
}

void cmd_usage_error(const char *format, ...) {
    (void)format;
    abort();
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

struct esdb_text cmd_buffer_text(const struct es_buffer *b) {
    assert(!b->failed);
    return es_buffer_text(b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct cmd_config_source s = {.name = "file", .path = "config.yaml"};
    char why[CMD_KEY_ROOM];

    cmd_config_parse(&s, (const char *)data, size);
    for (const struct cmd_config_entry *e = s.entries; e && e < s.entries + s.entry_count; e++) {
        assert(e->line > 0 && !e->key != !e->store);
        assert(e->key ? s.has_settings && cmd_key_accepts(e->key, e->value, why)
                      : cmd_is_absolute(e->value) || cmd_is_address(e->value));
    }
    for (size_t i = 0; i < s.problem_count; i++)
        assert(strncmp(s.problems[i].text, "config.yaml: ", 13) == 0);
    cmd_config_source_release(&s);
    return 0;
}
