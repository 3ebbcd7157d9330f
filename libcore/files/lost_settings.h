/* lost_settings.h: detects a log without its store.yaml. Such a directory is a damaged store, not a free place for a
 * new one. */
#ifndef ES_FILES_LOST_SETTINGS_H
#define ES_FILES_LOST_SETTINGS_H

#include "libcore/files/handle.h"

/* Returns whether log/ in the store's directory contains frames: 1: yes; 0: no, or there is no log/; -errno. A first
 * segment with only a header and zeros, left by a creator that died, does not count. */
int es_log_holds_frames(int dir);

/* Returns ESDB_ECORRUPT with instructions for the recovery. */
int es_fail_lost_settings(const char *path, struct esdb_error *err);

#endif
