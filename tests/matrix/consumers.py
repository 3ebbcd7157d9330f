"""The rows of the matrix: every way to get events. A new one is a class here.

A consumer runs in sessions, each of which continues where the last one ended. What it is told is reduced to the tools' exit
statuses: 9 removed events or another history, 8 a failed filter or upcast, 7 denied, 6 start again, 5 damage, 4 not found."""

import gzip
import http.client
import json
import os
import re
import shlex
import shutil
import signal
import urllib.parse

from world import BUILD, Process, children, ids_in, wait_for

HANDLER = 'cat; case $ESDB_EVENT_ID in *gate*) flock -s gate true ;; esac'
LOOP = 'while read -r e; do printf "%s\\n" "$e" >>"$OUT"; case $e in *gate*) flock -s gate true ;; esac; echo ok; done'
IN_PORTIONS = 'status=0; while "$@" >"$0" || status=$?; [ -s "$0" ]; do cat "$0"; done; exit $status'
LOOK_FIRST = '"$@" --dry-run; status=$?; "$@" >/dev/null 2>&1; exit $status'
REMOVED = re.compile('retention removed')


def objects(lines):
    return [json.loads(line) for line in lines if line.startswith('{')]


def notices_in(text):
    """Of erasures: their streams, types and versions."""
    found = [json.loads(line[line.index('{'):]) for line in text.splitlines() if '"event_type":"$' in line and line.endswith('}')]
    return [(e['stream_id'], e['event_type'], e['version']) for e in found]


class Consumer:
    name = None
    keeps = 'bookmark'  # its place: 'position' or 'bookmark' outside the store, 'checkpoint' in it, 'state' with its results; 'progress' of an import
    has_token = False
    has_gate = False  # it is held back in a handler, with later events queued; otherwise by SIGSTOP

    def __init__(self, world):
        self.world = world
        self.sessions = []  # of processes, oldest first
        self.server = None
        self.id = 'the-' + re.sub(r'\W+', '-', self.name).strip('-')

    def options(self):
        chosen = self.world.selection
        return ((['--link', 'feed'] if 'link' in chosen else ['pub-*']) + (['--upcast'] if 'upcast' in chosen else []) +
                (['--erasures'] if 'erasures' in chosen else []) +
                (['--select', chosen['select']] if 'select' in chosen else []))

    def create(self):
        """What it needs in a new store."""

    def begin_round(self):
        self.sessions = []

    def selects(self, event_id):
        return True

    def command(self, follows):
        raise NotImplementedError

    def variables(self):
        return {}

    def start(self, follows):
        command = self.command(follows)
        self.sessions.append(Process(self.world, command, **self.variables()))

    def runs(self):
        return self.sessions[-1].runs()

    def is_ready(self):
        """Whether all its processes have finished starting, once it has delivered events."""
        return True

    def poll(self):
        """Lets a consumer without a process of its own do some work."""

    def wait(self):
        return self.sessions[-1].wait()

    def stop(self):
        return self.sessions[-1].end()

    def freeze(self):
        if not self.has_gate:
            (self.server or self.sessions[-1]).freeze()

    def thaw(self):
        (self.server or self.sessions[-1]).thaw()

    def delivered(self):
        """The ids of all events that it has got in this round."""
        return [i for session in self.sessions for i in ids_in(session.text('out'))]

    def notices(self):
        return [n for session in self.sessions for n in notices_in(session.text('out'))]

    def status(self, session):
        return {123: 8, None: 0}.get(session.child.poll(), session.child.returncode)

    def last_status(self):
        return self.status(self.sessions[-1])

    def reports(self):
        found = {self.status(session) for session in self.sessions} - {0}
        return found | {9 for session in self.sessions if REMOVED.search(session.text('err'))}

    def looks_caught_up(self):
        return False

    def said(self):
        return ' | '.join(f'{s.child.poll()}: {s.text("err").strip()[-300:]!r}' for s in self.sessions[-3:])

    # ---- through a server of its own ----

    def url(self):
        self.server = self.server or self.world.serve()
        return self.server.lines()[0]

    def query(self):
        chosen = self.world.selection
        return urllib.parse.urlencode(chosen if 'link' in chosen else {'stream': 'pub-*'} | chosen, quote_via=urllib.parse.quote)

    def start_again(self):
        """What an administrator does after status 6."""
        if self.server:
            self.server.end()
            self.server = None


