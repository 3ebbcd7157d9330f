"""esdb.h for ctypes, without the prefixes of its names.

ctypes cannot notice a wrong declaration, so the tests compare each constant, structure and function with the header.
"""

import ctypes
import itertools
import operator
import os
from collections.abc import Callable, Iterable
from ctypes import POINTER as P
from ctypes import c_bool, c_char, c_char_p, c_int, c_int64, c_size_t, c_ubyte, c_uint, c_uint32, c_uint64, c_void_p
from typing import Any, TypeVar
from uuid import UUID

T = TypeVar("T")

INT_MAX = 2**31 - 1
UINT64_MAX = 2**64 - 1

# Results
END = 1
PAUSED = 2
ECONFLICT = -10002
EPOISONED = -10009
EHISTORY = -10010
ENEEDED = -10013

# Expected versions
ANY = -2
NO_STREAM = -1
EXISTS = -4

# Ways to open a store
READ = 0
APPEND = 1

# A flag for opening archives, and for loading an aggregate
SEARCH_ARCHIVES = 8

# Durability
DURABLE = 0
NOT_DURABLE = 1

# Flags of an append
IDEMPOTENT = 1

# Flags of a query
ALL = 1
REVERSE = 2
WITH_SYSTEM = 4
LITERAL = 8
REGEX = 16
INVERT = 32
ALL_TAGS = 64
UPCAST = 256
WITH_ERASURES = 2048
FOLLOW = 8192
NO_ARCHIVE = 16384
WITH_ARCHIVES = 32768

# Two kinds of fold, and their flags
FOLD_TAGGED = 0
FOLD_REDUCE = 1
FOLD_NO_SNAPSHOTS = 16
FOLD_WILL_SAVE = 32
FOLD_NO_ARCHIVES = 128

# Flags for loading an aggregate
AGGREGATE_UPCAST = 1
AGGREGATE_SKIP_ERASED = 2
AGGREGATE_WITH_ARCHIVE = 4

# Where a consumer begins, and its answers
FROM_END = UINT64_MAX
RETRIES_NOT_GIVEN = 2**32 - 1
HANDLED = 0
FAILED = 1
REFUSED = 3

# For saving a checkpoint
SAVE_LAZY = 1

# Why a range may lack events
LACK_REMOVED = 0
LACK_LOST = 2

# Sizes in bytes
HISTORY_SIZE = 96
BOOKMARK_SIZE = 144


def struct(name: str, /, **fields: Any) -> Any:
    return type(name, (ctypes.Structure,), {"_fields_": list(fields.items())})


Tell = ctypes.CFUNCTYPE(None, c_void_p, c_char_p)

Text = struct(
    "text",
    at=c_char_p,
    len=c_size_t,
)

Error = struct(
    "error",
    code=c_int,
    text=c_char * 512,
    file=c_char * 64,
    offset=c_uint64,
    stream_id=c_char * 256,
    expected=c_int64,
    actual=c_int64,
)

Audience = struct(
    "audience",
    internal=c_uint64 * 256,
)

Settings = struct(
    "settings",
    segment_size=c_uint64,
    durability=c_uint,
    shared_group=c_bool,
    store_id=c_ubyte * 16,
)

Event = struct(
    "event",
    position=c_uint64,
    version=c_uint64,
    epoch_us=c_uint64,
    stream_id=Text,
    event_type=Text,
    event_id=Text,
    data=Text,
    metadata=Text,
    data_content_type=Text,
    metadata_content_type=Text,
    binary=c_bool,
)

NewEvent = struct(
    "new_event",
    stream_id=Text,
    event_type=Text,
    event_id=Text,
    data=Text,
    metadata=Text,
    data_content_type=Text,
    metadata_content_type=Text,
    binary=c_bool,
    system=c_bool,
    epoch_us=c_uint64,
)

Consent = struct(
    "consent",
    without_snapshot=c_bool,
    ignore_subscriptions=c_bool,
    keeps_all_states=c_bool,
    kept_states=P(Text),
    kept_state_count=c_size_t,
)

ReceiptStream = struct(
    "receipt_stream",
    stream_id=Text,
    first_version=c_uint64,
    last_version=c_uint64,
)

