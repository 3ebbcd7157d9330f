"""Chooses the programs of a seed, and when the importer runs."""

from __future__ import annotations

import argparse
import collections
import os
import random
import subprocess
import tempfile

from importer import Run
from mirrors import MIRRORS, Mirror
from people import PEOPLE, Corrector, Operator, Sorter
from verdict import Fault, Verdict
from world import DAY, SECOND, World
from writers import LONG_BANNER, SHORT_BANNER, WRITERS, Steady, Writer

KINDS = (*WRITERS, *MIRRORS)
LONG_NAME = 'checkout-7d9f5c6b8d-x2k4q_production_checkout-' + '0123456789abcdef' * 5
STEMS = (('app', 'db', 'mail'), ('web1', 'web2', 'web10'), ('worker', 'worker-11', 'worker-12'), ('app', 'app-error', 'app_2'),
         ('10.0.0.1', '10.0.0.2', '10.0.0.11'), tuple(LONG_NAME + end for end in 'abc'))


def add_people(writer: Writer, people: list[str]) -> None:
    rng = random.Random(writer.rng.random())
    writer.is_quiet |= bool(people) and rng.random() < 0.5
    if 'sorter' in people and writer.has_dates and writer.may_be_mirrored and writer.log.kind != 'logrotate-copy':
        Sorter(writer, rng)
    elif 'corrector' in people and writer.log.kind != 'logrotate-copy':
        Corrector(writer, rng)


def start_programs(world: World, only: list[str], people: list[str]) -> None:
    rng = world.rng
    kinds = [kind for kind in KINDS if not only or any(kind.startswith(wanted) for wanted in only)]
    stems, banner = rng.choice(STEMS), rng.choice((b'', b'', b'', SHORT_BANNER, LONG_BANNER))
    has_folders, is_uniform, kind = rng.random() < 0.2, rng.random() < 0.5, rng.choice(kinds)
    for number in range(rng.choice((1, 2, 2, 3))):
        kind = kind if is_uniform else rng.choice(kinds)
        folder, stem = (f'logs/host{number}', stems[0]) if has_folders else ('logs', stems[number])
        if kind in MIRRORS:
            while True:
                source = rng.choice(list(WRITERS))
                writer = WRITERS[source](world, source, f'remote{number}', stem, banner)
                if writer.may_be_mirrored:
                    break
                world.logs.pop()
            Mirror(writer, kind, folder)
        else:
            writer = WRITERS[kind](world, kind, folder, stem, banner)
            writer.log.patterns = writer.patterns()
            add_people(writer, people)
        world.say(f'LOG {writer.tag}: {writer.log.kind}, keeps {writer.keeps}, {writer.options}, {writer.log.patterns}')
        world.start(writer.run())
    share_patterns(world)
    idle = Steady(world, 'idle', 'logs-idle', 'idle', b'')  # so that some file always matches
    idle.log.patterns = [idle.path]
    next(idle.open())
    idle.put_lines(1)


def share_patterns(world: World) -> None:
    """The pattern of one log may match the files of another."""
    patterns = sorted({pattern for log in world.logs for pattern in log.patterns})
    for log in world.logs:
        log.patterns = patterns


def import_meanwhile(verdict: Verdict, importer: str, begin_with: str | None, operator: Operator, rng: random.Random) -> None:
    world = verdict.world
    follow_chance, kill_chance, gap = rng.choice((0, 0, 0.3, 1)), rng.choice((0, 0.3)), rng.choice((4, 8, 20))
    earlier_runs = rng.randint(1, 5)
    verdict.is_lenient = bool(begin_with)
    while world.programs:
        for _ in range(rng.randint(1, gap)):
            if world.programs:
                world.step()
        world.pass_time(int(min(world.next_time() - world.now, 2 * DAY) * rng.choice((0, 0.5, 0.999))))
        follows = rng.random() < follow_chance
        steps = rng.randint(0, 40) if follows else rng.randint(0, 3) if rng.random() < kill_chance else None
        operator.act()
        program = begin_with if begin_with and verdict.is_lenient else importer
        Run(verdict, random.Random(rng.random()), program, follows, steps).finish()
        earlier_runs -= 1
        if verdict.is_lenient and (earlier_runs == 0 or not world.programs):
            verdict.end_lenience()
    for pause in SECOND, 600 * SECOND, 2 * DAY:
        world.pass_time(pause)
        Run(verdict, rng, importer, False, None).finish()


def play_with(options: argparse.Namespace, work: str, seed: int, importer: str) -> tuple[Fault | None, list[Fault], collections.Counter[str]]:
    """Returns the first fault, the flaws that were excused, and the counts."""
    with tempfile.TemporaryDirectory(dir=work) as directory:
        os.chdir(directory)
        subprocess.run([f'{options.tools}/esdb-init', '--segment-size', '1M', 'store'], check=True, stdout=subprocess.DEVNULL)
        world = World(random.Random(seed), options.verbose)
        verdict = Verdict(world, options.tools, judges_messages=importer == options.importer)
        people = [kind for kind in PEOPLE if world.rng.random() < 0.25]
        try:
            start_programs(world, options.only, people)
            operator = Operator(world, people, random.Random(world.rng.random()))
            import_meanwhile(verdict, importer, options.begin_with, operator, random.Random(world.rng.random()))
            verdict.judge_store()
            return None, verdict.flaws, world.counts
        except Fault as fault:
            return fault, verdict.flaws, world.counts
        finally:
            world.close()
            os.chdir('/')


def play(options: argparse.Namespace, work: str, seed: int) -> tuple[tuple[str, str, str] | None, collections.Counter[str]]:
    """Returns the kind, the writer and the description of the first fault, and the counts."""
    fault, flaws, counts = play_with(options, work, seed, options.importer)
    if fault:
        return (fault.kind, fault.writer, str(fault)), counts
    for other in options.as_exact_as if flaws else ():
        if play_with(options, work, seed, other)[:2] == (None, []):
            return ('less exact', flaws[0].writer, f'{flaws[0]}, but {other} is exact'), counts
    return None, counts