# ---- with a place outside the store ----

class FromPosition(Consumer):
    name = '--from'
    keeps = 'position'
    position = 0

    def command(self, follows):
        seen = objects(self.sessions[-1].lines()) if self.sessions else []
        self.position = seen[-1]['position'] + 1 if seen else self.position
        return ['esdb-tail', *self.options(), '--from', f'pos:{self.position}', *([] if follows else ['--until-end'])]

    def begin_round(self):
        self.command(False)
        super().begin_round()


class CursorFile(Consumer):
    name = 'cursor file'

    def command(self, follows):
        return ['esdb-tail', *self.options(), '--from', 'start', '--cursor-file', f'{self.id}.cursor', *([] if follows else ['--until-end'])]


class ByAddress:
    has_token = True

    def variables(self):
        return {'ESDB_STORE': self.url(), 'ESDB_TOKEN_FILE': 'token'}


class CursorFileByAddress(ByAddress, CursorFile):
    name = 'by address'


class LibraryCursor(Consumer):
    name = 'library cursor'
    has_gate = True
    how = 'cursor'

    def command(self, follows):
        chosen = self.world.selection
        return ['reader', self.how, self.id, 'follow' if follows else 'once', '$link:feed' if 'link' in chosen else 'pub-*',
                next((how for how in ('upcast', 'erasures') if how in chosen), 'stored'), chosen.get('select', '')]


class Sql(Consumer):
    name = 'SQL'
    has_gate = True

    def variables(self):
        return {'BUILD_DIR': BUILD}

    def status(self, session):
        """Each statement opens the store, and finds none in the middle of a replacement."""
        status = super().status(session)
        return 6 if status == 2 else status

    def command(self, follows):
        here, chosen = os.path.dirname(os.path.abspath(__file__)), self.world.selection
        options = 'erasures' if 'erasures' in chosen else 'system'
        return [f'{here}/../sql/with-extension', '/usr/bin/python3', '-S', f'{here}/sql_reader.py', self.id, 'follow' if follows else 'once',
                '$link:feed' if 'link' in chosen else 'pub-*', f'{options} upcast' if 'upcast' in chosen else options]


class OverHttp(Consumer):
    has_token = True

    def curl(self, path, *options):
        return ['curl', '-sNi', '-H', '@header', *options, self.url() + path]

    def status(self, session):
        text = session.text('out')
        problem = re.search(r'"exit_status":(\d+)', text)
        if problem:
            return int(problem[1])
        return 6 if session.child.poll() and not session.was_ended else 0

    def reports(self):
        return super().reports() | {9 for session in self.sessions if REMOVED.search(session.text('out'))}

    def said(self):
        return ' | '.join(repr(s.text('out').strip()[-300:]) for s in self.sessions[-2:])


class ServerSentEvents(OverHttp):
    name = 'SSE'
    last_id = None

    def remember(self):
        for line in self.sessions[-1].lines() if self.sessions else []:
            if line.startswith('id: '):
                self.last_id = line[4:]

    def begin_round(self):
        self.remember()
        super().begin_round()

    def command(self, follows):
        self.remember()
        return self.curl(f'/events?{self.query()}{"" if follows else "&until-end"}', '-H', 'Accept: text/event-stream',
                         *(['-H', f'Last-Event-ID: {self.last_id}'] if self.last_id else []))


class DurableStream(OverHttp):
    name = '/ds'

    def begin_round(self):
        super().begin_round()
        self.stream, self.offset = self.world.victim, '-1'

    def selects(self, event_id):
        return event_id.startswith(self.stream + '.')

    def command(self, follows):
        found = re.findall(r'(?:Stream-Next-Offset: |"streamNextOffset":")([^"\s]+)', self.sessions[-1].text('out')) if self.sessions else []
        self.offset = found[-1] if found else self.offset
        return self.curl(f'/ds/{self.stream}?offset={urllib.parse.quote(self.offset)}{"&live=sse" if follows else ""}')


# ---- with a checkpoint in the store ----

