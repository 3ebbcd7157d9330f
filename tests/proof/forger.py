#!/usr/bin/env python3
"""Somebody who can rewrite a store, with all of its checksums, and knows FORMAT.md. The store must be made by shop().

usage: forger.py shop             makes ./shop, its key, and the checkpoints c1 and c2
       forger.py CHANGE SEED      makes ./forged from it
"""
import ctypes
import glob
import hashlib
import json
import os
import random
import shutil
import struct
import subprocess
import sys
from types import SimpleNamespace

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../decoder"))
import esdb_decode

XXH3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
XXH3.argtypes, XXH3.restype = (ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64), ctypes.c_uint64


def checksum(data, seed=0):
    return XXH3(bytes(data), len(data), seed)


def u64(*numbers):
    return struct.pack(f"<{len(numbers)}Q", *numbers)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def write(path, data):
    with open(path, "wb") as file:
        file.write(data)


def alter_table(path, at, bits):
    table, block = bytearray(read(path)), at - at % 4096
    table[at] ^= bits
    table[block + 4088:block + 4096] = u64(checksum(table[block:block + 4088]))
    os.chmod(path, 0o644)  # tables are read-only
    write(path, table)


def run(command, text=None, statuses=(0,)):
    done = subprocess.run(command.split(), input=text, capture_output=True, text=True, timeout=120)
    assert done.returncode in statuses, f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


def shop():
    def append(numbers):
        events = ({"stream_id": f"s-{n % 6}", "event_type": "Paid", "event_id": f"e{n}", "data": {"amount": 100 + n},
                   "metadata": {"by": n}} for n in numbers)
        run("esdb-append -S shop -q --batch 4", "".join(json.dumps(e) + "\n" for e in events))

    run("esdb-init --segment-size 64K shop")
    write("did", run("esdb-token keygen key").strip().encode())
    write("step.jq", b".data.amount *= 100")
    append(range(18))
    run("esdb-stream -S shop truncate s-0 --before 1")
    run("esdb-proof -S shop start")
    run("esdb-schema -S shop register Paid --version 2 --step 1=step.jq")
    write("c1", run("esdb-proof -S shop checkpoint --key key").encode())
    append(range(18, 36))
    for command in "truncate s-1 --before 2", "delete s-2", "delete --hard --confirm=s-3 s-3":
        run(f"esdb-stream -S shop {command}")
    run("esdb-scavenge -S shop -q --erase e10 --reason asked")
    write("c2", run("esdb-proof -S shop checkpoint --key key").encode())


