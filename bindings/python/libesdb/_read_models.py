"""Subscriptions whose place is kept by the program, as a bookmark in its own database.

The bookmark alone says which events come next. The checkpoint only makes retention wait, so it never passes the last
bookmark that the program has saved. A bookmark counts as saved when the program has taken it, and has then asked for
the next event or has left its `with` block without an exception.
"""

import time
from ctypes import c_char_p, c_uint64, c_void_p
from typing import Any

from . import _native as c
from ._errors import Incomplete, NotFound, Unavailable, UsageError, ask, call
from ._handles import Handle
from ._links import LinkWatch
from ._readers import WAIT_MS, Delivery, Fetch, Reader, Source, print_bookmark
from ._values import Event
from ._warnings import Audience, refuse_doubts


class Checkpoint:
    """Holds a subscription and saves its position. `options` is a struct esdb_consume_options."""

    def __init__(self, db: c_void_p, options: Any) -> None:
        self._db = db
        self._options = options
        self._name = c.Text(options.name, len(options.name))
        self._native = c_void_p()
        self._has_lease = False
        self._has_other_selector = False
        self._saved_at = time.monotonic()
        self._saved = self.position = self.delivered = 0

    def _describe(self) -> Any:
        info = c.SubscriptionInfo()
        call(c.subscription_info, self._native, info)
        return info

    def _saved_selector(self) -> str:
        return c.bytes_of(self._describe().selector).decode()

    def _hold(self) -> None:
        """A lease of another node that seems to have expired must be watched for its whole length."""
        c.subscription_set_lease(self._native, self._options.lease_ms)
        wait_ms = 0
        while True:
            try:
                call(c.subscription_hold, self._native, wait_ms)
                break
            except Unavailable:
                if not self._describe().lapsing:
                    raise
                wait_ms = WAIT_MS
        self._has_lease = self._describe().lease_ms > 0

    def hold_if_it_exists(self, may_change: bool) -> None:
        try:
            call(c.subscription_open, self._db, self._name, 0, self._native)
        except NotFound:
            return
        name = self._options.name.decode()
        if self._describe().parts > 0:
            raise UsageError(f"{name}: is partitioned, so one bookmark cannot say where it continues")
        selector = c_char_p()
        call(c.selector_write, self._options.query, selector)
        wanted, found = c.take(selector), self._saved_selector()
        if found != wanted and not may_change:
            raise UsageError(f"{name}: exists with a different selector; rebuild with after=None, or pass change=True")
        self._hold()
        if self._saved_selector() not in (wanted, found):
            raise UsageError(f"{name}: a different selector was saved while this process waited, and was not replaced")
        self._has_other_selector = self._saved_selector() != wanted

    def begin_at(self, position: int) -> None:
        if not self._native:
            call(c.subscription_create, self._db, self._name, self._options.query, position, 0, False, self._native)
            self._hold()
        if self._has_other_selector:
            call(c.subscription_change, self._native, self._options.query, 0)
        self._saved = self._describe().position
        self.position = position
        if self._saved > position:
            call(c.subscription_seek, self._native, position, self._options.query.contents.flags & c.NO_ARCHIVE)
            self._saved = position
        if not self._options.once:
            call(c.subscription_claim, self._native)

    def _save(self, renews_lease: bool) -> None:
        """A lazy save writes nothing if it would pass only system events, such as the previous checkpoint."""
        counts = c.SubscriptionCounts(delivered=self.delivered)
        flags = 0 if renews_lease or self.delivered else c.SAVE_LAZY
        self._saved, self.delivered = self.position, 0  # first, so that close() does not repeat a failure
        call(c.subscription_save, self._native, self.position, counts, flags)
        self._saved_at = time.monotonic()

    def save_when_due(self) -> None:
        age_ms = (time.monotonic() - self._saved_at) * 1000
        if self._has_lease:  # each checkpoint renews it
            if age_ms >= self._options.lease_ms / 3:
                self._save(renews_lease=True)
        elif self.position > self._saved and age_ms >= self._options.save_ms:
            self._save(renews_lease=False)

    def close(self) -> None:
        try:
            if self._native and self.position > self._saved:
                self._save(renews_lease=False)
        finally:
            native, self._native = self._native, c_void_p()
            c.subscription_close(native)


