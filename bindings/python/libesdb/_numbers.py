"""Parses JSON, and notices numbers that a float cannot hold. A store keeps numbers as they were written."""

import json
import math
import sys
from typing import Any

from ._warnings import fail, warn

_EXACT_LENGTH = sys.float_info.dig + 1  # so many digits survive, and the point
_LARGE = 2**53  # from here on, a float may not even have the whole part right


class Rounded(Exception):
    pass


def _digits(text: str) -> str:
    return text.lower().partition("e")[0].replace(".", "").strip("-0")


def _is_written_as(number: float, text: str) -> bool:
    """Programs print a float with the fewest digits that identify it, or with a fixed number of them."""
    digits = _digits(text)
    if not digits:
        return True
    return math.isfinite(number) and digits in (_digits(repr(number)), _digits(f"{number:.{len(digits) - 1}e}"))


def _exact_float(text: str) -> float:
    number = float(text)
    if len(text) <= _EXACT_LENGTH and 1e-300 < abs(number) < 1e300:
        return number
    if repr(number) == text or _is_written_as(number, text):
        return number
    raise Rounded


def _float_of_sum(text: str) -> float:
    """The exact sum of floats has more digits than any of them. The nearest float will do if it has the thousandths."""
    number = float(text)
    return number if number != 0 and math.ulp(number) < 0.001 else _exact_float(text)


exact_decoder = json.JSONDecoder(parse_float=_exact_float)
_parse_sums = json.JSONDecoder(parse_float=_float_of_sum).decode


def warn_of_rounding(place: object) -> None:
    warn("rounded-number", f"{place}: a number was rounded, because a float cannot hold it")


def find_rounded_large_number(text: str) -> str | None:
    """Describes the first number of 2**53 or more that a float does not keep."""
    numbers: list[str] = []
    json.loads(text, parse_float=numbers.append)
    for number in numbers:
        if abs(float(number)) >= _LARGE and not _is_written_as(float(number), number):
            return f"a float cannot hold the number {number:.60}"
    return None


def parse_json(text: str, place: object, *, has_sums: bool = False) -> Any:
    try:
        return _parse_sums(text) if has_sums else exact_decoder.decode(text)
    except Rounded:
        if doubt := find_rounded_large_number(text):
            fail("rounded-number", f"{place}: {doubt}")
        warn_of_rounding(place)
    return json.loads(text)
