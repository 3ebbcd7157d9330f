#!/usr/bin/env python3
"""Asks questions of a month of logs, of which esdb has archived all but the last day, and of daily files that zstd has compressed.

The log is made up by big_log, and has a stream for each of its hosts. All programs are taken from PATH. A row is left out,
with a note, if its other tool is not installed.

Standard output has a line for each row: its name, its target, and how many times as fast as the other tool esdb was.
The status is 1 if answers differ or a program fails.
"""
import argparse
import json
import os
import shutil
import sys
import tempfile

from big_questions import DUCK, WINDOW, print_rows, shell

READ = "esdb-read --with-archive 'log-*'"
ALL_FILES = "zstd -dc days/*.zst"
BYTES = "rg -o 'bytes.:[0-9]+'"
ROWS = [  # as in big_questions.py
    ("archived-search", 0.8, f"{READ} --grep $ID --count", f"{ALL_FILES} | rg -cF $ID"),
    ("archived-field", 0.8, f"{READ} --count-by .data.status --top 1",
     f"""{DUCK} "select count(*) n from read_json('days/*.json.zst') group by status order by n desc limit 1" """),
    ("archived-hour", 4, f"{READ} {WINDOW} --count", f"{ALL_FILES} | rg -cF 2026-03-10T10:"),
    ("archived-oldest", 4, f"{READ} -n 1 --fields data.bytes", f"{ALL_FILES} | sed -n 1p | {BYTES}"),
    ("archived-newest", 10, f"{READ} -r -n 1 --fields data.bytes", f"{ALL_FILES} | tail -n 1 | {BYTES}"),
]


def make_store(lines: int, seed: int) -> None:
    """Makes the store as a nightly scavenge leaves it, and the daily files."""
    shell(f"big_log json {lines} {seed} | sort >json.log")
    shell("""mkdir days && awk '{print >("days/" substr($0, 10, 10) ".json")}' json.log && zstd -q --rm days/*.json""")
    shell("esdb-append -q --create -t Request --map epoch_us=.time --map 'stream_id=log-{.host}' <json.log")
    for day in range(2, 31):
        shell(f"esdb-scavenge -q --archive --no-require-snapshot --before 2026-03-{day:02} 'log-*'")
    os.environ["ID"] = json.loads(shell(f"sed -n '{lines // 2}{{p;q}}' json.log"))["request_id"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=3000000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    if not shutil.which("zstd"):
        print("the questions to archives are skipped: zstd is not installed", file=sys.stderr)
        return
    os.environ.update(ESDB_CONFIG="/dev/null", ESDB_STORE="store", TZ="UTC", LC_ALL="C")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        make_store(arguments.lines, arguments.seed)
        print_rows(ROWS, arguments.rounds)


if __name__ == "__main__":
    main()
