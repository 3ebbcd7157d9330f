#!/usr/bin/env python3
"""Asks random logs for timelines, and compares the answers of esdb-read with what sort -s, grep -C and grep -v make of the files.

Each question goes to the directory or to a server. The first half is asked of the log, and the second after parts of it were archived.
The programs are taken from PATH. A failure prints the command, and the status is then 1.
"""
import argparse
import json
import os
import random
import shlex
import subprocess
import sys
import tempfile
import time
import urllib.parse
import urllib.request
from dataclasses import dataclass

START_S = 1709632800
WORDS = [b"error", b"Error", b"timeout", b"health", b"cart", b"ok", b"ok", b"ok", b'"quoted"', b"caf\xc3\xa9", b"caf\xe9"]
TEXTS = ["error", "timeout", "health", "ok", "rare", "rare", '"quoted"', "at frame"]
PATTERNS = ["error|timeout", "^[^ ]+ ok", "he.l+th", "rare", "[05]$"]


@dataclass(frozen=True)
class Line:
    stream: str
    text: bytes  # no other line has the same
    second: int  # its own, or that of the line before it


def run(command: list[str], given: bytes = b"", statuses: tuple[int, ...] = (0,)) -> list[bytes]:
    done = subprocess.run(command, input=given, capture_output=True, check=False)
    if done.returncode not in statuses or done.stderr:
        sys.exit(f"status {done.returncode} from {shlex.join(command)}: {done.stderr.decode(errors='replace')}")
    return done.stdout.split(b"\n")[:-1]


def joined(texts: list[bytes]) -> bytes:
    return b"".join(text + b"\n" for text in texts)


def grep(options: list[str], texts: list[bytes]) -> list[bytes]:
    return run(["grep", "-a", *options], joined(texts), statuses=(0, 1))


def make_log(r: random.Random, stream: str, count: int) -> list[Line]:
    """Many lines share a second, some are late, and some are parts of traces."""
    lines: list[Line] = []
    now = START_S + r.randrange(20)
    for number in range(count):
        words = b" ".join([*r.choices(WORDS, k=r.randint(1, 2)), *[b"rare"] * (r.random() < 0.004), f"{stream}:{number}".encode()])
        if lines and r.random() < 0.15:
            lines.append(Line(stream, b"\tat frame " + words, lines[-1].second))
            continue
        now += r.random() < 0.3
        second = now - (r.randrange(30) if r.random() < 0.05 else 0)
        lines.append(Line(stream, time.strftime("%FT%TZ ", time.gmtime(second)).encode() + words, second))
    return lines


def import_logs(r: random.Random, logs: dict[str, list[Line]]) -> list[Line]:
    """Appends the logs in pieces that take turns, and returns the lines in that order."""
    left = dict(logs)
    appended: list[Line] = []
    while left:
        stream = r.choice(sorted(left))
        size = r.randint(1, len(logs[stream]))
        piece, left[stream] = left[stream][:size], left[stream][size:]
        run(["esdb-append", "-q", "--lines", "-t", "Line", "--no-warn", "input-format", stream], joined([line.text for line in piece]))
        appended += piece
        if not left[stream]:
            del left[stream]
    return appended


def ordered(lines: list[Line], by_time: bool, reverse: bool) -> list[bytes]:
    keyed = [b"%d %s" % (line.second if by_time else 0, line.text) for line in lines]
    texts = [text.partition(b" ")[2] for text in run(["sort", "-s", "-n", "-k", "1,1"], joined(keyed))]
    return texts[::-1] if reverse else texts


def choose_filters(r: random.Random, texts: list[bytes]) -> tuple[list[str], set[bytes]]:
    """Returns options of esdb-read, and the lines that grep leaves."""
    is_regular, case = r.random() < 0.3, ["-i"] * (r.random() < 0.3)
    options: list[str] = []
    for option, inversion in ("--grep", list[str]()), ("--exclude", ["-v"]):
        if chosen := r.sample(PATTERNS if is_regular else TEXTS, r.choice((0, 1, 1, 2))):
            options += [f"{option}={text}" for text in chosen]
            texts = grep(["-E" if is_regular else "-F", *case, *inversion, *(f"--regexp={text}" for text in chosen)], texts)
    return options and [*options, *case, *["-E"] * is_regular], set(texts)


