"""Builds a small store that has every kind of record three times: in compressed segments, in sealed ones and in the active one.
The current directory gets the folders store, backup and target (a continuous backup), and the files that the commands name."""

import json
import os
import random

from disk import read_files
from tools import must

AGES = ("packed", "sealed", "active")


def write(path, text):
    with open(path, "w") as file:
        file.write(text)


def segments():
    return sorted(name for name in os.listdir("store/log") if name.endswith(".log"))


def append(stream, first, count, event_type="Noted", tags=("red",)):
    for n in range(first, first + count):
        event = {"event_id": f"{stream}-{n}", "event_type": event_type, "data": {"n": n + 1, "text": "secret"},
                 "metadata": {"tags": list(tags)}}
        must(f"esdb-append -q {stream}", json.dumps(event))


def seal_segment():
    count = len(segments())
    noise = random.Random(count)
    while len(segments()) == count:
        must("esdb-append -q --lines -t Filler filler", "".join(noise.randbytes(1500).hex() + "\n" for _ in range(4)))


def write_events(age):
    for name in ("truncated", "deleted", "undeleted", "erased", "closed", "cart", "logs", "audit-kept", "jobs", "mails", "visits"):
        append(f"{name}-{age}", 0, 5 if name in ("truncated", "cart", "visits") else 3)
    append(f"typed-{age}", 0, 2, f"Typed{age}")


def write_records(age):
    """Most records replace an older one, which a reader might take instead."""
    def do(command, text="", allowed=(0,)):
        return must(command.replace("AGE", age), text.replace("AGE", age), allowed)

    do("esdb-stream delete deleted-AGE")
    do("esdb-stream delete undeleted-AGE")
    do("esdb-stream undelete undeleted-AGE")
    do("esdb-stream truncate --no-require-snapshot --ignore-subscriptions --before 1 truncated-AGE")
    do("esdb-stream truncate --no-require-snapshot --ignore-subscriptions --before 3 truncated-AGE")
    do("esdb-stream delete --hard --confirm closed-AGE closed-AGE")
    do("esdb-scavenge -q --erase erased-AGE-2 --no-compact", allowed=(0, 9))
    do("esdb-fold --upto 1 --save-snapshot cart-AGE")
    do("esdb-fold --upto 3 --save-snapshot cart-AGE")
    do("esdb-snapshot save --version 4 cart-AGE", '{"mistake":true}')
    do("esdb-snapshot delete --at 4 cart-AGE")
    append(f"cart-{age}", 5, 1, tags=("blue",))
    do("esdb-stream set --max-count 1 logs-AGE")
    do("esdb-stream set --max-count 50 logs-AGE")
    do("esdb-stream set --max-age 36500d audit-kept-AGE")
    do("esdb-sub create worker-AGE jobs-AGE")
    do("esdb-stream set --max-count 1 jobs-AGE")
    do("esdb-stream set --max-count 2 --archive visits-AGE")
    do("esdb-tail --name mailer-AGE mails-AGE --once --retries 0 --exec -- false", allowed=range(256))
    parked = [json.loads(line)["position"] for line in do("esdb-sub parked list mailer-AGE").splitlines()]
    do(f"esdb-sub parked drop mailer-AGE {parked[0]}")
    append(f"mails-{age}", 3, 1)
    do("esdb-tail --name mailer-AGE --once")
    append(f"mails-{age}", 4, 1)
    do("esdb-link create totals-AGE cart-AGE --jq '{data: .data.n}'")
    do("esdb-link run --once totals-AGE")
    do("esdb-fold --name count-AGE --reduce '.n += 1' mails-AGE")
    do("esdb-schema register TypedAGE --version 2 --step-jq 1=.data.two=true")
    do("esdb-schema register TypedAGE --version 3 --step-jq 1=.data.two=true --step-jq '2=.data.three = true' --check check.jq")
    do("esdb-schema enforce TypedAGE")
    write(f"token-{age}", do("esdb-token issue --key admin.key --allow 'stream/read=cart-*' --ttl 20h"))
    do("esdb-token revoke token-AGE")
    signer = do("esdb-token keygen former-AGE.key").strip()
    do(f"esdb-token trust {signer}")
    write(f"untrusted-token-{age}", do("esdb-token issue --key former-AGE.key --allow 'stream/read=cart-*' --ttl 20h"))
    do(f"esdb-token trust --remove {signer}")
    for count in (2, 4):
        lines = "".join(f"line {n}\n" for n in range(count))
        write("app.log", lines)
        do("esdb-append -q --lines -t Line --resume import-AGE lines-AGE", lines)
        do("esdb-append -q --lines -t Line --resume files-AGE --files 'app.log*' app-AGE")
    do("esdb-append -t Paid --event-id paid-AGE --idempotent -d n=1 payments-AGE")
    do("esdb-append -t Mailed --source mailer:7 -d n=1 answers-AGE")
    do("esdb-read 'seats-*' --tag seat:AGE --seen seen-AGE")
    do("esdb-append -t Booked --no-data --tag seat:AGE seats-AGE")


def build():
    """Returns earlier states of the store's files, and the age of the records in each segment."""
    earlier, ages = [], {}
    write("check.jq", ".data.n > 0\n")
    must("esdb-init store --segment-size 64K")
    must("esdb-token trust " + must("esdb-token keygen admin.key").strip())
    must("esdb-stream set --max-count 1 'audit-*'")
    for age in AGES:
        write_events(age)
        seal_segment()
        earlier.append(read_files("store"))
        write_records(age)
        if age == "active":
            earlier.append(read_files("store"))
            append("last", 0, 2)
        for _ in range({"packed": 4, "sealed": 2, "active": 0}[age]):
            seal_segment()
        if age == "packed":
            earlier.append(read_files("store"))
            must("esdb-scavenge -q --allow-kept --compress")
            earlier.append(read_files("store"))
            must("esdb-scavenge -q --erase visits-packed-1")
        for name in segments()[:None if age == "active" else -1]:
            ages.setdefault(name[:16], age)
    write("lines", "".join(f"line {n}\n" for n in range(6)))
    write("app.log", "".join(f"line {n}\n" for n in range(6)))
    must("esdb-backup -q --copy backup")
    must("esdb-backup -q --follow --once target", allowed=(0, 9))
    return earlier, ages
