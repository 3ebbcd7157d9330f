#!/usr/bin/env python3
"""Imports and exports a log in the ways that the README teaches, with esdb and with DuckDB.

The log is made up by big_log. DuckDB imports into a database file, and exports from the file of JSON lines. After each
command, and outside its time, a checksum is taken of all values of its result. All programs are taken from PATH.

Standard output has a line for each row: its name, its target, and how many times as fast as DuckDB esdb was. With --memory,
it has one row for the most memory that any of esdb's commands took, and standard error has the figure of each.
The status is 1 if results differ or a program fails.
"""
import argparse
import os
import shlex
import shutil
import sys
import tempfile

from big_questions import DUCK, compare, shell

APPEND = "esdb-append -q -S new --create web"
IMPORTS = [  # name, target, options of esdb-append, input, the fields that give the log's columns back
    ("import-lines", 1.8, "-t Request --lines --content-type application/json", "log.json", "data[]"),
    ("import-json", 1.8, "-t Request --json", "log.json", "data[]"),
    ("import-map-type", 1.5, "--map event_type=.level", "log.json", "data.time,event_type,data[]"),
    ("import-map-three", 1.2,
     "--map event_type=.level --map epoch_us=.time --raise-times --map metadata.correlation_id=.request_id", "log.json",
     "time,event_type,data[],metadata.correlation_id"),
    ("import-csv", 1.3, "-t Request --csv --text request_id", "log.csv", "data[]"),
]
EXPORTS = [  # name, target, fields for esdb-read, columns for DuckDB
    ("export-three", 1.5, "data.path,data.status,data.ms", "path, status, ms"),
    ("export-all", 1, "data[]", "*"),
]
ORDERED_LINES_MAX = 30 * 86400  # big_log keeps its times in order while it writes at most one line a second
MEMORY_TARGET_MB = 200
CLEAN = "rm -rf new new.* && sync -f ."
# This covers the order of the rows. DuckDB parses numbers and times, so their spelling does not matter.
CHECKSUM = f"""{DUCK} "select sum(hash(t)) from (select row_number() over (), * from 'new.csv') t" """


def export(store: str, fields: str) -> str:
    return f"esdb-read -S {store} web --fields '{fields}' --output csv"


def print_speeds(rounds: int) -> None:
    shell(f"{APPEND} {IMPORTS[0][2]} <log.json && mv new store")
    for name, target, options, file, fields in IMPORTS:
        theirs = f"""duckdb new.db -c "create table log as from '{file}'; checkpoint" """
        answers = f"{export('new', fields)} >new.csv && {CHECKSUM}", f"""duckdb new.db -c "copy log to 'new.csv'" && {CHECKSUM}"""
        print(f"{name} {target} {compare(f'{APPEND} {options} <{file}', theirs, rounds, CLEAN, answers):.2f}", flush=True)
    for name, target, fields, columns in EXPORTS:
        ours = f"{export('store', fields)} >new.csv"
        theirs = f"""{DUCK} "copy (select {columns} from 'log.json') to 'new.csv'" """
        print(f"{name} {target} {compare(ours, theirs, rounds, CLEAN, (CHECKSUM, CHECKSUM)):.2f}", flush=True)


def peak_memory(name: str, command: str) -> float:
    """Returns the largest resident size in MB, which includes mapped files."""
    megabytes = int(shell(f"timing run /bin/sh -c {shlex.quote(command)}").split()[-1]) * 1024 / 1e6
    print(f"{name} took {megabytes:.0f} MB", file=sys.stderr)
    return megabytes


def print_memory() -> None:
    peaks = []
    for name, _, options, file, _ in IMPORTS:
        shell(CLEAN)
        peaks.append(peak_memory(name, f"{APPEND} {options} <{file}"))
    peaks += [peak_memory(name, export("new", fields)) for name, _, fields, _ in EXPORTS]
    print(f"pipes-memory {MEMORY_TARGET_MB} {max(peaks):.1f} MB")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=1000000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--memory", action="store_true")
    arguments = parser.parse_args()
    if arguments.lines > ORDERED_LINES_MAX and not arguments.memory:
        parser.error(f"with more than {ORDERED_LINES_MAX} lines, --raise-times changes times, and the results cannot be compared")
    if not shutil.which("duckdb"):
        print("the imports and exports are skipped: duckdb is not installed", file=sys.stderr)
        return
    os.environ.update(ESDB_CONFIG="/dev/null", TZ="UTC", LC_ALL="C")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        shell(f"""big_log json {arguments.lines} {arguments.seed} >log.json && {DUCK} "copy (from 'log.json') to 'log.csv'" """)
        if arguments.memory:
            print_memory()
        else:
            print_speeds(arguments.rounds)


if __name__ == "__main__":
    main()
