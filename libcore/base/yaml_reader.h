/* yaml_reader.h: walks through YAML in memory, one item at a time. No file of esdb uses anchors, aliases or tags, so they are
 * only reported, for the caller to refuse. */
#ifndef ES_BASE_YAML_READER_H
#define ES_BASE_YAML_READER_H

#include <stdbool.h>
#include <yaml.h>

enum es_yaml_kind {
    ES_YAML_END, /* of the text, or after an error */
    ES_YAML_DOCUMENT,
    ES_YAML_SCALAR,
    ES_YAML_MAP, /* keys and values follow in turn */
    ES_YAML_LIST,
    ES_YAML_CLOSE, /* of a map or a list */
    ES_YAML_ALIAS,
};

struct es_yaml_place {
    size_t line, column; /* from 1 */
};

struct es_yaml {
    /* The current item. */
    enum es_yaml_kind kind;
    struct es_yaml_place place; /* also of an error */
    const char *scalar;         /* valid until the next item; NULL: it is none */
    bool has_nul, has_anchor, has_tag;
    const char *problem; /* after an error: a static text */

    /* internal */
    const char *text;
    yaml_parser_t parser;
    yaml_event_t event;
};

/* 0 or -ENOMEM. The text is borrowed. *y may be released in either case. */
int es_yaml_init(struct es_yaml *y, const char *text, size_t len);

/* Moves to the next item. 0, -ENOMEM, or ESDB_EUSAGE: the text is not YAML. */
int es_yaml_next(struct es_yaml *y);

void es_yaml_release(struct es_yaml *y);

#endif