class BookmarkedSubscription(Reader):
    """From Store.subscribe() with `after`, for `for` and `async for`.

    It is a Reader for which retention waits: events come in the order of the log, and none is retried or parked. When
    you have taken `bookmark`, save it before you ask for the next event or leave the `with` block."""

    def __init__(
        self,
        handle: Handle,
        audience: Audience,
        options: Any,
        after: str | None,
        archive: bool | bytes,
        timeout: float | None,
    ) -> None:
        self._options = options
        self._given = after
        self._checkpoint = Checkpoint(handle.db, options)
        self._taken_position = 0  # of the bookmark that the program took last
        self._examined = 0  # its streams have no event between the bookmark and this position
        options.query.contents.flags |= c.FOLLOW
        super().__init__(handle, audience, options.query.contents, None, archive, not options.once, timeout)

    @property
    def bookmark(self) -> str:
        """The place after the events that were returned, and after those that the filters have rejected since."""
        place = self._place()
        self._taken_position = place.position
        return print_bookmark(place)

    def _confirm(self) -> None:
        self._checkpoint.position = max(self._checkpoint.position, self._taken_position)

    def __next__(self) -> Event:
        self._confirm()
        return Source.__next__(self)

    async def __anext__(self) -> Event:
        self._confirm()
        return await Source.__anext__(self)

    def __exit__(self, *exception: object) -> None:
        if exception[0] is None:
            self._confirm()
        self.close()

    async def __aexit__(self, *exception: object) -> None:
        if exception[0] is None:
            self._confirm()
        await self.aclose()

    def _open(self) -> None:
        """Nothing is changed in the store before it is certain that the program can begin."""
        self._checkpoint.hold_if_it_exists(may_change=self._options.change or self._given is None)
        if self._given is None:
            self._begin_rebuild()
        else:
            self._resume(self._given)
        self._checkpoint.begin_at(self._fetch.before.position)

    def _begin_rebuild(self) -> None:
        end = c_uint64()
        call(c.end_position, self._db, end)
        self._check_past(end.value)
        self._close_unnamed_archives()
        self._open_at(c.Bookmark(checked=end.value))

    def _resume(self, given: str) -> None:
        """Among archived events, versions up to 2.0 gave "POSITION+BOOKMARK": the next position, and the end of the log at that time."""
        position, plus, text = given.rpartition("+") if isinstance(given, str) else ("", "", given)
        bookmark = c.Bookmark()
        call(c.bookmark_parse, c.text(text), bookmark)
        if plus and not (position.isascii() and position.isdigit() and int(position) <= bookmark.position):
            raise UsageError(f"'{given}' is not a bookmark")
        if plus:
            call(c.bookmark_check, self._db, bookmark)
            bookmark = c.Bookmark(position=int(position), checked=bookmark.position if self._where else 0)
        self._query.from_position = self._query.since_us = 0  # they only say where a rebuild begins
        self._open_at(bookmark)

    def _refuse_unless_accepted(self, name: str, missing: str | None, advice: str = "") -> None:
        if missing and not self._audience.accepts(name):
            raise Incomplete(f"cannot rebuild: {missing}; {advice}to do without the events, open the Store with no_warn='{name}'")

    def _check_past(self, end: int) -> None:
        """Raises Incomplete unless a rebuild can get all events before `end`."""
        if end <= self._query.from_position:
            return
        past = c.Query.from_buffer_copy(self._query)
        past.flags &= ~c.WITH_ERASURES
        past.to_position = end - 1
        self._refuse_unless_accepted("lost-events", ask(c.range_lacks, self._db, past, c.LACK_LOST))
        missing = ask(c.range_lacks, self._db, past, c.LACK_REMOVED)
        if missing and self._open_needed_archives():
            if away := ask(c.archive_is_whole, self._archive, past):
                raise Incomplete(f"cannot rebuild: {away}; if there are archives elsewhere, pass archive=WHERE")
            missing = ask(c.archive_range_lacks, self._archive, past)
        self._refuse_unless_accepted("removed-events", missing, "if there are archives elsewhere, pass archive=WHERE; ")

    def _open_at(self, bookmark: Any) -> None:
        self._after = bookmark
        self._links = LinkWatch(self._db, self._query, bookmark)
        super()._open()
        if self._links.check(bookmark.position, self._fetch.before):
            refuse_doubts()  # before the program can save a bookmark that has passed the doubt

    def _advance(self, wait_ms: int) -> Delivery:
        try:
            self._checkpoint.save_when_due()
        except (Unavailable, NotFound):  # it was taken over, or removed
            self.close()
            raise
        return super()._advance(wait_ms)

    def _note_bookmark(self, bookmark: Any) -> None:
        fetch = self._fetch
        super()._note_bookmark(bookmark)
        if fetch.code:
            self._links.check(fetch.before.position, bookmark)
        if fetch.code in ([c.END], [c.PAUSED]):
            self._stay_behind_own_events(bookmark, fetch.before)

    def _stay_behind_own_events(self, bookmark: Any, earlier: Any) -> None:
        """Moves a bookmark back over the events of other streams, so that a restore which undoes only those is harmless.

        A regular expression must pass them, or it could be suspected of having matched a stream that is deleted there."""
        if self._query.flags & c.REGEX:
            return
        end, place = bookmark.position, earlier
        begin = max(earlier.position, self._examined)
        if begin < end and c.query_has_filter(self._query) and (last := self._find_last_event(begin, end)) is not None:
            place = c.Bookmark()
            call(c.bookmark_make, self._db, last + 1, place)
        bookmark.position, bookmark.history = place.position, place.history

    def _find_last_event(self, begin: int, end: int) -> int | None:
        """Returns its position, whether it passes the filters or not."""
        query, event, cursor = c.Query(), c.Event(), c_void_p()
        c.query_init(query)
        query.flags = c.REVERSE | self._query.flags & (c.ALL | c.LITERAL | c.WITH_SYSTEM)
        query.streams, query.stream_count = self._query.streams, self._query.stream_count
        query.from_position, query.to_position = begin, end - 1
        try:
            call(c.cursor_resume, self._db, query, None, 0, cursor)
            code = c.cursor_next(cursor, event, None)
        finally:
            c.cursor_close(cursor)
        if code == c.END:
            self._examined = end
            return None
        return int(event.position) if code == 0 else end - 1  # the subscription's own cursor reports any failure

    def _fill(self, fetch: Fetch) -> None:
        self._checkpoint.delivered += fetch.code == [0]
        super()._fill(fetch)

    def _release(self) -> None:
        try:
            self._checkpoint.close()
        finally:
            super()._release()
