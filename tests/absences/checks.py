"""Compares the answers of each node with the model, and with those of the other nodes."""

import pathlib
import re
from typing import Any

from changing_cluster import Node
from model import Event, Model
from nodes import Fault, Nodes, objects
from steps import FILLER, PATTERNS, PROJECTION, compare


class Examination:
    """The questions to one node. `answers` keeps all fields, including those that the model does not know."""

    def __init__(self, nodes: Nodes, node: Node, model: Model, is_compacted: bool) -> None:
        self.nodes = nodes
        self.node = node
        self.model = model
        self.is_compacted = is_compacted
        self.answers: dict[str, Any] = {}
        self.question = ''

    def ask(self, *command: str, statuses: tuple[int, ...] = (0,), without: tuple[str, ...] = ()) -> list[dict[str, Any]]:
        result = self.nodes.ask(self.node, *command, statuses=statuses)
        rows = [{key: value for key, value in row.items() if key not in without} for row in objects(result.stdout)]
        self.question = 'esdb-' + ' '.join(command)
        self.answers[self.question] = [f'status {result.returncode}', *rows]
        return rows

    def expect(self, found: Any, expected: Any) -> None:
        compare(f'{self.question} on {self.node.name}', found, expected)

    def expect_events(self, rows: list[dict[str, Any]], events: list[Event]) -> None:
        self.expect([(r['stream_id'], r['version'], r['position'], r['data'].get(r['event_id'], '').rstrip('x')) for r in rows],
                    [(e.stream.name, e.version, e.position, e.secret) for e in events])

    def events(self) -> None:
        self.expect_events(self.ask('read', '--all'), self.model.shown())
        for pattern in PATTERNS:
            self.expect_events(self.ask('read', '--reverse', pattern, statuses=(0, 4)), self.model.shown(pattern)[::-1])
        for stream in self.model.streams.values():
            self.expect_events(self.ask('read', stream.name, statuses=(0 if stream.exists else 4,)), stream.shown())
        self.expect([(r['stream_id'], r['count'], r['last_version']) for r in self.ask('stream', 'list')],
                    sorted((s.name, len(s.shown()), len(s.events) - 1) for s in self.model.streams.values() if s.exists))

    def policies(self) -> None:
        """The policy for the name of a permanently deleted stream is listed until compaction removes it."""
        rows = self.ask('stream', 'set')
        if not self.is_compacted:
            closed = {stream.name for stream in self.model.streams.values() if stream.is_closed}
            rows = self.answers[self.question] = [r for r in rows if r['pattern'] not in closed]
        self.expect({r['pattern']: (r.get('max_count', 0), r.get('max_age_us', 0)) for r in rows if r.get('max_count') or r.get('max_age_us')},
                    {pattern: (p.max_count, p.max_age_us) for pattern, p in self.model.policies.items()})
        self.expect({r['pattern']: r['max_size'] for r in rows if r.get('max_size')}, self.model.size_limits)

    def subscriptions(self) -> None:
        self.expect([r['name'] for r in self.ask('sub', 'list')], sorted(self.model.subscriptions))
        for name, subscription in self.model.subscriptions.items():
            waiting = self.model.waiting(subscription)
            self.expect(self.ask('sub', 'info', '--json', name, without=('lag_seconds',))[0]['lag'], len(waiting))
            if name == PROJECTION:
                continue
            self.expect_events(self.ask('tail', '--name', name, '--once', '--dry-run', statuses=(0, 9)), waiting)
            destroyed = {e.position for e in subscription.parked if e.is_destroyed}
            rows = self.ask('sub', 'parked', 'show', name)
            self.expect([r for r in rows if r['position'] in destroyed and r['event']], [])
            self.expect(sorted({r['position'] for r in rows} - destroyed), sorted({e.position for e in subscription.parked} - destroyed))

    def snapshots(self) -> None:
        for stream in self.model.streams.values():
            if stream.name != FILLER:
                valid = stream.valid_snapshots()
                self.expect([r['version'] for r in self.ask('snapshot', 'list', stream.name, statuses=(0, 4))], sorted(valid, reverse=True))
                if valid:
                    self.expect(self.ask('snapshot', 'load', '--json', stream.name)[0]['state'], valid[max(valid)])

    def links(self) -> None:
        self.expect([r['name'] for r in self.ask('link', 'list')], sorted(self.model.links))
        for name, link in self.model.links.items():
            self.expect([r['event_id'] for r in self.ask('read', '--link', name, statuses=(0, 4))],
                        [e.id for e in link.copies if not e.is_destroyed])


def check_answers(nodes: Nodes, model: Model, is_compacted: bool) -> None:
    nodes.history.append('# all nodes are examined')
    first, *others = examinations = [Examination(nodes, node, model, is_compacted) for node in nodes.all]
    for examination in examinations:
        examination.events()
        examination.policies()
        examination.subscriptions()
        examination.snapshots()
        examination.links()
    for other in others:
        for question, answer in first.answers.items():
            compare(f'{question} on {other.node.name}, compared with {first.node.name}', other.answers[question], answer)


def check_files(nodes: Nodes, model: Model) -> None:
    """Needs logs that are compacted, and not compressed. Finding every visible event shows that the search works."""
    for node in nodes.all:
        nodes.ask(node, 'verify', '-q')
        found = {text.decode(): path.name for path in pathlib.Path(nodes.work, node.name, 'log').glob('*.log')
                 for text in re.findall(rb'secret-e\d+-|(?:order|user)-\d\d', path.read_bytes())}
        if left := [f'{e.id} of {e.stream.name} in {found[e.secret]}' for e in model.events if e.is_destroyed and e.secret in found]:
            raise Fault(f'the log of {node.name} holds erased or permanently deleted data: {left[:8]}')
        if left := [f'{s.name} in {found[s.name]}' for s in model.streams.values() if s.is_closed and s.name in found]:
            raise Fault(f'the log of {node.name} holds the names of permanently deleted streams: {left}')
        if missing := [e.id for e in model.shown() if e.secret not in found]:
            raise Fault(f'the log of {node.name} lacks the data of {missing[:8]}')
