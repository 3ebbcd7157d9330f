"""What can go wrong with the disk and the clock of one node (tests/faults/programs/machineshim.c)."""

import glob
import os
import re
import struct

SWITCHES = ('hangs', 'full', 'skew_s', 'bad_inode', 'bad_from', 'bad_to',
            'slow_syncs', 'slow_others', 'delay_min_ms', 'delay_max_ms', 'seed', 'delayed')
SMALL_SEGMENTS = 'segment_size: 65536'


class Machine:
    def __init__(self, path):
        self.path = path
        with open(path, 'wb') as out:
            out.write(bytes(8 * len(SWITCHES)))

    def set(self, **values):
        with open(self.path, 'r+b', buffering=0) as out:
            for name, value in values.items():
                os.pwrite(out.fileno(), struct.pack('q', value), 8 * SWITCHES.index(name))

    def get(self, name: str) -> int:
        with open(self.path, 'rb') as switches:
            return struct.unpack_from('q', switches.read(), 8 * SWITCHES.index(name))[0]

    def repair(self):
        self.set(**dict.fromkeys(SWITCHES, 0))

    def spoil_sector(self, path, draw):
        """Zeroes or garbles a sector of a sealed segment after its header, or also makes it unreadable. Returns what it did."""
        size, how = draw.choice([512, 4096]), draw.choice(['zeroed', 'garbled', 'unreadable'])
        st = os.stat(path)
        at = size * draw.randrange(1, st.st_size // size)
        os.chmod(path, 0o600)
        with open(path, 'r+b', buffering=0) as segment:
            os.fchmod(segment.fileno(), st.st_mode & 0o777)
            if how == 'unreadable':
                self.set(bad_inode=st.st_ino, bad_from=at, bad_to=at + size)
            os.pwrite(segment.fileno(), bytes(size) if how == 'zeroed' else draw.randbytes(size), at)
        return f'{size} bytes at {at} of {path} are {how}'


def segments(store):
    return sorted(glob.glob(f'{store}/log/*.log'))


def old_segments(store):
    """Sealed segments of several sectors, with two more after them, so that their frames are committed."""
    return [path for path in segments(store)[:-2] if os.path.getsize(path) >= 8192]


def shrink_segments(store):
    """Sets the smallest segment size in the store of a stopped node. False: it has no store."""
    try:
        with open(f'{store}/store.yaml', 'r+', encoding='utf-8') as settings:
            text = settings.read()
            if SMALL_SEGMENTS not in text:
                settings.seek(0)  # in place and in one write, since clients are reading it
                settings.write(re.sub(r'segment_size: \d+', lambda found: SMALL_SEGMENTS.ljust(len(found[0])), text))
    except FileNotFoundError:
        return False
    return True
