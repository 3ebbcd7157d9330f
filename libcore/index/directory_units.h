/* directory_units.h: internals of the directory: the units that together cover the sealed segments, each a table or one
 * segment's own index. Shared by directory.c, directory_walk.c and directory_merge.c only. */
#ifndef ES_INDEX_DIRECTORY_UNITS_H
#define ES_INDEX_DIRECTORY_UNITS_H

#include "libcore/files/table_file.h"
#include "libcore/index/directory.h"

/* Sizes of an entry in PLACES. The first version has zeros in place of the posting, and no rewritten_us. */
enum { ES_PLACE_SIZE = 32, ES_PLACE_SIZE_FIRST = 24 };

struct es_directory_unit {
    size_t from, to;               /* covers sealed[from] .. sealed[to - 1] */
    bool is_table;                 /* otherwise one segment */
    bool again;                    /* the segment's index was rebuilt already */
    const struct fmt_table *table; /* NULL: not open yet; valid until the directory is closed */
};

/* An open table file; kept until the directory is closed, because walks point into it. */
struct es_table_box {
    struct es_table_box *next;
    struct es_table table;
    char name[ES_TABLE_NAME_MAX];
};

struct es_directory {
    int dir;
    struct es_directory_source src;
    struct es_directory_unit *unit; /* ascending, without gaps */
    size_t unit_count;
    struct es_table_box *boxes;
    size_t damaged;
    unsigned plans; /* how often the tables were listed again */
    size_t sealed_count;
    uint64_t sealed[]; /* names, and after the last one `end` */
};

/* Parses the inclusive frame range in a table file's name. Returns false for other names. */
bool es_table_name_parse(const char *name, uint64_t *first, uint64_t *last);
void es_table_name(const struct es_directory *d, const struct es_directory_unit *u, char out[ES_TABLE_NAME_MAX]);

/* Result of the next functions in addition to 0 and errors. */
enum { ES_PLAN_CHANGED = 1 }; /* d->unit has changed: start again */

/* Opens unit i. */
int es_unit_open(struct es_directory *d, size_t i, struct esdb_error *err);

/* Handles a unit i that could not be opened or read because of `code`: replaces it with other units or rebuilds its
 * index (ES_PLAN_CHANGED), or returns an error if neither is possible. */
int es_unit_mend(struct es_directory *d, size_t i, int code, struct esdb_error *err);

/* Appends the places (struct es_place) encoded in the value of a key in STREAMS of the unit's table. Returns 0, -ENOMEM
 * or ESDB_ECORRUPT. only_last: only the newest. */
int es_unit_places(const struct es_directory *d, const struct es_directory_unit *u, struct esdb_text value,
                   bool only_last, struct es_buffer *out);

/* Opens a walk over the units that lie within sealed[from] .. sealed[to - 1]. */
int es_walk_open_range(struct es_directory *d, size_t from, size_t to, struct esdb_text start,
                       struct es_directory_walk **out, struct esdb_error *err);

#endif
