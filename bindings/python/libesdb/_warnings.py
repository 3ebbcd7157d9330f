"""Each call of a Store, reader and subscription has an audience of its own, which hears only the warnings that it causes."""

import re
from collections.abc import Callable, Iterable
from ctypes import addressof, c_void_p
from typing import Any, TypeVar

from . import _native as c
from ._errors import TELL_CONTEXT, Incomplete, call, log_all, make_tell, split_warning

T = TypeVar("T")

REFUSAL = re.compile(r'(?:the result may be wrong; .* no_warn="|strict mode does not accept the warning )([a-z,-]+)')


def warn(name: str, text: str) -> None:
    """Gives a warning to the audience that is running."""
    call(c.warn, name.encode(), text.encode())


def fail(name: str, text: str) -> None:
    """Gives a failure to the audience that is running, and raises Incomplete unless that accepts it."""
    call(c.warn_of_failure, name.encode(), text.encode())


def refuse_doubts() -> None:
    """Raises Incomplete if the audience that is running has heard a failure, or is strict and has heard a doubt."""
    call(c.audience_check)


class Audience:
    """A struct esdb_audience. Unless it `logs`, the warnings stay in `texts`."""

    def __init__(self, no_warn: bytes = b"", is_strict: bool = False, *, logs: bool = True) -> None:
        self.is_strict = is_strict
        self.texts: list[bytes] = []
        self.tell = make_tell(self.texts)
        self._logs = logs
        self._logged: dict[str, str] = {}  # the latest message of each name
        self._no_warn = no_warn
        self._native = c.Audience()
        self._swap_in = (c_void_p(addressof(self._native)),)
        call(c.audience_init, self._native, no_warn, is_strict, self.tell, TELL_CONTEXT)

    @property
    def may_refuse(self) -> bool:
        """False saves the time that refuse_doubts() takes."""
        return self.is_strict or bool(self._logged) or bool(self.texts)

    def accepts(self, name: str) -> bool:
        """Returns whether the program or its environment has silenced the warning."""
        listener = Audience(self._no_warn, logs=False)
        listener.run(warn, (name, ""))
        return not listener.texts

    def run(self, action: Callable[..., T], arguments: tuple[Any, ...] = ()) -> T:
        """No signal handler can keep the previous audience from being put back: see call_into()."""
        previous: list[int | None] = []
        try:
            previous.extend(map(c.audience_swap, self._swap_in))
            return action(*arguments)
        except Incomplete as error:
            self._add_causes(error)
            raise
        finally:
            if previous:
                c.audience_swap(previous[0])
            if self.texts and self._logs:
                self._logged.update(map(split_warning, self.texts))
                log_all(self.texts)

    def _add_causes(self, error: Incomplete) -> None:
        """The library names only the warnings, whose texts are in a log that a program may never show."""
        if refusal := REFUSAL.match(str(error)):
            messages = self._logged | dict(map(split_warning, self.texts))
            causes = [messages[name] for name in refusal[1].split(",") if name in messages]
            error.args = ("; ".join([*causes, str(error)]),)


class Audiences:
    """Makes the audiences of a Store."""

    def __init__(self, no_warn: str | Iterable[str], is_strict: bool) -> None:
        self._no_warn = c.string(no_warn if isinstance(no_warn, str) else ",".join(no_warn))
        self.is_strict = is_strict
        self._spare: list[Audience] = []

    def make(self) -> Audience:
        return Audience(self._no_warn, self.is_strict)

    def run(self, operation: Callable[[], T], may_refuse_result: bool = True) -> T:
        """Making an audience takes time, so one is used again, unless it may remember a doubt."""
        try:
            audience = self._spare.pop()
        except IndexError:
            audience = self.make()
        result = audience.run(operation)
        if audience.may_refuse:
            if not may_refuse_result:
                return result
            audience.run(refuse_doubts)
        self._spare.append(audience)
        return result
