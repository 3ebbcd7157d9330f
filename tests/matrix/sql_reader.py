"""sql_reader.py NAME once|follow STREAMS OPTIONS: prints the data of new events through the SQLite extension, and exits as a tool would.

Its bookmark is in the database NAME. At an event with "gate" in its id, the statement waits until the file `gate` is not locked."""

import fcntl
import os
import signal
import sqlite3
import sys

NOTICE = "json_object('stream_id', stream_id, 'version', version, 'event_id', event_id, 'event_type', event_type)"

name, how, streams, options = sys.argv[1:]
store = os.environ['ESDB_STORE']


def deliver(event_id, data):
    print(data, flush=True)
    if 'gate' in event_id:
        with open('gate') as gate:
            fcntl.flock(gate, fcntl.LOCK_SH)


signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
db = sqlite3.connect(name)
db.enable_load_extension(True)
db.load_extension('esdb')
db.create_function('deliver', 2, deliver)
db.executescript('PRAGMA synchronous = off; CREATE TABLE IF NOT EXISTS progress AS SELECT NULL AS since, NULL AS until')
try:
    while True:
        with db:
            db.execute('UPDATE progress SET since = until, until = (SELECT bookmark FROM esdb_end(?))', [store])
            db.execute(f'SELECT deliver(event_id, coalesce(data, {NOTICE})) FROM progress, esdb_events(?, since, until, ?) WHERE stream_id GLOB ?',
                       [store, options, streams]).fetchall()
        if how == 'once' or signal.sigtimedwait([signal.SIGTERM], 0.05):
            break
except sqlite3.OperationalError as error:
    print(error, file=sys.stderr)
    sys.exit(int(str(error).rpartition('(status ')[2].rstrip(')')))