class NamedTail(Consumer):
    name = 'named tail'
    keeps = 'checkpoint'
    sharing, handler = [], []

    def create(self):
        self.world.run('esdb-sub', 'create', self.id, *self.options(), *self.sharing)

    def command(self, follows):
        return ['esdb-tail', '--name', self.id, '--lease', self.world.lease, *self.sharing, *([] if follows else ['--once']), *self.handler]

    def lag(self):
        found = objects(self.world.run('esdb-sub', 'lag', self.id, ok=None).stdout.splitlines())
        return found[0] if found else {}

    def looks_caught_up(self):
        return self.lag().get('lag') == 0

    def reports(self):
        return super().reports() | ({8} if self.lag().get('parked') else set())


class LimitedTail(NamedTail):
    """It catches up in runs of a few events each."""
    name = '--limit'

    def command(self, follows: bool) -> list[str]:
        if follows:
            return [*super().command(follows), '--limit', '1000000']
        return ['sh', '-c', IN_PORTIONS, f'{self.id}.portion', *super().command(follows), '--limit', '7']


class DryRun(NamedTail):
    """When it catches up, only the events and reports of a dry run count. A real run then moves the checkpoint."""
    name = '--dry-run'

    def command(self, follows: bool) -> list[str]:
        return super().command(follows) if follows else ['sh', '-c', LOOK_FIRST, 'sh', *super().command(follows)]

    def reports(self) -> set[int]:
        """An event that the real run parks is no report."""
        return Consumer.reports(self)


class Exec(NamedTail):
    name = '--exec'
    has_gate = True
    handler = ['--exec', '--workers', '2', '--', 'sh', '-c', HANDLER]


class ExecLoop(Exec):
    name = '--exec-loop'
    handler = ['--exec-loop', '--', 'sh', '-c', LOOP]


class ExecByAddress(ByAddress, Exec):
    name = '--exec by address'


class Group(Exec):
    name = 'group'
    sharing = ['--group']

    def command(self, follows):
        """Two members; the status is the higher one."""
        both = 'trap \'kill $a $b\' TERM; "$@" & a=$!; "$@" & b=$!; for _ in 1 2; do wait $a; x=$?; wait $b; y=$?; done; exit $((x > y ? x : y))'
        return ['bash', '-c', both, 'group', *super().command(follows)] if follows else super().command(follows)

    def members(self):
        return json.loads(self.world.run('esdb-sub', 'info', '--json', self.id).stdout)['members']

    def is_ready(self):
        """One member may deliver all events before the other has opened the store or catches SIGTERM. In a cluster, a member may
        also have lost its lease and ended."""
        return not self.runs() or self.members() == len(children(self.sessions[-1].child.pid))


class LibraryConsumer(LibraryCursor, NamedTail):
    name = 'library consumer'
    keeps = 'checkpoint'
    how = 'consume'


class InPython:
    def command(self, follows):
        here = os.path.dirname(os.path.abspath(__file__))
        return [f'{here}/../python/bin/python3', '-S', f'{here}/reader.py', *super().command(follows)[1:]]

    def variables(self):
        return {'BUILD': BUILD}


class PythonReader(InPython, LibraryCursor):
    name = 'Python reader'


class PythonSubscription(InPython, LibraryConsumer):
    name = 'Python subscription'


class PythonReadModel(InPython, LibraryCursor):
    name = 'Python read model'
    how = 'bookmarked'

    def create(self):
        """Without a bookmark it would rebuild, and refuse to begin after a scavenge."""
        path = os.path.join(self.world.work, self.id)
        if not os.path.exists(path):
            with open(path, 'w') as file:
                file.write('0')


class WithAsyncio(InPython):
    def variables(self):
        return super().variables() | {'ASYNCHRONOUS': '1'}


class AsyncioReader(WithAsyncio, LibraryCursor):
    name = 'asyncio reader'


class AsyncioSubscription(WithAsyncio, LibraryConsumer):
    name = 'asyncio subscription'


