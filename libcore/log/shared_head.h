/* shared_head.h: the mapped head page of an open store (format/head.h has its layout).
 *
 * Changes to the page and to the live index are not synced, so both count only while the kernel keeps them in memory: during one
 * boot, and while the file system stays mounted. A stamp names the mount. Processes without /sys/fs cannot tell mounts apart.
 * They make pages without a stamp, and go on using a page of another mount. */
#ifndef ES_LOG_SHARED_HEAD_H
#define ES_LOG_SHARED_HEAD_H

#include <stdatomic.h>

#include "libcore/files/handle.h"

/* Maps the head page if it exists, for writing if the handle can write. If it is absent or has a wrong size, db->head
 * stays NULL, without an error. */
int es_head_open(esdb *db, struct esdb_error *err);
void es_head_close(esdb *db);

/* Append or sync lock held: makes sure that the head file exists, has the right size and is the one mapped here. */
int es_head_refresh(esdb *db, struct esdb_error *err);

/* For readers: maps the head page again if the file in the directory was replaced. */
void es_head_look_again(esdb *db);

/* Returns whether the head page is of this boot, mount, place and incarnation, with every word intact. */
bool es_head_valid(const esdb *db);
enum esdb_head_state es_head_state(const esdb *db);

/* Returns whether the head page is intact, but not written during this machine's current boot: then everything read
 * from the log was on disk. */
bool es_head_of_other_boot(const esdb *db);

/* Returns whether the head page is stale only because the file system was mounted again. Unlike after a boot, a writer may be
 * using it all the same. */
bool es_head_of_other_mount(const esdb *db);

/* The same, and every word is intact, so a writer that cannot tell mounts apart takes the page for valid. */
bool es_head_valid_but_for_mount(const esdb *db);

/* Returns whether the head page shows that nobody is writing, because every writer would have made it valid first. */
bool es_head_excludes_writers(const esdb *db);

/* Returns whether the head page is valid, but does not name its mount, although this handle could. */
bool es_head_lacks_stamp(const esdb *db);

/* For a handle that can write: returns whether another open handle has written during this boot. */
bool es_head_has_other_writers(const esdb *db);

/* Returns whether the head page is intact and was made for this place, in any boot. */
bool es_head_in_place(const esdb *db);

/* Returns whether an intact head page was copied here with the store: then bytes after the log's end were not left by a
 * power cut. */
bool es_head_was_copied(const esdb *db);

/* Finds the newest frame known to an intact head page of this history, of any boot and place. Returns false if there is
 * none. */
bool es_head_newest(const esdb *db, struct fmt_mark *out);

/* Reads the value of a word; false if the word is damaged. */
bool es_word_get(const _Atomic uint64_t *word, uint64_t *value);
void es_word_set(_Atomic uint64_t *word, uint64_t value);

/* Values of a valid head page's words (0 if one was damaged meanwhile, which the next check of validity detects). */
uint64_t es_head_synced(const esdb *db);
uint64_t es_head_appended(const esdb *db);
uint64_t es_head_committed(const esdb *db); /* in a standalone store: what is synced */
uint64_t es_head_generation(const esdb *db);
bool es_head_poisoned(const esdb *db);

/* Finds the range of tombstones: all have positions below *end; 0: there are
 * none. Returns false if this is unknown, or if the head page is older than frame `index`. */
bool es_head_tombstones(const esdb *db, uint64_t index, uint64_t *end);

/* Append lock held: called before a frame with a tombstone is written, or after a search for them. */
void es_head_set_tombstones(esdb *db, uint64_t end);

/* Append lock held: called when frames appear that this head page does not know. */
void es_head_forget_tombstones(esdb *db);

/* The stamp of a node's daemon (append/in_touch.h): a time of es_machine_ms(). 0: there is none. A reboot, a copy and a rebuild of the
 * page all void it. Setting it needs the append lock. */
uint64_t es_head_in_touch_until(const esdb *db);
void es_head_set_in_touch_until(esdb *db, uint64_t until_ms);

/* Finds the mark that belongs to `index`, if one of the two does. */
bool es_mark_find(const struct fmt_mark mark[2], uint64_t index, struct fmt_mark *out);

/* Publishes a watermark: its mark first, then its word. committed <= appended and synced <= appended; but any process may
 * have damaged the page, so only values of our own are asserted. The sync lock guards synced, the append lock the others. */
void es_publish_appended(esdb *db, const struct fmt_mark *m);
void es_publish_synced(esdb *db, const struct fmt_mark *m);
void es_publish_committed(esdb *db, const struct fmt_mark *m); /* replicated stores only */

/* Append and sync lock held, before frames are truncated: lowers what the head page proves to *m, on disk too. */
int es_head_lower(esdb *db, const struct fmt_mark *m);

/* Returns the newest index that the head page proves to have been synced, in any boot. This can prove loss, never
 * presence. */
uint64_t es_head_proof(const esdb *db);

/* Processes that sleep on the wake-up word: followers, and appenders by the parity of the round that will make their
 * frames durable (so that a finished sync wakes the appenders that it covered, and one that leads the next). */
#define ES_WAKE_FOLLOWERS 4u
#define ES_WAKE_EVERYBODY 7u
enum es_wake_parity { ES_WAKE_EVEN = 1, ES_WAKE_ODD = 2 };

/* Begins a sync round up to frame `index`. Returns the bit of the appenders that wait for it. */
uint32_t es_round_begin(esdb *db, uint64_t index);

/* Returns the bit of the round that will cover frame `index`: the latest one or the next. */
uint32_t es_round_for(const esdb *db, uint64_t index);

/* Bumps the wake-up word and wakes all processes that wait on it. */
void es_head_wake(esdb *db);

/* After a sync round: wakes the appenders that it covered (their bit; 0: there was no round), followers, and one
 * appender that leads the next. */
void es_head_wake_round(esdb *db, uint32_t bit);

/* For a rebuild: makes the head page invalid for all processes; es_head_renew makes it valid again. Append lock held,
 * and the sync lock too for es_head_renew. */
void es_head_invalidate(esdb *db);
/* committed: the frame up to which a replicated store is visible, else FMT_COMMITTED_IS_SYNCED.
 * generation: the one that the page had, or ES_NEW_GENERATION. */
#define ES_NEW_GENERATION 0u
int es_head_renew(esdb *db, const struct fmt_mark *appended, uint64_t committed, bool poisoned, uint64_t generation,
                  struct esdb_error *err);

#endif
