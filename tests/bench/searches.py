#!/usr/bin/env python3
"""Searches a large log for texts and regular expressions, with esdb, ripgrep, grep -E and optionally an earlier release of esdb.

The log is made up by big_log. All programs are taken from PATH, and must count the same lines. The files of all of them are first
evicted from the page cache and read again. The row find-cold evicts them before each search, and find-longer has five times as many lines.
The rows find-archived and find-unarchived search a store of which four fifths are archived, with its archives and without.

Standard output has a line for each row: its name, its target, and how many times as fast as the other tool esdb was by the clock.
A name that ends with :cpu compares the processor time instead, and one with :release compares with the release. A row with the
unit % has an upper bound: by how much zones make a store larger, and an import longer than with the release.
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
from pathlib import Path
from typing import NamedTuple

from big_questions import evict, read_afresh, shell

ZONELESS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../lib/zoneless.py")

TEXTS = [  # name, target against ripgrep, store, options of esdb and of ripgrep
    ("find-text", 5, "json", "--grep $ID", "-F $ID"),
    ("find-in-lines", 5, "text", "--grep $ID", "-F $ID"),
    ("find-any-case", 8, "json", "-i --grep $ID", "-iF $ID"),
    ("find-equal", 5, "json", """--select '.data.request_id == "$ID"'""", "-F $ID"),
    ("find-contains", 5, "json", """--select '.data.request_id | contains("$ID")'""", "-F $ID"),
    ("find-words", 8, "json", "-E --grep 'segfault|panic'", "-e 'segfault|panic'"),
    ("find-compressed", 5, "json-compressed", "--grep $ID", "-F $ID"),
    ("find-path", 0.4, "text", "--grep /api/carts/4242", "-F /api/carts/4242"),
    ("find-frequent", 0.35, "json", "--grep deadlock", "-F deadlock"),
    ("find-most", 0.35, "json", "--grep completed", "-F completed"),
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


def measure(command: str, is_cold: bool) -> tuple[Cost, int]:
    """Also returns the count that the command prints."""
    words = shlex.split(command)
    if is_cold:
        evict(".")
    before = Cost(time.perf_counter(), processor_seconds())
    done = subprocess.run(words, stdout=subprocess.PIPE, check=False)
    cost = Cost(time.perf_counter() - before.clock, processor_seconds() - before.processor)
    if done.returncode not in (0, 1) or not done.stdout:  # 1: no line matches
        sys.exit(f"status {done.returncode}: {command}")
    return cost, int(done.stdout)


def race(commands: dict[str, str], rounds: int, is_cold: bool = False) -> dict[str, Cost]:
    """Lets the tools take turns, and returns their median costs as multiples of that of "esdb"."""
    turns = [{tool: measure(command, is_cold) for tool, command in commands.items()} for _ in range(rounds)]
    if len({count for turn in turns for _, count in turn.values()}) > 1:
        sys.exit(f"the answers differ: {turns} from {commands}")
    costs = {tool: Cost(*map(statistics.median, zip(*(turn[tool][0] for turn in turns)))) for tool in commands}
    times = [f"{tool} {cost.clock * 1000:4.0f} ms ({cost.processor * 1000:4.0f})" for tool, cost in costs.items()]
    print(*times, commands["esdb"], sep="  ", file=sys.stderr, flush=True)
    return {tool: Cost(cost.clock / costs["esdb"].clock, cost.processor / costs["esdb"].processor) for tool, cost in costs.items()}


def contestants(store: str, ours: str, ripgrep: str, release: str | None) -> dict[str, str]:
    """The store is named after its log, perhaps with a suffix."""
    commands = {"esdb": f"esdb-read -S {store} web -c {ours}"}
    if release:
        commands["release"] = f"{shlex.quote(release)}/{commands['esdb']}"
    if shutil.which("rg"):
        commands["ripgrep"] = f"rg --no-config --include-zero -c {ripgrep} {store.partition('-')[0]}.log"
    return commands


def report(name: str, target: float, ratios: dict[str, Cost]) -> None:
    if "ripgrep" in ratios:
        print(f"{name} {target} {ratios['ripgrep'].clock:.2f}")
        print(f"{name}:cpu {target / 2} {ratios['ripgrep'].processor:.2f}")  # the targets are for two cores
    if "release" in ratios:
        print(f"{name}:release 0.9 {ratios['release'].clock:.2f}")


def request_id(line: int) -> str:
    """Both kinds of log have the same ids."""
    return str(json.loads(shell(f"sed -n '{line}{{p;q}}' json.log"))["request_id"])


def search_texts(wanted: str, release: str | None, rounds: int) -> None:
    for name, target, store, *options in TEXTS:
        ours, ripgrep = (words.replace("$ID", wanted) for words in options)
        report(name, target, race(contestants(store, ours, ripgrep, release), rounds))


def search_archived(lines: int, rounds: int) -> None:
    wanted = request_id(lines)
    shell(f"cp -a json json-archived && esdb-scavenge -q -S json-archived --archive --no-require-snapshot --keep {lines // 5} web")
    read_afresh("json-archived")
    for name, target, option in ("find-archived", 0.02, ""), ("find-unarchived", 5, "--no-archive"):
        report(name, target, race(contestants("json-archived", f"--grep {wanted} {option}", f"-F {wanted}", None), rounds))
    shutil.rmtree("json-archived")


def search_longer(lines: int, seed: int, wanted: str, rounds: int) -> None:
    shell(f"big_log json {5 * lines} {seed} >longer.log && esdb-append -q -S longer --create --json -t Request web <longer.log")
    read_afresh(".")
    report("find-longer", 20, race(contestants("longer", f"--grep {wanted}", f"-F {wanted}", None), rounds))


def report_growth(name: str, target: float, store: str) -> None:
    """The active segment is never compressed and has a live index, so only the sealed ones count."""
    def size() -> int:
        return sum(index.stat().st_size + index.with_suffix(".log").stat().st_size for index in Path("zoneless").glob("log/*.idx"))

    shell(f"cp -al {store} zoneless")
    with_zones = size()
    shell(f"{shlex.quote(ZONELESS)} zoneless")
    if with_zones > 0:
        print(f"{name} {target} {100 * with_zones / size() - 100:.1f} %")
    shutil.rmtree("zoneless")


def report_import(log: str, option: str, release: str, rounds: int) -> None:
    def seconds(tools: str) -> float:
        shell("rm -rf imported && sync")
        start = time.perf_counter()
        shell(f"{tools}esdb-append -q -S imported --create {option} -t Request web <{log}.log")
        return time.perf_counter() - start

    ratio = statistics.median(seconds("") / seconds(shlex.quote(release) + "/") for _ in range(rounds))
    print(f"zones-import-{log} 25 {100 * ratio - 100:.1f} %")
    shutil.rmtree("imported")


def search_patterns(release: str | None, rounds: int) -> None:
    results = []
    for log, options, pattern in PATTERNS:
        theirs = f"{options} -e {shlex.quote(pattern)}"
        commands = contestants(log, f"{options} -E --grep {shlex.quote(pattern)}", theirs, release)
        results.append(race(commands | {"grep": f"grep -E -c {theirs} {log}.log"}, rounds))
    means = {tool: Cost(*map(statistics.geometric_mean, zip(*(result[tool] for result in results)))) for tool in results[0]}
    report("regex-ripgrep", 1, means)
    print(f"regex-mean 0.8 {means['grep'].clock:.2f}")
    print(f"regex-slowest 0.4 {min(result['grep'].clock for result in results):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=2000000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--release", type=os.path.abspath, metavar="DIRECTORY", help="has the optimized programs of release 1.5")
    arguments = parser.parse_args()
    os.environ.update(ESDB_CONFIG="/dev/null", LC_ALL="C")
    if not shutil.which("rg"):
        print("the rows with ripgrep are skipped: rg is not installed", file=sys.stderr)
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for log, option in ("text", "--lines"), ("json", "--json"):
            shell(f"big_log {log} {arguments.lines} {arguments.seed} >{log}.log")
            shell(f"esdb-append -q -S {log} --create {option} -t Request web <{log}.log")
            if arguments.release:
                report_import(log, option, arguments.release, arguments.rounds)
        shell("esdb-append -q -S json-compressed --create --json -t Request web <json.log")  # a copy would have no live index
        shell("esdb-scavenge -q -S json-compressed --compact-only --compress")
        report_growth("zones-size", 4, "json")
        report_growth("zones-size-compressed", 12, "json-compressed")
        read_afresh(directory)
        print("The times are by the clock, and in parentheses by the processor.", file=sys.stderr)
        wanted = request_id(arguments.lines // 2)
        search_texts(wanted, arguments.release, arguments.rounds)
        search_patterns(arguments.release, arguments.rounds)
        search_archived(arguments.lines, arguments.rounds)
        report("find-cold", 8, race(contestants("json", f"--grep {wanted}", f"-F {wanted}", None), arguments.rounds, is_cold=True))
        search_longer(arguments.lines, arguments.seed, wanted, arguments.rounds)


if __name__ == "__main__":
    main()
