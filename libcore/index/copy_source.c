#include "libcore/index/copy_source.h"

#include "format/system_streams.h"
#include "format/text/json_path.h"
#include "libcore/base/number.h"

bool es_copy_source_read(struct esdb_text object, struct es_copy_source *out) {
    struct esdb_text stream, version;
    if (!fmt_json_find(object, "version", &version) || !es_digits_parse(version, &out->version) ||
        !fmt_json_find(object, "stream_id", &stream) || stream.len < 2 || stream.at[0] != '"')
        return false;
    out->name_len = fmt_json_decode(stream, out->name, sizeof out->name);
    return out->name_len > 0 && out->name_len <= sizeof out->name;
}

bool es_copy_source_of(struct esdb_text stream, struct esdb_text metadata, struct es_copy_source *out) {
    struct esdb_text object;
    return fmt_is_link_stream(stream) && fmt_json_find(metadata, ES_LINK_ORIGIN_KEY, &object) &&
           es_copy_source_read(object, out);
}

bool es_copy_source_is_gone(const struct es_tombstones *tombstones, const struct es_copy_source *o) {
    struct esdb_text stream = es_copy_source_stream(o);
    if (es_tombstones_first(tombstones, stream) == UINT64_MAX || es_tombstones_erased(tombstones, stream, o->version))
        return true;
    return es_tombstones_is_forgotten(tombstones, stream);
}
