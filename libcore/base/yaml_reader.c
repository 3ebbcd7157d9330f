/* yaml_reader.c: see yaml_reader.h. */
#include "libcore/base/yaml_reader.h"

#include <errno.h>

#include "format/text/utf8.h"
#include "libcore/esdb.h"

int es_yaml_init(struct es_yaml *y, const char *text, size_t len) {
    *y = (struct es_yaml){.text = text};
    if (!yaml_parser_initialize(&y->parser))
        return -ENOMEM;
    yaml_parser_set_input_string(&y->parser, (const unsigned char *)text, len);
    return 0;
}

static int fail(struct es_yaml *y) {
    const yaml_parser_t *p = &y->parser;

    y->problem = p->problem ? p->problem : "out of memory";
    y->place = (struct es_yaml_place){p->problem_mark.line + 1, p->problem_mark.column + 1};
    if (strstr(y->problem, "cannot start any token") && *p->buffer.pointer == '\t') /* which cannot be seen */
        y->problem = "found a tab character; use spaces instead";
    if (p->error == YAML_READER_ERROR) /* for text that it cannot decode, libyaml gives only the offset */
        fmt_utf8_place(y->text, p->problem_offset, &y->place.line, &y->place.column);
    return p->error == YAML_MEMORY_ERROR ? -ENOMEM : ESDB_EUSAGE;
}

static void set_item(struct es_yaml *y, enum es_yaml_kind kind, const void *anchor, const void *tag) {
    y->kind = kind;
    y->has_anchor = anchor;
    y->has_tag = tag;
}

int es_yaml_next(struct es_yaml *y) {
    yaml_event_t *e = &y->event;

    set_item(y, ES_YAML_END, NULL, NULL);
    y->scalar = NULL;
    do {
        yaml_event_delete(e);
        if (!yaml_parser_parse(&y->parser, e))
            return fail(y);
    } while (e->type == YAML_STREAM_START_EVENT || e->type == YAML_DOCUMENT_END_EVENT);
    y->place = (struct es_yaml_place){e->start_mark.line + 1, e->start_mark.column + 1};
    if (e->type == YAML_SCALAR_EVENT) {
        set_item(y, ES_YAML_SCALAR, e->data.scalar.anchor, e->data.scalar.tag);
        y->scalar = (const char *)e->data.scalar.value;
    } else if (e->type == YAML_MAPPING_START_EVENT) {
        set_item(y, ES_YAML_MAP, e->data.mapping_start.anchor, e->data.mapping_start.tag);
    } else if (e->type == YAML_SEQUENCE_START_EVENT) {
        set_item(y, ES_YAML_LIST, e->data.sequence_start.anchor, e->data.sequence_start.tag);
    } else if (e->type == YAML_MAPPING_END_EVENT || e->type == YAML_SEQUENCE_END_EVENT) {
        y->kind = ES_YAML_CLOSE;
    } else if (e->type == YAML_DOCUMENT_START_EVENT) {
        y->kind = ES_YAML_DOCUMENT;
    } else if (e->type == YAML_ALIAS_EVENT) {
        y->kind = ES_YAML_ALIAS;
    }
    y->has_nul = y->scalar && strlen(y->scalar) != e->data.scalar.length;
    return 0;
}

void es_yaml_release(struct es_yaml *y) {
    yaml_event_delete(&y->event);
    yaml_parser_delete(&y->parser);
}
