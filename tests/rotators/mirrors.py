"""The programs that copy a directory of logs from another host."""

from __future__ import annotations

import os

from world import Steps
from writers import Writer

MIRRORS = ('rsync', 'rsync-inplace', 'cp', 'scp')


class Mirror:
    """Now and then copies the files of a writer, in the order of their names. Only the copies match the patterns."""

    def __init__(self, writer: Writer, kind: str, folder: str) -> None:
        self.writer, self.world, self.kind, self.folder = writer, writer.world, kind, folder
        self.is_rsync = kind.startswith('rsync')
        self.keeps_times = writer.option('-t' if self.is_rsync else '-p', 0.6)
        self.deletes = self.is_rsync and writer.option('--delete')
        log = writer.log
        log.kind = f'{kind} of {log.kind}'
        log.patterns, log.is_mirrored = [f'{folder}/*'], True
        log.has_order = self.keeps_times or writer.has_dates
        writer.after_step = self.fetch

    def names(self, folder: str) -> list[str]:
        return sorted(os.path.basename(path) for path, file in self.world.files.items()
                      if file.log is self.writer.log and os.path.dirname(path) == folder)

    def fetch(self) -> Steps:
        writer = self.writer
        if writer.rng.random() < 0.3:
            return
        writer.log.is_moving = True
        names = self.names(writer.folder)
        for name in self.names(self.folder):
            if self.deletes and name not in names:
                yield from writer.remove(f'{self.folder}/{name}')
        for name in names:
            yield from self.fetch_file(name)
        writer.log.is_moving = False
        yield writer.pause()

    def fetch_file(self, name: str) -> Steps:
        writer, old, new = self.writer, f'{self.writer.folder}/{name}', f'{self.folder}/{name}'
        source, target = self.world.files[old], self.world.files.get(new)
        if self.is_rsync and target and (target.modified, target.content) == (source.modified, source.content):
            return
        if self.kind == 'rsync':
            temporary = f'{self.folder}/.{name}.{writer.rng.randrange(16**6):06x}'
            yield from writer.copy(old, temporary, keeps_time=self.keeps_times)
            yield from writer.rename(temporary, new)
        elif self.kind == 'cp' or not target:
            yield from writer.copy(old, new, keeps_time=self.keeps_times)
        else:  # scp and rsync --inplace write over the old bytes, and set the size afterwards
            self.world.replace(target, source)
            if self.keeps_times:
                yield writer.moment()
                self.world.set_time(target, source.modified)
            yield writer.moment()