class Pull(NamedTail):
    name = 'pull over HTTP'
    has_token = has_gate = True

    def begin_round(self):
        self.got, self.told, self.answers, self.held = [], set(), [], {}
        self.noticed = []
        self.limit = 1
        self.code, self.follows, self.is_held = 0, False, False

    def ask(self, action):
        connection = http.client.HTTPConnection(self.url()[len('http://'):], timeout=60)
        connection.request('POST', f'/subscriptions/{self.id}/{action}', headers={'Authorization': f'Bearer {self.world.token}'})
        answer = connection.getresponse()
        body = answer.read().decode()
        connection.close()
        self.answers.append(f'{action}: {answer.status} {body[-200:]}')
        self.code = json.loads(body)['exit_status'] if answer.status >= 400 else 0
        self.told |= {6 if action.startswith('ack') and self.code == 3 else self.code} - {0}  # the server has lost its hold
        if REMOVED.search(str(answer.headers) + body):
            self.told.add(9)
        return body if self.code == 0 else ''

    def take(self, client='c'):
        """Acknowledges the client's last events and takes the next ones. Returns whether there were any."""
        if held := self.held.pop(client, None):
            self.ask(f'ack?client={client}&position={",".join(held)}')
        body = self.ask(f'take?client={client}&limit={self.limit}&lease=1h')
        self.held[client] = [str(e['position']) for e in objects(body.splitlines()) if 'event_id' in e]
        self.got += ids_in(body)
        self.noticed += notices_in(body)
        return bool(self.held[client])

    def poll(self):
        while not (self.is_held and self.got and 'gate' in self.got[-1]) and self.take():
            pass

    def start(self, follows):
        self.follows = follows
        self.poll()

    def runs(self):
        return self.follows and self.code == 0

    def wait(self):
        return True

    stop = wait

    def freeze(self):
        self.is_held = True

    def thaw(self):
        self.is_held = False

    def delivered(self):
        return list(self.got)

    def notices(self):
        return self.noticed

    def last_status(self):
        return self.code

    def reports(self):
        return self.told | ({8} if self.lag().get('parked') else set())

    def said(self):
        return ' | '.join(self.answers[-3:])


# ---- with a state in the store: "delivered" is what the state holds now ----

class Link(Consumer):
    name = 'link'
    keeps = 'state'

    def create(self):
        self.world.run('esdb-link', 'create', self.id, *self.options(), '--jq', '.')

    def command(self, follows):
        return ['esdb-link', 'run', '--lease', self.world.lease, self.id, *([] if follows else ['--once'])]

    def delivered(self):
        return self.world.read('--link', self.id)

    def info(self):
        found = objects(self.world.run('esdb-link', 'info', self.id, ok=None).stdout.splitlines())
        return found[0] if found else {}

    def looks_caught_up(self):
        return self.info().get('lag') == 0

    def skipped(self):
        return objects(self.world.run('esdb-link', 'info', '--skipped', self.id, ok=None).stdout.splitlines())

    def begin_round(self):
        super().begin_round()
        self.skipped_earlier = self.skipped()

    def reports(self):
        return super().reports() | {8 if entry['event_id'] else 9 for entry in self.skipped() if entry not in self.skipped_earlier}


class Projection(Consumer):
    """It never follows. To be disturbed while it runs, it is started just before the disturbance."""
    name = 'projection'
    keeps = 'state'

    def create(self):
        if self.sessions:  # the racing one may have found the new store, and hold the name there
            self.wait()
        self.world.run(*self.command(False), ok=(0, 4))

    def command(self, follows):
        return ['esdb-fold', '--name', self.id, *self.options(), '--reduce', '.all += [{text: $event.data.text}]']

    def stop(self):
        """It ends by itself, and SIGTERM would kill it between its output and its exit."""
        return self.wait()

    def delivered(self):
        return ids_in(self.sessions[-1].text('out'))


class ChangingProjection(Projection):
    """Each run has another program, and keeps the state of the one before."""
    name = 'changing projection'
    runs_so_far = 0

    def command(self, follows):
        self.runs_so_far += 1
        *words, program = super().command(follows)
        return [*words, f'{program} # {self.runs_so_far}', '--keep-state']


