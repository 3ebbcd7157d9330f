"""tests/faults/programs/reader.c through the Python package, with the same arguments. With ASYNCHRONOUS set, it uses asyncio."""

import fcntl
import itertools
import json
import os
import signal
import sys

import libesdb

STATUSES = {libesdb.NotFound: 4, libesdb.Corrupt: 5, libesdb.Unavailable: 6, libesdb.Invalid: 8, libesdb.Incomplete: 9,
            libesdb.OtherHistory: 9, libesdb.OutcomeUnknown: 10}
how, name, until, streams, form, select = sys.argv[1:]


def handle(events, event, done):
    print(json.dumps(vars(event), separators=(',', ':')), flush=True)
    done(events)
    if 'gate' in event.event_id:
        with open('gate') as gate:
            fcntl.flock(gate, fcntl.LOCK_SH)


def deliver_with_asyncio(events, done):
    """Every other request is cancelled as soon as it has begun."""
    import asyncio  # slow, and the other rows do not need it

    async def main():
        for seconds in itertools.cycle([0, None]):
            try:
                async with asyncio.timeout(seconds):
                    event = await anext(events, None)
            except TimeoutError:
                continue
            if event is None:
                return
            handle(events, event, done)

    asyncio.run(main())


def deliver(events, done):
    signal.signal(signal.SIGTERM, lambda *_: events.stop())
    if 'ASYNCHRONOUS' in os.environ:
        deliver_with_asyncio(events, done)
    else:
        for event in events:
            handle(events, event, done)
    done(events)


def save(reader):
    with open(name, 'w') as file:
        file.write(reader.bookmark)


def read(store):
    query = libesdb.Query(streams, upcast=form == 'upcast', erasures=form == 'erasures', select=select or None)
    after = open(name).read() if os.path.exists(name) else None
    if how == 'bookmarked':
        reader = store.subscribe(name, query, after=after, once=until == 'once', lease=2)
    else:
        reader = (store.read if until == 'once' else store.follow)(query, after=after)
    try:
        deliver(reader, save)
    except (libesdb.Incomplete, libesdb.Invalid):
        save(reader)
        raise


try:
    with libesdb.Store(os.environ['ESDB_STORE'], readonly=how == 'cursor') as store:
        if how != 'consume':
            read(store)
        else:
            with store.subscribe(name, once=until == 'once', lease=2) as subscription:
                deliver(subscription, lambda _: None)
except libesdb.Error as error:
    print(error, file=sys.stderr)
    sys.exit(STATUSES[type(error)])
finally:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)  # or Python would restore the default while it exits
