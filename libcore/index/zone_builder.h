/* zone_builder.h: makes the records of zones (format/zone.h) from the events of a segment.
 *
 * A zone ends with the first event that reaches the next multiple of ES_ZONE_SIZE, or with the last event of a closed segment. */
#ifndef ES_INDEX_ZONE_BUILDER_H
#define ES_INDEX_ZONE_BUILDER_H

#include "format/event.h"
#include "libcore/base/buffer.h"
#include "libcore/index/zone_shape.h"
#include "libcore/os/tiny_sizes.h"

#define ES_ZONE_SIZE ES_SIZE(FMT_ZONE_SIZE, ES_TINY_ZONES, 2048u)
#define ES_ZONED_SIZE_MIN (UINT64_C(8) * ES_ZONE_SIZE) /* a smaller segment is quickly read, and gets no zones */

/* Where an event is in its segment. */
struct es_zoned_place {
    uint64_t frame_offset, frame_checksum, end_offset;
    uint32_t ordinal;
};

struct es_zone_builder {
    struct es_buffer
        records;       /* struct fmt_zone; also remembers any lack of memory. The caller may take them and clear it */
    uint64_t previous; /* checksum of the last record, */
    uint32_t end;      /* and its `end` */
    struct es_zoned_place last; /* of the last event that was added */
    /* The zone that has no record yet. */
    bool has_events;
    unsigned broken; /* a bit for each enum fmt_zone_fact that does not hold */
    struct es_shape shape;
    struct es_buffer text; /* that has yet to be marked */
    unsigned char marks[FMT_ZONE_MARKS];
};

struct es_zone_builder *es_zone_builder_new(void);    /* NULL: no memory */
void es_zone_builder_free(struct es_zone_builder *b); /* NULL is allowed */

/* Adds the record of the next zone as it is. Call it before any event is added. */
void es_zone_builder_adopt(struct es_zone_builder *b, const struct fmt_zone *record);

/* Adds the next event, unless its zone has a record already. The last event of the adopted records must be among them. */
void es_zone_builder_add(struct es_zone_builder *b, const struct es_zoned_place *at, const struct fmt_event *e);

/* Ends the last zone of a closed segment. */
void es_zone_builder_finish(struct es_zone_builder *b);

static inline const struct fmt_zone *es_zone_records(const struct es_zone_builder *b, uint32_t *count) {
    *count = (uint32_t)(b->records.len / sizeof(struct fmt_zone));
    return (const struct fmt_zone *)(const void *)b->records.at;
}

#endif
