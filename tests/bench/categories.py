#!/usr/bin/env python3
"""Asks for 'order-*' in a store that also holds a large log, and compares that with finding the same events by their types.

SQLite gets the same events, and an index on the stream. The log is made up by big_log. All programs are taken from PATH.

Standard output has a line for each row: its name, its target, and how many times as fast the pattern was.
Standard error has the times. The status is 1 if answers differ or a program fails.
"""
import argparse
import contextlib
import os
import shlex
import shutil
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator

from big_questions import shell

Event = tuple[str, str, str]  # stream, type, data

ORDERS = 1000
TYPES = ["Placed", "Paid", "Packed", "Shipped"]
QUESTIONS = {
    "read": "esdb-read 'order-*'",
    "newest": "esdb-read 'order-*' --reverse -n 1000",
    "condition": "esdb-read 'order-*' --select '.data.total > 90' --count",
    "states": "esdb-fold 'order-*' --per-stream",
    "subscription": f"esdb-tail 'order-*' --name s{int(time.time())}-$$ --once",
}
FROM_ORDERS = "FROM events INDEXED BY streams WHERE stream_id GLOB 'order-*'"
STATEMENTS = {
    "read": f"SELECT * {FROM_ORDERS} ORDER BY position",
    "newest": f"SELECT * {FROM_ORDERS} ORDER BY position DESC LIMIT 1000",
    "condition": f"SELECT count(*) {FROM_ORDERS} AND json_extract(data, '$.total') > 90",
}


def make_events(lines: int) -> Iterator[Event]:
    steps = ORDERS * len(TYPES)
    every = max(lines // steps, 1)
    with subprocess.Popen(["big_log", "json", str(lines), "1"], stdout=subprocess.PIPE, text=True) as log:
        assert log.stdout
        for number, line in enumerate(log.stdout):
            yield "web", "Request", line.rstrip()
            if number % every == 0 and (step := number // every) < steps:
                yield f"order-{step % ORDERS}", TYPES[step // ORDERS], f'{{"total":{step % 100}}}'


def fill_store(path: str, events: Iterable[Event]) -> None:
    with subprocess.Popen(["esdb-append", "-q", "--create", "-S", path], stdin=subprocess.PIPE, text=True) as append:
        assert append.stdin
        append.stdin.writelines(f'{{"stream_id":"{stream}","event_type":"{kind}","data":{data}}}\n' for stream, kind, data in events)
    if append.returncode != 0:
        sys.exit(f"the store {path} could not be filled")


def fill_sqlite(path: str, events: Iterable[Event]) -> None:
    with contextlib.closing(sqlite3.connect(path)) as database, database:
        database.execute("CREATE TABLE events(position INTEGER PRIMARY KEY, stream_id TEXT, event_type TEXT, data TEXT)")
        database.executemany("INSERT INTO events VALUES (NULL, ?, ?, ?)", events)
        database.execute("CREATE INDEX streams ON events(stream_id)")


def print_row(name: str, target: float, ours: str, theirs: str, rounds: int) -> None:
    """Runs the commands in turns. The first round only fills the cache."""
    times: dict[str, list[float]] = {ours: [], theirs: []}
    answers = set()
    for command in [ours, theirs] * (rounds + 1):
        start = time.perf_counter()
        answers.add(shell(command))
        times[command].append(time.perf_counter() - start)
    if len(answers) != 1 or "" in answers:
        sys.exit(f"the answers differ or are empty: {ours}, and {theirs}")
    our_time, their_time = (statistics.median(times[command][1:]) for command in (ours, theirs))
    print(f"{1000 * our_time:8.1f} ms against {1000 * their_time:.1f} ms  {name}", file=sys.stderr)
    print(f"{name} {target} {their_time / our_time:.2f}", flush=True)


def make_parser(description: str, lines: int) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=lines)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--directory", help="keep the stores there, and use those of an earlier run")
    return parser


def compare_with_sqlite(lines: int, rounds: int) -> None:
    if not os.path.exists("sqlite.db"):
        fill_sqlite("sqlite.db", make_events(lines))
    for name, statement in STATEMENTS.items():
        count = "" if "--count" in QUESTIONS[name] else " | wc -l"
        print_row(f"category-sqlite-{name}", 0, f"{QUESTIONS[name]} -S plain{count}",
                  f"sqlite3 -batch sqlite.db {shlex.quote(statement)}{count}", rounds)


def main() -> None:
    arguments = make_parser(__doc__, 4000000).parse_args()
    os.environ.update(ESDB_CONFIG="/dev/null")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(arguments.directory or directory)
        if not os.path.exists("plain"):
            fill_store("plain", make_events(arguments.lines))
        if not os.path.exists("compressed"):
            shell("cp -a plain compressed && esdb-scavenge -q -S compressed --compress && sync -f .")
        for store in "plain", "compressed":
            for name, question in QUESTIONS.items():
                command = f"{question} -S {store}"
                print_row(f"category-{store}-{name}", 0.6, command, " -t ".join([command, *TYPES]), arguments.rounds)
        if shutil.which("sqlite3"):
            compare_with_sqlite(arguments.lines, arguments.rounds)
        else:
            print("category-sqlite is skipped: sqlite3 is not installed", file=sys.stderr)


if __name__ == "__main__":
    main()
