#!/usr/bin/env python3
"""Makes one timeline of five logs, with esdb and with ripgrep or sort on the plain files.

The logs are access logs of big_log. They cover the same days, and are imported one after the other. The time is moved to the beginning
of each line, so that sort can order them. All programs are taken from PATH.

Standard output has a line for each row: its name, its target, and how many times as fast as the other tool esdb was by the clock.
A name that ends with :cpu compares the processor time instead, and the row for memory has a unit. The status is 1 if answers differ
or a program fails.
"""
import argparse
import os
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

from big_questions import read_afresh, shell
from searches import Cost

LOGS = [f"web{n}" for n in range(5)]
FILES = " ".join(f"{log}.log" for log in LOGS)
READ = "esdb-read -S store 'web*' --log-time .data -o data"
SORT = f"sort -s -S 128M -k 1,1 {FILES}"
REQUEST = "7c1f9a3e6e4b0190"
MEMORY_TARGET_MIB = 128


def make_logs(lines: int, seed: int) -> None:
    """The request has a line in the middle of each log."""
    count = lines // len(LOGS)
    program = f"""{{ $4 = $5 = ""; print "2026-03-" day "T" clock "Z", $0 (NR == {(count + 1) // 2} ? " {REQUEST}" : "") }}"""
    for n, log in enumerate(LOGS):
        shell(f"big_log text {count} {seed + n} | awk '{{ day = substr($4, 2, 2); clock = substr($4, 14) }} {program}' >{log}.log")
        shell(f"esdb-append -q -S store --create --lines -t Line {log} <{log}.log")


def measure(command: str) -> tuple[Cost, float]:
    """Also returns the largest resident size in MiB. The output is discarded, but passes through a pipe."""
    began = time.perf_counter()
    with subprocess.Popen(shlex.split(command), stdout=subprocess.PIPE) as child:
        subprocess.run(["cat"], stdin=child.stdout, stdout=subprocess.DEVNULL, check=True)
        _, status, used = os.wait4(child.pid, 0)
    if status != 0:
        sys.exit(f"it failed: {command}")
    return Cost(time.perf_counter() - began, used.ru_utime + used.ru_stime), used.ru_maxrss / 1024


def race(ours: str, theirs: str, rounds: int) -> tuple[Cost, float]:
    """Returns the median cost of their command as a multiple of that of ours, and the most memory that ours took."""
    turns = [(measure(ours), measure(theirs)) for _ in range(rounds)]
    costs = [Cost(*(statistics.median(turn[side][0][kind] for turn in turns) for kind in (0, 1))) for side in (0, 1)]
    for cost, command in zip(costs, (ours, theirs)):
        print(f"{cost.clock * 1000:6.0f} ms ({cost.processor * 1000:6.0f} by the processor)  {command}", file=sys.stderr)
    return Cost(costs[1].clock / costs[0].clock, costs[1].processor / costs[0].processor), max(turn[0][1] for turn in turns)


def check_same(ours: str, theirs: str) -> None:
    if shell(f"{ours} | cksum") != shell(f"{theirs} | cksum"):
        sys.exit(f"the answers differ: {ours}, and {theirs}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=2000000, help="of all logs together")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    os.environ.update(ESDB_CONFIG="/dev/null", TZ="UTC", LC_ALL="C")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        make_logs(arguments.lines, arguments.seed)
        read_afresh(directory)
        if shutil.which("rg"):
            ours, theirs = f"{READ} --grep {REQUEST} -C 3", f"rg --no-config -I --no-context-separator -C 3 -F {REQUEST} {FILES}"
            check_same(f"{ours} | sort", f"{theirs} | sort")
            print(f"timeline-request 3 {race(ours, theirs, 3 * arguments.rounds)[0].clock:.2f}")
        else:
            print("timeline-request is skipped: rg is not installed", file=sys.stderr)
        check_same(READ, SORT)
        ratio, peak = race(READ, SORT, arguments.rounds)
        print(f"timeline-sort 1 {ratio.clock:.2f}")
        print(f"timeline-sort:cpu 1 {ratio.processor:.2f}")
        print(f"timeline-memory {MEMORY_TARGET_MIB} {peak:.1f} MiB")


if __name__ == "__main__":
    main()
