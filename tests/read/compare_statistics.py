#!/usr/bin/env python3
"""compare_statistics.py SEED: appends random events to $ESDB_STORE, and compares every statistic with a computation in fractions."""
import json
import math
import random
import subprocess
import sys
from decimal import ROUND_HALF_UP, Context, Decimal
from fractions import Fraction
from typing import Any

EVENTS = 4000
RANKS = ["0", "25", "50", "99.9", "100"]
chance = random.Random(int(sys.argv[1]))


def parse(text: str) -> Any:
    return json.loads(text, parse_float=Fraction, parse_int=Fraction)


def number() -> str:
    return chance.choice([str(chance.randint(-5, 5)), f"{chance.randint(-5, 5)}.50", f"{chance.randint(-999, 999)}e-2",
                          f"{chance.uniform(-1e6, 1e6):.3f}", "2.5e-37", "1e30"])


def event() -> str:
    text = chance.choice(['"a"', '"\\u0061"', '"ä"', '"1"', '"q\\""', '"null"'])
    choices = {"k": [str(int(chance.expovariate(0.3)))] * 9 + ['"x"'], "n": [number()] * 4 + ['""'], "s": [number(), text, '""'],
               "c": ["true", "false", "1", '""'], "a": [number(), text, '""', "true", "[1]", '{"b":2}']}
    members = [f'"{name}":{chance.choice([*values, "null"])}' for name, values in choices.items() if chance.random() < 0.9]
    return "{" + ",".join([*members, f'"pad":"{"x" * 400}"']) + "}"


def mean(values: list[Any]) -> Fraction | None:
    if not values:
        return None
    exact = Fraction(sum(values), len(values))
    return Fraction(Context(17, ROUND_HALF_UP).divide(Decimal(exact.numerator), Decimal(exact.denominator)))


def compute(rows: list[Any]) -> dict[str, Any]:
    n, s, c = ([row[name] for row in rows if row.get(name) not in (None, "")] for name in "nsc")
    a = [row["a"] for row in rows if row.get("a") is not None]
    n.sort()
    s.sort(key=lambda value: (isinstance(value, str), value))
    result = {"count": len(rows), "sum": sum(n), "min": s[0] if s else None, "max": s[-1] if s else None,
              "distinct": len({repr(value) for value in a}), "last": a[-1] if a else None, "mean_n": mean(n), "mean_c": mean(c)}
    for rank in RANKS:
        result["p" + rank] = n[max(math.ceil(Fraction(rank) * len(n) / 100), 1) - 1] if n else None
    return result


def ask(form: str, *options: str) -> list[Any]:
    command = ["esdb-read", "--all", "--no-warn=text-order", *options]
    for option, name in zip("sum min max distinct last mean mean".split(), "nssaanc"):
        command += ["--" + option, form % name]
    for rank in RANKS:
        command += ["--percentile", rank, form % "n"]
    return [parse(line) for line in subprocess.check_output(command, encoding="utf-8").splitlines()]


def check(got: list[Any], wanted: list[Any], what: str) -> None:
    if [list(row.values()) for row in got] != [list(row.values()) for row in wanted]:
        sys.exit(f"{what}: got {got}, wanted {wanted}")


def main() -> None:
    lines = [event() for _ in range(EVENTS)]
    subprocess.run("esdb-append -q --batch 50 --lines --content-type application/json -t T s".split(), input="\n".join(lines) + "\n",
                   encoding="utf-8", check=True)
    rows = [parse(line) for line in lines]
    keys = [*sorted({row["k"] for row in rows if isinstance(row.get("k"), Fraction)}), "x"]
    groups = {key: {"k": key, **compute([row for row in rows if row.get("k") == key])} for key in [None, *keys]}
    for form in ".data.%s", "(.data.%s)", "def f: .; .data.%s":  # a path, a native expression, and one for libjq
        for way in ["--threads=1", "--threads=8", "--reverse"]:
            got = ask(form, way, "--count-by", ".data.k")
            check(sorted(got, key=lambda row: repr(row["k"])), [groups[key] for key in sorted(groups, key=repr)], f"{form} {way}")
        check(ask(form), [compute(rows)], form)


main()