class Backup(Consumer):
    """Its state is what a restore from its target holds."""
    name = 'backup'
    keeps = 'state'
    target, restored = 'target', (None, [])

    def create(self):
        """Another store needs another target."""
        if self.sessions:
            self.target += '-next'

    def command(self, follows):
        return ['esdb-backup', '-q', '--no-archive', '--follow', *(['--interval', '50ms'] if follows else ['--once']), self.target]

    def status(self, session):
        return 9 if 'is a backup of another store' in session.text('err') else super().status(session)

    def delivered(self):
        world, recent = self.world, f'{self.world.work}/{self.target}/recent'
        objects_now = os.path.isdir(recent) and sorted(os.listdir(recent))
        if objects_now != self.restored[0]:
            made = world.run('esdb-backup', 'restore', '-q', '--no-erasures', '--no-warn', 'missing-archives', self.target, self.id,
                             ok=None).returncode == 0
            self.restored = objects_now, world.read('-S', self.id, *self.options()) if made else []
            shutil.rmtree(f'{world.work}/{self.id}', ignore_errors=True)
        return self.restored[1]


# ---- the other way round ----

class Import(Consumer):
    """It gets lines from a log, which grows before each session and during the disturbance."""
    keeps = 'progress'

    def __init__(self, world):
        super().__init__(world)
        self.log, self.written = f'{world.work}/{self.id}.log', []

    def last_line(self):
        number = len(self.written)
        return json.dumps({'id': number, 'time': 1700000000 - number, 'text': self.written[-1]})

    def write_line(self):
        self.written.append(f'line {len(self.written)}')
        with open(self.log, 'a') as file:
            print(self.last_line(), file=file)

    def piped(self, follows, first, options):
        """A shell command that imports the log from line `first` on. The source ends when the import does."""
        source = f'tail -n +{first} {"-f --pid=$$ -s 0.05" if follows else ""} {shlex.quote(self.log)}'
        return f'exec esdb-append -q -t Line --map data=.text {options} {self.id} < <(exec {source})'

    def selects(self, event_id):
        return False

    def stored(self):
        return self.world.run('esdb-read', self.id, '-R', '--jq', '.data', ok=None).stdout.splitlines()

    def is_ready(self):
        return not self.runs() or self.stored() == self.written

    def status(self, session):
        """An import from a pipe ends with the signal that has cut its input."""
        status = super().status(session)
        return 0 if session.was_ended and status == -signal.SIGTERM else status

    def thaw(self):
        self.write_line()
        super().thaw()
        wait_for(self.is_ready)


class FileImport(Import):
    """Its log is rotated before each session."""
    name = 'import of files'

    def last_line(self):
        return self.written[-1]

    def command(self, follows):
        self.write_line()
        with open(self.log, 'rb') as file, gzip.open(f'{self.log}-{len(self.written):04}.gz', 'wb') as rotated:
            rotated.write(file.read())
        os.remove(self.log)
        self.write_line()
        return ['esdb-append', '-q', '--lines', '-t', 'Line', '--resume', self.id, '--files', self.log + '*', self.id,
                *(['--follow'] if follows else [])]


class FinishedImport(Import):
    """Each line arrives as a file of its own."""
    name = 'import of finished files'

    def write_line(self):
        self.written.append(f'line {len(self.written)}')
        with open(self.log, 'w') as file:
            file.write(self.written[-1])
        os.rename(self.log, f'{self.log}-{len(self.written)}')

    def command(self, follows):
        self.write_line()
        return ['esdb-append', '-q', '--lines', '-t', 'Line', '--resume', self.id, '--finished', '--files', self.log + '-*',
                self.id, *(['--follow'] if follows else [])]


class CursorImport(Import):
    name = 'import by cursor'

    def command(self, follows):
        self.write_line()
        rest = self.piped(follows, '$((last + 1))', f'--resume {self.id} --cursor .id --after "$last"')
        return ['bash', '-c', f'last=$(esdb-append --resume {self.id} --print-cursor) && {rest}']


class OverlappingImport(Import):
    """Each session gets the whole log again, whose times step back."""
    name = 'overlapping import'

    def command(self, follows):
        self.write_line()
        return ['bash', '-c', self.piped(follows, 1, '--map event_id=.id --skip-known --map epoch_us=.time --raise-times')]


ALL = [FromPosition, CursorFile, Sql, NamedTail, LimitedTail, DryRun, Exec, ExecLoop, Group, Pull, ServerSentEvents, DurableStream, Link,
       Projection, ChangingProjection, CursorFileByAddress, ExecByAddress, LibraryCursor, LibraryConsumer, PythonReader, PythonSubscription,
       PythonReadModel, AsyncioReader, AsyncioSubscription, Backup, FileImport, FinishedImport, CursorImport, OverlappingImport]
