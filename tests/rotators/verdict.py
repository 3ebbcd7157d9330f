"""Compares the store and the importer's messages with what the programs wrote. README.md states the rules and the excuses."""

from __future__ import annotations

import collections
import json
import os
import re
import subprocess

from world import CORRECTION, SECOND, Log, Text, World

INCOMPLETE = 9  # the exit status that reports a loss
REFUSALS = 'seems to repeat imported text', 'still has no line feed'  # they have that status too


class Fault(Exception):
    def __init__(self, kind: str, detail: str, log: Log | None = None) -> None:
        super().__init__(detail)
        self.kind, self.writer = kind, log.kind if log else ''


def own_lines(text: Text) -> list[tuple[bytes, int]]:
    """Returns the lines after the banner, each with the offset of its end."""
    lines, end = [], len(text.banner)
    for line in text.data[end:].splitlines(keepends=True):
        end += len(line)
        lines.append((line.rstrip(b'\n'), end))
    return lines


def first_time(sightings: list[tuple[int, int]], end: int) -> int:
    return next((time for time, length in sightings if length >= end), 0)


def is_corrected_early(text: Text) -> bool:
    """A record has checksums of the first 1, 2, 4 and so on lines. Returns whether only those of the banner still fit."""
    return 0 < text.corrected_line <= 1 << text.banner.count(b'\n').bit_length()


def may_pass_for_rotation(text: Text) -> bool:
    """Returns whether its program writes over old files, or might do so for all that the importer could see."""
    return text.log.has_weekdays or not text.log.shows_succession or text.seems_written_over


def describe(text: Text, line: bytes) -> str:
    return f'{line[:30]!r} of {text.last_path}'