Receipt = struct(
    "receipt",
    frame_index=c_uint64,
    generation=c_uint64,
    first_position=c_uint64,
    last_position=c_uint64,
    epoch_us=c_uint64,
    count=c_uint32,
    existed=c_bool,
    stream_count=c_size_t,
    streams=P(ReceiptStream),
)

Where = struct(
    "where",
    key=Text,
    value=Text,
)

Query = struct(
    "query",
    flags=c_uint,
    streams=P(Text),
    stream_count=c_size_t,
    types=P(Text),
    type_count=c_size_t,
    from_position=c_uint64,
    to_position=c_uint64,
    from_version=c_uint64,
    to_version=c_uint64,
    limit=c_uint64,
    since_us=c_uint64,
    until_us=c_uint64,
    as_of=c_uint64,
    partition=c_uint32,
    partitions=c_uint32,
    ids=P(Text),
    id_count=c_size_t,
    where=P(Where),
    where_count=c_size_t,
    tags=P(Text),
    tag_count=c_size_t,
    match=Text,
    select=Text,
    select_timeout_ms=c_uint32,
    step_max=c_uint64,
)

StreamInfo = struct(
    "stream_info",
    stream_id=Text,
    first_version=c_uint64,
    last_version=c_uint64,
    count=c_uint64,
    first_position=c_uint64,
    last_position=c_uint64,
    first_epoch_us=c_uint64,
    last_epoch_us=c_uint64,
)

Bookmark = struct(
    "bookmark",
    position=c_uint64,
    checked=c_uint64,
    history=c_char * HISTORY_SIZE,
)

SubscriptionCounts = struct(
    "subscription_counts",
    delivered=c_uint64,
    retried=c_uint64,
    parked=c_uint64,
    dropped=c_uint64,
    warned=c_uint64,
)

SubscriptionInfo = struct(
    "subscription_info",
    name=Text,
    selector=Text,
    start=c_uint64,
    position=c_uint64,
    epoch=c_uint64,
    created_us=c_uint64,
    saved_us=c_uint64,
    parts=c_uint32,
    part=c_uint32,
    parts_held=c_uint32,
    members=c_uint32,
    group=c_bool,
    host=Text,
    pid=c_uint64,
    since_us=c_uint64,
    held=c_bool,
    node=c_uint64,
    lease_ms=c_uint64,
    lease_left_ms=c_uint64,
    lapsing=c_bool,
    counts=SubscriptionCounts,
)

ConsumeOptions = struct(
    "consume_options",
    name=c_char_p,
    query=P(Query),
    from_position=c_uint64,
    from_us=c_uint64,
    change=c_bool,
    seek=c_bool,
    group=c_bool,
    wait=c_bool,
    once=c_bool,
    partition=c_uint32,
    partitions=c_uint32,
    lease_ms=c_uint64,
    save_events=c_uint64,
    save_ms=c_uint64,
    retries=c_uint32,
    backoff_ms=c_uint64,
    stop=c_void_p,
    tell=Tell,
    tell_context=c_void_p,
)

FoldOptions = struct(
    "fold_options",
    kind=c_uint,
    flags=c_uint,
    program=Text,
    init=Text,
    timeout_ms=c_uint32,
    timeout_option=c_char_p,
)

FoldResult = struct(
    "fold_result",
    stream_id=Text,
    version=c_int64,
    snapshot_version=c_int64,
    events=c_uint64,
    state=Text,
)

NewSnapshot = struct(
    "new_snapshot",
    version=c_uint64,
    state=Text,
    json=c_bool,
    metadata=Text,
)

Snapshot = struct(
    "snapshot",
    version=c_uint64,
    position=c_uint64,
    epoch_us=c_uint64,
    size=c_uint64,
    stored_size=c_uint64,
    json=c_bool,
    metadata=Text,
    state=Text,
    memory=c_void_p,
)

SnapshotQuery = struct(
    "snapshot_query",
    min_version=c_uint64,
    max_version=c_uint64,
    as_of=c_uint64,
    no_state=c_bool,
)

Aggregate = struct(
    "aggregate",
    snapshot=Snapshot,
    events=c_char_p,
    version=c_int64,
)