def with_context(matches: list[bytes], logs: dict[str, list[Line]], options: list[str]) -> set[bytes]:
    with open("matches", "wb") as file:
        file.write(joined(matches))
    finding = ["-x", "-F", "-f", "matches", "--no-group-separator", *options]
    return {text for log in logs.values() for text in grep(finding, [line.text for line in log])}


def ask(r: random.Random, stores: list[str], logs: dict[str, list[Line]], appended: list[Line]) -> None:
    streams = r.choice((["log-*"], ["--all"], r.sample(sorted(logs), r.randint(1, len(logs)))))
    lines = [line for line in appended if streams[0] not in logs or line.stream in streams]
    order = r.choice(("", "--log-time=.data", "--log-time=.data", "--log-time=.data --order=position")).split()
    by_time, reverse = len(order) == 1, r.random() < 0.4
    options, passing = choose_filters(r, [line.text for line in lines])
    since = r.choice(lines).second if order and r.random() < 0.3 else 0
    limit = r.choice((None, None, 1, r.randint(2, 400)))
    context = r.choice(("", f"-C{r.randrange(5)}", f"-A{r.randrange(9)}", f"-B{r.randrange(400)} -A{r.randrange(3)}")).split()

    expected = ordered([line for line in lines if line.text in passing and line.second >= since], by_time, reverse)[:limit]
    if context:
        shown = with_context(expected, logs, context)
        expected = ordered([line for line in lines if line.text in shown], by_time, reverse)
    command = ["esdb-read", "-S", r.choice(stores), *streams, *order, *options, *context, *["--reverse"] * reverse,
               *[f"--since=@{since}"] * (since > 0), *[f"-n{limit}"] * (limit is not None), "--strict", "-o", "data"]
    found = run(command)
    if found != expected:
        at = next((i for i, (a, b) in enumerate(zip(found, expected)) if a != b), min(len(found), len(expected)))
        sys.exit(f"{shlex.join(command)}\nline {at} is {found[at:at + 1]}, not {expected[at:at + 1]}")


def page_through(r: random.Random, url: str, appended: list[Line]) -> None:
    """Continues as esdb-httpd(8) describes."""
    reverse = r.random() < 0.5
    beyond = "<" if reverse else ">"
    query = {"log-time": ".data", "order": "time", "reverse": json.dumps(reverse), "jq": "[.logged_us, .position]",
             "limit": str(1 + len(appended) // r.randint(3, 7))}
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    places: list[list[int]] = []
    while page := opener.open(f"{url}/events?{urllib.parse.urlencode(query)}", timeout=600).read().splitlines():
        places += [json.loads(line) for line in page]
        if len(places) > len(appended):
            break
        logged_us, position = places[-1]
        query["select"] = f".logged_us {beyond} {logged_us} or (.logged_us == {logged_us} and .position {beyond} {position})"
    if [appended[position].text for _, position in places] != ordered(appended, True, reverse):
        sys.exit(f"the pages of {query} do not have each event once, in order")


def try_seed(seed: int, questions: int) -> None:
    r = random.Random(seed)
    run(["esdb-init", "store"])
    logs = {stream: make_log(r, stream, r.choice((1, 30, 1500, 1500))) for stream in (f"log-{n}" for n in range(r.randint(2, 5)))}
    appended = import_logs(r, logs)
    with subprocess.Popen(["esdb-httpd", "--listen", "127.0.0.1:0"], stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout
            url = server.stdout.readline().strip().rstrip("/")
            for has_archives in False, True:
                for stream in r.choices(sorted(logs), k=4 * has_archives):
                    before = r.randint(1, len(logs[stream]))
                    run(["esdb-scavenge", "-q", "--no-require-snapshot", "--archive", "--no-warn", "volatile-archives",
                         f"--before-version={before}", stream])
                for _ in range(questions // 2):
                    ask(r, ["store", "store", url], logs, appended)
                page_through(r, url, appended)
        finally:
            server.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, default=1, help="the first")
    parser.add_argument("--seeds", type=int, default=1)
    parser.add_argument("--questions", type=int, default=60, help="for each seed")
    arguments = parser.parse_args()
    os.environ.update(ESDB_CONFIG="/dev/null", ESDB_STORE="store", TZ="UTC", LC_ALL="C")
    for seed in range(arguments.seed, arguments.seed + arguments.seeds):
        print(f"seed {seed}", flush=True)
        with tempfile.TemporaryDirectory() as directory:
            os.chdir(directory)
            try_seed(seed, arguments.questions)
            os.chdir("/")


if __name__ == "__main__":
    main()
