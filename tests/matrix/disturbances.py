"""The columns of the matrix: what happens to a store in ordinary life. A new one is a class here.

A round calls prepare(), lets the consumers read some events, holds them back, appends the events of unread(), and calls
strike(), which notes in the disturbance what the oracle must know."""

import glob
import json
import os
import re
import time

from consumers import Backup, CursorFile, DurableStream, Link, Projection, Pull, Sql
from world import Broken, wait_for


class Disturbance:
    name = 'nothing'
    selection = {}  # what the consumers must select for it to matter
    clustered = False
    lease = '1h'  # in a cluster; a consumer that is held back for longer loses it
    is_slow = False  # it is left to --slow
    stores = 'b'  # in whose files nothing erased may remain
    is_last = False  # the store is of no use for further rounds
    tells = frozenset()  # statuses that report it. Any other one is a false alarm
    restarts = False  # statuses 6 and 10 are no false alarms either
    midway = frozenset()  # statuses of a command that starts between two of its steps. They do not count as a report

    def __init__(self, world):
        self.world = world
        self.erased = set()  # ids of events that must be nowhere
        self.notices = []  # of erasures, in the order in which they are due
        self.passed_over = set()  # that a consumer may go without, if it is told
        self.removed = []  # that were selected, although a new reader no longer gets them
        self.lost = set()  # of another history
        self.kept = []  # of both histories
        self.damaged = None  # an event that was unreadable for a while
        self.exposed = []  # consumers that may have met it, and report that
        self.racing = []  # sessions that were started together with it
        self.message = ''  # of the command, which may name consumers

    @staticmethod
    def not_applicable(consumer, running):
        """Returns the reason why a cell cannot be tried, or None."""

    def prepare(self):
        pass

    def unread(self):
        return self.world.some_events(3)

    def strike(self, read, unread, consumers):
        pass

    def finish(self):
        """What the operator must still do, once the consumers were judged, so that nothing erased remains."""

    def may_stop(self, consumer):
        """Whether a consumer may be left unable to continue."""
        return True

    def forbids(self, event_id):
        """Whether the token does not cover the event, after the strike."""
        return not event_id.startswith('pub-')

    def of_victim(self, ids):
        return [i for i in ids if i.startswith(self.world.victim + '.') and 'gate' not in i]


class LargeLog(Disturbance):
    """A segment fills with other streams, so a pattern finds its few events there through several blocks of the index."""
    name = 'large log'
    events_per_block = 510

    def strike(self, read, unread, consumers):
        world = self.world
        events = [world.event('pub-rare-0')]
        for n in 1, 2, 3:
            events += [world.event(f'web-{n}') for _ in range(self.events_per_block)] + [world.event(f'pub-rare-{n}')]
        world.append([*events, world.event('pub-rare-4')], atomic=True)


class Scavenge(Disturbance):
    name = 'scavenge'
    tells = {9}
    options = ()  # for esdb-scavenge

    def strike(self, read, unread, consumers):
        before = self.world.selected()
        self.scavenge()
        self.world.compact()
        self.world.was_scavenged = True
        self.passed_over = set(before) - set(self.world.selected())
        self.removed = [i for i in before if i in self.passed_over]

    def scavenge(self):
        self.world.run('esdb-scavenge', '-q', '--keep', str(self.world.rng.randint(0, 1)), '--no-require-snapshot',
                       '--ignore-subscriptions', *self.options, '--', self.world.victim)


class ScavengeBySize(Scavenge):
    """A burst in another stream with the same size limit pushes the older events out."""
    name = 'scavenge by size'

    def scavenge(self):
        world = self.world
        burst = f'burst-{world.count}'
        stat = json.loads(world.run('esdb-stat', '--json').stdout)
        limit = stat['log_size'] + stat['index_size'] + stat['table_size'] + (256 << 10)
        world.run('esdb-append', '-q', '--batch', '4', burst, text=(json.dumps({'event_type': 'A', 'data': ' ' * 8000}) + '\n') * 100)
        for stream in world.victim, burst:
            world.run('esdb-stream', 'set', '--max-size', str(limit), '--', stream)
        world.run('esdb-scavenge', '-q', '--no-require-snapshot', '--ignore-subscriptions')
        if world.read('--', world.victim):
            raise Broken('the size limit has not removed the oldest events')
        for stream in world.victim, burst:
            world.run('esdb-stream', 'set', '--max-size', '0', '--', stream)


