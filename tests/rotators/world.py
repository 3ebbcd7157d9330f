"""The clock, the files and their texts: what really happened, and what of it the importer could see."""

from __future__ import annotations

import collections
import fnmatch
import heapq
import mmap
import os
import random
import struct
from collections.abc import Iterator

SECOND = 1_000_000
DAY = 86400 * SECOND
START = 1_709_164_800 * SECOND - DAY  # 28 February 2024, so that dates with the day first soon sort wrongly
REST = 5 * SECOND  # a file that has not changed for this long may be taken to be finished
HEADER, ENTRY, FILES_MAX = 24, 40, 2000  # struct shared in turns.c
CORRECTION = b'served', b'SERVED'  # the verdict takes both for the same word

Steps = Iterator[int]  # a program: it yields the microseconds until its next operation


class Text:
    """What a program wrote between opening a log file and leaving it. Any number of files may hold its beginning."""

    def __init__(self, log: Log, now: int) -> None:
        self.log, self.born = log, now
        self.data = b''
        self.banner = b''  # the beginning that other texts have too
        self.paths: set[str] = set()  # of all files within the patterns that ever held it
        self.last_path = ''
        self.reached = -1  # the most bytes that a file within the patterns ever held
        self.visible = -1  # the most bytes that such a file held in the importer's last turn
        self.sightings: list[tuple[int, int]] = []  # the time and the length, whenever the importer could see more
        self.arrivals: list[tuple[int, int]] = []  # the same, without what vanished before the importer had time for it
        self.due = 0  # the bytes that the importer had time to store
        self.known_since = 0  # when the importer first had time for it
        self.is_closed = False  # the importer had time to see it whole, and followed by a newer text
        self.was_seen_left = False  # the importer could see it after its program had left it
        self.was_truncated = False
        self.corrected_line = 0  # from 1: the line that a person has changed
        self.seems_written_over = False  # it was changed in a rotated file, and the importer had not seen that being renamed
        self.banner_copies = 0  # finished copies that held no more than the banner


class File:
    def __init__(self, log: Log, path: str, fd: int, slot: int, inode: int, now: int) -> None:
        self.log, self.path, self.slot, self.inode = log, path, slot, inode
        self.fd = fd
        self.real_inode = os.fstat(self.fd).st_ino
        self.born = self.modified = self.changed = now
        self.renamed = 0  # when it last got another path
        self.content = b''  # without the NUL bytes before and after it
        self.text: Text | None = None
        self.length = 0  # of the text that can be read from it
        self.is_matched = False
        self.unfinished_since = 0  # while it is being copied, compressed or shredded
        self.was_settled = False  # the importer had time to see it with its text


