"""An exception for each status of the tools, and a logger for the library's warnings."""

import logging
import re
import sys
from typing import Any

from . import _native as c


class Error(Exception):
    """The base of them all. `stream_id` is "" unless the error concerns one stream."""
    stream_id = ""


class SystemFailure(Error, OSError):
    """A system call has failed: see `errno`."""


class StoreRemoved(SystemFailure, FileNotFoundError):
    """The store's directory was removed or renamed while the Store was open."""


class Timeout(Error, TimeoutError):
    """No event arrived in time. The reader or subscription can go on."""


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


class PermanentlyDeleted(Conflict):
    """The stream was permanently deleted, so trying again cannot succeed."""


class NotFound(Error):
    """No such stream, event or subscription."""


class Corrupt(Error):
    """A part of the store is damaged."""


class Unavailable(Error):
    """Nothing was written: try again."""


class Denied(Error):
    """Permission denied."""


class _DirectoryDenied(Denied, PermissionError):
    """The store's directory can no longer be reached."""


class Invalid(Error, ValueError):
    """An event cannot be appended, filtered, upcast or folded."""


class Incomplete(Error):
    """Events that the answer needs were removed, the result may be wrong, or a strict Store has met a doubt."""


class StillNeeded(Error):
    """A subscription or a saved state needs what was to be truncated, erased or permanently deleted. Nothing was changed."""


class OtherHistory(Error):
    """The bookmark or condition is from another store, or from before a restore."""


class OutcomeUnknown(Error):
    """The events may have been written. Appending them again with the same ids and `idempotent` is safe."""


_BY_CODE: dict[int, type[Error]] = {c.EPOISONED: Poisoned, c.EHISTORY: OtherHistory, c.ENEEDED: StillNeeded}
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

logger = logging.getLogger("libesdb")

TELL_CONTEXT = sys.maxsize


def make_tell(texts: list[bytes]) -> Any:
    """The library calls tell(context, text), and borrows the result of this function.

    If that ran Python code, ctypes would discard an exception from a signal handler, and the text with it. So it only
    inserts the text into a list, and TELL_CONTEXT is an index beyond its end."""
    return c.Tell(texts.insert)


_notices: list[bytes] = []  # of the whole process; warnings go to an Audience
_tell = make_tell(_notices)
c.on_notice(_tell, TELL_CONTEXT)


def call(function: Any, *arguments: Any) -> int:
    """Calls a function whose last argument is a struct esdb_error. Returns 0, END or PAUSED."""
    cause = c.Error()
    return check(function(*arguments, cause), cause)


def ask(function: Any, *arguments: Any) -> str | None:
    """Calls a function that returns 1 with a text if it finds that events are missing. Returns that text."""
    cause = c.Error()
    if check(function(*arguments, cause), cause) == 0:
        return None
    return bytes(cause.text).decode(errors="replace")


def check(code: int, cause: Any) -> int:
    """After a call of the library: logs its notices, and raises its error."""
    if _notices:
        log_all(_notices)
    if code < 0:
        raise _exception(code, cause)
    return code


def from_os_error(cause: OSError) -> Error:
    """For a failure to look at the store's directory."""
    if isinstance(cause, FileNotFoundError):
        return StoreRemoved(cause.errno, "the store was removed or renamed", cause.filename)
    if isinstance(cause, PermissionError):
        return _DirectoryDenied(cause.errno, cause.strerror, cause.filename)
    return SystemFailure(cause.errno, cause.strerror, cause.filename)


def _exception(code: int, cause: Any) -> Error:
    kind = _BY_CODE.get(code) or _BY_STATUS[c.exit_status(code)]
    message = (cause.text or c.strerror(code)).decode(errors="replace")
    message = re.sub(r"--no-warn ([a-z-]+(?:,[a-z-]+)*)", r'no_warn="\1"', message)
    message = message.replace("--no-archive", "archive=False")
    message = message.replace("--no-require-snapshot", "require_snapshot=False")
    message = message.replace("--ignore-subscriptions", "ignore_subscriptions=True")
    if kind is StillNeeded:
        message = message.replace("--keep-state=NAME", "keep_state=[NAME]").replace("--keep-state", "keep_state=True")
    elif kind is UsageError and message.startswith("nothing was changed"):
        message = message.replace("--keep-state", "keep_state")
    if kind is SystemFailure:
        error = kind(-code, message)  # the code is -errno
    else:
        error = kind(message)
    error.stream_id = cause.stream_id.decode(errors="replace")
    if isinstance(error, Conflict):
        error.expected = cause.expected
        error.actual = cause.actual
    return error


def split_warning(text: bytes) -> tuple[str, str]:
    """Returns the name, which may be empty, and the message. A text is like "[subscription: ]warning: message [name]"."""
    whole = text.decode(errors="replace")
    parts = re.fullmatch(r"(\S+: )??warning: (.*?)(?: \[([a-z-]+)\])?", whole, re.DOTALL)
    return (parts[3] or "", (parts[1] or "") + parts[2]) if parts else ("", whole)


def log_all(texts: list[bytes]) -> None:
    while texts:
        text: list[bytes] = []
        try:
            c.call_into(text, texts.pop, 0)
            name, message = split_warning(text[0])
            logger.warning("%s", f"{message} [{name}]" if name else message, extra={"esdb_warning": name or None})
        except IndexError:
            pass  # another thread has taken it
        except BaseException:
            texts[:0] = text  # the next call logs it
            raise