class Merge(Disturbance):
    """The segments in which the consumers stand, and those ahead of them, become one."""
    name = 'merge'
    is_slow = True

    def prepare(self):
        self.world.compact()

    def strike(self, read, unread, consumers):
        for _ in range(8):
            self.world.compact()
        if not os.path.exists(os.path.join(self.world.work, self.world.store, 'log/seams')):
            raise Broken('nothing was merged')


class ScavengeAndMerge(Scavenge, Merge):
    """The frames that their bookmarks name disappear in a hole."""
    name = 'scavenge and merge'

    def strike(self, read, unread, consumers):
        Scavenge.strike(self, read, unread, consumers)
        Merge.strike(self, read, unread, consumers)


class Erase(Disturbance):
    name = 'erase'

    def strike(self, read, unread, consumers):
        self.erased = {self.world.rng.choice(self.of_victim(ids)) for ids in (read, unread)}
        for event_id in sorted(self.erased):
            self.erase(event_id)

    def erase(self, event_id):
        self.world.run('esdb-scavenge', '-q', '--no-require-snapshot', '--erase', event_id)


class EraseKeepingStates(Erase):
    """Every state can be computed again here, so none may keep the event."""
    name = 'erase keeping states'
    is_slow = True

    def erase(self, event_id: str) -> None:
        self.world.run('esdb-scavenge', '-q', '--keep-state', '--erase', event_id)


class EraseByAddress(Erase):
    name = 'erase by address'

    def prepare(self):
        self.world.issue('eraser', 'admin/erase=*')
        self.address = self.world.serve().lines()[0]

    def erase(self, event_id):
        self.world.run('env', 'ESDB_TOKEN_FILE=eraser', 'esdb-scavenge', '-q', '-S', self.address, '--no-require-snapshot', '--erase', event_id)


class ExpireArchives(Scavenge):
    name = 'expire archives'
    options = ['--archive']

    def scavenge(self):
        super().scavenge()
        if not self.world.run('esdb-archive', 'delete', '--no-require-snapshot', '--ignore-subscriptions', '--before', 'tomorrow', '--',
                              self.world.victim).stdout:
            raise Broken('no archive has expired')


class RelocateArchives(Scavenge):
    """The archives leave the store. Later rounds would look for them there."""
    name = 'relocate archives'
    options = ['--archive']
    is_slow = is_last = True

    def strike(self, read: list[str], unread: list[str], consumers: list) -> None:
        world = self.world
        super().strike(read, unread, consumers)
        world.run('mv', f'{world.store}/archive', 'moved')
        world.run('esdb-archive', 'relocate', f'{world.store}/archive', 'moved')
        if not set(self.removed) <= set(world.read('--with-archive', '--', world.victim)):
            raise Broken('a read does not find the moved archives')


class EraseArchived(Scavenge):
    name = 'erase archived'

    def scavenge(self):
        self.world.run('esdb-stream', 'set', '--archive', '--', self.world.victim)
        super().scavenge()
        self.world.run('esdb-stream', 'set', '--no-archive', '--', self.world.victim)
        if not self.world.archived('b'):
            raise Broken('the scavenge has not obeyed the archive policy')

    def strike(self, read, unread, consumers):
        super().strike(read, unread, consumers)
        self.erased = {self.of_victim(read)[0], self.of_victim(unread)[0]}
        self.removed = [i for i in self.removed if i not in self.erased]
        for event_id in sorted(self.erased):
            self.world.run('esdb-scavenge', '-q', '--no-require-snapshot', '--erase', event_id)


class EraseWithProofs(EraseArchived):
    """Removed events leave their entries, in frames of other kinds."""
    name = 'erase with proofs'
    is_slow = is_last = True

    def strike(self, read, unread, consumers):
        world = self.world
        world.run('esdb-proof', 'start')
        checkpoint = world.run('esdb-proof', 'checkpoint', '--key', 'key').stdout
        super().strike(read, unread, consumers)
        world.run('esdb-proof', 'verify', '--signer', world.issuer, '-', text=checkpoint)


