#!/usr/bin/env python3
"""Takes a subscription without --retries and --park through outages of its handler, for all streams or for one.

Each seed chooses a service or runs with --once, workers, windows, batches, a group, an address, and restarts by SIGTERM or SIGKILL.
Nobody gives a command after an outage. Every event must be handled, each stream in order, and none may be parked."""

import argparse
import json
import os
import random
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from itertools import pairwise

NAME = 'mailer'
STREAMS = ['order-a', 'order-b', 'order-c']
BACKOFF_MAX_S = 0.01
PATIENCE_S = 60  # for a busy machine. Without a maximum, the delay after the longest outage would be several times as long

# It adds the number of each event and its reply to the file "attempts". A stream fails while the file "down.STREAM" exists.
HANDLER = '''
numbers= reply=ok
while read -r line; do
    stream=${line#*\\"stream_id\\":\\"} number=${line#*\\"n\\":}
    numbers="$numbers ${number%%[!0-9]*}"
    if [ -e "down.${stream%%\\"*}" ]; then reply=fail; fi
    if [ "$1" = --exec-loop ]; then
        echo $numbers $reply >>attempts
        echo $reply
        numbers= reply=ok
    fi
done
for number in $numbers; do echo $number $reply; done >>attempts
[ $reply = ok ]
'''
MODES = [['--exec'], ['--exec', '--batch', '3'], ['--exec-loop'], ['--exec-loop'], ['--exec-loop', '--window', '4']]


class Fault(Exception):
    """A rule is broken."""


def require(condition: object, complaint: str) -> None:
    if not condition:
        raise Fault(complaint)


