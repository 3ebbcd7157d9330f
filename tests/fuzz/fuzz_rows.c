/* Any bytes as a table, in any dialect: each event is valid JSON and, if nothing is left to a guess, the result does not depend
 * on where the pieces of the input end. Which titles are skipped never depends on that. */
#include <assert.h>

#include "format/text/encoding.h"
#include "libcore/import/ingest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct outcome {
    uint64_t sum; /* of the events; 0: the input is refused */
    uint64_t title_lines;
};

static struct outcome parse(struct esdb_text text, enum esdb_import_form form, const struct es_dialect *dialect,
                            size_t piece) {
    const struct esdb_import_options o = {.form = form, .stream_id = {"s", 1}, .event_type = {"T", 1}};
    enum es_ingest_result result = ES_INGEST_MORE;
    uint64_t sum = 1;
    struct es_ingest g;
    int rc = es_ingest_init(&g, &o, NULL);

    es_ingest_set_dialect(&g, dialect);
    for (size_t done = 0; rc == 0 && result == ES_INGEST_MORE;) {
        size_t part = text.len - done < piece ? text.len - done : piece;
        struct fmt_json_error err;
        struct fmt_json_value value;
        struct esdb_new_event e;

        assert(!g.in.eof);
        rc = es_input_add(&g.in, text.at + done, part, NULL);
        done += part;
        while (rc == 0 && (result = es_ingest_next(&g, &e, true)) == ES_INGEST_EVENT) {
            assert(fmt_json_scan(e.data.at, e.data.len, &value, &err) == FMT_JSON_OK);
            sum = XXH64(e.data.at, e.data.len, sum);
        }
    }
    assert(rc == 0);
    struct outcome outcome = {result == ES_INGEST_END ? sum : 0, g.rows.title_lines};

    es_ingest_release(&g);
    return outcome;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 2)
        return 0;
    struct esdb_text text = {(const char *)data + 1, size - 1};
    const char *marked = NULL;

    fmt_marked_encoding(text, true, &marked);
    if (marked) /* it would start a helper */
        return 0;
    struct es_dialect dialect = {.decimal_mark = ",."[size % 3], /* or none */
                                 .is_exact = *data & 4,
                                 .is_ragged = *data & 16,
                                 .has_backslashes = *data & 64,
                                 .has_loose_quotes = *data & 128};
    enum esdb_import_form form = *data & 8 ? ESDB_IMPORT_TSV : ESDB_IMPORT_CSV;
    struct outcome whole = parse(text, form, &dialect, size), pieces = parse(text, form, &dialect, 1);

    if (memchr(text.at, '\0', text.len)) /* other encodings and containers are recognized by what has arrived */
        return 0;
    assert(whole.title_lines == pieces.title_lines);
    dialect.separator = form == ESDB_IMPORT_TSV ? '\t' : ';';
    dialect.header_line = 1;
    dialect.has_no_header = *data & 32;
    assert(parse(text, form, &dialect, size).sum == parse(text, form, &dialect, 1).sum);
    return 0;
}