class Forger:
    """self.slots has for each position an event, the bytes of an entry, or None."""

    def __init__(self, rng):
        self.rng, found = rng, {}

        class Log(esdb_decode.Log):
            def take(self, path, frame, events, expected):
                found.update(struct.iter_unpack("<Q48s", frame.entries))
                found.update((frame.first_position + i, event) for i, event in events)

        log = Log("shop", None)
        log.run()
        self.settings, self.yaml = log.settings, read("shop/store.yaml")
        self.original = [found.get(n) for n in range(int(read("c2").split()[1]))]

    def forge(self, change):
        self.slots = [SimpleNamespace(**vars(s)) if hasattr(s, "salt") else s for s in self.original]
        self.incarnation = self.settings["incarnation"]
        shutil.rmtree("forged", ignore_errors=True)
        getattr(self, change)()
        if not os.path.exists("forged"):
            self.save()

    # ---- writing ----

    @staticmethod
    def encode(e):
        body = e.stream_id + e.event_type + e.event_id + e.data + e.metadata
        body += bytes(-len(body) % 8)
        rest = struct.pack("<16sQQIIIHHHHB3x", e.salt, e.version, e.epoch_us, 64 + len(body), len(e.data), len(e.metadata), 64,
                           e.flags, len(e.stream_id), len(e.event_type), len(e.event_id)) + body
        return u64(checksum(rest)) + rest

    def save(self, rolls=True):
        index, position, chain, time = 1, 0, 0, 0

        def header():
            head = b"ESDBLOG\n" + struct.pack("<II", 128, 1) + u64(0, 0, index, position, chain, time)
            head += self.settings["store_id"] + u64(1, index > 1, 0, 0, 0)
            return head + u64(checksum(head))

        out = header()
        for slot in self.slots:
            if hasattr(slot, "salt"):
                kind, payload, time = 1, self.encode(slot), slot.epoch_us
            else:
                kind, payload = 130, u64(index, 1, position + 1, index, index, time) + (u64(position) + slot if slot else b"")
            head = b"ESF1" + struct.pack("<HBBII", 112, kind, rolls and index == len(self.slots), 112 + len(payload), kind == 1)
            head += u64(index, 1, position, index - 1, self.incarnation, time, time, chain, checksum(payload[:8] if kind == 1 else payload))
            own = checksum(head)
            out += head + u64(own, index - 1, checksum(u64(index - 1), own)) + payload
            index, position, chain = index + 1, position + 1, own if kind == 1 else index
        os.makedirs("forged/log", 0o755)
        write(f"forged/log/{1:016x}.log", out)
        write(f"forged/log/{index:016x}.log", header())
        write("forged/store.yaml", self.yaml.replace(b"%#x" % self.settings["incarnation"], b"%#x" % self.incarnation))

    # ---- changes ----

    def pick(self, prefix=b"s-"):
        return self.rng.choice([n for n, e in enumerate(self.slots) if hasattr(e, "salt") and e.stream_id.startswith(prefix) and e.event_id])

    def alter(self, e, field):
        text = getattr(e, field)
        at = self.rng.choice([i for i, c in enumerate(text) if c in b"0123456789"])
        setattr(e, field, text[:at] + bytes([self.rng.choice([c for c in b"123456789" if c != text[at]])]) + text[at + 1:])

    def renumber(self, start, stream, by):
        for e in self.slots[start:]:
            if getattr(e, "stream_id", None) == stream:
                e.version += by

    def digest(self, n):
        return hashlib.sha256(self.slots[n].salt.hex().encode() + b" " + esdb_decode.Event.line(self.slots[n], n)).digest()

    def decide(self, stream, version, before):
        data = b'{"deleted_before":0,"truncated_before":%d}' % before
        self.slots.append(SimpleNamespace(**{**vars(self.slots[-1]), "stream_id": b"$meta:" + stream, "version": version, "flags": 1,
                                             "event_type": b"$stream-truncated", "data": data, "metadata": b""}))

    def nothing(self):
        pass

    def value(self):
        self.alter(self.slots[self.pick()], self.rng.choice(["data", "metadata", "event_id"]))

    def swap(self):
        a = b = self.slots[self.pick()]
        while a is b:
            b = self.slots[self.pick()]
        for field in "salt", "data", "metadata", "event_id":
            vars(a)[field], vars(b)[field] = vars(b)[field], vars(a)[field]

    def cut(self):
        del self.slots[self.rng.randrange(1, len(self.slots)):]

    def drop(self):
        n = self.pick()
        self.renumber(n, self.slots.pop(n).stream_id, -1)
        self.decide(b"filler", 0, 0)

    def add(self):
        n = self.pick()
        self.slots.insert(n, SimpleNamespace(**vars(self.slots[n])))
        self.renumber(n + 1, self.slots[n].stream_id, 1)

    def schema(self):
        e = self.slots[self.pick(b"$schema:")]
        e.data = e.data.replace(b"*= 100", b"*= %d" % self.rng.randrange(100))

    def deletion(self):
        self.alter(self.slots[self.pick(b"$meta:")], "data")

    def incarnate(self):
        self.incarnation = self.rng.randrange(1, 1 << 48)
        self.rng.choice([self.value, self.cut, self.drop])()

    def hole(self):
        self.slots[self.pick()] = None

    def blame(self):
        """Says that the removed event was of another stream, which is truncated."""
        n = self.pick()
        self.slots[n] = self.digest(n) + u64(checksum(b"other"), 0)
        self.decide(b"other", 0, 1)

    def shift(self):
        """The line stays the same, but its metadata becomes part of the data."""
        e = self.slots[self.pick()]
        e.data, e.metadata, e.flags = e.data + b',"metadata":' + e.metadata, b"", 1

    # The others leave the root as it is.

    def remove(self, prefix=b"s-"):
        n = self.pick(prefix)
        self.slots[n] = self.digest(n) + u64(checksum(self.slots[n].stream_id), self.slots[n].version)

    def preempt(self):
        """Removes an event that could still be undeleted."""
        self.remove(b"s-2")

    def blank(self):
        n = self.pick()
        vars(self.slots[n]).update(data=self.digest(n), salt=bytes(16), flags=21, event_type=b"", event_id=b"", metadata=b"")

    def space(self):
        n = self.pick()
        while self.slots[n].version < 3:  # after the start
            n = self.pick()
        self.slots[n].data = self.slots[n].data.replace(b":", b": ")

    def revive(self):
        """Invents the event that was gone before the start, and takes its truncation back."""
        self.slots[0] = SimpleNamespace(**{**vars(self.slots[self.pick(b"s-0")]), "version": 0, "epoch_us": 1})
        self.decide(b"s-0", 1, 0)

    def index(self):
        shutil.copytree("shop", "forged", copy_function=shutil.copyfile, ignore=shutil.ignore_patterns("*.live", "head"))
        path = min(glob.glob("forged/log/*.idx"))
        block = self.rng.randrange(4096, os.path.getsize(path), 4096)
        alter_table(path, block + 8 + self.rng.randrange(32), 1 << self.rng.randrange(8))

    def newest(self):
        """Gives the newest segment an index file, as if it were sealed, in which one key has another hash."""
        self.save(rolls=False)
        run("esdb-verify -q --rebuild forged")
        for path in glob.glob(max(glob.glob("forged/log/*.log")).replace(".log", ".*")) + ["forged/head"]:
            os.remove(path)
        path, = glob.glob("forged/log/*.idx")
        n = self.pick()
        at = read(path).index(struct.pack("<II", checksum(self.slots[n].event_id, 1) >> 32, n))
        alter_table(path, at, 1)

    def directory(self):
        """Says that a segment has other versions of a stream, so that a reader from a version misses it."""
        self.save()
        run("esdb-append -S forged -q --batch 1 later", ('{"event_type":"T","data":"%s"}\n' % ("x" * 60000)) * 9)
        run("esdb-verify -q --rebuild forged")
        path, = glob.glob("forged/tables/*.tbl")
        version = self.rng.randrange(1, 5)
        alter_table(path, read(path).index(u64(len(self.slots) + 1 + version, version)) + 8, 64)

    def live(self):
        """Hides an id from the live index, or moves an event to another frame."""
        self.save()
        run("esdb-append -S forged -q --batch 1 later", "".join(f'{{"event_type":"T","event_id":"x{n}"}}\n' for n in range(9)))
        path, = glob.glob("forged/log/*.live")
        index, n = bytearray(read(path)), self.rng.randrange(8)
        if self.rng.random() < 0.5:
            buckets, = struct.unpack_from("<Q", index, 64)
            bucket = checksum(b"x%d" % n, 1) % buckets
            m = 0x9e3779b97f4a7c15 * (2 * (bucket + 2**40) + 0xff51afd7ed558ccd) % 2**64
            struct.pack_into("<II", index, len(index) - 8 * (buckets - bucket), 0, (m ^ m >> 32) * 0xbf58476d1ce4e5b9 % 2**64 >> 32 | 2**31)
        else:
            at = 4096 + 40 * n
            struct.pack_into("<I", index, at + 24, n + 1)
            struct.pack_into("<I", index, at + 28, checksum(index[at:at + 28], n) % 2**32)
        write(path, index)

    def head(self):
        """Tells readers that there are no tombstones."""
        self.save()
        run("esdb-append -S forged -q -t T --no-data later")
        m = 0x9e3779b97f4a7c15
        with open("forged/head", "r+b") as file:
            file.seek(280)
            file.write(u64((m ^ m >> 29) * 0xbf58476d1ce4e5b9 % 2**64 >> 48 << 48))


CHANGES = "value swap cut drop add schema deletion incarnate hole blame shift remove preempt blank space revive index newest directory live head".split()

if __name__ == "__main__":
    if sys.argv[1] == "shop":
        shop()
    else:
        Forger(random.Random(sys.argv[2])).forge(sys.argv[1])
