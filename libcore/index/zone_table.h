/* zone_table.h: the zones in the index of a sealed segment. Its sections have a row for each mark and each fact, with a bit for each
 * zone. So a search reads one row for each of its marks, however many zones the segment has. */
#ifndef ES_INDEX_ZONE_TABLE_H
#define ES_INDEX_ZONE_TABLE_H

#include "format/table_format.h"
#include "libcore/index/zone_builder.h"

/* Adds the sections for all records of a builder, unless the segment is too small. -ENOMEM, also if the builder lacked memory, or the
 * error of the sink. */
int es_zone_table_write(const struct es_zone_builder *zones, struct fmt_table_builder *b);

static inline bool es_table_has_zones(const struct fmt_table *t) {
    return fmt_table_find(t, FMT_SECTION_ZONES) != NULL;
}

/* Returns whether building the index again would add them. */
bool es_table_lacks_zones(const struct fmt_table *t);

/* ---- reading ---- */

/* Where a zone ends, as in struct fmt_zone. */
struct es_zone_end {
    uint32_t frame_offset8, end;
};

/* Finds the end of zone n. ESDB_END: there are fewer. ESDB_ECORRUPT. */
int es_zone_table_end(const struct fmt_table *t, uint32_t n, struct es_zone_end *out);

/* These return the bits of 64 zones from `first` on, which is a multiple of 64. Damage gives the answer that skips nothing. */
uint64_t es_zone_table_marked(const struct fmt_table *t, uint32_t first, uint32_t mark);
uint64_t es_zone_table_with_fact(const struct fmt_table *t, uint32_t first, uint64_t fact);

#endif
