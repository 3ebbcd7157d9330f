#!/usr/bin/env python3
"""esdb_zones.py: checks the zones of a store against its log, from section 9 of format/FORMAT.md.

usage: esdb_zones.py STORE

Prints a line for each file with zones: its name, their number, and the number of facts that they state. Exit status: 0 if the zones end
where they must, have exactly the marks of their events and state only true facts; otherwise 5.
"""

import io
import json
import re
import struct
import sys
from pathlib import Path
from typing import Iterator, NamedTuple

from esdb_checksum import checksum, fold
from esdb_decode import ERASED, Event, Expected, Frame, Log

ZONE_SIZE, WORDS, WINDOWS, RECORD = 512 << 10, 1 << 14, 1 << 17, 18944
HAS_DATA, BINARY = 1, 4
ESCAPE = re.compile(rb'\\u[dD][89abAB]..\\u[dD][c-fC-F]..|\\u....|\\.|\x7f')


class Placed(NamedTuple):
    event: Event
    ordinal: int
    frame: Frame


class Zone(NamedTuple):
    frame_offset: int
    end: int
    facts: set[int]
    words: set[int]
    windows: set[int]


# ---- what the events say ----

def character(escape: re.Match[bytes]) -> str:
    return re.sub('[\ud800-\udfff]', '\ufffd', json.loads(b'"' + escape[0] + b'"'))


def respelled(escape: re.Match[bytes]) -> bytes:
    return json.dumps(character(escape), ensure_ascii=False)[1:-1].replace('\x7f', '\\u007f').encode()


def text_of(event: Event) -> bytes:
    if event.flags & BINARY or not ESCAPE.search(event.data):
        return event.data[1:-1] if event.data[:1] == b'"' and not event.flags & BINARY else event.data
    decoded = ESCAPE.sub(lambda escape: character(escape).encode(), event.data)
    return decoded[1:-1] if event.data[:1] == b'"' else ESCAPE.sub(respelled, event.data) + decoded


def is_indexable(event: Event) -> bool:
    return bool(event.flags & BINARY) or event.data[:1] in (b'', b'{', b'n')


def marks_of(events: list[Event], text: bytes) -> tuple[set[int], set[int]]:
    words, windows, padded = set(), set(), text + bytes(7)
    for piece in {padded[at:at + 7] for at in range(len(text) + 1)}:
        head, tail = int.from_bytes(piece[:4], 'little'), int.from_bytes(piece[3:], 'little')
        word = (head | 0x20202020) * 0x9e3779b1 % 2**32
        if head & 0x40404040 == 0x40404040:
            words.add(word >> 18)
        else:
            windows.add(((word ^ word >> 15) + (tail | 0x20202020)) * 0x85ebca6b % 2**32 >> 15)
    for stream in {event.stream_id for event in events if not is_indexable(event)}:
        windows |= {checksum(stream) % WINDOWS, (checksum(stream) >> 32) % WINDOWS}
    return words, windows


class Natural(str):
    """A number of 1 to 15 digits."""


def kinds_in(value: object, names: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], int]]:
    if isinstance(value, dict):
        yield names, 1
        for name, member in value.items():
            yield from kinds_in(member, (*names, name))
    elif isinstance(value, str):
        yield names, 3 if isinstance(value, Natural) else 2


def kinds_of(event: Event) -> set[tuple[tuple[str, ...], int]]:
    if event.flags & BINARY or not event.data:
        return set()
    return set(kinds_in(json.loads(event.data, parse_int=lambda digits: Natural(digits) if re.fullmatch('[0-9]{1,15}', digits) else 0)))


def fact_of(names: tuple[str, ...], kind: int) -> int:
    path = 0
    for name in names:
        path = fold(path, checksum(name.encode(errors='replace')))
    return fold(path, kind) | 1 << 63


def zone_of(placed: list[Placed]) -> Zone:
    streams = {one.event.stream_id for one in placed}
    events = [one.event for one in placed if not one.event.stream_id.startswith(b'$') and not one.event.flags & ERASED]
    text = b''.join(map(text_of, events))
    holds = [not any(name.startswith(b'$') for name in streams), not any(name.startswith(b'$meta:') for name in streams),
             all(map(is_indexable, events)), text.isascii(),
             all(event.data.decode(errors='ignore').encode() == event.data for event in events), '\ufffd'.encode() not in text]
    facts = {number for number, is_true in enumerate(holds, 1) if is_true}
    if events:
        facts |= {fact_of(*kind) for kind in set.intersection(*map(kinds_of, events))}
    return Zone(placed[-1].frame.at, placed[-1].ordinal + 1, facts, *marks_of(events, text))


