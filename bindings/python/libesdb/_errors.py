"""An exception for each status of the tools, and a logger for the library's warnings."""

import logging
from typing import Any

from . import _native as c


class Error(Exception):
    """The base of them all. `stream_id` is "" unless the error concerns one stream."""
    stream_id = ""


class SystemFailure(Error, OSError):
    """A system call has failed: see `errno`."""


class Poisoned(Error):
    """Appends are refused after an I/O error, until esdb-verify --repair."""


class UsageError(Error, ValueError):
    """An invalid argument, or no such store."""


class Closed(UsageError):
    """The store, reader or subscription is closed."""


class Conflict(Error):
    """An expected version, a condition or an event id does not match. Nothing was written."""
    expected: int
    actual: int


class NotFound(Error):
    """No such stream, event or subscription."""


class Corrupt(Error):
    """A part of the store is damaged."""


class Unavailable(Error):
    """Nothing was written: try again."""


class Denied(Error):
    """Permission denied."""


class Invalid(Error, ValueError):
    """An event cannot be appended, filtered, upcast or folded."""


class Incomplete(Error):
    """Events that the answer needs were removed."""


class OtherHistory(Error):
    """The bookmark or condition is from another store, or from before a restore."""


class OutcomeUnknown(Error):
    """The events may have been written. Appending them again with the same ids and `idempotent` is safe."""


_BY_CODE: dict[int, type[Error]] = {c.EPOISONED: Poisoned, c.EHISTORY: OtherHistory}
_BY_STATUS: dict[int, type[Error]] = {
    1: SystemFailure,
    2: UsageError,
    3: Conflict,
    4: NotFound,
    5: Corrupt,
    6: Unavailable,
    7: Denied,
    8: Invalid,
    9: Incomplete,
    10: OutcomeUnknown,
}


def call(function: Any, *arguments: Any) -> int:
    """Calls a function whose last argument is a struct esdb_error. Returns 0, END or PAUSED."""
    cause = c.Error()
    code: int = function(*arguments, cause)
    if code < 0:
        raise _exception(code, cause)
    return code


def _exception(code: int, cause: Any) -> Error:
    kind = _BY_CODE.get(code) or _BY_STATUS[c.exit_status(code)]
    message = (cause.text or c.strerror(code)).decode(errors="replace")
    if kind is SystemFailure:
        error = kind(-code, message)  # the code is -errno
    else:
        error = kind(message)
    error.stream_id = cause.stream_id.decode(errors="replace")
    if isinstance(error, Conflict):
        error.expected = cause.expected
        error.actual = cause.actual
    return error


def _log_warning(context: int | None, text: bytes) -> None:
    logging.getLogger("libesdb").warning("%s", text.decode(errors="replace"))


warn = c.Tell(_log_warning)  # the library keeps the pointer, so this object must stay alive
c.on_notice(warn, None)
