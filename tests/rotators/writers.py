"""The programs that write and rotate logs. Each yields between any two operations on files."""

from __future__ import annotations

import random
import time
import zlib
from collections.abc import Callable

from world import DAY, SECOND, File, Log, Steps, Text, World

SHORT_BANNER = b'the service has started\n'
LONG_BANNER = b''.join(b'setting %02d has its default value %s\n' % (n, b'=' * 180) for n in range(24))


class Writer:
    """A program with one log. A subclass says how it rotates."""

    keeps_choices = (1, 2, 3, 9)
    may_be_mirrored = True

    def __init__(self, world: World, kind: str, folder: str, stem: str, banner: bytes) -> None:
        self.world, self.rng = world, random.Random(world.rng.random())
        self.log = Log(kind)
        self.tag = chr(ord('a') + len(world.logs))
        world.logs.append(self.log)
        self.folder, self.stem, self.banner = folder, stem, banner
        self.path = f'{folder}/{stem}.log'
        self.keeps = self.rng.choice(self.keeps_choices)
        self.buffers = self.rng.random() < 0.4
        self.is_large = self.rng.random() < 0.05
        self.is_quiet = False  # it writes a line now and then
        self.lines = 0
        self.rest = b''  # of a line that is half written
        self.hole = 0
        self.old: list[str] = []  # the paths of the rotated files with dates, oldest first
        self.has_dates = False
        self.options: list[str] = []
        self.after_step: Callable[[], Steps] = lambda: iter(())
        self.file: File
        self.configure()

    def configure(self) -> None:
        """Chooses the options, and the first path."""

    def rotate(self) -> Steps:
        raise NotImplementedError

    def patterns(self) -> list[str]:
        return [f'{self.folder}/*']

    def option(self, name: str, chance: float = 0.5) -> bool:
        if self.rng.random() < chance:
            self.options.append(name)
        return name in self.options

    # ---- time ----

    def moment(self) -> int:
        return self.rng.choice((50, 300, 2000, 20_000, 150_000))

    def copying_time(self) -> int:
        return self.rng.choices((self.moment(), SECOND, 8 * SECOND, 100 * SECOND), (40, 5, 2, 1))[0]

    def pause(self) -> int:
        return int(self.rng.choice((0.1, 1, 7, 30, 30, 90, 4000)) * SECOND * (0.5 + self.rng.random()))

    def period(self) -> int:
        """The pause before a rotation. Names with dates need a day each."""
        return DAY if self.has_dates else self.pause()

    def date(self, pattern: str, ago: int = 0) -> str:
        return time.strftime(pattern, time.gmtime((self.world.now - ago) // SECOND))

    # ---- writing ----

    def open(self) -> Steps:
        self.log.texts.append(Text(self.log, self.world.now))
        self.file = self.world.create(self.log, self.path, self.log.texts[-1])
        self.rest = b''
        yield self.moment()

    def put(self, data: bytes) -> None:
        text = self.log.texts[-1]
        text.data += data
        self.world.write(self.file, data, len(text.data), self.hole, is_move=False)

    def put_lines(self, count: int, may_cut: bool = False) -> None:
        text = self.log.texts[-1]
        if not text.data and self.banner:
            text.banner = self.rest = self.banner
            if self.banner == LONG_BANNER:
                self.log.oddities.add('a long equal beginning')
        filler = 'x' * 3000 if self.is_large and count > 9 else 'was served ' * (1 if count < 9 else 14)
        data = self.rest + ''.join(f'{self.tag}{n:04} {filler}{self.tag}{n:04}\n'
                                   for n in range(self.lines, self.lines + count)).encode()
        self.lines += count
        end = len(data) - (9 if may_cut and count > 0 and self.buffers and self.rng.random() < 0.6 else 0)
        self.rest = data[end:]
        if data:
            self.put(data[:end])

    def fill(self) -> Steps:
        for _ in range(self.rng.choice((0, 1, 1, 2, 2, 3))):
            count = self.rng.choice((0, 1, 1, 3, 3, 30, 100 if self.is_large else 3))
            self.put_lines(min(count, 2) if self.is_quiet else count, may_cut=True)
            yield self.pause()
            yield from self.after_step()

    def finish_line(self) -> Steps:
        """A program that crashes leaves its last line without an end."""
        if self.rest and self.rng.random() < 0.8:
            self.put_lines(0)
            yield self.moment()
        self.rest = b''

    def run(self) -> Steps:
        yield self.pause()
        yield from self.open()
        for _ in range(self.rng.choice((1, 2, 3, 4))):
            yield from self.fill()
            yield self.period()
            self.log.is_moving = True
            yield from self.rotate()
            self.log.is_moving = False
            yield from self.after_step()
        yield from self.fill()
        self.put_lines(1)
        yield self.moment()
        yield from self.after_step()

    # ---- moving ----

    def exists(self, path: str) -> bool:
        return path in self.world.files

    def rename(self, old: str, new: str) -> Steps:
        if self.exists(old):
            self.world.rename(old, new)
            yield self.moment()

    def remove(self, path: str) -> Steps:
        if self.exists(path):
            self.world.remove(path)
            yield self.moment()

    def shift(self, name: Callable[[int], str], first: int = 1) -> Steps:
        """Frees the first number."""
        yield from self.remove(name(self.keeps))
        for n in range(self.keeps - 1, first - 1, -1):
            yield from self.rename(name(n), name(n + 1))

    def expire(self, path: str) -> Steps:
        self.old.append(path)
        while len(self.old) > self.keeps:
            yield from self.remove(self.old.pop(0))

    def copy(self, old: str, new: str, compresses: bool = False, keeps_time: bool = False) -> Steps:
        source = self.world.files[old]
        data, length, text, modified = source.content, source.length, source.text, source.modified
        is_plain = not compresses and not old.endswith('.gz')
        if compresses:
            data = zlib.compress(data, 1, 31)
        self.log.rewrites |= not compresses
        file = self.world.create(self.log, new, text)
        file.unfinished_since = self.world.now
        yield self.moment()
        cut = self.rng.randrange(len(data)) if data and self.rng.random() < 0.6 else 0
        if cut:
            self.world.write(file, data[:cut], cut if is_plain else 0)
            yield self.copying_time()
        self.world.write(file, data[cut:], length)
        file.unfinished_since = 0
        if text and not compresses and 0 < length <= len(text.banner):
            text.banner_copies += 1
        yield self.moment()
        if keeps_time:
            self.world.set_time(file, modified)
            yield self.moment()

    def compress(self, old: str, new: str, keeps_time: bool = False) -> Steps:
        if self.exists(old):
            yield from self.copy(old, new, True, keeps_time)
            yield from self.remove(old)

    def reopen(self, rotated: str) -> Steps:
        yield from self.finish_line()
        yield from self.rename(self.path, rotated)
        yield from self.open()


class Logrotate(Writer):
    """rotateSingleLog() and its neighbours in logrotate.c."""

    keeps_choices = (0, 1, 2, 3, 9, 9)

    def configure(self) -> None:
        self.mode = self.log.kind.partition('-')[2]
        self.suffix = '.gz' if self.option('compress') else ''
        self.delays = bool(self.suffix) and self.option('delaycompress')
        self.shreds = self.option('shred', 0.2)
        self.has_dates = self.option('dateext', 0.4)
        self.dateformat = self.rng.choice(('-%Y%m%d', '-%Y%m%d', '.%Y-%m-%d', '-%d-%m-%Y', '-%Y%m%d%H', '%Y%m%d'))
        self.extension = self.option('extension', 0.2)
        self.olddir = self.folder + '/old' * self.option('olddir', 0.2)
        self.leaves_holes = self.mode == 'copytruncate' and self.option('no O_APPEND', 0.2)
        self.is_narrow = self.option('only the live name matches', 0.08)
        self.may_be_mirrored = not (self.leaves_holes or self.shreds or self.is_narrow or self.olddir != self.folder)
        self.delayed = ''

    def patterns(self) -> list[str]:
        return [self.path] if self.is_narrow else [f'{folder}/*' for folder in sorted({self.folder, self.olddir})]

    def name(self, mark: str) -> str:
        return f'{self.olddir}/{self.stem}' + (f'{mark}.log' if self.extension else f'.log{mark}')

    def remove(self, path: str) -> Steps:
        file = self.world.files.get(path)
        if file and self.shreds and file.content:
            file.unfinished_since = self.world.now
            for _ in range(2):
                garbage = self.rng.randbytes(-(-len(file.content) // 4096) * 4096)
                if not file.was_settled:
                    self.log.garbage.append(garbage)
                    self.log.oddities.add('an unknown file was shredded')
                self.world.overwrite(file, garbage)
                yield self.copying_time()
        yield from super().remove(path)

    def write_late(self) -> Steps:
        """The program writes to the renamed file until it gets the signal to reopen."""
        if self.rng.random() < 0.4:
            yield self.rng.choice((self.moment(), SECOND, 20 * SECOND))
            self.put_lines(self.rng.choice((1, 3)))
            yield self.moment()
        yield from self.finish_line()

    def move_away(self, rotated: str) -> Steps:
        yield from self.rename(self.path, rotated)
        if self.mode != 'nocreate':
            new = self.world.create(self.log, self.path)
            yield self.moment()
        yield from self.write_late()
        if self.mode == 'nocreate':
            yield from self.open()
        else:
            self.file, new.text = new, Text(self.log, self.world.now)
            self.log.texts.append(new.text)

    def copy_away(self, rotated: str) -> Steps:
        if self.mode == 'copy':
            self.log.oddities.add('a copy that stays')
        else:
            yield from self.finish_line()
        yield from self.copy(self.path, rotated)
        if self.mode == 'copytruncate':
            if self.log.texts[-1].data.endswith(b'\n') and self.rng.random() < 0.2:
                self.put_lines(1)
                yield self.moment()
            self.hole += len(self.file.content) * self.leaves_holes
            yield from self.open()

    def rotate(self) -> Steps:
        if self.delayed:
            yield from self.compress(self.delayed, self.delayed + self.suffix, keeps_time=True)
        for n in () if self.has_dates else range(max(self.keeps, 1), 0, -1):
            yield from self.rename(self.name(f'.{n}') + self.suffix, self.name(f'.{n + 1}') + self.suffix)
        rotated = self.name(self.date(self.dateformat) if self.has_dates else '.1')
        if self.mode in ('copy', 'copytruncate'):
            yield from self.copy_away(rotated)
        elif self.mode == 'renamecopy':
            yield from self.move_away(self.path + '.tmp')
            yield from self.copy(self.path + '.tmp', rotated)
            yield from super().remove(self.path + '.tmp')
        else:
            yield from self.move_away(rotated)
        if self.keeps == 0:
            yield from self.remove(rotated)
        elif self.delays:
            self.delayed = rotated
        elif self.suffix:
            yield from self.compress(rotated, rotated + self.suffix, keeps_time=True)
        if self.has_dates:
            yield from self.expire(rotated + self.suffix)
        else:
            yield from self.remove(self.name(f'.{max(self.keeps, 1) + 1}') + self.suffix)


class Logback(Writer):
    """TimeBasedRollingPolicy compresses a temporary file in the background. FixedWindowRollingPolicy compresses at once."""

    def configure(self) -> None:
        self.has_dates = self.option('time based', 0.7)
        self.suffix = '.gz' if self.option('compress', 0.7) else ''

    def rotate(self) -> Steps:
        if not self.has_dates:
            yield from self.finish_line()
            yield from self.shift(lambda n: f'{self.folder}/{self.stem}.{n}.log{self.suffix}')
            first = f'{self.folder}/{self.stem}.1.log'
            yield from self.rename(self.path, first)
            if self.suffix:
                yield from self.compress(first, first + self.suffix)
            yield from self.open()
            return
        rotated = f'{self.path}.{self.date("%Y-%m-%d", DAY)}.0{self.suffix}'
        temporary = f'{rotated}{self.rng.randrange(10**14)}.tmp' if self.suffix else rotated
        yield from self.reopen(temporary)
        self.put_lines(1)
        yield self.moment()
        if self.suffix:
            yield from self.compress(temporary, rotated)
        yield from self.expire(rotated)


class Log4j(Writer):
    """DefaultRolloverStrategy. With fileIndex="max", the highest number is the newest."""

    def configure(self) -> None:
        self.counts_up = self.option('fileIndex=max')
        self.suffix = '.gz' if self.option('compress') else ''

    def name(self, n: int) -> str:
        return f'{self.folder}/{self.stem}-{n}.log{self.suffix}'

    def rotate(self) -> Steps:
        if not self.counts_up:
            yield from self.shift(self.name)
        elif self.exists(self.name(self.keeps)):
            yield from self.remove(self.name(1))
            for n in range(2, self.keeps + 1):
                yield from self.rename(self.name(n), self.name(n - 1))
        rotated = next(self.name(n) for n in range(1, self.keeps + 1) if not self.exists(self.name(n)))
        yield from self.reopen(rotated.removesuffix('.gz'))
        self.put_lines(1)
        yield self.moment()
        if self.suffix:
            yield from self.compress(rotated.removesuffix('.gz'), rotated)


class Python(Writer):
    """RotatingFileHandler and TimedRotatingFileHandler."""

    def configure(self) -> None:
        self.has_dates = self.option('timed')

    def rotate(self) -> Steps:
        if self.has_dates:
            rotated = f'{self.path}.{self.date("%Y-%m-%d", DAY)}'
            yield from self.reopen(rotated)
            yield from self.expire(rotated)
        else:
            yield from self.shift(lambda n: f'{self.path}.{n}')
            yield from self.reopen(f'{self.path}.1')


class Lumberjack(Writer):
    def configure(self) -> None:
        self.suffix = '.gz' if self.option('compress') else ''

    def rotate(self) -> Steps:
        rotated = f'{self.folder}/{self.stem}-{self.date("%Y-%m-%dT%H-%M-%S")}.{self.world.now // 1000 % 1000:03}.log'
        yield from self.reopen(rotated)
        self.put_lines(1)
        yield self.moment()
        yield from self.expire(rotated + self.suffix)
        if self.suffix:
            yield from self.compress(rotated, rotated + self.suffix)


class Docker(Writer):
    """The json-file driver. With max-file=1, it truncates the log."""

    keeps_choices = (0, 1, 2, 4)

    def configure(self) -> None:
        self.path = f'{self.folder}/{self.stem}-json.log'
        self.suffix = '.gz' if self.keeps > 0 and self.option('compress') else ''

    def rotate(self) -> Steps:
        if self.keeps == 0:
            yield from self.finish_line()
            yield from self.open()
            return
        yield from self.shift(lambda n: f'{self.path}.{n}{self.suffix}')
        yield from self.reopen(f'{self.path}.1')
        if self.suffix:
            yield from self.compress(f'{self.path}.1', f'{self.path}.1.gz')


class Kubelet(Writer):
    """container_log_manager.go compresses a file at the next rotation."""

    def configure(self) -> None:
        self.folder += f'/{self.stem}'
        self.path = f'{self.folder}/0.log'
        self.may_be_mirrored = False
        self.last = ''

    def period(self) -> int:
        return 10 * SECOND + self.pause()

    def rotate(self) -> Steps:
        if self.last:
            yield from self.copy(self.last, self.last + '.tmp', compresses=True)
            yield from self.rename(self.last + '.tmp', self.last + '.gz')
            yield from self.remove(self.last)
            yield from self.expire(self.last + '.gz')
        self.last = f'{self.path}.{self.date("%Y%m%d-%H%M%S")}'
        yield from self.reopen(self.last)


class Rotatelogs(Writer):
    """Apache's rotatelogs renames nothing. With -n, it truncates the files of a circular list."""

    keeps_choices = (2, 3, 9)

    def configure(self) -> None:
        self.has_dates = self.log.shows_succession = not self.option('-n')
        self.base = self.path
        self.path = self.next_path()

    def next_path(self) -> str:
        number = len(self.log.texts) % self.keeps
        return self.base + (self.date('.%Y-%m-%d') if self.has_dates else f'.{number}' if number else '')

    def rotate(self) -> Steps:
        yield from self.finish_line()
        self.path = self.next_path()
        yield from self.open()


class Postgresql(Rotatelogs):
    """log_filename = 'postgresql-%a.log' with log_truncate_on_rotation."""

    def configure(self) -> None:
        self.log.has_weekdays = True
        self.path = self.next_path()

    def next_path(self) -> str:
        return f'{self.folder}/{self.stem}-{self.date("%a")}.log'

    def period(self) -> int:
        return (3 + len(self.log.texts) % 2) * DAY  # the server runs twice a week, so that a name soon recurs


class Daily(Rotatelogs):
    """A script that appends to a file with the date in its name."""

    def configure(self) -> None:
        self.has_dates = self.is_quiet = True
        self.path = self.next_path()

    def next_path(self) -> str:
        return f'{self.folder}/{self.stem}-{self.date("%Y-%m-%d")}.log'


class Svlogd(Writer):
    """With a processor, current becomes @TIME.u, which is compressed to @TIME.t, which becomes @TIME.s."""

    def configure(self) -> None:
        self.folder += f'/{self.stem}'
        self.path = f'{self.folder}/current'
        self.may_be_mirrored = False
        self.has_processor = self.option('!gzip')

    def rotate(self) -> Steps:
        name = f'{self.folder}/@{2**62 + self.world.now // SECOND:016x}{self.world.now % SECOND * 1000:08x}'
        yield from self.reopen(name + ('.u' if self.has_processor else '.s'))
        if self.has_processor:
            yield from self.copy(name + '.u', name + '.t', compresses=True)
            yield from self.rename(name + '.t', name + '.s')
            yield from self.remove(name + '.u')
        yield from self.expire(name + '.s')


class Mapped(Python):
    """Extends its file by NUL bytes in advance, as log4j's MemoryMappedFileAppender does, and trims it when it closes it."""

    may_be_mirrored = False
    reserved = 0

    def put(self, data: bytes) -> None:
        if len(self.file.content) + len(data) > self.reserved:
            self.reserved = len(self.file.content) + len(data) + self.rng.choice((100, 8192, 70_000))
            self.world.resize(self.file, self.reserved)
        super().put(data)

    def reopen(self, rotated: str) -> Steps:
        yield from self.finish_line()
        self.reserved = 0
        self.world.resize(self.file, len(self.file.content))
        yield self.moment()
        yield from super().reopen(rotated)


class Jobs(Writer):
    """Each run of a job writes into a new directory, and old ones are removed."""

    may_be_mirrored = False

    def configure(self) -> None:
        self.buffers = False
        self.path = f'{self.folder}/{self.stem}-run0/job.log'

    def patterns(self) -> list[str]:
        return [f'{self.folder}/{self.stem}-run*/job.log']

    def rotate(self) -> Steps:
        yield from self.expire(self.path)
        self.path = f'{self.folder}/{self.stem}-run{len(self.log.texts)}/job.log'
        yield from self.open()


class Steady(Writer):
    """Never rotates. A busy one writes so often that it grows during most looks."""

    def run(self) -> Steps:
        yield from self.open()
        for _ in range(3):
            yield from self.fill()
            for _ in range(25 if self.log.kind == 'busy' else 0):
                self.put_lines(1)
                yield self.moment()
        self.put_lines(1)
        yield self.moment()
        yield from self.after_step()


WRITERS: dict[str, type[Writer]] = {
    'logrotate-create': Logrotate, 'logrotate-nocreate': Logrotate, 'logrotate-copytruncate': Logrotate,
    'logrotate-copy': Logrotate, 'logrotate-renamecopy': Logrotate, 'logback': Logback, 'log4j': Log4j, 'python': Python,
    'lumberjack': Lumberjack, 'docker': Docker, 'kubelet': Kubelet, 'rotatelogs': Rotatelogs, 'postgresql': Postgresql,
    'daily': Daily, 'svlogd': Svlogd, 'mapped': Mapped, 'jobs': Jobs, 'steady': Steady, 'busy': Steady,
}
