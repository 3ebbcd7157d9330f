"""The esdb event store, through its shared library. Begin with Store.

The guide docs/building/python.md teaches the common use. The sections below have the cases that it leaves out.

Interruptions
-------------
A signal handler can raise an exception at almost any point, as Ctrl-C does. If that happens before a reader or
subscription has returned an event, the event is not acknowledged and the bookmark stays before it. You get it when you
ask again, unless it was erased in the meantime.

The package cannot see what happens to an event after returning it. There are two ways to drop one by accident:

- You catch an exception that was raised in your own code, and ask the same subscription again. That includes an
  exception from a signal handler just after next(events) has returned. Catch such exceptions outside the `with` block,
  or call fail().
- You let another thread or task ask, and discard its result. asyncio.wait_for(asyncio.to_thread(next, events), 1) does
  that, because a thread cannot be cancelled. Use anext() or `timeout` instead.

A subscription can catch the second mistake only while the abandoned thread is still waiting. Your next request then
raises UsageError, and the event that the thread gets is delivered again. If the thread has already received an event,
your next request acknowledges that event, although your code has never handled it.

To rule out both mistakes, subscribe with auto_ack=False. Each request then returns the same event until you call ack()
or fail().

An append that was cancelled or interrupted may still be written, so repeat it with the same ids and idempotent=True.
The store recognizes the repetition only while the events exist. If they were erased, deleted or removed by retention
in between, it may write them again.

Open files
----------
Each running call needs about ten open files. Under the usual limit of 1,024, a Store therefore runs 16 calls at once,
and further threads wait for their turn before their `timeout` begins. Readers beyond the first 16 share their files.
If such a reader follows the store, it notices a new event up to 50 ms later.

Both limits of 16 grow with `ulimit -n`, up to 256. Subscriptions and separate Store objects do not share files, so
raise the limit if one process needs more than about 40 of them.

When esdb-scavenge replaces files that a Store has open, their disk space becomes free at the next call of that Store.
A reader keeps the segments that it is reading until it continues or is closed.

Numbers
-------
Numbers with a fraction come back as float. If another program has stored more digits than a float holds, the logger
`libesdb` gets a warning, once for each call or reader. A fold without `reduce` adds exactly and returns the nearest
float; it warns only of numbers too large for a float to hold their thousandths.

Snapshots
---------
`read_at` records the schemas that upcast=True has applied, and load_aggregate() ignores the snapshot when one of them
changes. If you save a later version than you loaded, such as that of a receipt, the types of its events are not known,
so a change to any schema has that effect.

load_aggregate() never takes the snapshots of a fold, because your program could not continue from them. Retention
therefore keeps the events after your snapshot, even if that of a fold covers them.

Ranges
------
follow() ends by itself at the query's `to_position`. It keeps waiting after `to_version`, however, and may do so after
`until`. Leave the loop yourself in these cases, or use read(). You cannot follow or subscribe to a query with `as_of`
or `link`.

A new or restarted subscription begins at the query's `from_position` or `since`, or at the end of the log with
from_end=True. Other ranges are refused. restart=True takes effect at every call, even if the query is unchanged. If you
leave it in a service, the service handles all events again each time it starts. Pass it only once, for example in a
migration script.

A program that keeps a read model passes its saved bookmark to subscribe() as `after`, or None to rebuild. The query's
`from_position` or `since` then only says where a rebuild begins. See BookmarkedSubscription.

Removed events
--------------
read(), follow() and subscribe() include archived events, and open archives only if they need some. They raise Incomplete if an
archive is away, unless archive=False limits them to the log. They also do if the query's `since`, `from_position` or
`from_version` is above 0 and reaches destroyed events. So does seen(), whatever the range. `fail_if` reads no archives,
so it raises Incomplete if a match may be archived or destroyed.

A reader that continues after a bookmark raises Incomplete if retention has destroyed events that it had not read.
So does an open reader. load() leaves out erased events.

If events that existed at the time of `as_of` were removed since, the reader raises Incomplete at its end, and logs a
warning if they may precede its first event. A reader can go on after Incomplete, Invalid and Corrupt, in either
direction.

A fold over events that retention or a truncation has destroyed raises Incomplete. To ask only about the remaining
events, give the query a later `since`, or open the store with no_warn="removed-events".

With Query(erasures=True), a reader gets a $stream-closed for each permanent deletion. The next scavenge removes that
notice together with the name of the stream. A reader that continues from an earlier bookmark then raises Incomplete,
and you must rebuild its read model. To avoid this, read between the deletion and the scavenge, or use a subscription,
for which the scavenge waits.

erase() reaches the store's own archives and the directories of `esdb-stream set --archive`. If there are archives
elsewhere, or an archive is missing, it erases what it can reach and raises Incomplete.
The store remembers the erasure, and `esdb-scavenge --archive=WHERE` finishes it.

The store's directory and disk
------------------------------
If the directory of an open store is replaced, calls raise Unavailable. If it is removed, they raise StoreRemoved, which
is also a FileNotFoundError.

The log is mapped into memory. A read error, or another program that truncates a segment, therefore raises SIGBUS, which
ends the process. In rare cases, so does a full btrfs; see docs/reference/limits.md.
"""

from ._errors import (
    Closed,
    Conflict,
    Corrupt,
    Denied,
    Error,
    Incomplete,
    Invalid,
    NotFound,
    OtherHistory,
    OutcomeUnknown,
    PermanentlyDeleted,
    Poisoned,
    StillNeeded,
    StoreRemoved,
    SystemFailure,
    Timeout,
    Unavailable,
    UsageError,
)
from ._native import ANY, EXISTS, NO_STREAM
from ._query import Query
from ._read_models import BookmarkedSubscription
from ._readers import Reader, Subscription
from ._store import Store
from ._values import Aggregate, Event, NewEvent, Receipt, State

__version__ = "2.0.0"
__all__ = [
    "ANY",
    "EXISTS",
    "NO_STREAM",
    "Aggregate",
    "BookmarkedSubscription",
    "Event",
    "NewEvent",
    "Query",
    "Reader",
    "Receipt",
    "State",
    "Store",
    "Subscription",
    "Closed",
    "Conflict",
    "Corrupt",
    "Denied",
    "Error",
    "Incomplete",
    "Invalid",
    "NotFound",
    "OtherHistory",
    "OutcomeUnknown",
    "PermanentlyDeleted",
    "Poisoned",
    "StillNeeded",
    "StoreRemoved",
    "SystemFailure",
    "Timeout",
    "Unavailable",
    "UsageError",
]
