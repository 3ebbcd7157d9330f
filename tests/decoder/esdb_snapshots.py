#!/usr/bin/env python3
"""esdb_snapshots.py: lists a stream's snapshots, following "Snapshots" in format/FORMAT.md section 6.

usage: esdb_decode.py STORE | esdb_snapshots.py STREAM [POSITION]

Prints the snapshots in effect, highest version first, ignoring events at or after POSITION if it is given. Each
line matches `esdb-snapshot load --json --at VERSION STREAM`, except for epoch_us. States are decompressed with
zstd(1).
"""

import base64
import json
import re
import subprocess
import sys

from esdb_visible import DATA, TYPES, raw_data

SIZE_MAX = 64 << 20


def number(text):
    """Decimal, without sign or leading zeros, below 2^63; else None."""
    if isinstance(text, str) and re.fullmatch(r"0|[1-9][0-9]*", text) and int(text) < 1 << 63:
        return int(text)
    return None


def members(text):
    """The raw text of each member of a JSON object; {} for any other value. The last duplicate key wins."""
    found, at, decoder = {}, 1, json.JSONDecoder()
    if not text.startswith("{"):
        return found
    while text[at] != "}":
        name, at = decoder.raw_decode(text, at)
        begin = at + 1
        _, at = decoder.raw_decode(text, begin)
        found[name] = text[begin:at]
        at += text[at] == ","
    return found


def life_of(events, stream):
    """(D, closed) of the stream (L1)."""
    life = 0, False
    for line, e in events:
        if e["stream_id"] == "$meta:" + stream and e["event_type"] in TYPES and (match := DATA.match(raw_data(line))):
            life = int(match[1]), e["event_type"] == "$stream-closed"
    return life


def kind_of(metadata):
    """The name of the kind that this metadata identifies."""
    said = members(metadata or "")
    return said.get("fold", '"aggregate"' if "$aggregate" in said else '"program"')


def is_unnamed(metadata: str | None) -> bool:
    return kind_of(metadata) == '"program"' and members(metadata or "").get("kind") != '"program"'


class Snapshot:
    """Parses a snapshot event; raises ValueError if it is not one."""

    def __init__(self, line, e):
        self.position, self.event_type = e["position"], e["event_type"]
        self.record = e["version"]
        own = members(line)
        said = members(own.get("metadata", ""))
        if "latest" not in said or (said["latest"] != "null" and number(said["latest"]) is None):
            raise ValueError
        if self.event_type == "$snapshot-deleted":
            self.first, self.last = number(said.get("first")), number(said.get("last"))
            if self.first is None or self.last is None:
                raise ValueError
            self.deleted_kind = said.get("kind") if self.first > self.last and said.get("kind", "").startswith("{") else None
            return
        self.version, self.size = number(said.get("version")), number(said.get("size"))
        self.since, self.metadata = number(said.get("from", "0")), said.get("metadata")
        self.form, self.compression = said.get("state"), said.get("compression")
        if self.event_type != "$snapshot-saved" or None in (self.version, self.size, self.since):
            raise ValueError
        if self.form not in ('"json"', '"bytes"') or self.compression not in ('"none"', '"zstd"'):
            raise ValueError
        as_bytes = self.form == '"bytes"' or self.compression == '"zstd"'
        if ("data_base64" in own) != as_bytes or ("data" in own) == as_bytes or said["latest"] == "null":
            raise ValueError
        self.data = base64.b64decode(e["data_base64"]) if as_bytes else own["data"].encode()
        if self.compression == '"none"' and len(self.data) != self.size:
            raise ValueError

    def line(self, stream):
        state = self.data
        if self.compression == '"zstd"':
            assert self.size <= SIZE_MAX
            state = subprocess.run(["zstd", "-dcq"], input=self.data, stdout=subprocess.PIPE, check=True).stdout
            assert len(state) == self.size
        is_json = self.form == '"json"'
        shown = state.decode() if is_json else '"%s"' % base64.b64encode(state).decode()
        metadata = f',"metadata":{self.metadata}' if self.metadata and self.metadata.startswith("{") else ""
        return (f'{{"stream_id":{json.dumps(stream, ensure_ascii=False)},"version":{self.version},'
                f'"position":{self.position},"size":{self.size},"stored_size":{len(self.data)},"form":{self.form}'
                f'{metadata},"{"state" if is_json else "state_base64"}":{shown}}}')


def outlasts(s: Snapshot, stream: str, erasure: object) -> bool:
    """Whether the snapshot still counts after an $event-erased with this data (S5, and "Kept states")."""
    if not isinstance(erasure, dict) or not isinstance(erasure.get("version"), int) or s.version < erasure["version"]:
        return True
    metadata = json.loads(s.metadata) if (s.metadata or "").startswith("{") else {}
    kind = metadata.get("fold", "$aggregate" in metadata)
    return any(
        s.record in kept.get("records", []) or (s.record >= kept["since"] and kept.get("fold", "$aggregate" in kept) == kind)
        for kept in erasure.get("kept", [])
        if kept.get("stream_id") == stream
    )


def count(events, stream):
    """{version: snapshot} for the snapshots in effect (S1, S2, S5)."""
    deleted_before, closed = life_of(events, stream)
    saved = []
    for line, e in events:
        if e["stream_id"] == "$meta:" + stream and e["event_type"] == "$event-erased":
            saved = [s for s in saved if outlasts(s, stream, e.get("data"))]
        if e["stream_id"] != "$snapshot:" + stream:
            continue
        try:
            s = Snapshot(line, e)
        except ValueError:
            continue
        if e["event_type"] == "$snapshot-saved":
            saved += [s] if s.since == deleted_before else []
        elif s.deleted_kind:
            kind = kind_of(s.deleted_kind)
            replaced = {other.version: other.position for other in saved if kind == '"program"' and is_unnamed(other.metadata)}
            saved = [other for other in saved if kind_of(other.metadata) != kind and other.position > replaced.get(other.version, -1)]
        else:
            saved = [other for other in saved if not s.first <= other.version <= s.last]
    return {s.version: s for s in saved if s.version >= deleted_before and not closed}


def main():
    stream, end = sys.argv[1], int(sys.argv[2]) if len(sys.argv) > 2 else float("inf")
    events = [(line.rstrip("\n"), json.loads(line)) for line in sys.stdin]
    events = [(line, e) for line, e in events if e["position"] < end]
    for _, s in sorted(count(events, stream).items(), reverse=True):
        print(s.line(stream))


if __name__ == "__main__":
    main()
