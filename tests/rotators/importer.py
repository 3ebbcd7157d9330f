"""Runs the importer, and takes turns with it. See turns.c for the other side."""

from __future__ import annotations

import os
import random
import select
import signal
import struct

from verdict import Fault, Verdict
from world import REST, SECOND, World

RUN_LIMIT = 80 * SECOND
HANG_SECONDS = 30  # of real time without a turn
# The importer starts before the programs, when their patterns have never matched.
ENVIRONMENT = {'ESDB_CONFIG': '/dev/null', 'ESDB_MEMORY_WATCH': 'no', 'ESDB_NO_WARN': 'doubtful-argument'}


class Run:
    """One process. It may be killed once the programs have done `steps` operations."""

    def __init__(self, verdict: Verdict, rng: random.Random, program: str, follows: bool, steps: int | None) -> None:
        self.verdict, self.rng, self.follows, self.steps = verdict, rng, follows, steps
        self.world: World = verdict.world
        self.began, self.sleeps = self.world.now, 0
        self.messages: list[str] = []
        patterns = sorted({pattern for log in self.world.logs for pattern in log.patterns})
        arguments = ['esdb-append', '-S', f'{self.world.directory}/store', '-q', '--lines', '-t', 'Line', '--resume', 'app', 'app']
        arguments += [f'--files={self.world.spelling}{self.world.root}{pattern}' for pattern in patterns] + ['--follow'] * follows
        self.world.say(f'IMPORTER {program}{" --follow" * follows} in {self.world.spelling}{self.world.root}')
        self.world.counts['runs'] += 1
        self.prepare_turn()
        self.watch = self.world.begin_watch()
        self.output, their_output = os.pipe()
        their_input, self.resume = os.pipe()
        moves = ((their_output, 2), (self.world.shared_fd, 3), (their_input, 4))
        os.chdir('/' if os.path.isabs(self.world.spelling) else '.')  # as in a crontab
        self.pid = os.posix_spawn(program, arguments, ENVIRONMENT, file_actions=[(os.POSIX_SPAWN_DUP2, *move) for move in moves])
        os.chdir(self.world.directory)
        os.close(their_output)
        os.close(their_input)

    def prepare_turn(self) -> None:
        """The look is interrupted only if a program is about to act, or if the process is to be killed."""
        is_near = self.world.next_time() - self.world.now < SECOND // 4
        is_doomed = self.steps is not None and self.steps <= 0
        calls = self.rng.randint(1, self.rng.choice((4, 20, 60))) if is_near or is_doomed else 0
        struct.pack_into('Q', self.world.shared, 8, calls)
        self.world.show()

    def next_call(self) -> str:
        """Collects messages until the importer gives up its turn. Returns the call, or nothing if it has ended."""
        said = b''
        while not (b'\1' in said and said.endswith(b'\n')):
            if not select.select([self.output], [], [], HANG_SECONDS)[0]:
                raise Fault('endless run', 'the importer neither sleeps nor ends')
            part = os.read(self.output, 65536)
            if not part:
                break
            said += part
        messages, _, call = said.decode(errors='replace').partition('\1')
        for message in messages.splitlines():
            self.messages.append(message)
            self.verdict.hear(message)
        return call.strip()

    def pass_time(self, span: int) -> None:
        world = self.world
        self.sleeps += 1
        if self.follows:
            if self.sleeps >= 4 and world.now - self.watch[0] >= 2 * REST:
                self.verdict.settle(self.watch)
                self.watch, self.sleeps = world.begin_watch(), 0
            quiet = world.now - max(world.acted, self.began)
            jump = quiet // 2 if quiet < 100 * SECOND else quiet * 8
            span = max(span, min(jump, world.next_time() - world.now))
        elif world.now - self.began > RUN_LIMIT:
            raise Fault('endless run', f'a single run has not ended after {RUN_LIMIT // SECOND} seconds')
        world.pass_time(span)

    def take_turns(self) -> bool:
        """Returns whether the importer has ended by itself."""
        world = self.world
        while call := self.next_call():
            world.say(f'  importer: {call}')
            if self.steps is not None and (self.steps <= 0 or not world.programs):
                return False
            before = world.steps
            if call.startswith('sleep '):
                self.pass_time(int(call[6:]) * 1000)
            else:
                world.counts['interrupted looks'] += 1
                for _ in range(self.rng.choice((1, 1, 2, 5))):
                    if world.next_time() - world.now < SECOND // 4:
                        world.step()
            if self.steps is not None:
                self.steps -= world.steps - before
            self.prepare_turn()
            os.write(self.resume, b'.')
        return True

    def finish(self) -> None:
        has_ended = False
        try:
            has_ended = self.take_turns()
        finally:
            if not has_ended:
                os.kill(self.pid, signal.SIGKILL)
            status = os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])
            os.close(self.output)
            os.close(self.resume)
        self.world.say(f'IMPORTER ends with status {status}' if has_ended else 'IMPORTER is killed')
        if not has_ended:
            self.world.counts['kills'] += 1
        elif (self.follows and not self.verdict.is_lenient) or status < 0:
            raise Fault('stopped', f'the importer ended with status {status}: {self.messages[-2:]}')
        else:
            self.verdict.judge_status(status, self.messages)
            self.verdict.settle(self.watch)
