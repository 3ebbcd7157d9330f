"""conditions.py events SEED prints events; conditions.py compare SEED STORE COUNT [OPTIONS] runs COUNT random statements on the
extension's tables and on ordinary ones, which are filled from the files events.jsonl and streams.jsonl.

The forms under BUGS in esdb-sqlite(3) are left out."""

import base64
import json
import random
import sqlite3
import sys

NAMES = ['a', 'A', 'a-1', 'A-1', 'a-2', 'a-10', 'ab', 'a*', 'a?', 'a\\', 'a\\b', 'a[1]', 'a%', 'a_', 'é', 'É-1', "o'k", '7', '07', '7.0', '1e1']
TEXTS = ['stream_id', 'event_type', 'event_id']
NUMBERS = ['position', 'version', 'epoch_us']
COLUMNS = ('position INTEGER, stream_id TEXT, version INTEGER, event_id TEXT, event_type TEXT, epoch_us INTEGER, data TEXT, '
           'metadata TEXT, data_content_type TEXT, metadata_content_type TEXT')
ODD = ['NULL', "''", '0', '-1', '7', '7.0', '10', '-0.5', '9223372036854775807', '-9223372036854775808', '1e300', '-1e300', "x'61'", "'x'",
       "'$meta:ab'", "'a' || char(0)", "printf('%.300c', 'a')", "CAST('7' AS INTEGER)", 'CAST(7 AS TEXT)']
rng = random.Random(sys.argv[2])
pick = rng.choice


def print_events():
    time = 1700000000000000
    for n in range(150):
        time += pick([0, 0, 1, 1000])
        event = {'stream_id': NAMES[n] if n < len(NAMES) else pick(NAMES), 'event_type': pick(NAMES), 'epoch_us': time,
                 'event_id': NAMES[-n] if n < len(NAMES) else f'id-{n}'}
        print(json.dumps(event | pick([{}, {'data': {'n': n, 'pad': 'x' * 3000}}, {'data': 7, 'metadata': {'m': n}},
                                       {'data_base64': pick(['', 'AP8=']), 'data_content_type': 'image/png'}])))


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def value(column):
    known = pick(events)[column]
    if rng.random() < 0.2:
        return pick(ODD)
    if column in TEXTS:
        return quoted(pick([known, known, known, known.swapcase(), known + ' ']))
    return pick(['{}', '{}', '{}', '{}.0', '{}.5', "'{}'", "' {}.5'", "'{}x'"]).format(known)


def pattern(column, wildcards):
    known = str(pick(events)[column])
    return pick([quoted(''.join(pick([c, c, pick(wildcards)]) for c in known) + pick(['', wildcards[0]]))] * 6 + ["'$*'", pick(ODD)])


def collation():
    return pick([''] * 6 + [' COLLATE NOCASE', ' COLLATE RTRIM', ' COLLATE BINARY'])


def operator():
    return pick(['=', '=', '=', 'IS', '<', '<=', '>', '>=', '<>', 'IS NOT'])


def condition(columns, depth=2):
    if depth and rng.random() < 0.45:
        return f'({condition(columns, depth - 1)} {pick(["AND", "AND", "OR", "AND NOT"])} {condition(columns, depth - 1)})'
    c, d = pick(columns), pick(columns)
    return pick([
        f'e.{c}{collation()} {operator()} {value(c)}',
        f'e.{c} {operator()} {value(c)}{collation()}',
        f'{value(c)} {operator()} e.{c}',
        f'e.{c} BETWEEN {value(c)} AND {value(c)}',
        f'e.{c}{collation()} {pick(["", "", "NOT"])} IN ({", ".join(value(c) for _ in range(rng.randrange(5)))})',
        f'e.{c} IN (SELECT {pick("itrbn")} FROM other)',
        f'(e.{c}, e.{d}) IN (SELECT {"t" if c in TEXTS else "i"}, {"t" if d in TEXTS else "i"} FROM other)',
        f'(e.{c} >= {pick([value(c), quoted("a")])} AND e.{c} < {pick([value(c), quoted("b")])})',
        f'(e.{c}, e.{d}) {operator()} ({value(c)}, {value(d)})',
        f'e.{c} GLOB {pattern(c, ["*", "?", "[a-z]", "[^a]", "["])}',
        f'e.{c} LIKE {pattern(c, "%_")}',
        f'e.{c} {pick(["ISNULL", "NOTNULL", "NOTNULL"])}'])


