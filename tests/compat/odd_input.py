#!/usr/bin/env python3
"""odd_input.py objects|values|events|csv|tsv SEED: prints input for esdb-append that is unusual, and in part invalid.

There are few names, so that keys repeat and paths meet. The same seed gives the same bytes.
"""
import json
import random
import sys

RECORDS = 1500
NAMES = ["a", "a", "b", "b", "kind", "kinds", "é", ",", ":", "x y", 'x"a', "a\\", "", "data"]
TEXTS = ["info", "warn", "", " ", ":", ":x", '"kind":"x"', '{"a":1}', "]", "\\", "a\nb", "\0", "é😀", "long " * 9]
SCALARS = ["0", "-1.50", "12e3", "123456789012345678901", "true", "false", "null", "null", '"\\ud800"']
CELLS = ["1", "-2.5", "007", "1e999", "true", "null", "text", "", " 3 ", "10.0.0.1", "1 200", '"1,5"', '"7"', '"a ""b"""',
         '"a\nb"', ' "a" ', 'a"b', "a\\,b", "é😀", "long " * 9]
DAMAGE = [b"", b'"', b"\\", b",", b":", b"{", b"}", b"[", b"\n", b"\x01", b"\xff"]


class Writer:
    """Writes one record, with a habit of white space and escapes of its own."""

    def __init__(self, number: int) -> None:
        self.spaces = random.choice([0, 0, 0.03, 0.5])
        self.escapes = random.choice([0, 0, 0.15])
        self.seconds = number + random.choice([9, 9, 9, 0])

    def spaced(self, token: str) -> str:
        before, after = (random.choice("    \t\r\n") if random.random() < self.spaces else "" for _ in range(2))
        return before + token + after

    def character(self, c: str) -> str:
        if random.random() >= self.escapes:
            return json.dumps(c, ensure_ascii=False)[1:-1]
        return f"\\u{ord(c):04x}" if c.isascii() else json.dumps(c)[1:-1]

    def string(self, text: str) -> str:
        return '"' + "".join(map(self.character, text)) + '"'

    def time(self) -> str:
        if random.random() < 0.3:
            return str(1577836800 + self.seconds)
        return self.string(f"2020-01-01T00:{self.seconds // 60:02}:{self.seconds % 60:02}.25Z")

    def members(self, depth: int) -> list[tuple[str, str]]:
        return [(random.choice(NAMES), self.value(depth)) for _ in range(random.randrange(7))]

    def join(self, members: list[tuple[str, str]]) -> str:
        random.shuffle(members)
        pairs = (self.spaced(self.string(name)) + ":" + self.spaced(value) for name, value in members)
        return "{" + self.spaced(",".join(pairs)) + "}"

    def value(self, depth: int) -> str:
        choice = random.random()
        if depth > 0 and choice < 0.35:
            return self.join(self.members(depth - 1))
        if depth > 0 and choice < 0.45:
            return "[" + ",".join(self.spaced(self.value(depth - 1)) for _ in range(random.randrange(3))) + "]"
        if choice > 0.998:
            levels = random.randrange(254, 258)  # around the limit
            return "[" * levels + "]" * levels
        return self.string(random.choice(TEXTS)) if random.random() < 0.6 else random.choice(SCALARS)

    def record(self, form: str) -> str:
        if form in ("csv", "tsv"):
            cells = [self.time(), *random.choices(CELLS, k=random.choice([3] * 12 + [0, 2, 5]))]
            return separator(form).join(cells) + random.choice(["", "", "\r"])
        if form == "values" and random.random() < 0.5:
            return self.spaced(self.value(2))
        if form == "events":
            usual = [("event_type", self.string("Seen")), ("data", self.value(2)), ("metadata", self.join(self.members(1)))]
            others = self.members(0) if random.random() < 0.2 else []
        else:
            usual = [("kind", self.string("info")), ("time", self.time()), ("id", str(self.seconds))]
            others = self.members(random.randrange(3))
        return self.spaced(self.join([member for member in usual if random.random() < 0.95] + others))


def separator(form: str) -> str:
    return "\t" if form == "tsv" else ","


def main(form: str, seed: str) -> None:
    random.seed(seed)
    if form in ("csv", "tsv"):
        print(separator(form).join(["time", "kind", "a", "b"]), flush=True)
    for number in range(RECORDS):
        record = Writer(number).record(form).encode()
        if number > 20 and random.random() < 0.05:  # the beginning shows what form the input has
            at = random.randrange(len(record))
            record = record[:at] + random.choice(DAMAGE) + record[at + random.choice([0, 1, len(record)]):]
        sys.stdout.buffer.write(record + b"\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