_advice = (
    "libesdb needs the C library of its own version of esdb, or a newer one: "
    "install the Debian packages libesdb0 and esdb, "
    "or run 'make install' and 'ldconfig' in esdb's source, or set ESDB_LIBRARY to the path of libesdb.so.0"
)
try:
    _library = ctypes.CDLL(os.environ.get("ESDB_LIBRARY") or "libesdb.so.0")
    _instant_library = ctypes.PyDLL(_library._name)
except OSError as cause:
    raise ImportError(f"{cause}. {_advice}") from None


def function(name: str, result: Any, *arguments: Any, is_instant: bool = False) -> Any:
    """An instant function keeps the interpreter's lock, since it never waits and releasing the lock takes time."""
    try:
        found = (_instant_library if is_instant else _library)[f"esdb_{name}"]
    except AttributeError as cause:
        raise ImportError(f"{cause}. {_advice}") from None
    found.restype = result
    found.argtypes = arguments
    return found


strerror = function("strerror", c_char_p, c_int)
exit_status = function("exit_status", c_int, c_int)
on_notice = function("on_notice", None, Tell, c_void_p)
audience_init = function("audience_init", c_int, P(Audience), c_char_p, c_bool, Tell, c_void_p, P(Error))
audience_swap = function("audience_swap", c_void_p, c_void_p, is_instant=True)
warn_of_failure = function("warn_of_failure", c_int, c_char_p, c_char_p, P(Error))
audience_check = function("audience_check", c_int, P(Error), is_instant=True)
warn = function("warn", c_int, c_char_p, c_char_p, P(Error))

create = function("create", c_int, c_char_p, P(Settings), P(Error))
open = function("open", c_int, c_char_p, c_uint, P(c_void_p), P(Error))
close = function("close", None, c_void_p)
abandon = function("abandon", None, c_void_p)
set_lock_timeout = function("set_lock_timeout", None, c_void_p, c_int)
end_position = function("end_position", c_int, c_void_p, P(c_uint64), P(Error))
position_at = function("position_at", c_int, c_void_p, c_uint64, P(c_uint64), P(Error))
confirm = function("confirm", c_int, c_void_p, c_int, P(Error))
wait_in_touch = function("wait_in_touch", c_int, c_void_p, c_int, P(Error))

batch_open = function("batch_open", c_int, P(c_void_p))
batch_close = function("batch_close", None, c_void_p)
batch_clear = function("batch_clear", None, c_void_p)
batch_add = function("batch_add", c_int, c_void_p, P(NewEvent), P(Error))
batch_expect = function("batch_expect", c_int, c_void_p, Text, c_int64, P(Error))
batch_expect_seen = function("batch_expect_seen", c_int, c_void_p, Text, P(Error))
batch_find_archived = function("batch_find_archived", c_int, c_void_p, c_void_p, P(Receipt), P(Error))
append = function("append", c_int, c_void_p, c_void_p, c_uint, P(Receipt), P(Error))
seen = function("seen", c_int, c_void_p, P(Query), P(c_char_p), P(Error))
seen_before = function("seen_before", c_int, c_void_p, P(Query), c_uint64, P(c_char_p), P(Error))
jq_bind = function("jq_bind", c_int, Text, Text, P(c_char_p), P(Error))

stream_info = function("stream_info", c_int, c_void_p, Text, P(StreamInfo), P(Error))
stream_load = function("stream_load", c_int, c_void_p, Text, c_uint64, c_uint, P(c_char_p), P(c_int64), P(Error))
stream_delete = function("stream_delete", c_int, c_void_p, Text, c_int64, c_bool, P(Receipt), P(Error))
event_json_room = function("event_json_room", c_size_t, P(Event), is_instant=True)
event_json = function("event_json", c_size_t, P(Event), c_char_p, is_instant=True)

