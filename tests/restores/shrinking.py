"""Runs a list of steps, and makes a list that fails shorter and simpler."""

from __future__ import annotations

import contextlib
import dataclasses
import tempfile
import time
import traceback
from collections.abc import Iterator

from steps import Step, begin
from world import Diverged, Failure, World

SIMPLEST = {'padding': 0, 'count': 1, 'batch': 1, 'compacts': True, 'archive': '', 'takes_erasures': False, 'offset': 0, 'to': 'position',
            'source': 's', 'trouble': '', 'disk': ''}


def apply(step: Step, world: World) -> None:
    """Output that a step cannot make sense of is a failure of the seed, and does not end the search."""
    try:
        step.apply(world)
    except Diverged:
        raise
    except Exception as error:
        raise world.diverged(f'the step {type(step).__name__} raises {type(error).__name__}', traceback.format_exc(limit=-3)) from None


def play(tools: str, work: str, steps: list[Step]) -> World:
    with tempfile.TemporaryDirectory(dir=work) as path, contextlib.suppress(Diverged):
        world = World(tools, path)
        begin(world)
        for step in steps:
            world.step = step.number
            apply(step, world)
            world.counts['steps'] += 1
    return world


def simpler(step: Step) -> Iterator[Step]:
    for member, value in SIMPLEST.items():
        if getattr(step, member, value) != value:
            yield dataclasses.replace(step, **{member: value})


class Shrinker:
    """Keeps the shortest steps so far that fail in the same way."""

    def __init__(self, tools: str, work: str, steps: list[Step], failure: Failure, seconds: float) -> None:
        self.tools, self.work, self.failure = tools, work, failure
        self.steps = [step for step in steps if step.number <= failure.step]
        self.deadline = time.monotonic() + seconds

    def accepts(self, steps: list[Step]) -> bool:
        if time.monotonic() > self.deadline:
            return False
        for failure in play(self.tools, self.work, steps).failures:
            if failure.kind == self.failure.kind:
                self.steps, self.failure = [step for step in steps if step.number <= failure.step], failure
                return True
        return False

    def leave_out_kinds(self) -> None:
        for kind in dict.fromkeys(type(step) for step in self.steps[:-1]):
            self.accepts([step for step in self.steps[:-1] if type(step) is not kind] + self.steps[-1:])

    def leave_out_runs(self, length: int) -> None:
        start = 0
        while start < len(self.steps) - 1:
            if not self.accepts(self.steps[:start] + self.steps[min(start + length, len(self.steps) - 1):]):
                start += length

    def simplify(self) -> None:
        for number in [step.number for step in self.steps]:
            while any(self.accepts([other if step.number == number else step for step in self.steps])
                      for old in self.steps if old.number == number for other in simpler(old)):
                pass

    def shrink(self) -> Failure:
        self.leave_out_kinds()
        before: list[Step] = []
        while before != self.steps:
            before = self.steps
            length = len(self.steps)
            while length := length // 2:
                self.leave_out_runs(length)
            self.simplify()
        return self.failure
