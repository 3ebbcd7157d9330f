"""The changes that users make. Each step runs a command on some node, and makes the same change in the model."""

import json
import random
from typing import Any

from changing_cluster import Node
from model import Event, Link, Model, Policy, Stream, Subscription
from nodes import Fault, Nodes, objects

PATTERNS = ('order-*', 'user-*')
INCOMPLETE = 9  # the status of a reader that has missed removed events
FILLER = 'filler'
PROJECTION = 'totals'
AGES_US = {'0': 0, '1us': 1, '36500d': 36500 * 86400 * 10**6}


def compare(what: str, found: Any, expected: Any) -> None:
    if found == expected:
        return
    if isinstance(found, list) and isinstance(expected, list) and sorted(map(str, found)) != sorted(map(str, expected)):
        raise Fault(f'{what}: has {[x for x in found if x not in expected][:8]}, and lacks {[x for x in expected if x not in found][:8]}')
    raise Fault(f'{what}: {found} instead of {expected}')


class Steps:
    def __init__(self, seed: int, nodes: Nodes) -> None:
        self.random = random.Random(seed)
        self.nodes = nodes
        self.model = Model()
        self.ids = 0

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def some_node(self) -> Node:
        return self.random.choice(self.nodes.running())

    def change(self, *command: str, **options: Any) -> Any:
        return self.nodes.change(self.some_node(), *command, **options)

    def streams(self) -> list[Stream]:
        return [stream for stream in self.model.streams.values() if stream.name != FILLER]

    def some_stream(self, only_existing: bool = True) -> Stream:
        """Few streams are in use at a time, so that each has a long history."""
        while sum(not stream.is_closed for stream in self.streams()) < 4 or not any(stream.exists for stream in self.streams()):
            name = self.random.choice(PATTERNS).replace('*', f'{len(self.model.streams):02}')
            self.append_to(self.model.streams.setdefault(name, Stream(name)), self.random.randint(3, 8))
        return self.random.choice([s for s in self.streams() if s.exists or not (only_existing or s.is_closed)])

    def take(self, count: int) -> None:
        weights = {self.append: 8, self.fill: 1, self.truncate: 3, self.delete: 3, self.undelete: 3, self.close: 2, self.erase: 3,
                   self.expire: 2, self.set_policy: 3, self.set_size_limit: 1, self.scavenge: 2, self.snapshot: 3,
                   self.delete_snapshots: 1, self.subscription: 9, self.link: 3, self.project: 2}
        for step in self.random.choices(list(weights), list(weights.values()), k=count):
            step()

    # ---- streams ----

    def append_to(self, stream: Stream, count: int, expectation: str = 'any', padding: int = 0) -> None:
        events = [Event(stream, len(stream.events) + i, -1, f'e{self.ids + i}') for i in range(count)]
        self.ids += count
        lines = [json.dumps({'event_id': e.id, 'event_type': 'Noted', 'data': {e.id: e.secret + 'x' * padding}}) + '\n' for e in events]
        is_accepted = stream.accepts(expectation)
        receipts = self.change('append', '--expect', expectation, *(['--batch', '16'] if padding else []), stream.name,
                               text=''.join(lines), statuses=(0 if is_accepted else 3,),
                               note=f'{events[0].id} to {events[-1].id}' if is_accepted else 'must be refused').stdout
        if is_accepted:
            positions = [r['first_position'] + i for r in objects(receipts) for i in range(r['count'])]
            for event, position in zip(events, positions, strict=True):
                event.position = position
            stream.events += events
            self.model.events += events

    def append(self) -> None:
        self.append_to(self.some_stream(only_existing=False), self.random.randint(1, 5))

    def try_appends(self) -> None:
        """Tries an expectation that must fail on each stream, and on some also one that must hold."""
        for stream in self.streams():
            expectations = ['any', 'exists', 'no-stream', str(len(stream.events) - 1), str(len(stream.events))]
            self.append_to(stream, 1, self.random.choice([x for x in expectations if not stream.accepts(x)]))
            if not stream.is_closed and self.chance(0.5):
                self.append_to(stream, 1, self.random.choice([x for x in expectations if stream.accepts(x)]))

    def fill(self) -> None:
        """Seals at least one segment. Compaction can merge segments whose filler is truncated."""
        filler = self.model.streams.setdefault(FILLER, Stream(FILLER))
        self.append_to(filler, 48, padding=1800)
        if self.chance(0.5):
            self.truncate_before(filler, len(filler.events))

    def truncate_before(self, stream: Stream, version: int) -> None:
        self.change('stream', 'truncate', '--no-require-snapshot', '--ignore-subscriptions', '--before', str(version), stream.name)
        stream.truncated = max(stream.truncated, version)

    def truncate(self) -> None:
        stream = self.some_stream()
        self.truncate_before(stream, min(stream.first + self.random.randint(1, 3), len(stream.events)))

    def delete(self) -> None:
        stream = self.some_stream()
        self.change('stream', 'delete', stream.name)
        stream.deleted = len(stream.events)

    def undelete(self) -> None:
        if deleted := [s for s in self.streams() if s.deleted > s.truncated and not s.is_closed]:
            stream = self.random.choice(deleted)
            self.change('stream', 'undelete', stream.name)
            stream.deleted = 0

    def close(self) -> None:
        stream = self.some_stream(only_existing=False)
        self.change('stream', 'delete', '--hard', '--no-require-snapshot', '--confirm', stream.name, stream.name)
        stream.is_closed = True
        self.model.policies.pop(stream.name, None)

    def erase(self) -> None:
        """Only the node that erases compacts its log."""
        stream = self.some_stream(only_existing=False)
        if events := [e for e in stream.events[stream.truncated:] if not e.is_erased]:
            event = self.random.choice(events)
            self.change('scavenge', '--no-require-snapshot', '--erase', event.id)
            stream.erase(event)

    # ---- retention ----

    def some_policy_pattern(self) -> str:
        return self.random.choice([*PATTERNS, self.some_stream().name])

    def set_policy(self) -> None:
        if self.model.policies and self.chance(0.3):
            pattern = self.random.choice(list(self.model.policies))
            self.change('stream', 'set', '--remove', pattern)
            del self.model.policies[pattern]
            self.model.size_limits.pop(pattern, None)
            return
        pattern = self.some_policy_pattern()
        count, age = self.random.choice([(2, '0'), (5, '0'), (1000, '0'), (3, '36500d'), (0, '36500d'), (0, '1us')])
        self.change('stream', 'set', '--max-count', str(count), '--max-age', age, pattern)
        self.model.policies[pattern] = Policy(count, AGES_US[age])

    def set_size_limit(self) -> None:
        """No store reaches these limits."""
        pattern = self.random.choice(PATTERNS)
        size = self.random.choice([1 << 30, 1 << 31, *([0] if pattern in self.model.size_limits else [])])
        self.change('stream', 'set', '--max-size', str(size), pattern)
        self.model.size_limits[pattern] = size
        if not size:
            del self.model.size_limits[pattern]

    def remove_events(self, node: Node, *options: str) -> list[Event]:
        """Returns the events that had to be kept."""
        is_ruthless = self.chance(0.3)
        self.nodes.change(node, 'scavenge', '--no-require-snapshot', '--allow-kept', *(['--ignore-subscriptions'] * is_ruthless), *options)
        return [] if is_ruthless else self.model.needed()

    def expire(self) -> None:
        stream, count = self.some_stream(), self.random.randint(1, 4)
        needed = self.remove_events(self.some_node(), *(['--no-compact'] * self.chance(0.5)), '--keep', str(count), stream.name)
        self.model.expire(stream, stream.all_but_last(count), needed)

    def scavenge_on(self, node: Node) -> None:
        options = self.random.choice([[], [], ['--compress'], ['--compress=lz4'], ['--decompress']])
        if self.chance(0.4):
            self.nodes.change(node, 'scavenge', '--compact-only', *options)
        else:
            self.model.apply_policies(self.remove_events(node, *options))

    def scavenge(self) -> None:
        self.scavenge_on(self.some_node())

    # ---- what is derived from events ----

    def snapshot(self) -> None:
        stream = self.some_stream()
        if shown := stream.shown():
            event = self.random.choice(shown)
            state = f'{event.secret}{self.random.randrange(1000)}'
            self.change('snapshot', 'save', '--version', str(event.version), stream.name, text=json.dumps(state))
            stream.snapshots[event.version, stream.deleted] = state

    def delete_snapshots(self) -> None:
        if streams := [stream for stream in self.streams() if stream.valid_snapshots()]:
            stream = self.random.choice(streams)
            version = self.random.choice(list(stream.valid_snapshots()))
            self.change('snapshot', 'delete', '--at', str(version), stream.name)
            stream.snapshots = {key: state for key, state in stream.snapshots.items() if key[0] != version}

    def link(self) -> None:
        link = self.model.links.get('copies')
        if link and self.chance(0.35):
            self.change('link', 'delete', '--with-stream', 'copies')
            del self.model.links['copies']
            return
        if not link:
            link = self.model.links['copies'] = Link(self.random.choice(PATTERNS))
            self.change('link', 'create', 'copies', link.pattern, '--jq', '{data}', statuses=(0, INCOMPLETE))
        self.change('link', 'run', '--once', '--lease', '1h', statuses=(0, INCOMPLETE))
        due = self.model.waiting(link)
        link.copies += due
        self.advance('link', 'copies', link, due)

    def project(self) -> None:
        """The state holds the data of all its events. A subscription of the same name records the progress."""
        if PROJECTION in self.model.subscriptions and self.chance(0.4):
            self.remove(PROJECTION, self.model.subscriptions[PROJECTION])
            return
        pattern = self.some_stream().name.split('-')[0] + '-*'
        output = self.change('fold', '--name', PROJECTION, '--change', '--no-snapshot', pattern).stdout
        compare('the state of the projection', json.loads(output or '{}'), {e.id: e.secret for e in self.model.shown(pattern)})
        self.model.subscriptions[PROJECTION] = Subscription(pattern, self.model.events[-1].position + 1)

    def advance(self, tool: str, name: str, reader: Subscription | Link, processed: list[Event]) -> None:
        """A reader may save its checkpoint anywhere between the last event that it has processed and the next that waits."""
        remaining = self.model.waiting(reader)[len(processed):]
        earliest = processed[-1].position + 1 if processed else reader.checkpoint
        reader.checkpoint = json.loads(self.nodes.ask(self.nodes.leader, tool, 'info', '--json', name).stdout)['checkpoint']
        if reader.checkpoint < earliest or self.model.waiting(reader) != remaining:
            raise Fault(f'{name} has the checkpoint {reader.checkpoint} after it has processed {[e.position for e in processed]}')

    # ---- subscriptions ----

    def subscription(self) -> None:
        name = self.random.choice(['billing', 'mailer'])
        if name not in self.model.subscriptions:
            self.model.subscriptions[name] = Subscription(self.random.choice(PATTERNS))
            self.change('sub', 'create', name, self.model.subscriptions[name].pattern)
        step = self.random.choice([self.consume, self.consume, self.park, self.park, self.drop, self.seek, self.reselect, self.remove])
        step(name, self.model.subscriptions[name])

    def deliver(self, name: str, subscription: Subscription, *options: str) -> tuple[list[Event], str]:
        """Returns the events that were due, and the output."""
        limit = self.random.choice([1, 2, 3] if '--exec' in options else [1, 3, 1000])
        waiting = self.model.waiting(subscription)
        output = self.change('tail', '--name', name, '--once', '--lease', '1h', '--limit', str(limit), *options, statuses=(0, INCOMPLETE, 123)).stdout
        due = waiting[:limit]
        self.advance('sub', name, subscription, due)
        subscription.parked = [e for e in subscription.parked if e not in due]
        return due, output

    def consume(self, name: str, subscription: Subscription, *options: str) -> None:
        due, output = self.deliver(name, subscription, *options)
        compare(f'the events delivered to {name}', [e['event_id'] for e in objects(output)], [e.id for e in due])

    def park(self, name: str, subscription: Subscription) -> None:
        due, _ = self.deliver(name, subscription, '--retries', '0', '--exec', '--', 'false')
        subscription.parked += due

    def drop(self, name: str, subscription: Subscription) -> None:
        if parked := [e for e in subscription.parked if not e.is_destroyed]:
            event = self.random.choice(parked)
            self.change('sub', 'parked', 'drop', name, str(event.position))
            subscription.parked.remove(event)

    def seek(self, name: str, subscription: Subscription) -> None:
        subscription.checkpoint = self.random.choice([0, self.random.choice(self.some_stream().events).position])
        self.change('sub', 'seek', name, f'pos:{subscription.checkpoint}')

    def reselect(self, name: str, subscription: Subscription) -> None:
        subscription.pattern = next(pattern for pattern in PATTERNS if pattern != subscription.pattern)
        self.consume(name, subscription, '--change', subscription.pattern)

    def remove(self, name: str, _: Subscription) -> None:
        self.change('sub', 'remove', name)
        del self.model.subscriptions[name]
