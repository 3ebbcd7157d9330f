#!/usr/bin/env python3
"""Asks everyday jq questions of a made-up service log, through esdb and through jq, and compares answers and times.

A line of a list is select, jq or reduce, a tab, and a program; empty lines and those that begin with # are skipped.
One search is also compared with DuckDB, if that is installed. All programs are taken from PATH.

Standard error shows each question. Standard output has a line for each figure: its name, its target, and how many times
as fast as the other tool esdb was. The status is 1 if answers differ or a program fails.
"""
import argparse
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
TUNED_LIST = HERE / "questions.tsv"  # esdb was tuned with these questions, so their target is higher
READ = ["esdb-read", "--all"]


def timed(command: list[str]) -> tuple[float, bytes]:
    start = time.perf_counter()
    result = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    found_nothing = command[0] == "rg" and result.returncode == 1
    if result.returncode != 0 and not found_nothing:
        sys.exit(f"status {result.returncode}: {command}")
    return time.perf_counter() - start, result.stdout


def compare(ours: list[str], theirs: list[str], rounds: int) -> float:
    """Returns how many times as fast our command is, as the median of interleaved rounds."""
    ratios = []
    for _ in range(rounds):
        our_time, our_answer = timed(ours)
        their_time, their_answer = timed(theirs)
        if our_answer != their_answer:
            sys.exit(f"the answers of esdb and {theirs[0]} differ: {ours[-1]}")
        ratios.append(their_time / our_time)
    ratio = statistics.median(ratios)
    print(f"{ratio:8.2f} x {theirs[0]}  {ours[-2]} {ours[-1]}", file=sys.stderr)
    return ratio


def report(name: str, target: float, ratio: float) -> None:
    print(f"{name} {target} {ratio:.2f}", flush=True)


def read_list(path: Path) -> list[tuple[str, str]]:
    questions = []
    for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1):
        if not line or line.startswith("#"):
            continue
        kind, _, program = line.partition("\t")
        if kind not in ("select", "jq", "reduce") or not program:
            sys.exit(f"{path}:{number}: expected select, jq or reduce, a tab, and a program")
        questions.append((kind, program))
    if not questions:
        sys.exit(f"{path}: there are no questions")
    return questions


def ask(kind: str, program: str, lines: str, rounds: int) -> float:
    ours, theirs = {
        "select": ([*READ, "--fields", "position", "--select"], [f"select({program}) | {{position}}"]),
        "jq": ([*READ, "--jq"], [program]),
        "reduce": (["esdb-fold", "--all", "--reduce"], ["-n", f"reduce inputs as $event (null; {program})"]),
    }[kind]
    return compare([*ours, program], ["jq", "-c", *theirs, lines], rounds)


def against_jq(lists: list[Path], lines: str, rounds: int) -> None:
    everything = []
    for path in lists:
        results = [(kind, ask(kind, program, lines, rounds)) for kind, program in read_list(path)]
        target = 15 if path.resolve() == TUNED_LIST else 10
        report(path.stem, target, statistics.geometric_mean(ratio for _, ratio in results))
        everything += results
    report("questions-slowest", 1, min(ratio for _, ratio in everything))
    reducers = [ratio for kind, ratio in everything if kind == "reduce"]
    if reducers:
        report("questions-reducers", 2, min(reducers))


def against_duckdb(lines: str, rounds: int) -> None:
    """DuckDB is told the columns, so that it neither guesses them nor converts others."""
    quoted = lines.replace("'", "''")
    query = (f"SELECT count(*) FROM read_ndjson('{quoted}', columns = {{data: 'STRUCT(message VARCHAR)'}}) "
             "WHERE regexp_matches(data.message, 'timeout', 'i')")
    ours = [*READ, "--count", "--select", '.data.message | test("timeout"; "i")']
    theirs = ["duckdb", "-init", "/dev/null", "-batch", "-csv", "-noheader", "-c", query]
    report("test-any-case", 1, compare(ours, theirs, rounds))


def make_log(events: int, lines: str) -> None:
    script = 'set -o pipefail; "$0" "$1" "$2" | esdb-append -q --create && esdb-read --all >"$3"'
    subprocess.run(["bash", "-c", script, sys.executable, HERE / "service_log.py", str(events), lines], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("lists", nargs="*", type=Path, default=sorted(HERE.glob("questions*.tsv")), metavar="LIST",
                        help="the default is every questions*.tsv beside this script")
    parser.add_argument("--events", type=int, default=200000)
    parser.add_argument("--rounds", type=int, default=1, help="for each question; searches take five times as many")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        os.environ.update(ESDB_STORE=directory + "/store", ESDB_CONFIG="/dev/null")
        lines = directory + "/events.jsonl"
        make_log(options.events, lines)
        against_jq(options.lists, lines, options.rounds)
        if shutil.which("duckdb"):
            against_duckdb(lines, 5 * options.rounds)
        else:
            print("no duckdb here: esdb is not compared with it", file=sys.stderr)


if __name__ == "__main__":
    main()
