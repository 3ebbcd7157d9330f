#!/usr/bin/env python3
"""model_check.py: random histories of a store, and random questions about it, whose answers are compared with the model's.

usage: model_check.py [--seconds S] [--stores N] [--questions N] SEED

Works in the current directory. A seed gives the same store and the same questions again. Prints what was tried; of a wrong
answer the seed and the shortest script that was found to give it, then status 1.
"""

from __future__ import annotations

import argparse
import collections
import dataclasses
import io
import json
import os
import random
import re
import shlex
import shutil
import sys
import time
from collections.abc import Iterator
from typing import Any

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "..", "decoder")]
import esdb_decode  # noqa: E402
from model_asker import Asker  # noqa: E402
from model_questions import Question, Version  # noqa: E402
from model_selection import Moment  # noqa: E402
from model_steps import Append, Command, Consume, Erase, Form, Maker, Restore, Scavenge, Step  # noqa: E402
from store_model import Model, Wrong, expect  # noqa: E402

ERASURE = "$ds-producer:$erasure:0"  # the progress of erasures in a store with archives


class Places(esdb_decode.Log):
    """Also which events have left nothing but their places."""

    def __init__(self) -> None:
        super().__init__("store", io.BytesIO())
        self.emptied: set[int] = set()

    def take(self, path: str, frame: Any, events: list[tuple[int, Any]], expected: Any) -> None:
        super().take(path, frame, events, expected)
        self.emptied |= {frame.first_position + i for i, event in events if event.flags & esdb_decode.ERASED}


class Case:
    """A store and its model."""

    def __init__(self) -> None:
        shutil.rmtree("store", ignore_errors=True)
        self.model, self.script = Model(), []
        self.run(Command(("esdb-init", "--segment-size", "64K", "store")), 0)

    def run(self, command: Command, *statuses: int) -> str:
        """Its output; Wrong when the status is another one."""
        self.script.append(command)
        done = command.run(".")
        expect(done.returncode in statuses, f"status {done.returncode}, right is {' or '.join(map(str, statuses))}\n{done.stderr}")
        return done.stdout

    def take(self, step: Step) -> None:
        status = step.status(self.model)
        output = self.run(step.command(self.model), status)
        if isinstance(step, Consume):
            expect(output == step.output(self.model), f"printed:\n{output}right is:\n{step.output(self.model)}")
        if isinstance(step, Restore):
            self.model.rewind(step.end(self.model))
        done = Command(("esdb-read", "--all", "--system", "--no-archive", "--no-warn=removed-events", f"--from={len(self.model.events)}")).run(".")
        new = self.model.learn(self.with_erasure_begun(done.stdout) if isinstance(step, Erase) else done.stdout)
        if not isinstance(step, Consume):  # compaction lets subscriptions say again where they are
            new = [e for e in new if not e.stream.startswith("$sub:")]
        if isinstance(step, Erase):  # with archives, it goes on record before it knows whether it will find anything
            progress = [e for e in new if e.stream == ERASURE]
            expect(not progress or '"$erasure-finished"' in progress[-1].line, f"the erasure is unfinished: {progress}")
            new = [e for e in new if e not in progress]
        if status == 0:
            step.apply(self.model, new)
        else:
            expect(not new, f"events were written: {new}")
        if isinstance(step, (Scavenge, Form, Restore)) or (isinstance(step, Erase) and step.compact):
            self.look_at_log()

    def with_erasure_begun(self, output: str) -> str:
        """Adds the first record of an erasure if the erasure's own compaction has removed it."""
        events = [json.loads(line) for line in output.splitlines()]
        position, version = len(self.model.events), self.model.next_version(ERASURE)
        if not any(e["stream_id"] == ERASURE for e in events) or events[0]["position"] == position:
            return output
        begun = {"position": position, "stream_id": ERASURE, "version": version, "event_id": f"begun-{position}",
                 "event_type": "$erasure-unfinished", "epoch_us": events[0]["epoch_us"], "data": {}}
        return json.dumps(begun, separators=(",", ":")) + "\n" + output

    def look_at_log(self) -> None:
        """Which events were removed, as the second reader of the format says. None that is shown may be."""
        log = Places()
        log.run()
        expect(not log.damaged, "the log is damaged")
        there = {int(line[12:line.index(b",")]): line.decode() for line in log.out.getvalue().splitlines(keepends=True)}
        shown = {e.position for e in self.model.shown()}
        for e in self.model.events:
            e.removed = e.position not in there
            e.lost = e.removed and e.position not in log.emptied
            expect(e.removed or there[e.position] == e.line, f"position {e.position} has changed")
            replaced = e.stream.startswith(("$sub:", "$snapshot:", ERASURE))  # by newer ones
            expect(not e.removed or e.position not in shown or replaced, f"position {e.position} is lost")

    def ask(self, question: Question) -> None:
        answer = question.expected(self.model)
        output = self.run(question.command(self.model), *answer.statuses)
        expect(output == answer.output or (isinstance(question, Version) and not output and 9 in answer.statuses), f"printed:\n{output}right is:\n{answer.output}")
        self.script.pop()