class World:
    """A store with one subscription. Events are named by the number in their data."""

    def __init__(self, seed: int, work: str, tools: str, slack_s: float) -> None:
        self.random, self.work, self.slack_s = random.Random(seed), work, slack_s
        self.environment = os.environ | {'PATH': f'{tools}:{os.environ["PATH"]}', 'ESDB_STORE': 'store', 'ESDB_CONFIG': '/dev/null', 'no_proxy': '*'}
        self.children: list[subprocess.Popen] = []
        self.history: list[str] = []
        self.streams: list[str] = []  # of each event
        self.is_by_address = seed % 4 == 3 and os.path.exists(f'{tools}/esdb-httpd')
        self.group = ['--group'] if seed % 5 == 4 else []
        self.mode = self.random.choice(MODES)

    def start(self, *command: str) -> subprocess.Popen:
        self.history.append(shlex.join(command))
        with open(f'{self.work}/messages', 'a') as messages:
            self.children.append(subprocess.Popen(command, cwd=self.work, env=self.environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                  stderr=messages, text=True))
        return self.children[-1]

    def finish(self, child: subprocess.Popen, status: int = 0, text: str = '') -> str:
        output, _ = child.communicate(text, timeout=PATIENCE_S)
        require(child.returncode == status, f'status {child.returncode} of {shlex.join(child.args)}')
        return output

    def start_consumers(self, *options: str) -> list[subprocess.Popen]:
        """They wait, because a server may hold the subscription a little longer than its client."""
        return [self.start('esdb-tail', '--name', NAME, *(self.group or ['--wait']), *options, *self.mode, '--workers', self.random.choice('13'),
                           '--backoff', '1ms', '--backoff-max', f'{BACKOFF_MAX_S * 1000:.0f}ms', '--', 'sh', 'handler', self.mode[0])
                for _ in range(2 if self.group else 1)]

    def info(self) -> dict:
        return json.loads(self.finish(self.start('esdb-sub', 'info', '-S', 'store', NAME)))

    def append(self, first_stream: str) -> None:
        streams = [first_stream, *self.random.choices(STREAMS, k=self.random.randint(1, 5))]
        lines = [json.dumps({'stream_id': stream, 'event_type': 'Placed', 'data': {'n': n}}, separators=(',', ':')) + '\n'
                 for n, stream in enumerate(streams, len(self.streams))]
        self.finish(self.start('esdb-append', '-q', '-S', 'store'), text=''.join(lines))
        self.streams += streams

    def replies(self, wanted: str) -> list[int]:
        with open(f'{self.work}/attempts') as file:
            return [int(line.split()[0]) for line in file if line.endswith(f' {wanted}\n')]

    def unhandled(self) -> set[int]:
        return set(range(len(self.streams))) - set(self.replies('ok'))

    def wait_until(self, is_ready: Callable[[], object], complaint: str, limit_s: float = PATIENCE_S) -> None:
        deadline = time.monotonic() + limit_s
        while not is_ready():
            require(time.monotonic() < deadline, complaint)
            time.sleep(0.02)  # sleep: this loop waits for a condition

    def wait_for_failures(self, count: int) -> None:
        """Waits until one event has failed so many more times."""
        earlier = len(self.replies('fail'))
        self.wait_until(lambda: max(Counter(self.replies('fail')[earlier:]).values(), default=0) >= count, 'the retries have ended')

    def begin_outage(self) -> list[str]:
        down = self.random.choice([STREAMS, self.random.sample(STREAMS, 1)])
        self.history.append(f'# down: {down}')
        for stream in down:
            open(f'{self.work}/down.{stream}', 'w').close()
        self.append(down[0])
        return down

    def end_outage(self, down: list[str]) -> None:
        self.history.append('# up')
        for stream in down:
            os.remove(f'{self.work}/down.{stream}')

    def stop(self, consumers: list[subprocess.Popen], how: signal.Signals) -> None:
        self.history.append(f'# {how.name}')
        for consumer in consumers:
            require(consumer.poll() is None, f'a consumer has ended with status {consumer.returncode}')
            consumer.send_signal(how)
        for consumer in consumers:
            consumer.communicate(timeout=PATIENCE_S)
            require(consumer.returncode in (0, -how), f'status {consumer.returncode} after {how.name}')  # it may have had no handler yet

    def outage_of_service(self) -> None:
        consumers = self.start_consumers()
        down = self.begin_outage()
        if self.random.random() < 0.5:
            self.wait_for_failures(self.random.choice((1, 3, 8)))
            self.stop(consumers, self.random.choice((signal.SIGTERM, signal.SIGKILL)))
            consumers = self.start_consumers()
        failures = self.random.choice((1, 8, 20))
        self.wait_for_failures(failures)
        if failures == 20:
            self.wait_until(lambda: 'failing' in self.info(), 'the failing event is not shown')
        self.end_outage(down)
        self.append(self.random.choice(STREAMS))
        self.wait_until(lambda: not self.unhandled(), 'events still wait after the outage', BACKOFF_MAX_S + self.slack_s)
        self.stop(consumers, signal.SIGTERM)

    def run_once(self, status: int) -> None:
        for consumer in self.start_consumers('--once'):
            self.finish(consumer, status)

    def outage_of_cron_job(self) -> None:
        down = self.begin_outage()
        for _ in range(self.random.randint(1, 2)):
            self.run_once(123)
        require(self.info().get('failing', {}).get('stream_id') in down, 'the failing event is not shown')
        self.end_outage(down)
        self.run_once(0)
        require(not self.unhandled(), f'the next run has left out {self.unhandled()}')

    def check_order(self) -> None:
        """In a window, the replies behind a failed event do not count, so those events must come again after it. But
        they do not follow its retries, so an event is sent too early at most once for each consumer that was started."""
        handled = self.replies('ok')
        runs = sum(line.startswith('esdb-tail ') for line in self.history)
        with open(f'{self.work}/attempts') as file:
            attempts = [line.split() for line in file]
        for stream in STREAMS:
            for earlier, later in pairwise(n for n, its_stream in enumerate(self.streams) if its_stream == stream):
                at = handled.index(earlier)
                require(later in handled[at:] and ('--window' in self.mode or later not in handled[:at]), f'{stream} is out of order: {handled}')
                early = sum(attempt[:1] == [str(later)] for attempt in attempts[:attempts.index([str(earlier), 'ok'])])
                require(early <= runs or '--batch' in self.mode, f'{later} was sent {early} times before {earlier} was handled')

    def play(self) -> None:
        for name, text in ('handler', HANDLER), ('attempts', ''):
            with open(f'{self.work}/{name}', 'w') as file:
                file.write(text)
        self.finish(self.start('esdb-init', '--segment-size', '1M'))
        self.finish(self.start('esdb-sub', 'create', NAME, *self.group, 'order-*'))
        if self.is_by_address:
            self.environment['ESDB_STORE'] = self.start('esdb-httpd', '--listen', '127.0.0.1:0').stdout.readline().strip()
        for outage in self.random.choices([self.outage_of_service, self.outage_of_cron_job], k=2):
            outage()
        self.run_once(0)
        self.check_order()
        info = self.info()
        require((info['lag'], info['parked_ever'], info.get('failing')) == (0, 0, None), f'it ends with {info}')


def passes(seed: int, tools: str, slack_s: float) -> bool:
    with tempfile.TemporaryDirectory(prefix='esdb-outages.') as work:
        world = World(seed, work, tools, slack_s)
        try:
            world.play()
            return True
        except (Fault, subprocess.TimeoutExpired) as fault:
            with open(f'{work}/messages') as messages:
                print(f'FAILS with --seed {seed}: {fault}', *world.history[-40:], *messages.read().splitlines()[-20:], sep='\n    ', flush=True)
            return False
        finally:
            for child in reversed(world.children):
                if child.returncode is None:
                    child.terminate()
                    child.communicate()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--tools', type=os.path.abspath, default='build/bin', help='the directory of the tools to test')
    parser.add_argument('--seed', type=int, default=int(os.environ.get('SEED') or 1), help='the first seed')
    parser.add_argument('--seeds', type=int, default=1, help='how many seeds to try')
    parser.add_argument('--slack', type=float, default=PATIENCE_S,
                        help='the seconds that handling the waiting events may take beyond --backoff-max; 1 suits a quiet machine')
    args = parser.parse_args()
    passed = sum(passes(seed, args.tools, args.slack) for seed in range(args.seed, args.seed + args.seeds))
    print(f'{passed} seeds pass, {args.seeds - passed} fail')
    return 0 if passed == args.seeds else 1


if __name__ == '__main__':
    sys.exit(main())
