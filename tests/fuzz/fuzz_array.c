/* Any bytes as the JSON input of an import, with and without --json and skipping: the result does not depend on where its pieces end, and an
 * array that is accepted is valid JSON. */
#include <assert.h>

#include "format/text/container.h"
#include "format/text/encoding.h"
#include "libcore/import/ingest.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct outcome {
    size_t events;
    uint64_t places; /* a checksum of where they begin */
    bool is_valid, is_array;
};

static enum es_ingest_result take_events(struct es_ingest *g, struct outcome *out) {
    for (;;) {
        struct esdb_new_event e;
        enum es_ingest_result result = es_ingest_next(g, &e, true);

        if (result == ES_INGEST_EVENT) {
            out->events++;
            out->places += g->in.base + g->event_at;
        } else if (result == ES_INGEST_BAD && g->o->skip_bad && !g->bad.final) {
            es_ingest_skip(g);
        } else {
            return result;
        }
    }
}

static struct outcome parse(enum esdb_import_form form, bool skips, const char *at, size_t len, size_t piece) {
    const struct esdb_import_options o = {.form = form,
                                          .skip_bad = skips,
                                          .stream_id = {"s", 1},
                                          .event_type = {"T", 1},
                                          .ignore_unknown = form == ESDB_IMPORT_JSON};
    enum es_ingest_result result = ES_INGEST_MORE;
    struct outcome out = {0};
    struct es_ingest g;
    int rc = es_ingest_init(&g, &o, NULL);

    for (size_t done = 0; rc == 0 && result == ES_INGEST_MORE;) {
        size_t part = len - done < piece ? len - done : piece;

        assert(!g.in.eof);
        rc = es_input_add(&g.in, at + done, part, NULL);
        done += part;
        if (rc == 0)
            result = take_events(&g, &out);
    }
    assert(rc == 0);
    out.is_valid = result == ES_INGEST_END;
    out.is_array = g.array == ES_ARRAY_CLOSED;
    es_ingest_release(&g);
    return out;
}

static void check(enum esdb_import_form form, const char *text, size_t size) {
    struct fmt_json_error err;
    struct fmt_json_value value;
    struct outcome whole = parse(form, false, text, size, size), bytes = parse(form, false, text, size, 1);

    assert(whole.is_valid == bytes.is_valid && whole.events == bytes.events);
    if (whole.is_valid && whole.is_array && size < FMT_JSON_DEPTH_MAX && !memmem(text, size, FMT_BOM, FMT_BOM_LEN) &&
        !memchr(text, '\x1e', size) && !fmt_wide_encoding(text, size))
        assert(fmt_json_scan(text, size, &value, &err) == FMT_JSON_OK);
}

static void check_skipping(enum esdb_import_form form, const char *text, size_t size) {
    struct outcome whole = parse(form, true, text, size, size), bytes = parse(form, true, text, size, 1);

    assert(whole.events == bytes.events && whole.places == bytes.places);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const char *text = (const char *)data, *marked = NULL;

    if (size == 0 || fmt_container((struct esdb_text){text, size}))
        return 0;
    fmt_marked_encoding((struct esdb_text){text, size}, true, &marked);
    if (marked) /* it would start a helper */
        return 0;
    check(ESDB_IMPORT_JSON, text, size);
    check(ESDB_IMPORT_VALUES, text, size);
    if (memchr(text, 0, size) || fmt_wide_encoding(text, size)) /* UTF-16 is guessed from the bytes at hand */
        return 0;
    check_skipping(ESDB_IMPORT_JSON, text, size);
    check_skipping(ESDB_IMPORT_VALUES, text, size);
    return 0;
}
