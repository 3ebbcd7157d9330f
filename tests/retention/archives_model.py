#!/usr/bin/env python3
"""Archived events are events, through every interface.

A store and its twin get the same appends, deletions, erasures and restores. Only the store archives events, lets them expire, and saves
states. After each step it is asked some questions, and these rules must hold:

- An answer equals the twin's, or the question fails with status 9. Only a read without a start, or from position 0, may leave out destroyed events.
- With all archives at hand, a question may fail only if it has a start or computes a state, and its streams have lost events.
- Subscriptions, cursor files, links and a follower that is stopped now and then get every event that still exists, in order. Only a
  run after a kill may repeat events, and a link never does.
- No output has an erased or deleted event, not even that of a failure."""

import argparse
import collections
import contextlib
import copy
import fnmatch
import functools
import itertools
import json
import logging
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
import warnings
from dataclasses import dataclass, field, replace

REPO = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(REPO / 'tests/lib'))
from seed_workers import workers  # noqa: E402

STREAMS = 'order-1', 'order-2', 'log-web'
TYPES = 'Placed', 'Paid'
NOT_FOUND, INCOMPLETE = 4, 9
INTERFACES = {'read': ('tool', 'address', 'http', 'python', 'sql', 'tail'), 'count': ('tool', 'address', 'http', 'sql'),
              'fold': ('tool', 'address', 'http', 'python', 'snapshot', 'projection')}
CONSUMERS = 'subscription', 'subscription by address', 'cursor file', 'link'


class Fault(Exception):
    pass


@dataclass
class Consumer:
    kind: str  # one of CONSUMERS
    name: str
    pattern: str
    type: str = None
    got: set = field(default_factory=set)
    may_repeat: bool = False


@dataclass
class Model:
    """All that a restore takes back. Events are known by their ids."""
    events: dict = field(default_factory=lambda: {stream: [] for stream in STREAMS})  # by version
    log_begins: dict = field(default_factory=lambda: dict.fromkeys(STREAMS, 0))  # earlier versions have left the log
    places: dict = field(default_factory=dict)  # (store or twin, id): the event's position and time there
    forbidden: set = field(default_factory=set)  # erased or deleted
    destroyed: set = field(default_factory=set)
    lossy: set = field(default_factory=set)  # streams that have lost events since their last deletion
    closed: set = field(default_factory=set)
    types: dict = field(default_factory=dict)
    consumers: list = field(default_factory=list)


@dataclass(frozen=True)
class Question:
    kind: str
    pattern: str
    type: str = None
    start: tuple = None  # 'since' or 'from' and an event, or 'versions' and a number
    limit: int = None
    reverse: bool = False


Answer = collections.namedtuple('Answer', 'status value text')


def ids_in(text):
    return re.findall(r'Zq\d+', text)


def answer_in(question, status, output, message):
    """Each event adds 1 to a member of the state that is named after it."""
    if status != 0:
        return Answer(status, None, output + message)
    return Answer(0, ids_in(output) if question.kind == 'read' else json.loads(output), output)