def zones_of(placed: list[Placed]) -> list[Zone]:
    stretches = [0, *((one.event.at + one.event.event_len) // ZONE_SIZE for one in placed)]
    ends = sorted({n for n in range(1, len(stretches)) if stretches[n] > stretches[n - 1]} | {len(placed)} - {0})
    return [zone_of(placed[begin:end]) for begin, end in zip([0, *ends], ends)]


# ---- what the files say ----

def bits_in(content: bytes) -> set[int]:
    return {8 * at + bit for at, byte in enumerate(content) if byte for bit in range(8) if byte >> bit & 1}


def zones_in_file(content: bytes, frames: dict[int, int]) -> Iterator[Zone]:
    """Ends at a record that is not intact. One whose frame is not in the log gets an end that no zone has."""
    previous = 0
    for at in range(0, len(content) - RECORD + 1, RECORD):
        record = content[at:at + RECORD]
        magic, check, chain, frame_checksum, frame_offset8, end, _, _, *facts = struct.unpack_from('<8s3Q4I58Q', record)
        if magic != b'ESDBZON1' or check != checksum(record[16:]) or chain != previous:
            return
        previous = check
        yield Zone(8 * frame_offset8, end if frames.get(8 * frame_offset8) == frame_checksum else 0, set(facts) - {0},
                   bits_in(record[512:512 + WORDS // 8]), bits_in(record[512 + WORDS // 8:]))


def arrays_in(table: bytes) -> dict[int, list[bytes]]:
    arrays = {}
    for number in range(struct.unpack_from('<I', table, 108)[0]):
        kind, size, first_block, _, _, count = struct.unpack_from('<HHIIIQ', table, 112 + 32 * number)
        if kind >= 10:
            places = ((first_block + i // (4080 // size)) * 4096 + 8 + i % (4080 // size) * size for i in range(count))
            arrays[kind] = [table[at:at + size] for at in places]
    return arrays


def zones_in_table(arrays: dict[int, list[bytes]]) -> Iterator[Zone]:
    for n, entry in enumerate(arrays[10]):
        frame_offset8, end = struct.unpack('<II', entry)
        facts = {int.from_bytes(fact[:8], 'little') for fact in arrays[11] if fact[8 + n // 8] >> n % 8 & 1}
        words, windows = ({i for i, row in enumerate(arrays[kind]) if row[n // 8] >> n % 8 & 1} for kind in (12, 13))
        yield Zone(8 * frame_offset8, end, facts, words, windows)


class Zones(Log):
    def __init__(self, store: str) -> None:
        super().__init__(store, io.BytesIO())
        self.placed: dict[str, list[Placed]] = {}
        self.first_positions: dict[str, int] = {}
        self.run()

    def take(self, path: str, frame: Frame, events: list[tuple[int, Event]], expected: Expected) -> None:
        first = self.first_positions.setdefault(path, frame.first_position)
        self.placed.setdefault(path, []).extend(Placed(event, frame.first_position + i - first, frame) for i, event in events)

    def check(self, file: Path) -> None:
        name, placed = f'log/{file.name}', self.placed.get(f'log/{file.stem}.log', [])
        arrays = arrays_in(file.read_bytes()) if file.suffix == '.idx' else {}
        if file.suffix == '.zones':
            claimed = list(zones_in_file(file.read_bytes(), {one.frame.at: one.frame.checksum for one in placed}))
        elif arrays:
            claimed = list(zones_in_table(arrays))
        else:
            return
        actual = zones_of(placed)
        words, windows = (len(arrays[12]), len(arrays[13])) if arrays else (WORDS, WINDOWS)
        if len(claimed) > len(actual) or (arrays and len(claimed) < len(actual)):
            self.damage(name, 0, f'has {len(claimed)} zones instead of {len(actual)}')
        for n, (said, true) in enumerate(zip(claimed, actual)):
            if said != Zone(true.frame_offset, true.end, said.facts & true.facts, {mark % words for mark in true.words},
                            {mark % windows for mark in true.windows}):
                self.damage(name, 0, f'zone {n} does not match the log')
        print(name, len(claimed), sum(len(zone.facts) for zone in claimed))


if __name__ == '__main__':
    zones = Zones(sys.argv[1])
    for found in sorted([*Path(sys.argv[1]).glob('log/*.idx'), *Path(sys.argv[1]).glob('log/*.zones')]):
        zones.check(found)
    sys.exit(5 if zones.damaged else 0)
