/* foreign_names.c: see foreign_names.h. */
#include "libcore/subscription/foreign_names.h"

#include <stdio.h>

#include "format/system_streams.h"
#include "format/text/compare.h"
#include "libcore/base/warning.h"

bool es_explain_foreign_name(struct esdb_text name, char advice[ES_FOREIGN_ADVICE_ROOM]) {
    char pattern[ES_SHELL_WORD_ROOM];

    if (fmt_text_is(name, "$all")) {
        snprintf(advice, ES_FOREIGN_ADVICE_ROOM, "for all streams, use --all");
    } else if (name.len > 4 && fmt_text_begins(name, "$ce-")) {
        snprintf(pattern, sizeof pattern, "%.*s-*", (int)name.len - 4, name.at + 4);
        snprintf(advice, ES_FOREIGN_ADVICE_ROOM, "for a category, use the pattern %s%s", *pattern == '-' ? "-- " : "",
                 ES_SHELL_WORD(pattern));
    } else if (name.len > 4 && fmt_text_begins(name, "$et-")) {
        snprintf(advice, ES_FOREIGN_ADVICE_ROOM, "for an event type, use --all --type %s",
                 ES_SHELL_TEXT(fmt_name_after(name, "$et-")));
    } else {
        return false;
    }
    return true;
}

void es_warn_of_foreign_names(const struct esdb_query *q) {
    char advice[ES_FOREIGN_ADVICE_ROOM];

    for (size_t i = 0; i < q->stream_count && !(q->flags & ESDB_REGEX); i++)
        if (es_explain_foreign_name(q->streams[i], advice))
            es_failure_once(ES_WARN_DOUBTFUL_ARGUMENT, "%.*s: no such stream can exist; %s", (int)q->streams[i].len,
                            q->streams[i].at, advice);
}
