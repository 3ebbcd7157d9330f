"""The esdb event store, through its shared library. Begin with Store."""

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
    StoreRemoved,
    SystemFailure,
    Timeout,
    Unavailable,
    UsageError,
)
from ._native import ANY, EXISTS, NO_STREAM
from ._query import Query
from ._readers import Reader, Subscription
from ._store import Store
from ._values import Aggregate, Event, NewEvent, Receipt, State

__version__ = "0.4.0"
__all__ = [
    "ANY",
    "EXISTS",
    "NO_STREAM",
    "Aggregate",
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
    "StoreRemoved",
    "SystemFailure",
    "Timeout",
    "Unavailable",
    "UsageError",
]
