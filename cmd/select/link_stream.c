#include "cmd/select/link_stream.h"

#include <stdio.h>

#include "format/system_streams.h"

static bool lacks_program(esdb *db, struct esdb_text name) {
    struct esdb_link_info info;
    esdb_link *link;

    if (esdb_link_open(db, name, &link, NULL) != 0)
        return false;
    esdb_link_info(link, &info);
    esdb_link_close(link);
    return info.state == ESDB_LINK_VIEW;
}

bool cmd_names_absent_link_stream(esdb *db, const struct esdb_query *q, char text[CMD_LINK_WARNING_ROOM]) {
    for (size_t i = 0; i < q->stream_count; i++) {
        if (!fmt_is_link_stream(q->streams[i]))
            continue;

        struct esdb_text name = fmt_name_after(q->streams[i], FMT_LINK_PREFIX);

        if (lacks_program(db, name)) {
            snprintf(text, CMD_LINK_WARNING_ROOM,
                     "warning: link %.*s has no program, and therefore no stream; use --link %.*s", (int)name.len,
                     name.at, (int)name.len, name.at);
            return true;
        }
    }
    return false;
}

void cmd_warn_of_absent_link_stream(esdb *db, const struct esdb_query *q) {
    char text[CMD_LINK_WARNING_ROOM];

    if (cmd_names_absent_link_stream(db, q, text))
        cmd_message("%s", text);
}