query_init = function("query_init", None, P(Query))
query_has_filter = function("query_has_filter", c_bool, P(Query))
query_check = function("query_check", c_int, c_void_p, P(Query), c_char_p, c_char_p, P(Error))
time_parse = function("time_parse", c_int, Text, c_uint64, P(c_uint64), P(Error))
range_lacks = function("range_lacks", c_int, c_void_p, P(Query), c_uint, P(Error))
past_is_whole = function("past_is_whole", c_int, c_void_p, P(Query), P(Error))
link_open = function("link_open", c_int, c_void_p, Text, P(c_void_p), P(Error))
link_narrow = function("link_narrow", c_int, c_void_p, P(Query), P(Error))
link_close = function("link_close", None, c_void_p)

cursor_resume = function("cursor_resume", c_int, c_void_p, P(Query), P(Bookmark), c_uint, P(c_void_p), P(Error))
cursor_next = function("cursor_next", c_int, c_void_p, P(Event), P(Error))
cursor_recheck = function("cursor_recheck", c_int, c_void_p, P(Event), P(Error))
cursor_wait = function("cursor_wait", c_int, c_void_p, c_int, P(Error))
cursor_bookmark = function("cursor_bookmark", None, c_void_p, P(Bookmark))
cursor_close = function("cursor_close", None, c_void_p)
bookmark_make = function("bookmark_make", c_int, c_void_p, c_uint64, P(Bookmark), P(Error))
bookmark_check = function("bookmark_check", c_int, c_void_p, P(Bookmark), P(Error))
bookmark_parse = function("bookmark_parse", c_int, Text, P(Bookmark), P(Error))
bookmark_print = function("bookmark_print", c_size_t, P(Bookmark), c_char_p)

archive_open = function("archive_open", c_int, c_void_p, c_char_p, c_uint, P(c_void_p), P(Error))
archive_close = function("archive_close", None, c_void_p)
cursor_add_archives = function("cursor_add_archives", c_int, c_void_p, P(Query), c_void_p, P(Error))
past_is_whole_archived = function("past_is_whole_archived", c_int, c_void_p, c_void_p, P(Query), P(Error))
query_needs_archives = function("query_needs_archives", c_bool, c_void_p, P(Query))
query_check_end = function("query_check_end", c_int, c_void_p, P(Query), c_void_p, P(Error))
query_check_missing = function("query_check_missing", c_int, c_void_p, P(Query), c_void_p, c_bool, P(Error))
archive_is_whole = function("archive_is_whole", c_int, c_void_p, P(Query), P(Error))
archive_range_lacks = function("archive_range_lacks", c_int, c_void_p, P(Query), P(Error))

selector_write = function("selector_write", c_int, P(Query), P(c_char_p), P(Error))
subscription_open = function("subscription_open", c_int, c_void_p, Text, c_uint32, P(c_void_p), P(Error))
subscription_create = function(
    "subscription_create", c_int, c_void_p, Text, P(Query), c_uint64, c_uint32, c_bool, P(c_void_p), P(Error)
)
subscription_close = function("subscription_close", None, c_void_p)
subscription_info = function("subscription_info", c_int, c_void_p, P(SubscriptionInfo), P(Error))
subscription_set_lease = function("subscription_set_lease", None, c_void_p, c_uint64)
subscription_hold = function("subscription_hold", c_int, c_void_p, c_int, P(Error))
subscription_claim = function("subscription_claim", c_int, c_void_p, P(Error))
subscription_change = function("subscription_change", c_int, c_void_p, P(Query), c_uint, P(Error))
subscription_seek = function("subscription_seek", c_int, c_void_p, c_uint64, c_uint, P(Error))
subscription_save = function("subscription_save", c_int, c_void_p, c_uint64, P(SubscriptionCounts), c_uint, P(Error))

consume_options_init = function("consume_options_init", None, P(ConsumeOptions))
consumer_open = function("consumer_open", c_int, c_void_p, P(ConsumeOptions), P(c_void_p), P(Error))
consumer_take = function("consumer_take", c_int, c_void_p, c_uint64, c_uint64, P(Event), P(Error))
consumer_answer = function("consumer_answer", c_int, c_void_p, c_uint64, c_uint64, c_uint, c_char_p, P(Error))
consumer_lease = function("consumer_lease", None, c_void_p, c_uint64, c_uint64)
consumer_wait = function("consumer_wait", c_int, c_void_p, c_int, P(Error))
consumer_close = function("consumer_close", c_int, c_void_p, P(Error))

