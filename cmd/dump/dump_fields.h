/* dump_fields.h: structures as tables of fields, for esdb-dump --bytes. */
#ifndef CMD_DUMP_FIELDS_H
#define CMD_DUMP_FIELDS_H

#include "cmd/dump/dump.h"

enum field_type { U8, U16, U32, U64, HEX, SUM, TIME, TEXT, UUID, ZERO, FRAME_KIND, FRAME_FLAGS, EVENT_FLAGS, WORD };

/* A field. Tables list fields in order without gaps, and end with one without a name. */
struct field {
    const char *name;
    enum field_type type;
    unsigned size;
    const char *meaning;
};

/* The expected value of a checksum field. Lists end with one without a name. */
struct sum {
    const char *name;
    uint64_t right;
};

/* Returns the value of a field of 1, 2, 4 or 8 bytes. */
uint64_t cmd_dump_field_number(const struct field *f, const unsigned char *at);

/* Annotates the fields at an offset, as far as requested and inside the file. Returns the offset after them. */
uint64_t cmd_dump_table_of_fields(struct dump *d, uint64_t at, const struct field *fields, const struct sum *sums);

/* The same, after a line with the name of the structure, which --json omits. */
uint64_t cmd_dump_structure(struct dump *d, uint64_t at, const char *title, const struct field *fields,
                            const struct sum *sums);

#endif
