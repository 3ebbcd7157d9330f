#!/usr/bin/env python3
"""Compares advice.txt with the source and the tests. Prints what does not match."""
import glob
import os
import re

os.chdir(os.path.dirname(os.path.abspath(__file__)) + '/../..')
COMMAND = re.compile(r'--(rejoin|recover|bootstrap|join|expect)\b|esdb-raftd --keygen|esdb-(backup|diff|archive|scavenge|verify --)'
                     r'|esdb-cluster (invite|replace|revoke|remove|add|finalize|transfer|%s)|ES_FULL_NODE_PROCEDURE')
STRING = r'"(?:[^"\\\n]|\\.)*"'
CAVEAT = r'ES_(?:REJOIN|RECOVER|INVITE)_(?:CONDITION|LOSS)|ES_FULL_NODE_PROCEDURE'  # libcore/base/node_advice.h
TOKEN = re.compile(rf"/\*.*?\*/|'(?:[^'\\]|\\.)'|((?:(?:{STRING}|{CAVEAT})[\s\\]*)+)", re.S)
# Uses of these options that recommend nothing new.
MENTION = re.compile(r'without --re(join|cover)|--rejoin (would|has)|--recover again')


def messages():
    for path in sorted(glob.glob('replicate/*/*.c') + glob.glob('cmd/cluster/*.c')):
        for token in TOKEN.finditer(open(path, encoding='utf-8').read()):
            text = ''.join(part.strip('"') for part in re.findall(f'{STRING}|{CAVEAT}', token[1] or ''))
            if COMMAND.search(text):
                yield path, text


def rows():
    """Yields (file, part of the name of a test, part of a message); the file is None for one that recommends nothing."""
    file = test = None
    for line in open('tests/cluster/advice.txt', encoding='utf-8').read().splitlines():
        if line.startswith('    '):
            yield file, test, line.strip()
        elif line and not line.startswith('#'):
            file, _, test = line.partition(': ')
            file = None if file == 'no test' else 'tests/' + file


found, table = list(messages()), list(rows())
for path, text in found:
    if not any(part in text for _, _, part in table):
        print(f'{path}: no test is listed for: {text}')
    for option in re.findall(r'--(rejoin|recover)\b', MENTION.sub('', text)):
        if f'ES_{option.upper()}_' not in text:
            print(f'{path}: does not say when --{option} is safe, or what it loses: {text}')
for file, test, part in table:
    if not any(part in text for _, text in found):
        print(f'advice.txt: no such message: {part}')
    if file and test not in open(file, encoding='utf-8').read():
        print(f'advice.txt: no such test in {file}: {test}')
