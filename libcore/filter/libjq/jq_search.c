#include "libcore/filter/libjq/jq_search.h"

#include "format/text/base64.h"
#include "format/text/compare.h"
#include "libcore/filter/libjq/jq_wire.h"

int es_jq_search_open(struct esdb_text condition, uint32_t timeout_ms, struct es_jq **out, struct esdb_error *err) {
    const struct es_jq_options options = {
        .searches = condition, .compiles_late = true, .times_batch = true, .timeout_ms = timeout_ms, .helpers = 1};
    return es_jq_open(FMT_TEXT("true"), &options, out, err);
}

/* Older versions of the library stored any text as JSON, even one that would break the line. */
static bool needs_encoding(const struct esdb_event *e) {
    return e->data.len > 0 && (e->binary || *e->data.at == ES_JQ_BINARY || memchr(e->data.at, '\n', e->data.len));
}

void es_jq_search_put(struct es_buffer *lines, const struct esdb_event *e) {
    es_buffer_add(lines, &(char){ES_JQ_SEPARATOR}, 1);
    if (!needs_encoding(e)) {
        es_buffer_add_text(lines, e->data);
    } else if (es_buffer_reserve(lines, 1 + fmt_base64_encoded_size(e->data.len)) == 0) {
        lines->chars[lines->len++] = ES_JQ_BINARY;
        lines->len += fmt_base64_encode(e->data.at, e->data.len, lines->chars + lines->len);
    }
    es_buffer_add(lines, "\n", 1);
}
