/* comparing.c: see comparing.h. */
#include "libcore/backup/comparing.h"

#include "libcore/retention/replay_erasures.h"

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

enum es_erased_data es_compare_erasures(const char *original, const char *restored) {
    enum es_erased_data result = ES_ERASED_DATA_UNKNOWN;
    esdb *from = NULL, *to = NULL;
    bool is_back;
    if (esdb_open(original, ESDB_READ, &from, NULL) == 0 && esdb_open(restored, ESDB_READ, &to, NULL) == 0 &&
        !from->settings.backup && from->settings.incarnation != to->settings.incarnation &&
        es_erasures_are_missing(from, to, &is_back, NULL) == 0)
        result = is_back ? ES_ERASED_DATA_BACK : ES_ERASED_DATA_GONE;
    esdb_close(from);
    esdb_close(to);
    return result;
}