class EraseArchivedElsewhere(Disturbance):
    """One node archives, another erases, and the third is read."""
    name = 'erase archived elsewhere'
    clustered = is_last = is_slow = True
    restarts = True  # not every consumer's lease can be set
    stores = 'abc'
    tells = {9}

    def copies_of(self, ids):
        return sum(i in found for store in self.stores for found in self.world.archived(store).values() for i in ids)

    def strike(self, read, unread, consumers):
        world = self.world
        before = world.selected()
        self.erased = {self.of_victim(read)[0], self.of_victim(unread)[0]}
        world.catch_up()
        world.run('esdb-scavenge', '-q', '-S', 'a', '--archive', '--keep', '1', '--no-require-snapshot', '--ignore-subscriptions',
                  '--', world.victim)
        if not wait_for(lambda: self.copies_of(self.erased) == len(self.stores) * len(self.erased)):
            raise Broken('the archive is not copied to all nodes')
        world.catch_up()
        world.run('esdb-scavenge', '-q', '-S', 'c', '--no-require-snapshot', *(f'--erase={i}' for i in sorted(self.erased)))
        world.catch_up()
        wait_for(lambda: self.copies_of(self.erased) == 0)  # without a scavenge there
        if self.copies_of(self.erased):
            raise Broken('guarantee 7: the erasure does not reach the copies of the archive')
        for store in 'ab':
            world.run('esdb-scavenge', '-q', '-S', store)
        world.was_scavenged = True
        self.passed_over = set(before) - set(world.selected())
        self.removed = [i for i in before if i in self.passed_over - self.erased]


class EraseCopied(Erase):
    name = 'erase copied'
    selection = {'link': 'feed'}
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer is DurableStream:
            return 'the protocol cannot read a link'


class ScavengeCopies(EraseCopied):
    name = 'scavenge copies'
    tells = {9}

    def strike(self, read, unread, consumers):
        before = self.world.selected()
        self.world.run('esdb-fold', '--link', 'feed', '--reduce', '. + [$event.data]', '--save-snapshot')
        self.world.run('esdb-scavenge', '-q', '--link', 'feed', '--keep', '1', '--archive', '--ignore-subscriptions')
        self.world.was_scavenged = True
        self.passed_over = set(before[:-1])
        super().strike(read, unread, consumers)
        self.removed = [i for i in before[:-1] if i not in self.erased]


class InBacklog:
    """The client at the gate holds up more events of its stream than may wait, and another has read past them."""
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer is not Pull or not running:
            return 'only the clients of a running server take turns with one consumer'

    def unread(self):
        world = self.world
        return [world.event(world.victim) for _ in range(1010)] + [world.event('pub-1')]

    def strike(self, read, unread, consumers):
        for pull in consumers:
            pull.limit = 400
            if not wait_for(lambda: pull.take('other') or unread[-1] in pull.got):
                raise Broken('a busy stream holds up the others')
            while pull.take('other'):
                pass
        super().strike(read, unread[-9:], consumers)


class EraseInBacklog(InBacklog, Erase):
    name = 'erase in a backlog'


class ScavengeInBacklog(InBacklog, Scavenge):
    name = 'scavenge in a backlog'


class LateRepeat(Disturbance):
    """A handler repeats its append after the result was erased."""
    name = 'late repeat'

    def strike(self, read, unread, consumers):
        world = self.world
        result = world.event(world.victim)
        self.erased = {result.pop('event_id')}
        append = 'esdb-append', '-q', '--source', f'handler:{world.round}'
        world.run(*append, text=json.dumps(result))
        world.run('esdb-scavenge', '-q', '--no-require-snapshot', '--erase', world.run('esdb-read', world.victim, '-r', '-n', '1', '-R', '--jq', '.event_id').stdout.strip())
        world.run(*append, text=json.dumps(result))


class NameTaken(Disturbance):
    """Somebody runs a projection under the name of a subscription, and the reverse."""
    name = 'name taken'
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer.keeps != 'checkpoint' and not issubclass(consumer, Projection):
            return 'it has no such name'

    def strike(self, read, unread, consumers):
        for consumer in consumers:
            if isinstance(consumer, Projection):
                consumer.wait()
                self.world.run('esdb-tail', '--name', consumer.id, '--once', ok=None)
            else:
                self.world.run('esdb-fold', '--name', consumer.id, '--count', 'true', ok=None)


class HardDelete(Disturbance):
    name = 'hard delete'

    def strike(self, read, unread, consumers):
        self.erased = set(self.world.read(self.world.victim))
        self.world.run('esdb-stream', 'delete', '--no-require-snapshot', '--hard', f'--confirm={self.world.victim}', self.world.victim)
        self.world.run('esdb-scavenge', '-q')
        self.world.victim = None


