"""csv_round_trip.py SEED: appends random values to $ESDB_STORE, prints them as CSV and TSV, and reads them back."""
import csv
import io
import json
import random
import subprocess
import sys

print("SEED", sys.argv[1])
rng = random.Random(sys.argv[1])
PIECES = [*'=+-@\'",;|\t\r\n \\', "\r\n", "007", "12", "1e5", "true", "null", "a", "ö", "😀", "\ufeff", "＝", "data.a"]
NAMES = ["a", "b", "c"]


def run(*words, given=""):
    return subprocess.run(words, input=given.encode(), stdout=subprocess.PIPE, check=True).stdout.decode()


def value():
    if rng.random() < 0.3:
        return rng.choice([None, True, False, 0, -7, 2.5, -1e-30, 10**25])
    return "".join(rng.choices(PIECES, k=rng.randrange(4)))


def for_spreadsheet(v):
    if not isinstance(v, str):
        return "" if v is None else json.dumps(v)
    return "'" + v if v.lstrip(" ").startswith((*"=+-@\t\r\n", "＝")) else v


rows = [{name: value() for name in NAMES if rng.random() < 0.9} for _ in range(1000)]
run("esdb-append", "-q", "in", given="".join(json.dumps({"event_type": "T", "data": row}) + "\n" for row in rows))
for form, separator in ("csv", ","), ("tsv", "\t"):
    for names in NAMES, NAMES[:1]:
        columns = [f"data.{name}" for name in names]
        read = ["esdb-read", "in", "--output", form, "--fields", ",".join(columns)]
        table = list(csv.reader(io.StringIO(run(*read), newline=""), delimiter=separator, strict=True))
        assert table == [columns] + [[for_spreadsheet(row.get(name)) for name in names] for row in rows], form

        stream = f"{form}-{len(names)}"
        run("esdb-append", "-q", stream, "-t", "T", f"--{form}", "--exact", given=run(*read, "--exact"))
        back = run("esdb-read", stream, "--output", "data").split("\n")[:-1]
        assert len(back) == len(rows), (stream, len(back))
        for row, line in zip(rows, back):
            wanted = {f"data.{name}": row[name] for name in names if name in row}
            assert json.dumps(json.loads(line)) == json.dumps(wanted), (stream, wanted, line)
