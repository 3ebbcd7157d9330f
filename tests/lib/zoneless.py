#!/usr/bin/env python3
"""usage: zoneless.py STORE

Takes the zones out of a store, which leaves the files that release 1.5 would have written. A reader then skips nothing."""

import struct
import sys
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parent.parent / 'decoder'))
from esdb_checksum import checksum  # noqa: E402

BLOCK, COUNTS_AT, SECTIONS_AT, SECTION_SIZE = 4096, 8 + 96, 8 + 104, 32
ZONES = 10  # the type of the first of their four sections, which end an index


def first_block_of_zones(index: Path) -> int | None:
    with index.open('rb') as file:
        header = file.read(BLOCK)
    _, sections = struct.unpack_from('<II', header, COUNTS_AT)
    for number in range(sections):
        kind, _, first_block = struct.unpack_from('<HHI', header, SECTIONS_AT + number * SECTION_SIZE)
        if kind == ZONES:
            return first_block
    return None


def remove_zones(store: Path) -> None:
    for file in store.glob('log/*.zones'):
        file.unlink()
    for index in store.glob('log/*.idx'):
        blocks = first_block_of_zones(index)
        if blocks is None:
            continue
        content, mode = bytearray(index.read_bytes()[:blocks * BLOCK]), index.stat().st_mode
        sections = struct.unpack_from('<II', content, COUNTS_AT)[1] - 4
        struct.pack_into('<II', content, COUNTS_AT, blocks, sections)
        struct.pack_into(f'{4 * SECTION_SIZE}x', content, SECTIONS_AT + sections * SECTION_SIZE)
        struct.pack_into('<Q', content, BLOCK - 8, checksum(bytes(content[:BLOCK - 8])))
        index.unlink()
        index.write_bytes(content)
        index.chmod(mode)


if __name__ == '__main__':
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    remove_zones(Path(sys.argv[1]))