class Log:
    """The texts of one program, and the reasons that an importer has to say something about them."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.texts: list[Text] = []
        self.patterns: list[str] = []
        self.moved = 0  # when a file was last created, renamed, truncated, copied or removed
        self.is_moving = False
        self.is_mirrored = False
        self.has_order = True  # the names or the times of its files show their order
        self.shows_succession = True  # names or renames show that a file was left for a newer one
        self.has_weekdays = False  # in its names, which do not say which of two files is the newer
        self.rewrites = False  # a file's bytes may be replaced, or copied
        self.may_be_lost = False  # the looks do not show that nothing was lost
        self.may_be_cut = False  # half a line rested in a file that seemed finished
        self.oddities: set[str] = set()  # what may deserve a warning
        self.garbage: list[bytes] = []  # shredded files that the importer had no time to get to know


class World:
    def __init__(self, rng: random.Random, is_verbose: bool) -> None:
        self.rng, self.is_verbose = rng, is_verbose
        self.now = self.acted = START
        self.steps = 0
        self.logs: list[Log] = []
        self.files: dict[str, File] = {}
        self.created: list[int] = []  # the descriptor for each slot; it stays open, so that no real inode is used again
        self.directory = os.getcwd()
        self.root = ''  # of the disk; the paths of files and patterns leave it out
        self.spelling = ''  # comes before that in the importer's patterns
        self.programs: list[tuple[int, int, Steps]] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self.reuses_inodes = rng.random() < 0.5  # as ext4 does
        self.free_inodes: list[int] = []
        self.has_changed = True
        self.shared_fd = os.memfd_create('shared')
        os.ftruncate(self.shared_fd, HEADER + ENTRY * FILES_MAX)
        self.shared = mmap.mmap(self.shared_fd, 0)

    def close(self) -> None:
        self.shared.close()
        for fd in [self.shared_fd] + self.created:
            os.close(fd)

    def say(self, text: str) -> None:
        if self.is_verbose:
            print(f'{(self.now - START) / SECOND:14.3f}  {text}')

    # ---- time ----

    def start(self, program: Steps) -> None:
        heapq.heappush(self.programs, (self.now, len(self.programs), program))

    def next_time(self) -> int:
        return self.programs[0][0] if self.programs else self.now + 1000 * DAY

    def step(self) -> None:
        """Lets the program whose turn is next do one operation."""
        time, number, program = heapq.heappop(self.programs)
        self.now = self.acted = max(time, self.now + 1)
        self.steps += 1
        pause = next(program, None)
        if pause is not None:
            heapq.heappush(self.programs, (self.now + pause, number, program))

    def pass_time(self, span: int) -> None:
        end = self.now + span
        while self.next_time() <= end:
            self.step()
        self.now = max(end, self.now + 1)

    # ---- operations on files ----

    def note(self, file: File, what: str, is_move: bool = True) -> None:
        file.changed = self.now
        struct.pack_into('5Q', self.shared, HEADER + ENTRY * file.slot, file.real_inode, file.inode, file.born, file.modified,
                         file.changed)
        if file.is_matched and file.text:
            file.text.paths.add(file.path)
            file.text.last_path = file.path
            file.text.reached = max(file.text.reached, file.length)
        if is_move:
            file.log.moved = self.now
        self.has_changed = True
        self.say(f'log {chr(ord("a") + self.logs.index(file.log))}: {what} {file.path}')

    def place(self, file: File, path: str) -> None:
        file.path = path
        file.is_matched = not os.path.basename(path).startswith('.') and any(
            pattern.count('/') == path.count('/') and fnmatch.fnmatchcase(path, pattern) for pattern in file.log.patterns)
        self.files[path] = file

    def open_slot(self, path: str) -> tuple[int, int]:
        """Creates the real file. Returns its descriptor and its slot."""
        os.makedirs(os.path.dirname(self.root + path), exist_ok=True)
        self.created.append(os.open(self.root + path, os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o644))
        struct.pack_into('Q', self.shared, 16, len(self.created))
        return self.created[-1], len(self.created) - 1

    def renew(self, file: File) -> None:
        """Gives the file a new inode, with the same bytes and time. Its program goes on with that."""
        data = os.pread(file.fd, os.fstat(file.fd).st_size, 0)
        os.unlink(self.root + file.path)
        file.inode, file.born = 100 + len(self.created), self.now
        file.fd, file.slot = self.open_slot(file.path)
        file.real_inode = os.fstat(file.fd).st_ino
        os.pwrite(file.fd, data, 0)
        file.log.rewrites = True
        self.note(file, f'give the inode {file.inode} to')

    def create(self, log: Log, path: str, text: Text | None = None) -> File:
        """Opens the path with O_CREAT and O_TRUNC."""
        file = self.files.get(path)
        if file:
            os.ftruncate(file.fd, 0)
            if file.text and file.text is not text:
                file.text.was_truncated = True
            file.content, file.length, file.text, file.modified = b'', 0, text, self.now
            log.rewrites = True
            self.note(file, 'truncate')
            return file
        inode = self.free_inodes.pop() if self.reuses_inodes and self.free_inodes else 100 + len(self.created)
        file = File(log, path, *self.open_slot(path), inode, self.now)
        file.text = text
        self.place(file, path)
        self.note(file, f'create (inode {inode})')
        return file

    def write(self, file: File, data: bytes, length: int, hole: int = 0, is_move: bool = True) -> None:
        """Appends to the content, after which `length` bytes of the text can be read."""
        os.pwrite(file.fd, data, hole + len(file.content))
        file.content += data
        file.length, file.modified = length, self.now
        self.note(file, f'write {len(data)} bytes, {data[:14]!r} to {data[-14:]!r}, to' if self.is_verbose else '', is_move)

    def overwrite(self, file: File, data: bytes) -> None:
        """Writes over the beginning, after which the file holds none of its text."""
        os.pwrite(file.fd, data, 0)
        file.length, file.modified = -1, self.now
        self.note(file, f'overwrite {len(data)} bytes of')

    def replace(self, file: File, source: File) -> None:
        """Writes the bytes of another file over those of this one, and cuts off the rest."""
        os.pwrite(file.fd, source.content, 0)
        os.ftruncate(file.fd, len(source.content))
        file.content, file.text, file.length, file.modified = source.content, source.text, source.length, self.now
        self.note(file, f'write the {len(file.content)} bytes of {source.path} over')

    def resize(self, file: File, size: int) -> None:
        os.ftruncate(file.fd, size)
        file.modified = self.now
        self.note(file, f'set the size {size} of', is_move=False)

    def set_time(self, file: File, modified: int) -> None:
        file.modified = modified
        self.note(file, f'set the time {(modified - START) / SECOND:.3f} of')

    def rename(self, old: str, new: str) -> None:
        os.makedirs(os.path.dirname(self.root + new), exist_ok=True)
        os.rename(self.root + old, self.root + new)
        if new in self.files:
            self.free_inodes.append(self.files[new].inode)
        file = self.files.pop(old)
        file.renamed = self.now
        self.place(file, new)
        self.note(file, f'rename {old} to')

    def remove(self, path: str) -> None:
        os.unlink(self.root + path)
        file = self.files.pop(path)
        self.free_inodes.append(file.inode)
        self.note(file, 'remove')

    # ---- what the importer can see ----

    def show(self) -> None:
        """Notes what the importer can see in the turn that it now gets."""
        struct.pack_into('Q', self.shared, 0, self.now)
        for file in self.files.values():
            if file.is_matched and self.now - min(file.modified, file.unfinished_since or self.now) >= REST:
                self.show_resting(file)
        if not self.has_changed:
            return
        self.has_changed = False
        holders: dict[Text, list[File]] = {}
        for file in self.files.values():
            if file.is_matched and file.text:
                holders.setdefault(file.text, []).append(file)
        for log in self.logs:
            for text in log.texts:
                self.show_text(text, holders.get(text, []))

    def show_resting(self, file: File) -> None:
        log = file.log
        if file.unfinished_since and self.now - file.unfinished_since >= REST:
            log.oddities.add('a slow copy')
        if file.text and file.length > 0 and not file.text.data.startswith(b'\n', file.length - 1):
            log.may_be_cut |= log.is_moving or log.is_mirrored
            if self.now - file.modified >= DAY:
                log.oddities.add('half a line for a day')

    def show_text(self, text: Text, holders: list[File]) -> None:
        log = text.log
        text.visible = max((file.length for file in holders), default=-1)
        if text.visible > (text.sightings[-1][1] if text.sightings else 0):
            text.sightings.append((self.now, text.visible))
        text.arrivals = [(time, length) for time, length in text.arrivals if length <= max(text.visible, text.due)]
        if text.visible > (text.arrivals[-1][1] if text.arrivals else 0):
            text.arrivals.append((self.now, text.visible))
        if 0 < text.visible == len(text.banner) and (text is not log.texts[-1] or len(holders) > 1 or log.is_mirrored
                                                       or not log.shows_succession):
            log.oddities.add('a file with only the banner, which may be a copy')
        if holders and (text is not log.texts[-1] or log.is_moving):
            text.was_seen_left = True
        if text.visible < text.reached and not text.is_closed:
            log.may_be_lost = True
        if log.is_mirrored and (len(holders) > 1 or text.visible < text.reached):
            log.oddities.add('a mirror in disarray')

    def begin_watch(self) -> tuple[int, dict[Text, int]]:
        return self.now, {text: text.visible for log in self.logs for text in log.texts}

    def end_watch(self, watch: tuple[int, dict[Text, int]]) -> list[Log]:
        """The importer has had time for what it saw at the beginning, in the logs that were not moved. Returns those."""
        began, lengths = watch
        settled = [log for log in self.logs if not log.is_moving and log.moved + 2 * REST <= began]
        for log in settled:
            followed_since = 0  # the last time at which a newer text became known
            for text in reversed(log.texts):
                length = lengths.get(text, -1)
                text.due = max(text.due, text.data.rfind(b'\n', 0, max(length, 0)) + 1)
                text.known_since = text.known_since or (began if length > 0 else 0)
                is_followed = followed_since > 0 and (log.has_order or not log.has_weekdays or text.known_since < followed_since)
                text.is_closed |= is_followed and length >= 0 and text.due == len(text.data)
                if length > 0 and log.shows_succession:
                    followed_since = max(followed_since, text.known_since)
        for file in self.files.values():
            file.was_settled |= file.is_matched and file.length > 0 and file.log in settled and file.changed <= began
        return settled
