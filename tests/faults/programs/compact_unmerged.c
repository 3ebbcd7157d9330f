/* compact_unmerged STORE [EVENT_ID]: erases that event and compacts the store, but merges no segments, so that small ones
 * pile up as they did under version 0.3. */
#include <stdio.h>

#include "format/text/compare.h"
#include "libcore/files/handle.h"

int main(int argc, char **argv) {
    struct esdb_error err = {0};
    struct esdb_compaction done;
    esdb *db = NULL;
    if (argc != 2 && argc != 3) {
        fprintf(stderr, "usage: compact_unmerged STORE [EVENT_ID]\n");
        return 2;
    }
    int rc = esdb_open(argv[1], ESDB_APPEND, &db, &err);
    if (rc == 0 && argc == 3)
        rc = esdb_event_erase(db, fmt_text(argv[2]), (struct esdb_text){0}, NULL, &err);
    if (rc == 0) {
        db->borrowers++; /* a compaction merges only if nothing refers to the segments */
        rc = esdb_compact(db, &done, &err);
        db->borrowers--;
    }
    if (rc < 0)
        fprintf(stderr, "compact_unmerged: %s\n", err.text);
    esdb_close(db);
    return rc < 0;
}
