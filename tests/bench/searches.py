#!/usr/bin/env python3
"""Searches a large log for texts and regular expressions, with esdb, ripgrep, grep -E and optionally an earlier release of esdb.

The log is made up by big_log. All programs are taken from PATH, and must count the same lines. The files of all of them are first
evicted from the page cache and read again.

Standard output has a line for each row: its name, its target, and how many times as fast as the other tool esdb was by the clock.
A name that ends with :cpu compares the processor time instead, and one with :release compares with the release.
Standard error has the times of each search. The status is 1 if answers differ or a program fails.
"""
import argparse
import json
import os
import resource
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from typing import NamedTuple

from big_questions import read_afresh, shell

TEXTS = [  # name, targets against ripgrep and against release 1.4, log, options of esdb and of ripgrep
    ("find-text", 0.5, 1.5, "json", "--grep $ID", "-F $ID"),
    ("find-any-case", 0.5, 2.4, "json", "-i --grep $ID", "-iF $ID"),
    ("find-equal", 0.5, 1.4, "json", """--select '.data.request_id == "$ID"'""", "-F $ID"),
    ("find-contains", 0.5, 1.4, "json", """--select '.data.request_id | contains("$ID")'""", "-F $ID"),
    ("find-path", 0.35, 3.5, "text", "--grep /api/carts/4242", "-F /api/carts/4242"),
]
PATTERNS = [  # log, options, pattern
    ("text", "", "timeout|refused|denied"),
    ("text", "-i", "error|fatal"),
    ("text", "", "POST|DELETE"),
    ("text", "", '" 50[0-9] '),
    ("text", "", r"^10\.[0-9]+\.1\."),
    ("text", "", "[0-9]{6} "),
    ("text", "", "GET .*cart.* 404"),
    ("json", "-i", "timeout|refused"),
    ("json", "", '"status":5[0-9][0-9]'),
    ("json", "", r"\bu1[0-9]{2}\b"),
]


class Cost(NamedTuple):
    """In seconds, or as a multiple of what esdb takes."""
    clock: float
    processor: float


def processor_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def measure(command: str) -> tuple[Cost, int]:
    """Also returns the count that the command prints."""
    words = shlex.split(command)
    before = Cost(time.perf_counter(), processor_seconds())
    done = subprocess.run(words, stdout=subprocess.PIPE, check=False)
    cost = Cost(time.perf_counter() - before.clock, processor_seconds() - before.processor)
    if done.returncode not in (0, 1) or not done.stdout:  # 1: no line matches
        sys.exit(f"status {done.returncode}: {command}")
    return cost, int(done.stdout)


def race(commands: dict[str, str], rounds: int) -> dict[str, Cost]:
    """Lets the tools take turns, and returns their median costs as multiples of that of "esdb"."""
    turns = [{tool: measure(command) for tool, command in commands.items()} for _ in range(rounds)]
    if len({count for turn in turns for _, count in turn.values()}) > 1:
        sys.exit(f"the answers differ: {turns} from {commands}")
    costs = {tool: Cost(*map(statistics.median, zip(*(turn[tool][0] for turn in turns)))) for tool in commands}
    times = [f"{tool} {cost.clock * 1000:4.0f} ms ({cost.processor * 1000:4.0f})" for tool, cost in costs.items()]
    print(*times, commands["esdb"], sep="  ", file=sys.stderr, flush=True)
    return {tool: Cost(cost.clock / costs["esdb"].clock, cost.processor / costs["esdb"].processor) for tool, cost in costs.items()}


def contestants(log: str, ours: str, ripgrep: str, release: str | None) -> dict[str, str]:
    commands = {"esdb": f"esdb-read -S {log} web -c {ours}"}
    if release:
        commands["release"] = f"{shlex.quote(release)}/{commands['esdb']}"
    if shutil.which("rg"):
        commands["ripgrep"] = f"rg --no-config --include-zero -c {ripgrep} {log}.log"
    return commands


def report(name: str, ripgrep_target: float, release_target: float, ratios: dict[str, Cost]) -> None:
    if "ripgrep" in ratios:
        print(f"{name} {ripgrep_target} {ratios['ripgrep'].clock:.2f}")
        print(f"{name}:cpu {ripgrep_target / 2} {ratios['ripgrep'].processor:.2f}")  # the targets are for two cores
    if "release" in ratios:
        print(f"{name}:release {release_target} {ratios['release'].clock:.2f}")


def search_texts(release: str | None, rounds: int) -> None:
    request_id = json.loads(shell("head -n 1 json.log"))["request_id"]
    for name, ripgrep_target, release_target, log, *options in TEXTS:
        ours, ripgrep = (words.replace("$ID", request_id) for words in options)
        report(name, ripgrep_target, release_target, race(contestants(log, ours, ripgrep, release), rounds))


def search_patterns(release: str | None, rounds: int) -> None:
    results = []
    for log, options, pattern in PATTERNS:
        theirs = f"{options} -e {shlex.quote(pattern)}"
        commands = contestants(log, f"{options} -E --grep {shlex.quote(pattern)}", theirs, release)
        results.append(race(commands | {"grep": f"grep -E -c {theirs} {log}.log"}, rounds))
    means = {tool: Cost(*map(statistics.geometric_mean, zip(*(result[tool] for result in results)))) for tool in results[0]}
    report("regex-ripgrep", 1, 1.5, means)
    print(f"regex-mean 0.8 {means['grep'].clock:.2f}")
    print(f"regex-slowest 0.4 {min(result['grep'].clock for result in results):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=2000000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--release", type=os.path.abspath, metavar="DIRECTORY", help="has the optimized programs of release 1.4")
    arguments = parser.parse_args()
    os.environ.update(ESDB_CONFIG="/dev/null", LC_ALL="C")
    if not shutil.which("rg"):
        print("the rows with ripgrep are skipped: rg is not installed", file=sys.stderr)
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for log, option in ("text", "--lines"), ("json", "--json"):
            shell(f"big_log {log} {arguments.lines} {arguments.seed} >{log}.log")
            shell(f"esdb-append -q -S {log} --create {option} -t Request web <{log}.log")
        read_afresh(directory)
        print("The times are by the clock, and in parentheses by the processor.", file=sys.stderr)
        search_texts(arguments.release, arguments.rounds)
        search_patterns(arguments.release, arguments.rounds)


if __name__ == "__main__":
    main()
