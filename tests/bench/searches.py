#!/usr/bin/env python3
"""Searches a large log for regular expressions, with esdb, grep -E and ripgrep, and checks that all count the same lines.

The log is made up by big_log. All programs are taken from PATH.

Standard output has a line for each row: its name, its target, and how many times as fast as the other tool esdb was.
Standard error has the same for each search. The status is 1 if answers differ or a program fails.
"""
import argparse
import os
import shlex
import shutil
import statistics
import sys
import tempfile

from big_questions import compare, shell

SEARCHES = [  # log, options, pattern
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


def ratios_to(tool: str, rounds: int) -> list[float]:
    ratios = []
    for log, options, pattern in SEARCHES:
        ours = f"esdb-read -S {log} web -c {options} -E --grep {shlex.quote(pattern)}"
        theirs = f"{tool} -c {options} -e {shlex.quote(pattern)} {log}.log"
        ratios.append(compare(ours, f"{theirs} || [ $? = 1 ]", rounds))  # 1: no line matches
        print(f"{ratios[-1]:6.2f}  {theirs}", file=sys.stderr)
    return ratios


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=2000000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    os.environ.update(ESDB_CONFIG="/dev/null", LC_ALL="C")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for log, option in ("text", "--lines"), ("json", "--json"):
            shell(f"big_log {log} {arguments.lines} {arguments.seed} >{log}.log")
            shell(f"esdb-append -q -S {log} --create {option} -t Request web <{log}.log && sync -f .")
        ratios = ratios_to("grep -E", arguments.rounds)
        print(f"regex-mean 0.8 {statistics.geometric_mean(ratios):.2f}")
        print(f"regex-slowest 0.4 {min(ratios):.2f}")
        if shutil.which("rg"):
            print(f"regex-ripgrep 0.3 {statistics.geometric_mean(ratios_to('rg --include-zero', arguments.rounds)):.2f}")
        else:
            print("regex-ripgrep is skipped: rg is not installed", file=sys.stderr)


if __name__ == "__main__":
    main()
