/* comparing.c: see comparing.h. */
#include "libcore/backup/comparing.h"

int es_compare_until(esdb *a, esdb *b, const struct es_diff_options *o, uint64_t until_us, struct es_diff_result *out,
                     struct esdb_error *err) {
    struct es_diff_options limited = *o;
    for (int i = 0; until_us < UINT64_MAX && i < 2; i++) {
        uint64_t end;
        int rc = esdb_position_at(i == 0 ? a : b, until_us + 1, &end, err);
        if (rc < 0)
            return rc;
        if (end < limited.end_position[i])
            limited.end_position[i] = end;
    }
    return es_diff(a, b, &limited, out, err);
}