class EraseAndTell(Disturbance):
    name = 'erase and tell'
    selection = {'erasures': ''}
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer in (DurableStream, Link, Backup) or issubclass(consumer, Projection):
            return 'it cannot ask for notices'

    def strike(self, read, unread, consumers):
        world = self.world
        events = world.read(world.victim)
        ids = [self.of_victim(read)[0], self.of_victim(unread)[0]]
        self.notices = [(world.victim, '$event-erased', events.index(i)) for i in ids]
        self.erased = {*ids, *world.append([world.event('private')])}
        world.run('esdb-scavenge', '-q', '--no-require-snapshot', '--erase-selected', '--all', *(f'--id={i}' for i in sorted(self.erased)))


class HardDeleteAndTell(HardDelete, EraseAndTell):
    name = 'hard delete and tell'
    tells = {9}  # if no subscription keeps the name

    def strike(self, read, unread, consumers):
        self.notices = [(self.world.victim, '$stream-closed', len(self.world.read(self.world.victim)) - 1)]
        super().strike(read, unread, consumers)


class Undelete(Disturbance):
    name = 'undelete'
    tells = {9}

    @staticmethod
    def not_applicable(consumer, running):
        if consumer.keeps in ('position', 'bookmark'):
            return 'the store does not know this reader, and a position cannot tell that events were hidden when it passed them'

    def prepare(self):
        self.passed_over = set(self.world.append([self.world.event(self.world.victim) for _ in range(3)]))
        self.world.run('esdb-stream', 'delete', self.world.victim)

    def strike(self, read, unread, consumers):
        self.message = self.world.run('esdb-stream', 'undelete', self.world.victim).stderr

    def may_stop(self, consumer):
        return False


class Replacement(Disturbance):
    """The directory gives way to one that lacks events which the consumers have read."""
    tells = {9}
    midway = {2}  # no such store
    restarts = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer.keeps == 'position':
            return 'a bare position names no history'

    def replace(self, consumers):
        raise NotImplementedError

    def strike(self, read, unread, consumers):
        world = self.world
        before, end = world.selected(), world.end_position()
        self.old = f'{world.work}/old-{world.round}'
        self.replace(consumers)
        self.kept = world.selected()
        self.lost = set(before) - set(self.kept)
        while world.end_position() <= end:  # so that positions and versions alone do not give it away
            world.append(world.some_events(len(read + unread)))

    def may_stop(self, consumer):
        return consumer.keeps == 'bookmark'


class Restore(Replacement):
    name = 'restore'

    def prepare(self):
        self.floor = self.world.end_position()

    def preferred(self, consumers):
        """Positions before the last events that were read, which make a cell worth having."""
        return [] if os.environ.get('MATRIX_ANYWHERE') else range(self.floor - 1, self.floor + 2)

    def replace(self, consumers):
        world = self.world
        world.run('esdb-backup', '-q', f'backup-{world.round}')
        positions, preferred = list(range(self.floor - 1, world.end_position())), self.preferred(consumers)
        world.rng.shuffle(positions)
        positions.sort(key=lambda position: position not in preferred)
        os.rename(world.store, self.old)
        for position in positions:  # not inside a frame with bookkeeping
            if world.run('esdb-backup', 'restore', '-q', '--to', f'pos:{position}', f'backup-{world.round}', world.store,
                         ok=(0, 4)).returncode == 0:
                return


class RestoreInsideFrame(Restore):
    """To a link's copy, without the checkpoint that follows it."""
    name = 'restore inside a frame'
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer is not Link:
            return 'it writes no events beside its checkpoint'

    def preferred(self, consumers):
        copies = self.world.run('esdb-read', '--link', consumers[0].id).stdout.splitlines()
        return [json.loads(line)['position'] for line in copies]


class RestoreWithArchives(Scavenge):
    """The store and its outside archives are lost, after an erasure in those. One backup replaces both."""
    name = 'restore with archives'
    midway = Replacement.midway
    restarts = is_slow = is_last = True

    def strike(self, read: list[str], unread: list[str], consumers: list) -> None:
        world = self.world
        self.stores = world.store, 'complete'
        world.run('mkdir', 'cold')
        world.run('esdb-stream', 'set', f'--archive={world.work}/cold', '--', world.victim)
        super().strike(read, unread, consumers)
        world.run('esdb-backup', '-q', 'complete')
        self.erased = {self.of_victim(read)[0], self.of_victim(unread)[0]}
        self.removed = [i for i in self.removed if i not in self.erased]
        world.run('esdb-scavenge', '-q', '--no-require-snapshot', *(f'--erase={i}' for i in sorted(self.erased)))
        world.run('esdb-backup', '-q', 'complete')

        self.old = f'{world.work}/old-{world.round}'
        os.rename(world.store, self.old)
        self.restore()
        if not set(self.removed) <= set(world.read('--with-archive', '--', world.victim)):
            raise Broken('the backup lacks archived events')

    def restore(self) -> None:
        self.world.run('rm', '-r', 'cold')
        self.world.run('esdb-backup', 'restore', '-q', 'complete', self.world.store)


