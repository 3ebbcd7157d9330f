#include "libcore/files/damage_report.h"

#include <stdatomic.h>
#include <string.h>

static _Atomic(es_damage_fn *) current_receiver;
static _Atomic bool has_reported;

void es_report_damage(const esdb *db, uint64_t segment) {
    es_damage_fn *receiver = current_receiver;
    if (!db->settings.replicated)
        return;
    has_reported = true;
    if (receiver)
        receiver(db, segment);
}

bool es_has_reported_damage(void) {
    return has_reported;
}

void es_send_damage_to(es_damage_fn *receiver) {
    es_damage_fn *none = NULL;
    atomic_compare_exchange_strong(&current_receiver, &none, receiver);
}

uint64_t es_segment_of_error(const struct esdb_error *err) {
    const char *name = err->file + strlen("log/");
    uint64_t segment;
    bool is_segment = strncmp(err->file, "log/", strlen("log/")) == 0 && es_index_parse(name, &segment) &&
                      strcmp(name + 16, ".log") == 0;
    return is_segment ? segment : 0;
}
