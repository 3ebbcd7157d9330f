/* unchecked STORE STREAM DATA [METADATA]: appends any text as JSON, as programs could with older versions of the library. */
#include <string.h>

#include "libcore/batch/batch.h"

static struct esdb_text text_of(const char *s) {
    return (struct esdb_text){s, s ? strlen(s) : 0};
}

int main(int argc, char **argv) {
    struct esdb_receipt receipt;
    esdb_batch *b = NULL;
    esdb *db;
    if (argc < 4 || esdb_open(argv[1], ESDB_APPEND, &db, NULL) != 0)
        return 2;
    const struct esdb_new_event e = {.stream_id = text_of(argv[2]),
                                     .event_type = text_of("A"),
                                     .data = text_of(argv[3]),
                                     .metadata = text_of(argv[4])};
    int rc = esdb_batch_open(&b);
    if (rc == 0)
        rc = es_batch_add_valid(b, &e, NULL);
    if (rc == 0)
        rc = esdb_append(db, b, 0, &receipt, NULL);
    esdb_batch_close(b);
    esdb_close(db);
    return esdb_exit_status(rc);
}
