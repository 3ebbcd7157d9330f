/* append_command.h: the lines that esdb-append --commands reads and prints. See COMMANDS in esdb-append(1). */
#ifndef ES_OPTIONS_APPEND_COMMAND_H
#define ES_OPTIONS_APPEND_COMMAND_H

#include "libcore/base/buffer.h"
#include "libcore/import/remote_store.h"

/* The arguments of esdb_append(). */
struct es_append_command {
    esdb_batch *batch; /* belongs to the parser, and is valid until its next line */
    unsigned flags;
};

struct es_append_parser;

/* The options apply to the events of every command; what they point to is borrowed. 0, ESDB_EUSAGE or -ENOMEM. */
int es_append_parser_open(const struct esdb_import_options *o, struct es_append_parser **out, struct esdb_error *err);
void es_append_parser_close(struct es_append_parser *p);

/* ESDB_EINVALID: the error names the byte, event or key. No failure affects later lines. */
int es_append_command_parse(struct es_append_parser *p, struct esdb_text line, struct es_append_command *out,
                            struct esdb_error *err);

/* After appending has failed with ESDB_EINVALID: makes *err name the first event that fails its schema, if one does. `remote` is
 * asked if db is NULL. */
void es_append_command_explain(const struct es_append_command *c, esdb *db, const struct es_remote_store *remote,
                               struct esdb_error *err);

/* Add the answer to the command on that line, with a newline. */
void es_append_command_put_success(struct es_buffer *b, uint64_t line, const struct esdb_receipt *r);
void es_append_command_put_failure(struct es_buffer *b, uint64_t line, int code, const struct esdb_error *err);

#endif
