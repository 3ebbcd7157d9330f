#!/usr/bin/env python3
"""random_archives.py QUERIES: asks random queries of a store and of a copy that has archived most of its events.

The copy has archives in two locations, some of which overlap, and both stores erase events before and after archiving. Then
single archives are damaged, given a false manifest or removed: each answer must stay the same, or come with a failure.
It works in the current directory, and takes its numbers from $SEED.
"""
import glob
import io
import json
import os
import random
import shutil
import subprocess
import sys
import tarfile

EVENTS, ROUNDS = 900, 12
BEGIN = 1772323200
STREAMS = ["a-1", "a-2", "a-rare", "b-1", "text"]
rng = random.Random(int(os.environ.get("SEED", "1")))


def run(*command, stdin=None):
    return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, check=True).stdout


def make_event(n, seconds):
    stream = rng.choices(STREAMS, [5, 3, 0.3, 2, 5])[0] if n < EVENTS - 1 else "text"
    event = {"stream_id": stream, "event_id": f"id{n}", "event_type": rng.choice("AB"), "epoch_us": seconds * 10**6}
    word = rng.choice(["plain", "plain", "Needle", 'say "needle"', "needle"])
    if stream == "text":
        has_time = n == EVENTS - 1 or rng.random() < 0.1
        event["data"] = f"2026-03-01T{n // 60:02}:{n % 60:02}:00Z {word}" if has_time else f"    at {word}"
    elif rng.random() < 0.05:
        event["data_base64"] = "/25lZWRsZf8="  # "needle" between two bytes that are not UTF-8
    else:
        event["data"] = {"n": n, "k": rng.randrange(4), "word": word, "pad": "x" * rng.choice([0, 50, 50, 900])}
    return json.dumps(event) + "\n"


def erase_some():
    ids = [f"--erase=id{n}" for n in rng.sample(sorted(unerased), 6)]
    unerased.difference_update(int(option[10:]) for option in ids)
    for store in ("plain", "archived"):
        run("esdb-scavenge", "-q", "-S", store, *ids)


def archive(store, ends, *options):
    for end in ends:
        run("esdb-scavenge", "-q", "-S", store, "--no-require-snapshot", "--before", f"@{end}", *options, "a-*", "b-*", "text")