class World:
    def __init__(self, seed, work, args):
        self.random, self.work, self.tools, self.interfaces = random.Random(seed), pathlib.Path(work), args.tools, args.interfaces
        self.model = Model()
        self.saved = None  # the model at the time of the backup
        self.serial = 0
        self.numbers = itertools.count()  # of consumers
        self.cold = 'cold-0'  # the directory for archives outside the store
        self.server = self.url = self.follower = None
        self.history = []
        self.answered = collections.Counter()

    def call(self, tool, *args, store='store', statuses=(0,), stdin=''):
        command = [tool, *map(str, args)]
        result = subprocess.run([f'{self.tools}/{tool}', *command[1:]], input=stdin, capture_output=True, text=True, timeout=120,
                                cwd=self.work, env=os.environ | {'ESDB_STORE': store})
        if statuses:
            self.history.append(f'ESDB_STORE={store} {shlex.join(command)}  # {result.returncode} {" ".join(ids_in(stdin)[::2])}')
            if result.returncode not in statuses:
                raise Fault(f'{tool} has status {result.returncode}: {result.stderr}')
        return result

    def call_both(self, *command):
        for store in 'twin', 'store':
            self.call(*command, store=store)

    def start_server(self):
        self.server = subprocess.Popen([f'{self.tools}/esdb-httpd', '-S', 'store', '--listen', '127.0.0.1:0'], cwd=self.work,
                                       stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.url = self.server.stdout.readline().strip().rstrip('/')

    def stop_server(self):
        if self.server:
            self.server.terminate()
            self.server.communicate()
            self.server = None

    # ---- interfaces ----

    def options(self, question, store):
        """As parameters of HTTP, which are named like the options of the tools."""
        options = {'type': question.type, 'limit': question.limit, 'reverse': question.reverse or None,
                   'count': question.kind == 'count' or None, 'fields': 'event_id' if question.kind == 'read' else None}
        if question.start:
            name, at = question.start
            position, epoch_us = self.model.places.get((store, at), (0, 0))
            options[name] = {'versions': f'{at}..', 'from': f'pos:{position}', 'since': f'@{epoch_us // 10**6}.{epoch_us % 10**6:06}'}[name]
        return {name: value for name, value in options.items() if value is not None}

    def ask_tool(self, question, *more, store='store', address=None):
        options = [f'--{name}' if value is True else f'--{name}={value}' for name, value in self.options(question, store).items()]
        tool = 'esdb-fold' if question.kind == 'fold' else 'esdb-read'
        result = self.call(tool, question.pattern, *options, *more, store=address or store, statuses=None)
        return answer_in(question, result.returncode, result.stdout, result.stderr)

    def ask_address(self, question):
        return self.ask_tool(question, address=self.url)

    def ask_tail(self, question):
        begin = f'--lines={question.limit}' if question.limit else '--from=start'
        result = self.call('esdb-tail', question.pattern, '--once', begin, '--fields=event_id', *[f'--type={question.type}'] * bool(question.type),
                           statuses=None)
        answer = answer_in(question, result.returncode, result.stdout, result.stderr)
        return answer._replace(value=answer.value[::-1]) if answer.value and question.reverse else answer

    def ask_snapshot(self, question):
        self.history.append(f'esdb-fold --save-snapshot {question.pattern}')
        return self.ask_tool(question, '--save-snapshot')

    def ask_projection(self, question):
        name = f'{question.pattern.replace("*", "all")}.{self.random.randrange(2)}'
        self.history.append(f'esdb-fold --name {name} {shlex.quote(question.pattern)}')
        return self.ask_tool(question, '--name', name)

    def ask_http(self, question):
        options = {name: 'true' if value is True else value for name, value in self.options(question, 'store').items()}
        query = urllib.parse.urlencode({'stream': question.pattern, **options})
        try:
            response = urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f'{self.url}/{"state" if question.kind == "fold" else "events"}?{query}', timeout=120)
        except urllib.error.HTTPError as refusal:
            response = refusal
        with response:
            body = response.read().decode()
        last_line = body.rstrip().rpartition('\n')[2]  # an answer that has begun ends with its problem
        has_failed = response.status != 200 or last_line.startswith('{"title":')
        return answer_in(question, json.loads(last_line).get('exit_status', response.status) if has_failed else 0, body, '')

    def ask_python(self, question):
        import libesdb

        selection, got = {'types': [question.type]} if question.type else {}, []
        if question.start:
            name, at = question.start
            position, epoch_us = self.model.places.get(('store', at), (0, 0))
            selection |= {'versions': {'from_version': at}, 'from': {'from_position': position}, 'since': {'since': epoch_us}}[name]
        query = libesdb.Query(question.pattern, **selection)
        try:
            with libesdb.Store(self.work / 'store') as store:
                if question.kind == 'fold':
                    return answer_in(question, 0, json.dumps(store.fold(query).value), '')
                for event in store.read(query, limit=question.limit, reverse=question.reverse):
                    got.append(event.event_id)
                return answer_in(question, 0, ' '.join(got), '')
        except libesdb.Error as error:
            status = {libesdb.Incomplete: INCOMPLETE, libesdb.NotFound: NOT_FOUND}.get(type(error), type(error).__name__)
            return answer_in(question, status, ' '.join(got), f' {error}')

    def ask_sql(self, question):
        streams = f"stream_id {'GLOB' if '*' in question.pattern else '='} '{question.pattern}'"
        statement = f"SELECT {'count(*)' if question.kind == 'count' else 'event_id'} FROM esdb_events('store') WHERE {streams}"
        statement += f" AND event_type = '{question.type}'" if question.type else ''
        statement += f" ORDER BY position {'DESC' if question.reverse else ''} LIMIT {question.limit or -1}"
        result = subprocess.run([REPO / 'tests/sql/with-extension', 'sqlite3', '-batch', '-init', '/dev/null', ':memory:', '.load esdb', statement],
                                env=os.environ | {'BUILD_DIR': os.path.dirname(self.tools)},
                                capture_output=True, text=True, timeout=120, cwd=self.work)
        status = INCOMPLETE if result.returncode != 0 and 'archive' in result.stderr else result.returncode
        return answer_in(question, status, result.stdout, result.stderr)

    # ---- questions ----

    def choose_question(self, kind, interface):
        chance = self.random
        pattern = chance.choice(STREAMS if interface == 'snapshot' else (*STREAMS, 'order-*', '*'))
        if interface in ('snapshot', 'projection'):
            return Question(kind, pattern)
        question = Question(kind, pattern, type=chance.choice((None, None, *TYPES)))
        if interface == 'tail':
            limit = chance.choice((None, 1, 3))
            return replace(question, limit=limit, reverse=bool(limit))
        if interface != 'sql' and chance.random() < 0.4:
            name = 'since' if kind == 'fold' else chance.choice(('since', 'from', 'versions'))
            at = chance.randint(1, 5) if name == 'versions' else chance.choice(sum(self.model.events.values(), []))
            is_default = interface == 'python' and (name, at) == ('from', 'Zq0')  # from_position=0 says nothing
            question = replace(question, start=None if is_default else (name, at))
        if kind == 'read':
            question = replace(question, limit=chance.choice((None, None, 1, 3)), reverse=chance.random() < 0.3)
        return question

    def expected(self, question):
        if question.kind == 'fold' or question.start not in (None, ('from', 'Zq0')):  # position 0 is no start in a log
            return self.ask_tool(question, store='twin')
        whole = self.ask_tool(replace(question, kind='read', limit=None), store='twin')
        if whole.status != 0:
            return whole
        left = [event for event in whole.value if event not in self.model.destroyed][:question.limit]
        return whole._replace(value=left if question.kind == 'read' else len(left))

    def may_fail(self, question):
        return (question.kind == 'fold' or question.start) and fnmatch.filter(self.model.lossy, question.pattern)

    def ask(self, count, kinds=tuple(INTERFACES), are_archives_at_hand=True):
        pairs = [(kind, interface) for kind in kinds for interface in INTERFACES[kind] if interface in self.interfaces]
        for kind, interface in self.random.sample(pairs, min(count, len(pairs))):
            question = self.choose_question(kind, interface)
            expected, got = self.expected(question), getattr(self, f'ask_{interface}')(question)
            what = f'{interface}: {question} with {self.options(question, "store")}'
            if back := self.model.forbidden & set(ids_in(got.text)):
                raise Fault(f'{what} shows the erased or deleted {sorted(back)}: {got.text}')
            if got.status == INCOMPLETE:
                if are_archives_at_hand and not self.may_fail(question):
                    raise Fault(f'{what} is refused without a reason: {got.text}')
            elif expected.status == NOT_FOUND and (got.status == NOT_FOUND or got.status == 0 and not got.value):
                pass  # some interfaces take a stream that does not exist for an empty one
            elif got[:2] != expected[:2]:
                raise Fault(f'{what} gives {got}, and the twin {expected[:2]}')
            self.answered[interface] += got.status == 0

    # ---- consumers ----

    def selected_by(self, consumer):
        gone = self.model.forbidden | self.model.destroyed
        return {event for stream in fnmatch.filter(STREAMS, consumer.pattern) for event in self.model.events[stream]
                if event not in gone and consumer.type in (None, self.model.types[event])}

    def check_delivery(self, consumer, events, is_complete):
        """Even a run that has failed must not pass an event."""
        serials = [int(event[2:]) for event in events]
        if serials != sorted(set(serials)):
            raise Fault(f'{consumer} gets events twice or out of order: {events}')
        if (again := consumer.got & set(events)) and not consumer.may_repeat:
            raise Fault(f'{consumer} gets {sorted(again)} again')
        consumer.got |= set(events)
        missed = [event for event in self.selected_by(consumer) - consumer.got if is_complete or int(event[2:]) < max(serials, default=0)]
        if missed:
            raise Fault(f'{consumer} has missed {sorted(missed)}, and gets {events}')
        self.answered[consumer.kind] += is_complete

    def add_consumer(self):
        consumer = Consumer(self.random.choice(CONSUMERS), f'c{next(self.numbers)}', self.random.choice((*STREAMS, 'order-*', '*')),
                            self.random.choice((None, None, *TYPES)))
        if consumer.pattern in self.model.closed:
            return
        if consumer.kind == 'link':
            self.call('esdb-link', 'create', consumer.name, *self.selection_of(consumer), '--jq=.', statuses=(0, INCOMPLETE))
        self.model.consumers.append(consumer)

    def selection_of(self, consumer):
        return [consumer.pattern, *[f'--type={consumer.type}'] * bool(consumer.type)]

    def command_of(self, consumer):
        if consumer.kind == 'link':
            return ['esdb-link', 'run', '--once', consumer.name]
        place = ['--cursor-file', consumer.name, '--from=start'] if consumer.kind == 'cursor file' else ['--name', consumer.name]
        return ['esdb-tail', *self.selection_of(consumer), '--once', '--fields=event_id', *place]

    def run_consumer(self, consumer, are_archives_at_hand=True):
        store = self.url if consumer.kind == 'subscription by address' else 'store'
        result = self.call(*self.command_of(consumer), store=store, statuses=(0, NOT_FOUND, INCOMPLETE))
        if result.returncode == NOT_FOUND and not self.selected_by(consumer):  # its stream was deleted
            return
        may_fail = not are_archives_at_hand or self.model.destroyed or self.model.closed
        if result.returncode != 0 and not may_fail:
            raise Fault(f'{consumer} is refused without a reason: {result.stderr}')
        events = ids_in(result.stdout)
        if consumer.kind == 'link':
            copies = self.call('esdb-read', '--link', consumer.name, '--fields=data', statuses=(0, NOT_FOUND))
            events, consumer.got = ids_in(copies.stdout), set()
        elif back := self.model.forbidden & set(events):
            raise Fault(f'{consumer} gets the erased or deleted {sorted(back)}')
        self.check_delivery(consumer, events, is_complete=are_archives_at_hand or result.returncode == 0)
        consumer.may_repeat &= result.returncode != 0

    def consume(self, are_archives_at_hand=True):
        if not self.model.consumers or self.random.random() < 0.4:
            self.add_consumer()
        for consumer in self.random.sample(self.model.consumers, min(2, len(self.model.consumers))):
            self.run_consumer(consumer, are_archives_at_hand)

    def kill_consumer(self):
        self.add_consumer()
        if not (consumer := self.random.choice([c for c in self.model.consumers[-2:] if c.kind != 'subscription by address'] or [None])):
            return
        tool, *args = self.command_of(consumer)
        self.history.append(f'{shlex.join([tool, *args])}  # killed')
        process = subprocess.Popen([f'{self.tools}/{tool}', '-S', 'store', *args], cwd=self.work, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                   stderr=subprocess.DEVNULL, text=True)
        # sleep: it chooses the moment of the kill.
        time.sleep(self.random.uniform(0.002, 0.03))
        process.kill()
        self.check_delivery(consumer, ids_in(process.communicate()[0].rpartition('\n')[0]), is_complete=False)
        consumer.may_repeat = consumer.kind != 'link'
        self.run_consumer(consumer)

    def start_follower(self):
        with open(self.work / 'followed', 'w') as output:
            self.follower = subprocess.Popen([f'{self.tools}/esdb-tail', '-S', 'store', '--all', '--from=start', '--fields=event_id'], cwd=self.work,
                                             stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.DEVNULL)

    def pause_follower(self):
        self.history.append('kill -STOP $follower')
        self.follower.send_signal(signal.SIGSTOP)

    def await_follower(self):
        self.history.append('kill -CONT $follower')
        self.follower.send_signal(signal.SIGCONT)
        self.append()
        deadline = time.monotonic() + 120
        while f'Zq{self.serial - 1}' not in (events := ids_in((self.work / 'followed').read_text())):
            if self.follower.poll() is not None or time.monotonic() > deadline:
                raise Fault(f'the follower has ended with status {self.follower.poll()}, after {events}')
            # sleep: between two looks.
            time.sleep(0.005)
        self.check_delivery(Consumer('follower', '', '*'), events, is_complete=True)

    def stop_follower(self):
        if self.follower:
            self.follower.kill()
            self.follower.wait()

    # ---- steps ----

    def choose_stream(self):
        return self.random.choice([stream for stream in STREAMS if stream not in self.model.closed])

    def choose_event(self):
        """One that exists, or None."""
        gone = self.model.forbidden | self.model.destroyed
        return self.random.choice([event for event in sum(self.model.events.values(), []) if event not in gone] or [None])

    def append(self, stream=None):
        stream = stream or self.choose_stream()
        ids = [f'Zq{self.serial + i}' for i in range(self.random.randint(1, 4))]
        self.serial += len(ids)
        lines = [json.dumps({'event_id': id, 'event_type': self.random.choice(TYPES), 'data': {id: {'$sum': 1}}}) for id in ids]
        self.model.types |= {event['event_id']: event['event_type'] for event in map(json.loads, lines)}
        for store in 'twin', 'store':
            self.call('esdb-append', '--batch=1', stream, store=store, stdin='\n'.join(lines))
            newest = self.call('esdb-read', '--reverse', f'--limit={len(ids)}', stream, store=store, statuses=None).stdout
            for event in map(json.loads, newest.splitlines()):
                self.model.places[store, event['event_id']] = event['position'], event['epoch_us']
        self.model.events[stream] += ids

    def remove(self, *options):
        """Returns a stream, and the events of it that have left the log."""
        stream = self.choose_stream()
        begin, events = self.model.log_begins[stream], self.model.events[stream]
        if begin == len(events):
            return stream, []
        end = self.model.log_begins[stream] = self.random.randint(begin + 1, len(events))
        if not options:  # or the scavenge would archive where the last one did
            self.call('esdb-stream', 'set', '--no-archive', stream)
        self.call('esdb-scavenge', '--no-require-snapshot', '--ignore-subscriptions', f'--before-version={end}', *options, stream)
        return stream, events[begin:end]

    def destroy(self, stream, events):
        self.model.destroyed.update(events)
        if events:
            self.model.lossy.add(stream)

    def archive(self):
        self.remove(self.random.choice(('--archive', f'--archive={self.work / self.cold}')))

    def expire(self):
        self.destroy(*self.remove())

    def expire_archive(self):
        stream = self.choose_stream()
        if listed := self.call('esdb-archive', 'list', '--json', stream, statuses=(0, NOT_FOUND)).stdout.splitlines():
            oldest = json.loads(listed[0])
            is_outside = (self.work / self.cold / oldest['key']).exists()
            self.call('esdb-archive', 'delete', '--no-require-snapshot', '--ignore-subscriptions',
                      *[f'--archive={self.work / self.cold}'] * is_outside, oldest['key'])
            self.destroy(stream, self.model.events[stream][oldest['from']:oldest['to'] + 1])

    def scavenge_everywhere(self, *options, statuses=(0,)):
        cold = self.work / self.cold
        self.call('esdb-scavenge', *options, *[f'--archive={cold}'] * cold.exists(), statuses=statuses)

    def erase(self):
        if event := self.choose_event():
            self.call('esdb-scavenge', '--no-require-snapshot', '--erase', event, store='twin')
            self.scavenge_everywhere('--no-require-snapshot', '--erase', event)
            self.model.forbidden.add(event)

    def delete(self):
        stream = self.choose_stream()
        if self.call('esdb-stream', 'exists', stream, statuses=(0, NOT_FOUND)).returncode != 0:
            return
        is_permanent = not self.model.closed and self.random.random() < 0.3
        self.call_both('esdb-stream', 'delete', *['--hard', '--no-require-snapshot', '--confirm', stream] * is_permanent, stream)
        self.model.forbidden.update(self.model.events[stream])
        self.model.log_begins[stream] = len(self.model.events[stream])
        self.model.lossy.discard(stream)
        if is_permanent:
            self.model.closed.add(stream)
            self.scavenge_everywhere()

    @contextlib.contextmanager
    def archives_away(self):
        directories = [path for path in (self.work / self.cold, self.work / 'store/archive') if path.exists()]
        away = self.random.sample(directories, min(1, len(directories)))
        for path in away:
            self.history.append(f'mv {path} away')
            path.rename(self.work / 'away')
        yield
        for path in away:
            self.history.append(f'mv away {path}')
            (self.work / 'away').rename(path)

    def unmount(self):
        self.await_follower()
        with self.archives_away():
            self.ask(6, are_archives_at_hand=False)
            self.consume(are_archives_at_hand=False)

    def erase_while_unmounted(self):
        """The archive comes back with the event still in it."""
        if not (event := self.choose_event()):
            return
        self.await_follower()
        self.call('esdb-scavenge', '--no-require-snapshot', '--erase', event, store='twin')
        with self.archives_away():
            self.call('esdb-scavenge', '--no-require-snapshot', '--erase', event, statuses=(0, NOT_FOUND, INCOMPLETE))
        self.model.forbidden.add(event)
        self.ask(5, kinds=['read'], are_archives_at_hand=False)
        self.scavenge_everywhere('--no-require-snapshot', '--erase', event, statuses=(0, NOT_FOUND))

    def back_up(self):
        for store in 'twin', 'store':
            shutil.rmtree(self.work / f'{store}.backup', ignore_errors=True)
            self.call('esdb-backup', '--copy', '--with-archive', f'{store}.backup', store=store)
        self.saved = copy.deepcopy(self.model)

    def restore(self):
        """Both stores are lost, with all archives."""
        if not self.saved:
            self.back_up()
        self.await_follower()
        self.stop_follower()
        self.stop_server()
        shutil.rmtree(self.work / self.cold, ignore_errors=True)
        for store in 'twin', 'store':
            shutil.rmtree(self.work / store)
            self.call('esdb-backup', 'restore', f'{store}.backup', store, store=store)
        self.call('esdb-archive', 'delete', '--lost', f'--archive={self.work / self.cold}', statuses=(0, NOT_FOUND))
        self.model, self.saved, self.cold = self.saved, None, f'cold-{len(self.history)}'
        self.model.consumers = [consumer for consumer in self.model.consumers if consumer.kind != 'cursor file']  # of the lost history
        self.start_server()
        self.start_follower()

    def play(self, steps, may_destroy):
        weights = {self.append: 6, self.archive: 7, self.erase: 2, self.delete: 1, self.unmount: 2, self.erase_while_unmounted: 1,
                   self.consume: 6, self.kill_consumer: 2, self.pause_follower: 2, self.await_follower: 1,
                   self.back_up: 1, self.restore: 1, self.expire: 1.5 * may_destroy, self.expire_archive: 1.5 * may_destroy}
        for store in 'twin', 'store':
            self.call('esdb-init', store=store)
        self.start_server()
        self.start_follower()
        for stream in STREAMS * 2:
            self.append(stream)
        for step in self.random.choices(list(weights), list(weights.values()), k=steps):
            step()
            self.ask(4)
        self.await_follower()
        for consumer in self.model.consumers:
            self.run_consumer(consumer)


