"""A directory with a store, its backups and copies, and the model of each. Keeps a shell script of what was done there.

    s                     the store                   far/N-M       places of archives outside the store
    b0, b1                ordinary backups            continuous    a continuous backup
    copy                  the store, copied with cp   far.N         `far` as it was when step N made a backup or a copy
    cursor                a cursor file               away          `far` while its disk is not mounted
    whole                 a backup with archives      config.yaml   the configuration
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import os
import shlex
import subprocess
from typing import NamedTuple

from model import History, Span

PRELUDE = r'''cd "$(mktemp -d)"; export ESDB_STORE=$PWD/s ESDB_CONFIG=$PWD/config.yaml
events() { w=$1; shift; for n; do printf '{"event_id":"%s","event_type":"T","data":{"v":"secret-%s-","pad":"%*s"}}\n' $n $n $w ''; done; }'''


class Failure(NamedTuple):
    kind: str  # the same for all failures of one check
    detail: str
    step: int
    script: list[str]


class Diverged(Exception):
    """After this failure the model no longer describes the store."""


class Result(NamedTuple):
    status: int
    out: str
    err: str

    def __str__(self) -> str:
        return f'status {self.status}: {self.err.strip()[:900]}'


class Saved(NamedTuple):
    """What a backup or a copy holds."""

    history: History
    step: int
    directory: int  # the step that put the store's directory in place


@dataclasses.dataclass
class World:
    tools: str
    path: str
    store: History = dataclasses.field(default_factory=History)
    saved: dict[str, Saved] = dataclasses.field(default_factory=dict)
    sent: list[Saved] = dataclasses.field(default_factory=list)  # to the continuous backup
    cursor: History | None = None  # the store when the cursor file was saved
    directory: int = 0
    is_away: bool = False
    is_configured: bool = False  # defaults.retention.archive names the store's present place outside it
    complete_backup: Saved | None = None  # the backup with archives, if its last run had status 0
    has_unmarked_fork: bool = False  # a copy was put back
    told: str = ''  # the messages of all restores
    step: int = 0
    script: list[str] = dataclasses.field(default_factory=list)
    failures: list[Failure] = dataclasses.field(default_factory=list)
    counts: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    last_question: str = ''

    def at(self, name: str) -> str:
        return os.path.join(self.path, name)

    @functools.cached_property
    def environment(self) -> dict[str, str]:
        return os.environ | {'PATH': f'{self.tools}:{os.environ["PATH"]}', 'ESDB_STORE': self.at('s'), 'ESDB_CONFIG': self.at('config.yaml'),
                             'LC_ALL': 'C'}

    def execute(self, command: list[str], text: str = '') -> Result:
        try:
            done = subprocess.run(command, cwd=self.path, env=self.environment, input=text, capture_output=True, errors='replace', timeout=120)
        except subprocess.TimeoutExpired:
            raise self.diverged('a command hangs', shlex.join(command)) from None
        return Result(done.returncode, done.stdout, done.stderr)

    def run(self, *command: str, text: str = '', shown: str = '') -> Result:
        """Runs a command that changes something. `shown` takes its place in the script."""
        self.script.append(shown or shlex.join(command))
        self.last_question = ''
        return self.execute(list(command), text)

    def ask(self, *command: str) -> Result:
        """Runs a command that changes nothing. It appears in the script only if its answer is wrong."""
        self.last_question = shlex.join(command)
        return self.execute(list(command))

    def shell(self, line: str) -> None:
        result = self.run('sh', '-ec', line, shown=line)
        assert result.status == 0, f'{line}: {result}'

    def complain(self, kind: str, detail: object) -> None:
        if all(failure.kind != kind for failure in self.failures):
            script = self.script + [self.last_question] * bool(self.last_question)
            self.failures.append(Failure(kind, str(detail).replace(self.path, '.'), self.step, script))

    def diverged(self, kind: str, detail: object) -> Diverged:
        self.complain(kind, detail)
        return Diverged()

    def require(self, result: Result, what: str, *statuses: int) -> None:
        if result.status not in statuses:
            raise self.diverged(f'{what} exits with status {result.status}', result)

    def note_end(self, end: int) -> Span:
        """Notes that the current step has written up to position `end`."""
        span = Span(self.step, self.store.end, end)
        if span.end > span.start:
            self.store.spans.append(span)
        return span

    def update_configuration(self) -> None:
        if self.is_configured:
            self.shell(rf"printf 'defaults:\n  retention:\n    archive: %s\n' $PWD/{self.store.outside} >config.yaml")

    def save(self) -> Saved:
        """Without --with-archive, a backup lacks the places outside the store, so they are copied as an administrator would."""
        self.shell(f'rm -rf far.{self.step}; cp -a far far.{self.step}')
        return Saved(self.store.copy(), self.step, self.directory)

    def replace_store(self, directory: str, source: Saved) -> None:
        self.shell(f'rm -rf s far; mv {directory} s; cp -a far.{source.step} far')
        self.directory = self.step
