/* consent_option.h: the options with which a removal by hand accepts a loss, or keeps saved states. */
#ifndef CMD_SELECT_CONSENT_OPTION_H
#define CMD_SELECT_CONSENT_OPTION_H

#include "libcore/esdb.h"

/* Reads --no-require-snapshot, --ignore-subscriptions and --keep-state. The caller frees *names, to which the result refers. */
struct esdb_consent cmd_consent(struct esdb_text **names);

#endif