def try_seed(seed, work, args):
    """Returns the report of a failure or None, and how often each interface has answered. Odd seeds destroy nothing."""
    logging.disable()
    warnings.simplefilter('ignore')
    with tempfile.TemporaryDirectory(dir=work) as own:
        world = World(seed, own, args)
        try:
            world.play(args.steps, may_destroy=seed % 2 == 0)
            return None, world.answered
        except (Fault, subprocess.TimeoutExpired) as fault:
            return '\n    '.join([f'FAILS with --seed {seed}: {str(fault).strip()}', *world.history]), world.answered
        finally:
            world.stop_follower()
            world.stop_server()


def main():
    interfaces = sorted(set(sum(INTERFACES.values(), ())))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--tools', type=os.path.abspath, default='build/bin', help='the tools to test, in their build directory')
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED') or 1), help='the first seed')
    parser.add_argument('--seeds', type=int, default=1, help='how many seeds to try')
    parser.add_argument('--steps', type=int, default=35, help='the number of steps for each seed')
    parser.add_argument('--interfaces', nargs='+', choices=interfaces, default=interfaces, help='ask only through these')
    args = parser.parse_args()
    os.environ['ESDB_LIBRARY'] = f'{args.tools}/../libesdb.so.0'
    sys.path.insert(0, f'{args.tools}/../../bindings/python')  # the package of that checkout
    failed, answered = 0, collections.Counter()
    with workers('archives', 1) as (pool, work):
        for report, counts in pool.map(functools.partial(try_seed, work=work, args=args), range(args.seed, args.seed + args.seeds)):
            answered += counts
            if report:
                failed += 1
                print(report, flush=True)
    print(f'{args.seeds - failed} seeds pass, {failed} fail; {answered.total()} answers through {len(answered)} interfaces')
    return 1 if failed else 0


if __name__ == '__main__':
    sys.exit(main())
