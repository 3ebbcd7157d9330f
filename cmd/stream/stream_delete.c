/* stream_delete.c: esdb-stream delete, undelete and truncate. */
#include <stdlib.h>

#include "cmd/process/served.h"
#include "cmd/select/consent_option.h"
#include "cmd/stream/stream_actions.h"
#include "libcore/archive/archive_audit.h"
#include "libcore/retention/remove_by_hand.h"

/* From the preconditions of a route. */
static int64_t expected_by_route(void) {
    const char *text = cmd_client_variable("EXPECT");
    return text ? strtoll(text, NULL, 10) : ESDB_ANY;
}

static int delete_stream(esdb *db, const struct cmd_stream_request *r, struct esdb_text name,
                         const struct esdb_consent *consent, struct esdb_error *err) {
    uint64_t end;
    const bool checks_archives = r->hard && esdb_end_position(db, &end, NULL) == 0;
    const int rc = es_stream_delete_by_hand(db, name, r->expected, r->hard, r->reason, consent, NULL, err);
    if (rc == 0 && checks_archives)
        es_archives_warn_of_missing(db, end);
    return rc;
}

int cmd_stream_change(esdb *db, const struct cmd_stream_request *r, const char *stream) {
    struct esdb_text name = fmt_text(stream), *kept;
    const struct esdb_consent consent = cmd_consent(&kept);
    struct esdb_error err = {0};
    int rc = 0;
    if (r->action == DELETE)
        rc = delete_stream(db, r, name, &consent, &err);
    else if (r->action == UNDELETE)
        rc = es_stream_undelete_and_warn(db, name, expected_by_route(), NULL, &err);
    else
        rc = esdb_stream_truncate_with(db, name, r->before, &consent, NULL, &err);
    free(kept);
    return rc != 0 ? cmd_report(rc, &err) : 0;
}