def attempt(steps: list[Step], question: Question | None) -> tuple[str, list[Command]] | None:
    """What is wrong, and the commands that show it."""
    case = Case()
    try:
        for step in steps:
            case.take(step)
        if question:
            case.ask(question)
    except Wrong as e:
        return str(e), case.script
    return None


def shorter_steps(steps: list[Step]) -> Iterator[list[Step]]:
    """Without some steps, many at first; then without some events."""
    size = len(steps)
    while size > 0:
        for at in range(0, len(steps), size):
            yield steps[:at] + steps[at + size:]
        size //= 2
    for i, step in enumerate(steps):
        size = len(step.events) // 2 if isinstance(step, Append) else 0
        while size > 0:
            for at in range(0, len(step.events), size):
                yield [*steps[:i], dataclasses.replace(step, events=step.events[:at] + step.events[at + size:]), *steps[i + 1:]]
            size //= 2


def simpler(question: Any) -> Iterator[Any]:
    """With one option less, or a stream less."""
    for field in dataclasses.fields(question):
        value = getattr(question, field.name)
        if field.default is dataclasses.MISSING or value == field.default or isinstance(value, Moment):
            continue
        if dataclasses.is_dataclass(value):
            yield from (dataclasses.replace(question, **{field.name: x}) for x in simpler(value))
            continue
        yield dataclasses.replace(question, **{field.name: field.default})
        if isinstance(value, tuple) and field.name == "streams" and len(value) > 1:
            yield from (dataclasses.replace(question, streams=value[:i] + value[i + 1:]) for i in range(len(value)))


def fails(steps: list[Step], question: Question | None) -> bool:
    """Is the answer still wrong, and the question still one?"""
    found = attempt(steps, question)
    return found is not None and not found[0].startswith("status 2,")


def shrink(steps: list[Step], question: Question | None) -> tuple[list[Step], Question | None]:
    """Leaves out what is not needed for a wrong answer, until nothing more can be left out."""
    until = time.monotonic() + 60
    found = True
    while found and time.monotonic() < until:
        found = False
        for fewer in shorter_steps(steps):
            if fails(fewer, question):
                steps, found = fewer, True
                break
        for other in simpler(question) if question else ():
            if fails(steps, other):
                question, found = other, True
                break
    return steps, question


def tell(seed: int, steps: list[Step], question: Question | None) -> str:
    steps, question = shrink(steps, question)
    what, script = attempt(steps, question) or ("a wrong answer, which did not come again", [])
    lines = ["export ESDB_STORE=$PWD/store"]
    lines += [(f"printf %s {shlex.quote(c.given)} | " if c.given else "") + shlex.join(c.argv) for c in script]
    text = "\n".join([f"wrong answer, seed {seed}:", *lines, what])
    return re.sub("0{1000,}", lambda zeros: f"'\"$(printf %0{len(zeros[0])}d 0)\"'", text)


def try_store(seed: int, questions: int, until: float, seen: collections.Counter[str]) -> str | None:
    rng = random.Random(seed)
    maker, case, steps = Maker(rng), Case(), []
    question = None
    try:
        for _ in range(rng.choice([4, 8, 16])):
            steps.append(maker.step())
            question = None
            case.take(steps[-1])
            seen[type(steps[-1]).__name__] += 1
            asker = Asker(rng, case.model)
            for _ in range(questions // 8):
                if time.monotonic() > until:
                    return None
                question = asker.question()
                case.ask(question)
                seen["questions"] += 1
    except Wrong:
        return tell(seed, steps, question)
    return None


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=float, default=float("inf"))
    parser.add_argument("--stores", type=int, default=10)
    parser.add_argument("--questions", type=int, default=80)
    parser.add_argument("seed", type=int)
    o = parser.parse_args()
    os.environ.update(LC_ALL="C.UTF-8", TZ="UTC", ESDB_STORE=os.path.abspath("store"))
    seen: collections.Counter[str] = collections.Counter()
    until, stores = time.monotonic() + o.seconds, 0
    while stores < o.stores and time.monotonic() < until:
        wrong = try_store(o.seed + stores, o.questions, until, seen)
        if wrong:
            print(wrong)
            return 1
        stores += 1
    for what, count in sorted(seen.items()):
        print(f"{count:6d} {what}")
    print(f"{stores} stores, {seen['questions']} questions, seeds {o.seed} to {o.seed + stores - 1}: all answers are right")
    return 0


if __name__ == "__main__":
    sys.exit(main())