def make_stores():
    run("esdb-init", "--segment-size", "64K", "plain")
    run("esdb-append", "-q", "-S", "plain", "--preserve", "--batch", "20",
        stdin="".join(make_event(n, seconds) for n, seconds in enumerate(times)).encode())
    shutil.copytree("plain", "archived")
    erase_some()
    shutil.copytree("archived", "twin")
    os.mkdir("far")
    archive("twin", sorted(rng.sample(times[:EVENTS // 2], 3)), "--archive")
    run("esdb-stream", "set", "-S", "archived", "--archive", "*")
    ends = sorted(rng.sample(times[:EVENTS * 9 // 10], ROUNDS))
    archive("archived", ends[:ROUNDS // 2])
    for stream in ("a-1", "text"):
        run("esdb-stream", "set", "-S", "archived", "--archive=far", stream)
    archive("archived", ends[ROUNDS // 2:])
    # A line in the log does not inherit the time of an archived one.
    run("esdb-scavenge", "-q", "-S", "archived", "--no-require-snapshot", "--keep", "1", "text")
    for path in glob.glob("twin/archive/*/*"):
        copy = path.replace("twin", "archived", 1)
        if rng.random() < 0.6 and not os.path.exists(copy):
            os.makedirs(os.path.dirname(copy), exist_ok=True)
            shutil.copy(path, copy)
    # Compaction replaces the records of removals by summaries once their segment is sealed, so that readers have to search.
    run("esdb-append", "-q", "-S", "archived", "--batch", "1", "filler",
        stdin=(json.dumps({"event_type": "F", "data": "x" * 12000}) + "\n").encode() * 12)
    erase_some()


def make_query():
    def maybe(chance, *choices):
        return rng.choice(choices) if rng.random() < chance else []

    low, high = sorted(rng.randrange(EVENTS) for _ in range(2))
    if rng.random() < 0.25:
        query = ["text", "--log-time", ".data"]
        query += maybe(0.5, ["--since", f"2026-03-01T{low // 60:02}:{low % 60:02}:00Z"])
        query += rng.choice([["--jq", "[.version, .logged_us]"], ["--count-by", "hour"]])
    else:
        query = rng.choice([["a-*", "b-*", "text"], ["a-*", "b-*"], ["a-1"], ["a-rare", "b-1"]])
        query += maybe(0.4, ["--since", f"@{times[low]}"]) + maybe(0.4, ["--until", f"@{times[high]}"])
        query += maybe(0.2, ["--select", '.data.k? == 1'], ["--select", '.version | @base64 | length > 3'], ["-t", "A"])
        query += maybe(0.4, ["--count"], ["--count-by", "stream,type"], ["--max", ".version", "--sum", ".position"],
                       ["--jq", ".event_id"])
    query += maybe(0.3, ["--from", str(low)]) + maybe(0.3, ["--to", str(high)])
    query += maybe(0.15, ["--versions", f"{low // 4}..{high // 3}"])
    query += maybe(0.3, ["--grep", "needle"], ["--grep", "needle", "-i"], ["--grep", '"needle'], ["--grep", "needle", "--invert-match"])
    return query + maybe(0.5, ["-r"]) + maybe(0.4, ["-n", "1"], ["-n", "40"]) + ["--threads", rng.choice("13")]


def ask(store, query):
    result = subprocess.run(["esdb-read", "-S", store, *query], capture_output=True, check=False)
    if result.returncode not in (0, 5, 9):
        sys.exit(f"status {result.returncode} in {store}: {query}: {result.stderr}")
    return result.returncode, result.stdout


def falsify(path):
    """Moves the archive's positions and times far away, in the manifest alone."""
    members = tarfile.open(fileobj=io.BytesIO(run("zstd", "-dc", path)))
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as out:
        for member in members:
            content = members.extractfile(member).read()
            if member.name == "manifest.json":
                manifest = json.loads(content)
                is_early = rng.random() < 0.5
                for end in ("first", "last"):
                    manifest[f"{end}_position"] = 0 if is_early else EVENTS - 1
                    manifest[f"{end}_epoch_us"] = (BEGIN if is_early else times[-1]) * 10**6
                content = json.dumps(manifest, separators=(",", ":")).encode() + b"\n"
            member.size = len(content)
            out.addfile(member, io.BytesIO(content))
    with open(path, "wb") as file:
        file.write(run("zstd", "-c", stdin=packed.getvalue()))


def cut_short(path):
    os.truncate(path, os.path.getsize(path) // 2)


times = sorted(BEGIN + rng.randrange(EVENTS // 2) for _ in range(EVENTS))
unerased = set(range(EVENTS - 1))
make_stores()
queries = [make_query() for _ in range(int(sys.argv[1]))]
answers = [ask("plain", query) for query in queries]
for query, answer in zip(queries, answers):
    if answer[0] != 0 or ask("archived", query) != answer:
        sys.exit(f"the answers differ: {query}")

failures = 0
for harm in [falsify, cut_short, os.remove] * 2:
    path = rng.choice(sorted(glob.glob("archived/archive/[ab]-1/*") + glob.glob("far/a-1/*")))
    shutil.copy(path, "intact")
    harm(path)
    for query, answer in rng.sample(list(zip(queries, answers)), len(queries) // 6):
        status, output = ask("archived", query)
        failures += status != 0
        if status == 0 and output != answer[1]:
            sys.exit(f"after {harm.__name__} of {path}, the answer is silently wrong: {query}")
    os.replace("intact", path)
print(f"{len(queries)} answers are equal, {failures} reads reported harm")
