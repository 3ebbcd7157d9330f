/* Bookmarks: stop reading, and continue later without missing anything unawares. Include esdb.h, not this file.
 *
 * A position alone cannot do that. Restoring a store from an older copy starts a new history, in which the same position
 * may hold another event; and retention may remove events before the reader returns.
 *
 *     esdb_cursor_resume(db, &query, &bookmark, 0, &cursor, &err);
 *     ... esdb_cursor_next(), and handle the events ...
 *     esdb_cursor_bookmark(cursor, &bookmark);              save it with the results, or after them */
#ifndef ESDB_BOOKMARKS_H
#define ESDB_BOOKMARKS_H

#define ESDB_HISTORY_SIZE 96

struct esdb_bookmark {
    uint64_t position; /* everything before it has been read */
    /* Removals that the store recorded before this position are no news to the reader: it was told of them, or began
     * after them. */
    uint64_t checked;
    /* Identifies the store and the events before `position`: a single word. "": not known, or not needed because the
     * bookmark is kept in the store's own log. */
    char history[ESDB_HISTORY_SIZE];
};

/* Makes the bookmark of a position. `checked` is 0. ESDB_ENOTFOUND: the store ends before it. */
ESDB_API int esdb_bookmark_make(esdb *db, uint64_t position, struct esdb_bookmark *out, struct esdb_error *err);

/* 0: the events before the bookmark are the same as when it was made, as far as can be determined; a node of a
 * replicated store may have yet to reach it. ESDB_EHISTORY: they are not, or the store ends before it. ESDB_EUSAGE:
 * malformed history. */
ESDB_API int esdb_bookmark_check(esdb *db, const struct esdb_bookmark *b, struct esdb_error *err);

/* A bookmark as one word that is safe in a URL: POSITION[~CHECKED][:HISTORY]. Printing returns its length, and adds a
 * NUL. ESDB_EUSAGE: the text is not a bookmark. */
#define ESDB_BOOKMARK_SIZE (ESDB_HISTORY_SIZE + 48)
ESDB_API size_t esdb_bookmark_print(const struct esdb_bookmark *b, char out[ESDB_BOOKMARK_SIZE]);
ESDB_API int esdb_bookmark_parse(struct esdb_text text, struct esdb_bookmark *out, struct esdb_error *err);

/* Reports that a reader can do without. */
enum esdb_ignore_flags {
    ESDB_IGNORE_REMOVALS = 1,
    ESDB_IGNORE_FAILED_SELECT = 2, /* such events do not match; esdb_cursor_explain() counts them */
};

/* Like esdb_cursor_open(), but the cursor reports whatever it cannot show. It begins at the bookmark, or at
 * q->from_position if that is later. from NULL: a new reader, to which earlier removals are no loss; only then may the
 * query have ESDB_REVERSE. Errors as for esdb_bookmark_check(); ESDB_EUNAVAILABLE: db is no longer the store at its path.
 *
 * esdb_cursor_next() returns each of these in its place among the events, and the next call continues after it:
 *
 *   ESDB_EINCOMPLETE  retention has removed events of the selected streams, whatever their type or content, before the
 *                     reader reached them
 *   ESDB_ESELECT      `select` failed on the event at position err->offset, of err->stream_id, which is in *out;
 *                     or the query has ESDB_FOLLOW, and that event is in doubt
 *   ESDB_EINVALID     that event cannot be upcast
 *   ESDB_ECORRUPT     a part of the log is damaged
 *
 * Events that were deleted, truncated by hand or erased are no longer selected, and are not reported. */
ESDB_API int esdb_cursor_resume(esdb *db, const struct esdb_query *q, const struct esdb_bookmark *from, unsigned ignore,
                                esdb_cursor **out, struct esdb_error *err);

/* Returns the bookmark of esdb_cursor_position(): after the events and reports that were returned. It has no history if
 * the log is damaged there, or ends before it. Forward cursors only. */
ESDB_API void esdb_cursor_bookmark(esdb_cursor *c, struct esdb_bookmark *out);

/* For a reader that has kept an event for a while before handing it on. `e` is the event that was just read with this cursor,
 * and it stays valid. Returns 0 if it may still be delivered, or ESDB_END if it was erased or permanently deleted since. */
ESDB_API int esdb_cursor_recheck(esdb_cursor *c, const struct esdb_event *e, struct esdb_error *err);

#endif
