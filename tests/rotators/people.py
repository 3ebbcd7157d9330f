"""What people do to logs, and to the command that imports them."""

from __future__ import annotations

import os
import random

from world import CORRECTION, File, Steps, World
from writers import Writer

PEOPLE = ('sorter', 'corrector', 'mover', 'speller')


class Sorter:
    """Moves or compresses the files of past days into another folder, for which there is a pattern."""

    def __init__(self, writer: Writer, rng: random.Random) -> None:
        self.writer, self.rng = writer, rng
        self.folder = f'{writer.folder}/{rng.choice(("archive", "done", "2024", "web-archive"))}'
        self.way = rng.choice(('mv', 'gzip and mv', 'gzip -c'))
        writer.log.patterns.append(f'{self.folder}/*')
        writer.options.append(f'{self.way} to {self.folder}')
        writer.after_step = self.sort

    def sort(self) -> Steps:
        writer = self.writer
        for path, file in sorted(writer.world.files.items()):
            is_past = file.log is writer.log and file.is_matched and file.text is not writer.log.texts[-1]
            if not is_past or path == writer.path or path.startswith(f'{self.folder}/') or self.rng.random() < 0.3:
                continue
            writer.log.is_moving = True
            target = f'{self.folder}/{os.path.basename(path)}'
            if self.way == 'mv' or path.endswith('.gz'):
                yield from writer.rename(path, target)
            elif self.way == 'gzip and mv':
                yield from writer.compress(path, f'{path}.gz', keeps_time=True)
                yield from writer.rename(f'{path}.gz', f'{target}.gz')
            else:
                writer.log.oddities.add('a copy in another folder')
                yield from writer.compress(path, f'{target}.gz')
            writer.log.is_moving = False


class Corrector:
    """Changes a word in one line of one file, in place or as sed -i does."""

    def __init__(self, writer: Writer, rng: random.Random) -> None:
        self.writer, self.rng = writer, rng
        writer.after_step = self.correct

    def may_correct(self, file: File) -> bool:
        holders = [other for other in self.writer.world.files.values() if other.text is file.text]
        return (file.log is self.writer.log and file.is_matched and holders == [file] and CORRECTION[0] in file.content
                and os.pread(file.fd, len(file.content) + 1, 0) == file.content and not file.path.endswith(('.gz', '.s')))

    def correct(self) -> Steps:
        writer, world = self.writer, self.writer.world
        files = [file for _, file in sorted(world.files.items()) if self.may_correct(file)]
        if not files or self.rng.random() < 0.6 or any(text.corrected_line for text in writer.log.texts):
            return
        file = self.rng.choice(files)
        lines = file.content.splitlines(keepends=True)
        number = self.rng.choice([n for n, line in enumerate(lines) if CORRECTION[0] in line])
        lines[number] = lines[number].replace(*CORRECTION, 1)
        assert file.text
        file.text.corrected_line = number + 1
        was_seen_renamed = any(time < file.renamed for time, _ in file.text.sightings)
        file.text.seems_written_over = file.text is not writer.log.texts[-1] and not was_seen_renamed
        writer.log.may_be_lost = True
        if self.rng.random() < 0.5:
            world.renew(file)
        file.content = b''
        world.write(file, b''.join(lines), file.length)
        yield writer.pause()


class Operator:
    """Acts between two runs of the importer. The mover takes the tree to another disk, as mv does, and mounts that at the old
    path or changes the patterns. The speller writes the same patterns in another way."""

    def __init__(self, world: World, kinds: list[str], rng: random.Random) -> None:
        self.world, self.rng = world, rng
        self.moves, self.spells = 'mover' in kinds, 'speller' in kinds

    def act(self) -> None:
        world = self.world
        if self.spells and self.rng.random() < 0.3:
            world.spelling = self.rng.choice(('', './', f'{world.directory}/'))
        if self.moves and self.rng.random() < 0.3 and not any(log.is_moving for log in world.logs):
            self.moves = False
            old_root, world.root = world.root, self.rng.choice(('', 'disk2/', 'disk2/'))
            for file in world.files.values():
                os.renames(old_root + file.path, world.root + file.path)
                world.renew(file)
                if world.root:
                    file.log.oddities.add('a tree that has moved')
