/* The ids of events that are made from another event: the same each time, so that a repeat can be told. */
#include "libcore/esdb.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "format/checksum.h"
#include "libcore/base/buffer.h"
#include "libcore/base/error.h"
#include "libcore/base/number.h"

/* A UUID of version 8 from a text. */
static void put_uuid(const char *text, size_t len, char out[37]) {
    unsigned char b[16];
    XXH128_canonical_t canonical;
    XXH128_canonicalFromHash(&canonical, XXH3_128bits(text, len));
    memcpy(b, canonical.digest, sizeof b);
    b[6] = (unsigned char)((b[6] & 0x0f) | 0x80); /* RFC 9562: version 8 */
    b[8] = (unsigned char)((b[8] & 0x3f) | 0x80); /* and its variant */
    es_uuid_print(b, out);
}

/* The text leaves no doubt where the name ends: behind it are two colons and digits. */
int esdb_source_id(struct esdb_text name, uint64_t position, uint64_t number, char out[37], struct esdb_error *err) {
    char text[255 + 2 * 21 + 1];
    if (name.len == 0)
        return es_fail(err, ESDB_EUSAGE, "the source has an empty name");
    if (name.len > 255)
        return es_fail(err, ESDB_EUSAGE, "the source's name is longer than 255 bytes");
    int len = snprintf(text, sizeof text, "%.*s:%llu:%llu", (int)name.len, name.at, (unsigned long long)position,
                       (unsigned long long)number);
    put_uuid(text, (size_t)len, out);
    return 0;
}

/* A URI has no space: where the source ends is no question. */
int esdb_cloudevent_id(struct esdb_text source, struct esdb_text id, char out[37], struct esdb_error *err) {
    struct es_buffer text = {0};
    es_buffer_add_text(&text, source);
    es_buffer_add_string(&text, " ");
    es_buffer_add_text(&text, id);
    int rc = es_buffer_check(&text);
    if (rc == 0)
        put_uuid(text.chars, text.len, out);
    es_buffer_release(&text);
    return rc < 0 ? es_fail(err, rc, "id") : 0;
}