class RestoreBesideArchives(RestoreWithArchives):
    """Only the store is lost, and the restore leaves the archives in their directory."""
    name = 'restore beside archives'

    def restore(self) -> None:
        self.world.run('esdb-backup', 'restore', '-q', '--archive=cold', 'complete', self.world.store)
        if glob.glob(f'{self.world.store}/archive/*/*.archive'):
            raise Broken('the restore has copied archives that their directory still has')


class ClockBehind(Restore):
    """While the clock is behind the newest event, all events have one time, so times cannot tell histories apart."""
    name = 'clock behind'

    def prepare(self):
        ahead = int((time.time() + 3600 * self.world.round) * 1e6)
        self.world.run('esdb-append', '-q', '--preserve', 'clock', text=f'{{"event_type":"T","epoch_us":{ahead}}}\n')
        super().prepare()


class OlderCopy(Replacement):
    """Unlike a restore, it has the same incarnation."""
    name = 'older copy'

    def prepare(self):
        with self.world.nobody_writes():
            self.world.run('cp', '-a', self.world.store, f'copy-{self.world.round}')

    def replace(self, consumers):
        os.rename(self.world.store, self.old)
        os.rename(f'{self.world.work}/copy-{self.world.round}', self.world.store)


class OlderCopyScavenged(OlderCopy):
    """The frames that would show the difference disappear in a hole. Only the time of the event before it still does."""
    name = 'older copy scavenged'
    is_slow = is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if not issubclass(consumer, (CursorFile, Backup)):
            return 'only cursor files and backups have room for the time that tells histories apart in a hole'

    def replace(self, consumers):
        super().replace(consumers)
        world = self.world
        world.append([world.event('secret-1')])
        end = world.end_position()
        while world.end_position() < end + 100:
            world.append([world.event('filler') for _ in range(20)])
        world.run('esdb-scavenge', '-q', '--keep', '1', '--no-require-snapshot', '--ignore-subscriptions', 'filler')
        world.compact()


class OtherStore(Replacement):
    name = 'other store'
    tells = {2, 7, 9}  # of a cursor file, of a token, of other bookmarks
    is_last = True

    def replace(self, consumers):
        os.rename(self.world.store, self.old)
        self.world.create()
        for consumer in consumers:
            consumer.create()


class Rejoin(Disturbance):
    name = 'rejoin'
    lease = '2s'  # the new node waits for that of the old one
    midway = {2}  # no such store
    clustered = restarts = is_last = True

    def strike(self, read, unread, consumers):
        world = self.world
        world.until_done('esdb-cluster', 'transfer', 'a', '-S', 'a')
        world.nodes['b'].kill()
        world.start_node('b', '--rejoin')


class Heal(Erase):
    """A segment with unread events is damaged, and replaced by that of a peer, which still holds what was erased here."""
    name = 'heal'
    clustered = is_last = is_slow = True
    restarts = True  # not every consumer's lease can be set

    def strike(self, read, unread, consumers):
        super().strike(read, unread, consumers)  # which seals the segment
        if not all(self.world.files_with(event_id, peer) for event_id in self.erased for peer in 'ac'):
            raise Broken('the peers no longer hold the erased events')
        self.heal(unread, consumers)

    def may_stop(self, consumer):
        return consumer.last_status() != 5

    def heal(self, unread, consumers):
        self.exposed = [c for c in consumers if c.runs()]  # they may have the damaged file open
        self.damaged = [i for i in unread if i.startswith('pub-1.')][0]
        self.world.damage(self.damaged)
        self.world.run('esdb-verify', '-q', '--repair')