def statement():
    """EVENTS and STREAMS stand for the tables. Returns it, and whether the order of its rows is determined."""
    columns = TEXTS + NUMBERS
    c, where = pick(columns), condition(columns)
    order = ', '.join(f'{by} {pick(["ASC", "DESC"])}' for by in pick([[], [], ['epoch_us'], [c + collation()]]) + ['position'])
    limit = pick(['', f'LIMIT {rng.randrange(-1, 9)}', f'LIMIT {rng.randrange(-1, 9)} OFFSET {rng.randrange(5)}'])
    join = pick(['JOIN', 'CROSS JOIN', 'LEFT JOIN'] + ([] if ') IN (SELECT' in where else ['FULL JOIN']))
    on = f' {operator()} '.join(rng.sample([f'e.{c}', f'o.{pick("itrbn")}'], 2))
    return pick([(f'SELECT * FROM EVENTS e WHERE {where} ORDER BY {order} {limit}', True)] * 5 + [
        (f'SELECT {c}, count(*) FROM EVENTS e WHERE {where} GROUP BY 1 ORDER BY 1 {pick(["ASC", "DESC"])}', True),
        (f'SELECT DISTINCT {c} FROM EVENTS e WHERE {where}', False),
        (f'SELECT {pick(["min", "max"])}({c}) FROM EVENTS e WHERE {where}', True),
        (f'SELECT o.rowid, position FROM other o {join} EVENTS e ON {on} {pick(["AND", "WHERE"])} {where}', False),
        (f'SELECT o.rowid, position FROM EVENTS e {pick([join, "RIGHT JOIN"])} other o ON {on} AND {where}', False),
        (f'SELECT o.rowid, (SELECT count(*) FROM EVENTS e WHERE {on}) FROM other o', False),
        (f'SELECT e.position, f.position FROM EVENTS e JOIN EVENTS f ON f.{c} = e.{pick([c, pick(columns)])} WHERE e.position < 30 AND {where}', False),
        (f'SELECT position, count FROM STREAMS s {join} EVENTS e USING (stream_id) WHERE {where}', False),
        (f'SELECT * FROM STREAMS e WHERE {condition(["stream_id"])} ORDER BY 1 {limit}', True)])


def row_of(event):
    row = event | {name: json.dumps(event[name], separators=',:', ensure_ascii=False) for name in ('data', 'metadata') if name in event}
    if 'data_base64' in event:
        row['data'] = base64.b64decode(event['data_base64'])
    return [row.get(column.split()[0]) for column in COLUMNS.split(',')]


def compare(store, count, options=''):
    db = sqlite3.connect(':memory:')
    db.enable_load_extension(True)
    db.load_extension('esdb')
    db.executescript(f'''PRAGMA automatic_index = off; CREATE TABLE EVENTS ({COLUMNS});
        CREATE TABLE STREAMS (stream_id TEXT, count INTEGER, first_version INTEGER, last_version INTEGER);
        CREATE TABLE other (i INTEGER, t TEXT, r REAL, b, n TEXT COLLATE NOCASE)''')
    db.executemany('INSERT INTO EVENTS VALUES (?,?,?,?,?,?,?,?,?,?)', map(row_of, events))
    db.executemany('INSERT INTO STREAMS VALUES (:stream_id, :count, :first_version, :last_version)', read('streams.jsonl'))
    for v in ['7', "'07'", 'NULL', "'a'", *map(value, TEXTS + NUMBERS)]:
        db.execute(f'INSERT INTO other VALUES ({v}, {v}, {v}, {v}, {v})')
    wrong = with_rows = 0
    for _ in range(int(count)):
        plain, is_ordered = statement()
        virtual = plain.replace('EVENTS', f"esdb_events('{store}', '', '', '{options}')").replace('STREAMS', f"esdb_streams('{store}')")
        wanted = db.execute(plain).fetchall()
        try:
            got = db.execute(virtual).fetchall()
        except sqlite3.Error as error:
            got = [error]
        with_rows += bool(wanted)
        if got != wanted and (is_ordered or sorted(map(repr, got)) != sorted(map(repr, wanted))):
            wrong += 1
            print(f'{virtual}\n    {len(got)} rows: {got!r:.150}\n    and not {len(wanted)}: {wanted!r:.150}')
    print(f'{count} statements, {with_rows} with rows, {wrong} differ')
    return wrong > 0 or with_rows < int(count) / 3


def read(path):
    with open(path, encoding='utf-8') as file:
        return [json.loads(line) for line in file]


if sys.argv[1] == 'events':
    print_events()
else:
    events = read('events.jsonl')
    sys.exit(compare(*sys.argv[3:]))
