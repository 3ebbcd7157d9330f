#!/usr/bin/env python3
"""Compares patterns of streams with release 1.2, which always walks the log, where an index can gain little or nothing.

The patterns select 1 to 100 % of the events, in a store with ten streams and in one with a stream for every two events.
The output and the status are those of categories.py.
"""
import os
import shlex
import tempfile
from collections.abc import Iterator

from categories import Event, fill_store, make_parser, print_row

PREFIXES = {1: "abcd", 10: "abc", 50: "ab", 100: "a"}  # by the percentage of events whose streams begin with them


def make_events(count: int, has_many_streams: bool) -> Iterator[Event]:
    prefixes = [next(prefix for share, prefix in PREFIXES.items() if n < share) for n in range(100)]
    for position in range(count):
        scattered = position * 7919 % (count // 2)
        prefix = prefixes[scattered % 100]
        number = scattered if has_many_streams else scattered // 100 % len(prefix)
        yield f"{prefix}-{number}", "Noted", f'{{"note":"{position:0100}"}}'


def main() -> None:
    parser = make_parser(__doc__, 2000000)
    parser.add_argument("--release", required=True, type=os.path.abspath, help="the directory with esdb-read of release 1.2")
    arguments = parser.parse_args()
    short_rounds = 4 * arguments.rounds
    questions = [("count", "--count", arguments.rounds), ("first", "-n 1", short_rounds), ("last", "--reverse -n 1", short_rounds),
                 ("resumed", f"--from pos:{arguments.lines - 1000}", short_rounds)]
    os.environ.update(ESDB_CONFIG="/dev/null")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(arguments.directory or directory)
        for store in "few", "many":
            if not os.path.exists(store):
                fill_store(store, make_events(arguments.lines, store == "many"))
            for name, options, rounds in questions:
                for share, prefix in PREFIXES.items():
                    command = f"esdb-read -S {store} '{prefix}*' {options}"
                    print_row(f"pattern-{store}-{name}-{share}", 0.85, command, f"{shlex.quote(arguments.release)}/{command}", rounds)


if __name__ == "__main__":
    main()
