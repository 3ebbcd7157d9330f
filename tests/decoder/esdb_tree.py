#!/usr/bin/env python3
"""esdb_tree.py: the tree of proofs, from section 14 of format/FORMAT.md.

usage: esdb_tree.py STORE SIZE

Prints the root of the first SIZE entries, as a checkpoint has it.
"""

import base64
import hashlib
import io
import re
import struct
import sys

from esdb_checksum import checksum
from esdb_decode import ERASED, Log

UNPROVEN = tuple(b"$snapshot: $ds: $ds-producer: $sub: $subpart: $subacks: $parked: $fold: $link: $link-def: $link-state: "
                 b"$import: $removed-ids $checkpoints".split())
ABOUT = re.compile(rb"\$meta:(?:([^$].*)|\$policy:(?:\$snapshot:)?([^$*?\\][^*?\\]*))")


def sha256(data):
    return hashlib.sha256(data).digest()


def entry_of(event, position):
    name = event.stream_id
    digest = event.data if event.flags & ERASED else sha256(event.salt.hex().encode() + b" " + event.line(position))
    if not name.startswith(b"$"):
        return struct.pack("<32sQQ", digest, checksum(name), event.version)
    if about := ABOUT.fullmatch(name):
        return struct.pack("<32sQQ", digest, checksum(about[1] or about[2]), 2**64 - 2)
    return struct.pack("<32sQQ", digest, 0, 2**64 - 1)


class Tree(Log):
    def __init__(self, store):
        super().__init__(store, io.BytesIO())
        self.entries, self.exempt, self.started = {}, [], 0
        self.run()

    def take(self, path, frame, events, expected):
        super().take(path, frame, events, expected)
        self.entries.update(struct.iter_unpack("<Q48s", frame.entries))
        for i, event in events:
            if not event.stream_id.startswith(UNPROVEN):
                self.entries[frame.first_position + i] = entry_of(event, frame.first_position + i)
            if event.stream_id == b"$proofs" and not self.started:
                if event.event_type == b"$proofs-exempt":
                    self.exempt += struct.iter_unpack("<3Q", event.data)
                elif event.event_type == b"$proofs-started":
                    self.started = frame.first_position + i

    def leaf(self, position):
        entry = self.entries.get(position, bytes(48))
        digest, stream, version = struct.unpack("<32sQQ", entry)
        exempt = position < self.started and any(s == stream and a <= version <= b for s, a, b in self.exempt)
        return entry if any(digest) and not exempt else bytes(48)

    def root(self, first, end):
        if end - first == 1:
            return sha256(b"\0" + self.leaf(first))
        middle = first + (1 << (end - first - 1).bit_length() - 1)
        return sha256(b"\1" + self.root(first, middle) + self.root(middle, end))


if __name__ == "__main__":
    tree = Tree(sys.argv[1])
    print(base64.b64encode(tree.root(0, int(sys.argv[2]))).decode())
    sys.exit(5 if tree.damaged else 0)
