#include "libcore/base/prometheus.h"

#include <inttypes.h>

#include "format/text/compare.h"
#include "format/text/utf8.h"

static void put_label(struct es_buffer *b, char before, struct es_label label) {
    es_buffer_printf(b, "%c%s=\"", before, label.name);
    for (const char *at = label.value.at, *end = at + label.value.len; at < end;) {
        int n = (unsigned char)*at < 0x80 ? 1 : fmt_utf8_sequence(at, end);
        if (*at == '"' || *at == '\\' || *at == '\n')
            es_buffer_printf(b, "\\%c", *at == '\n' ? 'n' : *at);
        else if (n > 0)
            es_buffer_add(b, at, (size_t)n);
        else
            es_buffer_printf(b, "%%%02X", (unsigned char)*at);
        at += n > 0 ? n : 1;
    }
    es_buffer_add_string(b, "\"");
}

static bool name_ends(const struct es_metrics *m, const char *suffix) {
    return fmt_text_ends(fmt_text(m->name), suffix);
}

void es_metrics_begin(struct es_metrics *m, const char *name, const char *help) {
    m->name = name;
    es_buffer_printf(m->out, "# HELP esdb_%s %s\n# TYPE esdb_%s %s\n", name, help, name,
                     name_ends(m, "_total") ? "counter" : "gauge");
}

void es_metrics_sample(struct es_metrics *m, const char *label, struct esdb_text of, uint64_t value) {
    es_buffer_printf(m->out, "esdb_%s", m->name);
    if (m->common.name)
        put_label(m->out, '{', m->common);
    if (label)
        put_label(m->out, m->common.name ? ',' : '{', (struct es_label){label, of});
    if (m->common.name || label)
        es_buffer_add_string(m->out, "}");
    if (m->in_millionths && (name_ends(m, "_seconds") || name_ends(m, "_ratio")))
        es_buffer_printf(m->out, " %" PRIu64 ".%06" PRIu64 "\n", value / 1000000, value % 1000000);
    else
        es_buffer_printf(m->out, " %" PRIu64 "\n", value);
}

void es_metrics_put(struct es_metrics *m, const char *name, const char *help, uint64_t value) {
    es_metrics_begin(m, name, help);
    es_metrics_sample(m, NULL, fmt_text(NULL), value);
}
