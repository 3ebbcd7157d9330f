"""Jobs that keep their progress in the store: subscriptions, a projection and imports. They have a stream of their own,
which nothing removes, so the store itself shows what they owe. Each imported line is "IMPORT NUMBER"."""

from __future__ import annotations

import dataclasses
import json

from checks import read_log
from model import COPIES, LINK
from steps import Step
from world import Result, World

CHORES = 'chores'
SUBSCRIBERS = {'mailer': (), 'crew': ('--partition', '1/1')}
PROJECTION = 'total'
COUNT = ('--init', '0', '--reduce', '. + 1')


def chores_in(world: World, store: str) -> list[dict]:
    result = world.ask('esdb-read', '-S', store, CHORES, '--fields', 'position,event_type,data')
    world.require(result, 'reading the events of the jobs', 0, 4)
    return [json.loads(line) for line in result.out.splitlines()]


def lines_of(world: World, store: str, name: str) -> list[str]:
    return [e['data'] for e in chores_in(world, store) if e['data'].startswith(f'{name} ')]


def import_one_more(world: World, store: str, name: str, event_type: str) -> tuple[Result, list[str]]:
    """Returns the outcome, and all lines of the input."""
    lines = [f'{name} {number}' for number in range(len(lines_of(world, store, name)) + 1)]
    command = f'esdb-append -q -S {store} --lines -t {event_type} --resume {name} {CHORES}'
    return world.run(*command.split(), text=''.join(f'{line}\n' for line in lines),
                     shown=f"seq -f '{name} %g' 0 {len(lines) - 1} | {command}"), lines


def subscribe(world: World, store: str, name: str) -> list[int]:
    result = world.run('esdb-tail', '-S', store, '--name', name, *SUBSCRIBERS[name], CHORES, '--once', '--fields', 'position', '-R')
    world.require(result, 'a subscription', 0)
    return [int(word) for word in result.out.split()]


def project(world: World, store: str) -> int:
    result = world.run('esdb-fold', '-S', store, '--name', PROJECTION, CHORES, *COUNT)
    world.require(result, 'a projection', 0)
    return int(result.out)


@dataclasses.dataclass(frozen=True)
class RunJobs(Step):
    """The last event arrives too late for this run. A restored store gets another import, as the manual advises."""

    def apply(self, world: World) -> None:
        name = f'import{world.store.incarnation}'
        world.require(import_one_more(world, 's', name, 'Early')[0], 'an import', 0)
        for subscriber in SUBSCRIBERS:
            subscribe(world, 's', subscriber)
        project(world, 's')
        world.require(import_one_more(world, 's', name, 'Late')[0], 'an import', 0)
        world.note_end(read_log(world).end)


def tells_of_jobs(restore: Result) -> bool:
    return any(f':{name}' in restore.err for name in (*SUBSCRIBERS, PROJECTION, 'import'))


def check_imports(world: World, store: str, names: set[str]) -> None:
    for name in sorted(names):
        result, lines = import_one_more(world, store, name, 'Early')
        if result.status != 0 and f'$import:{name}:' not in world.told:
            world.complain('after a restore that has not named it, an import fails', result)
        if lines_of(world, store, name) != (lines if result.status == 0 else lines[:-1]):
            world.complain('after a restore, an import skips or repeats lines', lines_of(world, store, name))
        world.counts['imports that go on after a restore'] += result.status == 0


def check_link(world: World, store: str) -> None:
    result = world.run('esdb-link', '-S', store, 'run', '--once')
    if result.status not in (0, 9) and f'$link-state:{LINK}:' not in world.told:
        world.complain('after a restore that has not named it, a link fails', result)
    copies = [e.name for e in read_log(world, store).events if e.stream == COPIES]
    if len(copies) != len(set(copies)):
        world.complain('after a restore, a link copies events twice', copies)


def check_jobs_go_on(world: World, restored: str) -> None:
    """Works on a copy, so that the model need not know what the jobs write."""
    store = 'trial'
    world.shell(f'cp -a {restored} {store}')
    check_link(world, store)
    if before := chores_in(world, store):
        check_imports(world, store, {e['data'].split()[0] for e in before} | {'fresh'})
        positions = [e['position'] for e in chores_in(world, store)]
        owed = positions[len(before) - (before[-1]['event_type'] == 'Late'):]
        for name in SUBSCRIBERS:
            got = subscribe(world, store, name)
            if len(got) < len(owed) or got != positions[-len(got):]:
                world.complain('after a restore, a subscription skips events', f'{name} got {got}, and was owed {owed}')
        if (count := project(world, store)) != len(positions):
            world.complain('after a restore, a projection is wrong', f'{count} instead of {len(positions)}')
        world.counts['restores after which jobs go on'] += 1
    world.shell(f'rm -rf {store}')
