/* consent_option.c: see consent_option.h. */
#include "cmd/select/consent_option.h"

#include "cmd/options/arguments.h"
#include "cmd/process/process.h"
#include "format/text/compare.h"

struct esdb_consent cmd_consent(struct esdb_text **names) {
    struct esdb_consent consent = {.without_snapshot = cmd_has("no-require-snapshot"),
                                   .ignore_subscriptions = cmd_has("ignore-subscriptions")};
    *names = NULL;
    for (const struct cmd_given *g = cmd_first("keep-state"); g; g = cmd_next(g)) {
        if (!g->value) {
            consent.keeps_all_states = true;
            continue;
        }
        *names = cmd_grow(*names, (consent.kept_state_count + 1) * sizeof **names);
        (*names)[consent.kept_state_count++] = fmt_text(g->value);
    }
    consent.kept_states = *names;
    return consent;
}