fold_open = function("fold_open", c_int, P(FoldOptions), P(c_void_p), P(Error))
fold_use_archive = function("fold_use_archive", None, c_void_p, c_void_p, c_uint64)
fold_search_archives = function("fold_search_archives", None, c_void_p, c_uint64)
fold_read = function("fold_read", c_int, c_void_p, c_void_p, P(Query), P(Error))
fold_past_is_whole = function("fold_past_is_whole", c_int, c_void_p, c_void_p, P(Query), P(Error))
fold_next = function("fold_next", c_int, c_void_p, P(FoldResult), P(Error))
fold_save = function("fold_save", c_int, c_void_p, c_void_p, c_uint64, P(Error))
fold_close = function("fold_close", None, c_void_p)

snapshot_save_of = function("snapshot_save_of", c_int, c_void_p, Text, P(NewSnapshot), c_uint64, P(Receipt), P(Error))
snapshot_load = function("snapshot_load", c_int, c_void_p, Text, P(SnapshotQuery), P(Snapshot), P(Error))
snapshot_release = function("snapshot_release", None, P(Snapshot))
snapshots_list = function("snapshots_list", c_int, c_void_p, Text, c_uint64, P(P(Snapshot)), P(c_size_t), P(Error))
snapshots_free = function("snapshots_free", None, P(Snapshot), c_size_t)
aggregate_load = function("aggregate_load", c_int, c_void_p, Text, c_uint, c_char_p, P(Aggregate), P(Error))
aggregate_release = function("aggregate_release", None, P(Aggregate))

event_erase_with = function("event_erase_with", c_int, c_void_p, P(Text), c_size_t, Text, Text, P(Consent), P(c_uint64), P(Error))
stream_delete_with = function("stream_delete_with", c_int, c_void_p, Text, c_int64, P(Consent), P(Receipt), P(Error))
stream_truncate_with = function("stream_truncate_with", c_int, c_void_p, Text, c_uint64, P(Consent), P(Receipt), P(Error))

_free = ctypes.CDLL(None).free
_free.restype = None
_free.argtypes = [c_void_p]


def call_into(results: list[T], c_function: Callable[..., T], *arguments: Any) -> None:
    """Appends the function's result to a list.

    In `result = c_function()`, a signal handler can raise after the call and before the assignment, and the result is
    lost. Here both steps happen in C, where no handler runs."""
    results.extend(itertools.starmap(c_function, [arguments]))


def text(value: str | UUID) -> Any:
    if not isinstance(value, str):
        if not isinstance(value, UUID):
            raise TypeError(f"expected a string, not {type(value).__name__}")
        value = str(value)
    encoded = value.encode()
    return Text(encoded, len(encoded))


def texts(values: str | UUID | Iterable[str | UUID]) -> tuple[Any, int]:
    """An array and its length. A string or UUID is one element."""
    if isinstance(values, str | UUID):
        values = [values]
    elements = [text(value) for value in values]
    array_type = Text * len(elements)
    return array_type(*elements), len(elements)


def string(value: str) -> bytes:
    """For arguments that end at the first NUL."""
    if "\0" in value:
        raise ValueError("embedded null character")
    return os.fsencode(value)


def number(value: int, least: int = 0, most: int = 2**63 - 1) -> int:
    """ctypes itself would silently drop the bits that do not fit."""
    if isinstance(value, bool):
        raise TypeError("expected an integer, not bool")
    if not least <= operator.index(value) <= most:
        raise ValueError(f"{value} is not between {least} and {most}")
    return value


def milliseconds(seconds: float, least: int = 0, most: int = 2**63 - 1) -> int:
    return number(round(seconds * 1000), least, most)


def bytes_of(borrowed: Any) -> bytes:
    """Copies a Text. Reading its `at` would look for a NUL, which it lacks."""
    return ctypes.string_at(c_void_p.from_buffer(borrowed), borrowed.len)


def take(allocated: c_char_p) -> str:
    """Copies a string that belongs to the caller, and frees it."""
    copy = allocated.value or b""
    _free(allocated)
    return copy.decode()
