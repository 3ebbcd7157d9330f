"""Random steps. Each seed has habits of its own, since an even mixture seldom repeats one thing often enough for a summary or a merge."""

from __future__ import annotations

import random
from collections.abc import Iterator

from backups import Backup, Copy, PutBack, Restore, Salvage, Send
from jobs import RunJobs
from model import COPIES, STREAMS
from places import ChangeDirectory, DeleteSpareCopy, Expire, ExpireDirectory, MislayArchive, Relocate
from steps import Append, Configure, Erase, Inspect, Mount, RepeatErasures, RunLink, Scavenge, SetArchive, Shrink, Step, Tail, Unmount
from surviving_disk import COMMANDS, Rehearse, Replace
from with_archive import BackupBeforeCompaction, BackupWithArchive

WEIGHTS = {'append': 16, 'scavenge': 8, 'nights': 3, 'erase': 4, 'link': 3, 'backup': 5, 'send': 3, 'copy': 2, 'put back': 1.5, 'tail': 4,
           'restore': 3, 'salvage': 0.4, 'away': 0.7, 'mislay': 2, 'inspect': 1.5, 'roll back': 0.7, 'erase again': 0.7, 'shrink': 2,
           'set archive': 1.5, 'go back': 1, 'change directory': 1.5, 'relocate': 2.5, 'expire': 2.5, 'outlive directory': 1.5,
           'backup with archive': 3, 'change between backups': 2, 'rehearse': 2.5, 'replace': 1.5, 'delete spare copy': 1,
           'backup before compaction': 1, 'jobs': 4, 'days with jobs': 1.5}


