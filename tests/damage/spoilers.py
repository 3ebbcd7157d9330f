"""The ways in which the sweep damages the store. Each fault concerns one file."""

import collections
import json
import os

from sample_store import AGES, segments
from tools import must

BLOCK = 4096
FRAME_HEADER = 96
EVENT_HEADER = 64
SHARED_STREAMS = ("$tokens", "$schemas", "$meta:$enforced", "$link-def:$created")  # they have records of every age

# spoil turns the file's bytes into others; None removes the file. Only the original head page notices a fault that cuts_log.
Fault = collections.namedtuple("Fault", "kind subject age path spoil cuts_log", defaults=[False])


def flip(offset, chance):
    bit = 1 << chance.randrange(8)
    return lambda data: data[:offset] + bytes([data[offset] ^ bit]) + data[offset + 1:]


def zero(offset):
    return lambda data: data[:offset] + bytes(len(data[offset:offset + BLOCK])) + data[offset + BLOCK:]


def truncate(length):
    return lambda data: data[:length]


def replace_with(other):
    return lambda data: other


def is_compressed(segment):
    return segment[24] & 1


def newest_records():
    """Returns the newest event of each type in each stream, with its frame."""
    newest, frame = {}, None
    for part in map(json.loads, must("esdb-dump -v --json").splitlines()):
        if part["what"] == "frame":
            frame = part
        elif part["what"] == "event" and part["stream_id"] != "filler":
            newest[part["stream_id"], part["event_type"], part["stream_id"] in SHARED_STREAMS and part["file"]] = part, frame
    return newest.values()


def record_faults(files, chance):
    """Flips a bit in each of four parts of those events. Compressed segments get only the faults of files."""
    for event, frame in newest_records():
        path = os.path.join("store/log", os.path.basename(event["file"]))
        if is_compressed(files[path]):
            continue
        stream, start = event["stream_id"], event["offset"]
        age = next((age for age in AGES if age in stream), "active" if path.endswith(segments()[-1]) else "sealed")
        name_end = EVENT_HEADER + len(stream)
        places = {"its frame's header": frame["offset"] + chance.randrange(FRAME_HEADER),
                  "its header": start + chance.randrange(EVENT_HEADER),
                  "its stream's name": start + chance.randrange(EVENT_HEADER, name_end),
                  "its contents": start + chance.randrange(name_end, event["length"])}
        for place, offset in places.items():
            yield Fault(f"a bit in {place}", f"{event['event_type']} in {stream}", age, path, flip(offset, chance))


def spoilers_of(path, data, earlier, chance):
    yield "a missing file", None
    for old in dict.fromkeys(files.get(path, data) for files in earlier):
        if old != data:
            yield "an older copy", replace_with(old)
    used = len(data.rstrip(b"\0"))
    if used == 0:
        return
    yield "an empty file", truncate(0)
    for length in sorted({used // 2, (used - 1) // BLOCK * BLOCK} - {0}):
        yield "a truncated file", truncate(length)
    filled = [offset for offset in range(used) if data[offset]]
    for offset in chance.choice(filled[:60]), *chance.sample(filled, 2):
        yield "a bit in a file", flip(offset, chance)
    blocks = range(0, used, BLOCK)
    has_records = path.endswith(".log") and b"$sub" in data
    for offset in blocks if has_records else sorted({0, blocks[-1], *chance.sample(blocks, min(len(blocks), 2))}):
        yield "a zeroed block", zero(offset)


def file_faults(files, earlier, ages, chance):
    """`earlier` and `ages` are the results of sample_store.build()."""
    for path, data in sorted(files.items()):
        if not path.startswith("store/"):
            continue
        for kind, spoil in spoilers_of(path, data, earlier, chance):
            age = ages.get(os.path.basename(path)[:16]) or ("packed" if "archive" in path else chance.choice(AGES))
            is_cut = spoil is None or data.startswith(spoil(data).rstrip(b"\0"))
            yield Fault(kind, path, age, path, spoil, is_cut and path.endswith(segments()[-1]))