class HealFromCompacted(Heal):
    """The peers have compacted the segment, and this node has not."""
    name = 'heal from compacted'
    is_slow = False
    tells = {9}

    def strike(self, read, unread, consumers):
        world = self.world
        before = world.selected()
        self.erased = {self.of_victim(unread)[-1]}
        world.catch_up()
        world.run('esdb-scavenge', '-q', '-S', 'a', '--keep', '2', '--no-require-snapshot', '--ignore-subscriptions', '--', world.victim)
        world.run('esdb-scavenge', '-q', '-S', 'a', '--no-require-snapshot', '--erase', *self.erased)
        world.catch_up()
        world.run('esdb-scavenge', '-q', '-S', 'c')
        world.was_scavenged = True
        self.passed_over = set(before) - set(world.selected())
        self.removed = [i for i in before if i in self.passed_over - self.erased]
        self.heal(unread, consumers)
        healed = min(file for file in world.files_with(self.damaged) if file.endswith('.log'))
        if healed in world.files_with(*self.erased):
            raise Broken(f'guarantee 7: the healed segment {healed} holds the erased event')

    def finish(self):
        """A racing projection may have saved the event in a later segment before it was erased. Healing does not touch that one."""
        self.world.run('esdb-scavenge', '-q', '--compact-only')


class RepairFromBackup(Erase):
    """A segment with unread events is damaged, and repaired from a backup that still holds what was erased since."""
    name = 'repair from a backup'
    is_last = True

    def strike(self, read, unread, consumers):
        world = self.world
        world.run('esdb-backup', '-q', '--copy', 'older')
        super().strike(read, unread, consumers)  # which seals the segment
        self.exposed = [c for c in consumers if c.runs()]  # they may have the damaged file open
        self.damaged = [i for i in unread if i.startswith('pub-1.')][0]
        world.damage(self.damaged)
        world.run('esdb-verify', '-q', '--repair', '--from-backup', 'older')

    def may_stop(self, consumer):
        return consumer.last_status() != 5


class Unreadable(Disturbance):
    """One event has text where the others have a number."""
    tells = {8}
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer is DurableStream:
            return 'the protocol has no filters and no upcasting'
        if consumer is Backup:
            return 'it copies events as they are stored'

    def unread(self):
        odd = self.world.event(self.world.victim, n='text')
        self.passed_over = {odd['event_id']}
        return self.world.some_events() + [odd] + self.world.some_events()


class FailingFilter(Unreadable):
    name = 'failing filter'
    selection = {'select': '.data.n + 1 > 0'}

    @staticmethod
    def not_applicable(consumer, running):
        return 'its conditions are evaluated by SQLite' if consumer is Sql else Unreadable.not_applicable(consumer, running)


class SchemaChange(Unreadable):
    name = 'schema change'
    selection = {'upcast': ''}

    def strike(self, read, unread, consumers):
        with open(f'{self.world.work}/step.jq', 'w') as file:
            print('.data.next = .data.n + 1', file=file)
        self.world.run('esdb-schema', 'register', '-q', 'A', '--version', '2', '--step', '1=step.jq')


class LinkRedefined(Disturbance):
    name = 'link redefined'
    selection = {'link': 'feed'}
    tells = {7, 9}
    midway = {4}  # no such link
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if consumer is DurableStream:
            return 'the protocol cannot read a link'

    def strike(self, read, unread, consumers):
        self.world.run('esdb-link', 'delete', '--with-stream', 'feed')
        self.world.run('esdb-link', 'create', 'feed', 'secret-*', '--jq', '.')


class RevokedToken(Disturbance):
    name = 'revoked token'
    tells = {7}
    is_last = True

    @staticmethod
    def not_applicable(consumer, running):
        if not consumer.has_token:
            return 'tokens do not restrict programs that can open the directory'

    def unread(self):
        return [self.world.event(self.world.victim) for _ in range(3)]  # all wait behind the gate

    def strike(self, read, unread, consumers):
        token_id = re.search(r'"(?:id|jti)":"([^"]+)"', self.world.run('esdb-token', 'inspect', '--json', 'token').stdout)[1]
        self.world.run('esdb-token', 'revoke', '--', token_id)

    def forbids(self, event_id):
        return True


ALL = [Disturbance, Scavenge, ScavengeBySize, Erase, EraseByAddress, EraseArchived, EraseArchivedElsewhere, EraseCopied, EraseInBacklog,
       ScavengeCopies, ScavengeInBacklog, LateRepeat, EraseKeepingStates, HardDelete, Undelete, Restore, RestoreInsideFrame, ClockBehind,
       EraseAndTell, HardDeleteAndTell, EraseWithProofs, Merge, ScavengeAndMerge, RepairFromBackup,
       OlderCopy, OlderCopyScavenged, OtherStore, Rejoin, Heal, HealFromCompacted, SchemaChange, FailingFilter, LinkRedefined,
       RevokedToken, NameTaken, ExpireArchives, RelocateArchives, RestoreWithArchives, RestoreBesideArchives, LargeLog]