class Chooser:
    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.weights = {what: weight * (1 if what == 'append' else self.random.choice((0, 1, 1, 1, 3))) for what, weight in WEIGHTS.items()}
        self.archives = self.random.choice((['own'], ['own', ''], ['own', 'own', 'own', 'outside'], ['', 'own', 'outside'], ['', '', 'own'],
                                            ['outside']))
        self.paddings = self.random.choice(([0, 0, 0, 33000], [0, 9000, 33000], [0, 33000, 33000]))
        self.uses_policies = self.random.random() < 0.6
        self.is_configured = self.random.random() < (0.2 if self.uses_policies else 0.6)
        self.number = 0
        self.names = ['']

    def next(self) -> int:
        self.number += 1
        return self.number

    def append(self, stream: str = '', padding: int | None = None) -> Step:
        choice = self.random.choice
        step = Append(self.next(), stream or choice(STREAMS), choice((1, 2, 2, 3)), choice(self.paddings) if padding is None else padding,
                      choice((1, 1, 1, 3)))
        self.names += [f'e{step.number}{letter}' for letter in 'abc'[:step.count]]
        return step

    def scavenge(self, stream: str = '', archive: str | None = None) -> Step:
        choice = self.random.choice
        stream = stream or choice(STREAMS * 2 + (COPIES,))
        if (self.is_configured or (self.uses_policies and stream != COPIES)) and self.random.random() < 0.9:
            archive = ''
        return Scavenge(self.next(), stream, choice((0, 1, 1, 2)),
                        choice(self.archives) if archive is None else archive, self.random.random() < 0.9)

    def first_steps(self) -> Iterator[Step]:
        if self.is_configured:
            yield Configure(self.next())
        if self.uses_policies:
            for stream in STREAMS:
                yield SetArchive(self.next(), stream, self.random.choice([a for a in self.archives if a] + ['outside']))

    def name(self) -> str:
        return self.random.choice(self.names[-self.random.choice((6, 20, 1000)):])

    def backup(self, target: str = '') -> Step:
        return Backup(self.next(), target or self.random.choice(('b0', 'b1')), self.random.random() < 0.7)

    def backup_with_archive(self, may_have_trouble: bool = True) -> Step:
        trouble = self.random.choice(('', '', 'damage', 'loss', 'unmount', 'kill', 'kill')) if may_have_trouble else ''
        return BackupWithArchive(self.next(), trouble, self.random.randrange(1000))

    def change_between_backups(self) -> Iterator[Step]:
        """Archives change after they were backed up. The next backup may meet trouble, and the one after that must recover."""
        stream = self.random.choice(STREAMS)
        yield from (self.append(stream), Scavenge(self.next(), stream, 0, 'outside', True), self.backup_with_archive(False))
        match self.random.choice(('erase', 'erase', 'relocate', 'expire')):
            case 'erase': yield Erase(self.next(), self.random.choice(self.names[-3:]))
            case 'relocate': yield Relocate(self.next(), self.random.randrange(1000))
            case 'expire': yield Expire(self.next(), self.random.randrange(1000))
        yield from (self.backup_with_archive(), self.backup_with_archive(False))

    def archive_and_back_up(self) -> Iterator[Step]:
        stream = self.random.choice(STREAMS)
        yield from (self.append(stream), self.scavenge(stream, 'outside'), self.backup_with_archive(False))

    def rehearse(self) -> Iterator[Step]:
        """The original may archive and erase between the backup and the rehearsal."""
        choice = self.random.choice
        yield from self.archive_and_back_up()
        for _ in range(choice((0, 0, 1, 2))):
            yield choice((self.scavenge, self.erase))()
        yield Rehearse(self.next(), choice(('', 'surviving', 'surviving', 'new')), choice(('', '', 'position')), self.number - choice((1, 4, 15)),
                       tuple(self.random.sample(range(len(COMMANDS)), 4)), choice((False, True)), self.random.randrange(1000))

    def replace(self) -> Iterator[Step]:
        """The backups of the replacement must keep their copy of an archive that is lost later."""
        yield from self.archive_and_back_up()
        yield Replace(self.next(), self.random.random() < 0.6, self.random.randrange(1000))
        yield from (self.backup_with_archive(False), BackupWithArchive(self.next(), 'loss', self.random.randrange(1000)))

    def restore(self) -> Iterator[Step]:
        choice = self.random.choice
        source = choice(('s', 'b0', 'b0', 'b1', 'continuous', 'continuous'))
        if source != 's' and self.random.random() < 0.4:
            yield Send(self.next()) if source == 'continuous' else self.backup(source)
        point = self.number - self.random.randrange(min(self.number, choice((6, 15, 40, 100))) + 1)
        yield Restore(self.next(), source, choice(('', 'position', 'position', 'time')), point, choice((0, 0, 0, 1, 2)), choice((False, True)))

    def nights(self, most: int) -> Iterator[Step]:
        stream = self.random.choice(STREAMS)
        archive = self.random.choice(self.archives)
        for _ in range(self.random.randint(2, most)):
            yield self.append(stream)
            if self.random.random() < 0.2:
                yield self.append(padding=0)
            yield self.scavenge(stream, archive if self.random.random() < 0.85 else None)

    def shrink(self) -> Iterator[Step]:
        stream = self.random.choice(STREAMS)
        for _ in range(self.random.randint(0, 3)):
            yield self.append(stream, 33000)
        yield Shrink(self.next(), stream, self.random.choice((50, 75, 90)), self.random.choice(self.archives) != '')

    def away(self) -> Iterator[Step]:
        yield Unmount(self.next())
        for _ in range(self.random.randint(1, 3)):
            yield self.random.choice((self.append, self.scavenge, self.erase, self.backup_with_archive))()
        yield Mount(self.next())
        for _ in range(self.random.randint(0, 3)):
            yield self.random.choice((self.scavenge, self.erase))()
        yield RepeatErasures(self.next())

    def erase(self) -> Step:
        return Erase(self.next(), self.name())

    def roll_back(self) -> Iterator[Step]:
        """A copy is put back and used for a while, and then the backup and the reader of the lost history meet it."""
        yield Copy(self.next())
        for _ in range(self.random.randint(1, 3)):
            yield self.append()
        yield from (self.backup('b0'), Tail(self.next()), PutBack(self.next()), self.append())
        yield from self.nights(5)
        yield from (self.backup('b0'), Tail(self.next()))

    def erase_again(self) -> Iterator[Step]:
        """An event is erased after the backup, and the restore has to erase it again."""
        yield from (self.append(STREAMS[0]), RunLink(self.next()), self.scavenge(STREAMS[0]), self.backup('b1'), self.erase())
        yield Restore(self.next(), 'b1', '', 0, 0, True)

    def go_back(self) -> Iterator[Step]:
        """After enough nights for a summary, the store is restored to one of them, and from there to an earlier one."""
        stream, archive = self.random.choice(STREAMS), self.random.choice([a for a in self.archives if a])
        other, keep = self.random.choice([s for s in STREAMS if s != stream]), self.random.choice((0, 1, 1))
        points = []
        for _ in range(self.random.randint(10, 13)):
            yield from (self.append(stream, 33000), self.append(stream, 33000), self.append(other, 0))
            points.append(self.number)
            yield from (self.append(stream, 0), Scavenge(self.next(), stream, keep, archive, True))
        for point in sorted(self.random.sample(points[-6:], 2), reverse=True):
            yield Restore(self.next(), 's', self.random.choice(('position', 'time')), point, 0, False)

    def days_with_jobs(self) -> Iterator[Step]:
        """Jobs run by day and scavenges by night, and the store is restored to one of those days."""
        stream, points = self.random.choice(STREAMS), []
        for _ in range(self.random.randint(2, 3)):
            yield from (self.append(stream, 33000), self.append(stream), RunJobs(self.next()))
            points.append(self.number)
            if self.random.random() < 0.5:
                yield from (self.append(stream, 33000), self.append(stream, 33000), RunJobs(self.next()))
            yield self.scavenge(stream)
        yield Restore(self.next(), 's', 'position', self.random.choice(points), self.random.choice((0, 0, 1, 3)), False)

    def outlive_directory(self) -> Iterator[Step]:
        """A policy gets a new directory, all archives in the old one expire, and then an archive is lost."""
        stream = self.random.choice(STREAMS)
        yield from (SetArchive(self.next(), stream, 'outside'), self.append(stream), Scavenge(self.next(), stream, 0, '', True))
        yield from (ChangeDirectory(self.next()), self.append(stream), self.scavenge(stream, ''))
        yield from (ExpireDirectory(self.next()), MislayArchive(self.next(), self.random.randrange(1000)))

    def some_steps(self) -> Iterator[Step]:
        match self.random.choices(list(self.weights), list(self.weights.values()))[0]:
            case 'append': yield self.append()
            case 'scavenge': yield self.scavenge()
            case 'shrink': yield from self.shrink()
            case 'set archive': yield SetArchive(self.next(), self.random.choice(STREAMS), self.random.choice(self.archives + ['']))
            case 'change directory': yield ChangeDirectory(self.next())
            case 'relocate': yield Relocate(self.next(), self.random.randrange(1000))
            case 'expire': yield Expire(self.next(), self.random.randrange(1000))
            case 'outlive directory': yield from self.outlive_directory()
            case 'nights': yield from self.nights(10)
            case 'erase': yield self.erase()
            case 'jobs': yield RunJobs(self.next())
            case 'days with jobs': yield from self.days_with_jobs()
            case 'link': yield RunLink(self.next())
            case 'backup': yield self.backup()
            case 'backup with archive': yield self.backup_with_archive()
            case 'change between backups': yield from self.change_between_backups()
            case 'rehearse': yield from self.rehearse()
            case 'replace': yield from self.replace()
            case 'delete spare copy': yield DeleteSpareCopy(self.next(), self.random.randrange(1000), self.random.random() < 0.7)
            case 'backup before compaction': yield BackupBeforeCompaction(self.next(), self.name())
            case 'send': yield Send(self.next())
            case 'copy': yield Copy(self.next())
            case 'put back': yield PutBack(self.next())
            case 'tail': yield Tail(self.next())
            case 'restore': yield from self.restore()
            case 'salvage': yield Salvage(self.next(), self.name())
            case 'away': yield from self.away()
            case 'mislay': yield MislayArchive(self.next(), self.random.randrange(1000))
            case 'inspect': yield Inspect(self.next())
            case 'erase again': yield from self.erase_again()
            case 'go back': yield from self.go_back()
            case 'roll back': yield from self.roll_back()


def steps_of(seed: int, count: int) -> list[Step]:
    chooser = Chooser(seed)
    steps = list(chooser.first_steps())
    while len(steps) < count:
        steps += chooser.some_steps()
    return steps[:count - 3] + [Inspect(count - 2), BackupWithArchive(count - 1, '', chooser.random.randrange(1000)),
                                MislayArchive(count, chooser.random.randrange(1000))]
