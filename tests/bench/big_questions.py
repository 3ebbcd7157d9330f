#!/usr/bin/env python3
"""Asks a large log everyday questions, through esdb and through the tool that people use on the plain file.

The log is made up by big_log. One store has the same lines in 20 streams, which take turns every 100 lines. All programs
are taken from PATH. A row is left out, with a note, if its other tool is not installed.

Standard output has a line for each row: its name, its target, and how many times as fast as the other tool esdb was.
The status is 1 if answers differ or a program fails.
"""
import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

LOGS, TURN = 20, 100
WINDOW = "--since 2026-03-10T10:00 --until 2026-03-10T10:59:59.999"
DUCK = "duckdb -csv -noheader -c"
TEXT = "read_csv('text.log', columns={l: 'varchar'}, delim='|', quote='', escape='', header=false, auto_detect=false)"
STATUS_BY_AWK = "awk '{n[$9]++} END {print n[200]}' text.log"
ROWS = [  # name, target, esdb, the other tool; the answer is the last number that each prints
    ("big-named", 0.8, "esdb-read -S json web --grep $ID --count", "esdb-read -S json --all --grep $ID --count"),
    ("big-compressed", 1, "esdb-read -S packed web --grep $ID --count", "zstd -dc json.log.zst | rg -cF $ID"),
    ("big-regex", 0.4, """esdb-read -S text web --select '.data | test("\\" 50[0-9] ")' --count""",
     """grep -cE '" 50[0-9] ' text.log"""),
    ("big-column", 1, """esdb-read -S text web --count-by '.data | split(" ")[8]' --top 1""", STATUS_BY_AWK),
    ("big-parse", 1.5, "esdb-read -S text web --parse combined --count-by .data.status --top 1", STATUS_BY_AWK),
    ("big-capture", 0.5, """esdb-read -S text web --count-by '.data | capture("\\" (?<s>[0-9]+) ").s' --top 1""",
     f"""{DUCK} "select count(*) n from {TEXT} group by regexp_extract(l, '\\" ([0-9]+) ', 1) order by n desc limit 1" """),
    ("big-hour-text", 2, f"esdb-read -S text web --log-time .data {WINDOW} --count",
     """awk '$4 >= "[10/Mar/2026:10" && $4 < "[10/Mar/2026:11" {n++} END {print n}' text.log"""),
    ("big-hour-json", 1.5, f"esdb-read -S json web --log-time .data.time {WINDOW} --count",
     f"""{DUCK} "select count(*) from 'json.json' where time::timestamp >= '2026-03-10 10:00' and time::timestamp < '2026-03-10 11:00'" """),
    ("big-field", 1.5, "esdb-read -S json web --count-by .data.status --top 1",
     f"""{DUCK} "select count(*) n from 'json.json' group by status order by n desc limit 1" """),
    ("big-percentile", 1, "esdb-read -S json web --count-by .data.host --percentile 99 .data.ms --top 1",
     f"""{DUCK} "select quantile_disc(ms, 0.99) from 'json.json' group by host order by count(*) desc limit 1" """),
    ("big-distinct", 1, "esdb-read -S json web --count-by .data.host --distinct .data.ip --top 1",
     f"""{DUCK} "select count(distinct ip) from 'json.json' group by host order by count(*) desc limit 1" """),
    ("big-1-of-20", 0.5, "esdb-read -S many web2 --grep $ID --count", "rg -cF $ID web2.log"),
    ("big-3-of-20", 0.5, "esdb-read -S many web2 web9 web15 --grep $ID --count", "rg -IcF $ID web2.log web9.log web15.log"),
]


def shell(command: str) -> str:
    result = subprocess.run(command, shell=True, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"status {result.returncode}: {command}")
    return result.stdout


def timed(command: str, before: str, answer: str) -> tuple[float, float]:
    """Returns the seconds that the command takes, and the last number that it and `answer` print. The other commands are not timed."""
    shell(before)
    start = time.perf_counter()
    output = shell(command)
    seconds = time.perf_counter() - start
    return seconds, float(re.findall(r"[0-9]+(?:\.[0-9]+)?", output + shell(answer))[-1])


def evict(directory: str) -> None:
    """Evicts the files from the page cache."""
    for path in Path(directory).rglob("*"):
        if path.is_file():
            with path.open("rb", buffering=0) as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def read_afresh(directory: str) -> None:
    """Evicts the files, and reads them again. Writing may have left them in smaller pages than reading does, which can make a program
    that maps them 2.5 times as slow."""
    evict(directory)
    for path in Path(directory).rglob("*"):
        if path.is_file():
            with path.open("rb", buffering=0) as file:
                while file.read(128 << 10):
                    pass


def make_interleaved() -> None:
    """Makes the store `many` from json.log, and a file for each of its streams."""
    files = [open(f"web{n}.log", "w", encoding="ascii") for n in range(LOGS)]
    with open("json.log", encoding="ascii") as log, open("many.jsonl", "w", encoding="ascii") as events:
        for number, line in enumerate(log):
            n = number // TURN % LOGS
            files[n].write(line)
            events.write(f'{{"stream_id":"web{n}","event_type":"Request","data":{line.rstrip()}}}\n')
    for file in files:
        file.close()
    shell("esdb-append -q -S many --create <many.jsonl && rm many.jsonl")


def make_stores(lines: int, seed: int) -> None:
    shell(f"big_log text {lines} {seed} >text.log && big_log json {lines} {seed} >json.log && ln json.log json.json")
    shell("esdb-append -q -S text --create --lines -t Line web <text.log")
    shell("esdb-append -q -S json --create --lines --content-type application/json -t Request web <json.log")
    shell("cp -a json packed && esdb-scavenge -q -S packed --compress --all --before-version 0")
    if shutil.which("zstd"):
        shell("zstd -q json.log")
    make_interleaved()
    os.environ["ID"] = json.loads(shell("head -n 1 web2.log"))["request_id"]


def compare(ours: str, theirs: str, rounds: int, before: str = "", answers: tuple[str, str] = ("", "")) -> float:
    """Returns how many times as fast our command is, as the median of interleaved rounds."""
    ratios = []
    for _ in range(rounds):
        our_time, our_answer = timed(ours, before, answers[0])
        their_time, their_answer = timed(theirs, before, answers[1])
        if our_answer != their_answer:
            sys.exit(f"the answers differ: {our_answer} from {ours}, {their_answer} from {theirs}")
        ratios.append(their_time / our_time)
    return statistics.median(ratios)


def print_rows(rows: list[tuple[str, float, str, str]], rounds: int) -> None:
    for name, target, ours, theirs in rows:
        missing = [tool for tool in ("rg", "zstd", "duckdb") if tool in theirs.split() and not shutil.which(tool)]
        if missing:
            print(f"{name} is skipped: {missing[0]} is not installed", file=sys.stderr)
        else:
            print(f"{name} {target} {compare(ours, theirs, rounds):.2f}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--lines", type=int, default=2000000)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=3)
    arguments = parser.parse_args()
    os.environ.update(ESDB_CONFIG="/dev/null", TZ="UTC", LC_ALL="C")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        make_stores(arguments.lines, arguments.seed)
        read_afresh(directory)
        print_rows(ROWS, arguments.rounds)


if __name__ == "__main__":
    main()
