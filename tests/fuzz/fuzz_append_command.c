/* Fuzzes a line of esdb-append --commands. A line that is refused gets a message, and no line affects the next one. */
#include <assert.h>

#include "format/text/compare.h"
#include "libcore/options/append_command.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct esdb_import_options options = {.stream_id = {"s", 1}};
    struct es_append_parser *parser;
    struct es_append_command command;
    struct esdb_error err = {0};
    assert(es_append_parser_open(&options, &parser, NULL) == 0);
    if (es_append_command_parse(parser, (struct esdb_text){(const char *)data, size}, &command, &err) != 0)
        assert(err.text[0] != '\0');
    assert(es_append_command_parse(parser, FMT_TEXT("{\"events\":[{\"event_type\":\"T\"}]}"), &command, NULL) == 0);
    assert(esdb_batch_count(command.batch) == 1);
    es_append_parser_close(parser);
    return 0;
}