class Verdict:
    def __init__(self, world: World, tools: str, judges_messages: bool) -> None:
        self.world, self.tools, self.judges_messages = world, tools, judges_messages
        self.flaws: list[Fault] = []  # what is wrong in the store, although it is excused
        self.named: set[Text] = set()
        self.excuses: set[tuple[str, Text | None]] = set()
        self.is_lenient = False  # an earlier importer runs, which is not judged
        self.inherited: collections.Counter[bytes] = collections.Counter()  # what that importer stored
        self.spoiled: set[Text] = set()  # by that importer
        self.seen_with_banner = 0  # how many files that importer can have taken a banner from
        self.checked: dict[Text, int] = {}  # the bytes that are known to have been stored in time

    def stored(self) -> list[bytes]:
        command = [f'{self.tools}/esdb-read', '-S', 'store', 'app', '--output', 'data']
        return subprocess.run(command, capture_output=True).stdout.replace(CORRECTION[1], CORRECTION[0]).split(b'\n')[:-1]

    def excuse(self, reason: str, text: Text | None = None) -> None:
        if (reason, text) not in self.excuses:
            self.excuses.add((reason, text))
            self.world.counts[f'excused: {reason}'] += 1
            self.world.say(f'EXCUSED: {reason}: {text.last_path if text else ""}')

    def blame(self, kind: str, text: Text, detail: str) -> None:
        if text in self.spoiled:
            self.excuse('the earlier importer went wrong', text)
            return
        self.flaws.append(Fault(kind, detail, text.log))
        if text in self.named:
            self.excuse(f'a message named the file ({kind})', text)
        elif kind == 'out of order' and text.corrected_line:
            self.excuse('a correction gave an older file a later time', text)
        elif kind.endswith('doubled') and is_corrected_early(text) and may_pass_for_rotation(text):
            self.excuse('a correction of the first lines looks like a rotation', text)
        else:
            raise self.flaws[-1]

    def end_lenience(self) -> None:
        """Notes what the earlier importer has doubled or cut."""
        self.is_lenient = False
        self.inherited = collections.Counter(self.stored())
        texts = [text for log in self.world.logs for text in log.texts]
        command = [f'{self.tools}/esdb-read', '-S', 'store', 'app', '-r', '-n1']
        newest = subprocess.run(command, capture_output=True).stdout
        stored_until = json.loads(newest)['epoch_us'] if newest else 0
        self.seen_with_banner = sum(bool(text.banner and text.sightings) and text.sightings[0][0] <= stored_until for text in texts)
        whole = {line.rstrip(b'\n') for text in texts for line in text.data.splitlines(True) if line.endswith(b'\n')}
        pieces = [line.rstrip(b'\0') for line in self.inherited if line not in whole and line.strip(b'\0')]
        for text in texts:
            if any(self.inherited[line] > 1 for line, _ in own_lines(text)) or any(piece in text.data for piece in pieces):
                self.spoiled.add(text)
                text.log.may_be_cut = True

    # ---- while the importer runs ----

    def texts_named(self, message: str) -> list[Text]:
        message = message.partition(' run: ')[0]  # an advised command has the patterns of all logs
        words = {re.sub(r'.*/(?=logs[/-])', '', word).rstrip('.') for word in re.findall(r'[\w.@/-]+', message)}
        return [text for log in self.world.logs for text in log.texts
                if any(path in words or os.path.basename(path) in words for path in text.paths)]

    def hear(self, message: str) -> None:
        self.world.say(f'MESSAGE {message}')
        self.world.counts['messages'] += 1
        texts = self.texts_named(message)
        self.named.update(texts)
        logs = [text.log for text in texts] or self.world.logs
        is_judged = self.judges_messages and not self.is_lenient
        if is_judged and not any(log.may_be_lost or log.may_be_cut or log.oddities for log in logs):
            raise Fault('needless message', message, logs[0] if texts else None)
        if 'begins like the file' in message or 'begins with the same text as' in message:
            for text in texts:  # the refusal that follows names only one of the two
                text.log.oddities.add('a beginning like that of a file which deserves a message')

    def judge_status(self, status: int, messages: list[str]) -> None:
        if status != 0 and not messages:
            raise Fault('silent failure', f'status {status} without a message')
        logs = [text.log for message in messages for text in self.texts_named(message)] or self.world.logs
        if status != INCOMPLETE or self.is_lenient or not self.judges_messages:
            return
        refuses = any(refusal in message for refusal in REFUSALS for message in messages)
        self.world.counts['runs with a refusal' if refuses else 'reports of loss'] += 1
        if not any(log.may_be_lost or log.may_be_cut or log.garbage or refuses and log.oddities for log in logs):
            raise Fault('false report of loss', ' | '.join(messages), logs[0])

    def settle(self, watch: tuple[int, dict[Text, int]]) -> None:
        """If other logs are changing, checks that the lines of those at rest have been stored."""
        settled = [] if self.is_lenient else self.world.end_watch(watch)
        texts = [text for log in settled for text in log.texts if text.due > self.checked.get(text, 0)]
        is_disturbed = any(log.is_moving for log in self.world.logs) or self.world.acted > watch[0]
        if not texts or not is_disturbed:
            return
        stored = set(self.stored())
        for text in texts:
            self.checked[text] = text.due
            has_half_line = any(older.data and not older.data.endswith(b'\n') for older in text.log.texts[:-1])
            if has_half_line or not self.named.isdisjoint(text.log.texts):
                continue
            for line, end in own_lines(text):
                is_cut = line not in stored and any(line.startswith(piece) for piece in stored if piece)
                if end <= text.due and line not in stored and not is_cut:
                    raise Fault('held back', f'{describe(text, line)} is at rest, but not stored', text.log)

    # ---- at the end ----

    def judge_store(self) -> None:
        stored = self.stored()
        texts = [text for log in self.world.logs for text in log.texts]
        places = {line: (text, end) for text in texts for line, end in own_lines(text)}
        banner_lines = {line for text in texts for line in text.banner.splitlines()}
        times = collections.Counter(stored)
        self.world.counts['lines'] += len(stored)
        for line in times:
            if line not in places and line not in banner_lines:
                self.judge_stray(line, texts)
        for line, (text, end) in places.items():
            if times[line] > 1:
                self.blame('doubled', text, f'{describe(text, line)} is stored {times[line]} times')
            elif times[line] == 0:
                self.judge_missing(text, line, end)
        for line in sorted(banner_lines):
            self.judge_banner(line, times, [text for text in texts if text.banner])
        self.judge_order([(line, *places[line]) for line in stored if line in places and times[line] == 1])

    def judge_stray(self, line: bytes, texts: list[Text]) -> None:
        if any(line in garbage for log in self.world.logs for garbage in log.garbage):
            self.excuse('a file was shredded before it was known')
            return
        sources = [text for text in texts if line in text.data]
        if not sources and line in self.inherited:
            self.excuse('the earlier importer went wrong')
            return
        if not sources:
            raise Fault('not a line', f'{line[:40]!r} is stored, which no program wrote')
        text = next((text for text in sources if text in self.named | self.spoiled), sources[0])
        self.blame('cut', text, f'the piece {describe(text, line)} is stored as a line')

    def judge_missing(self, text: Text, line: bytes, end: int) -> None:
        log = text.log
        if end <= max(text.due, text.visible):
            self.blame('lost', text, f'{describe(text, line)} is not stored')
        elif not text.sightings:
            self.excuse('a file came and went between two looks', text)
        elif text.was_truncated and text.visible >= 0:
            self.excuse('the gap of copytruncate', text)
        elif text.due > len(text.banner) and not text.was_seen_left and not log.is_mirrored and any(
                file.path in text.paths and file.text is log.texts[-1] for file in self.world.files.values()):
            self.blame('unreported loss', text, f'{describe(text, line)} is lost, and its file was visibly replaced')
        else:
            self.excuse('lines came just before a removal', text)

    def judge_banner(self, line: bytes, times: collections.Counter[bytes], texts: list[Text]) -> None:
        """Equal lines cannot be told apart in the store, so they are counted."""
        def is_certain(text: Text) -> bool:
            if any(times[own] for own, _ in own_lines(text)[:1]):
                return True
            return not text.log.rewrites and (text.visible > 0 or text.due > 0 and text.log.kind == 'jobs')

        least, seen = sum(map(is_certain, texts)), sum(bool(text.sightings) for text in texts)
        most = seen + sum(text.banner_copies for text in texts)
        if most < times[line] <= most + self.inherited[line] - self.seen_with_banner:
            self.excuse('the earlier importer went wrong')
        elif not least <= times[line] <= most:
            text = max(texts, key=lambda text: (text in self.named | self.spoiled, is_corrected_early(text)))
            self.blame('banner lost' if times[line] < least else 'banner doubled', text,
                       f'{line[:30]!r} is stored {times[line]} times; {seen} files were seen with it, and {least} for certain')
        elif times[line] != seen:
            self.excuse('a file with only the banner may be a copy')

    def judge_order(self, lines: list[tuple[bytes, Text, int]]) -> None:
        latest: dict[Log, tuple[bytes, Text, int]] = {}
        ends: dict[Text, int] = {}
        for line, text, end in lines:
            if end < ends.get(text, 0):
                self.blame('out of order', text, f'{describe(text, line)} is stored after a later line of its file')
            ends[text] = end
            other, newer, its_end = latest.get(text.log, (line, text, end))
            if newer.born < text.born:
                del latest[text.log]
            if newer.born <= text.born:
                latest.setdefault(text.log, (line, text, end))
            elif first_time(text.arrivals + text.sightings, end) > first_time(newer.sightings, its_end):
                self.excuse('the newer file arrived first', text)
            elif other in self.inherited:
                self.excuse('the earlier importer went wrong', text)
            elif not text.log.has_order:
                self.excuse('a mirror without times hides the order', text)
            elif not text.log.shows_succession and newer.born - text.born < 60 * SECOND:
                self.excuse('numbers that count up within a minute look like a fetch', text)
            else:
                self.blame('out of order', newer if newer in self.named else text,
                           f'{describe(text, line)} is stored after {describe(newer, other)}')
