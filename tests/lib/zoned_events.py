"""Random events and searches for compare_zones.py.

A zone is skipped only if all its events are regular, so most are. Rare texts and oddities lie about a zone apart, and the searches ask
for them."""

import base64
import itertools
import json
import random
from typing import Callable

COMMON = 'alpha beta gamma 10.1.2.3 GET /api/items 200 user 0123abcd'.split()
RARE = ['timeout', 'TimeOut', 'a/b/c/d/e', '/srv/export', 'say "hi" again', 'back\\slashes', 'tab\there', 'line\nbreaks', 'M\u00fcller',
        'M\u00dcLLER', 'stra\u00dfe', 'STRASSE', '\u212aelvin', 'kelvin', '\u017ftopped', 'stopped', 'xq', '" 503 1234 ', '{braces}', '[brackets]',
        'del\x7fete', '\U0001f600q7 smile', 'id=1234567', 'ID=7777 ending', 'w' * 300 + 'long', 'u007fete', '~~~~~~~~', '"k":"value"',
        'bell\x07ring', '77777', '1.25e10', 'null', 'repl\ufffdced', '@`@`@`']
PATTERNS = ['time(out|r)', r'id=\d+', 'id=1234+567', r'\bstopped\b', '^kelvin', 'ending$', '" 50[0-9] 1234 ', 'a/b/c/d', '[/~]srv/export', 'strasse',
            'kelvin', 'M.ller', r'del\\u007fete', 'u007fete', '"k":"time', r'tab\shere', 'there', 'nbreaks', r'line\\nbreaks', 'ID=7+ .*ding',
            'braces|brackets', 'say.*again', r'say \\"hi', 'w{33,}long', 'ke?l+vin', 'M\u00fcller', '(smile)?alpha', '[Ss]topped|[^a]xport',
            'u0007ring', '[kK]elvin', '[k-l]elvin', '(time|line)out', '"n":77777', 'repl.ced', 'unheard of']
MEMBERS = ['k', 'msg', 'n', 'o.a', 'o.n', 'o']
Members = list[tuple[str, str]]  # keys and values, as JSON


def spell(rng: random.Random, string: str) -> str:
    """Returns the string in JSON, as one of several programs would write it."""
    way = rng.random()
    if way < 0.7:
        return json.dumps(string, ensure_ascii=way < 0.3)
    if way < 0.8:
        return json.dumps(string, ensure_ascii=False).replace('/', '\\/')
    return '"' + ''.join(f'\\u{ord(c):04x}' if ord(c) < 0xd800 and rng.random() < 0.3 else json.dumps(c, ensure_ascii=False)[1:-1]
                         for c in string) + '"'


def joined(members: Members) -> str:
    return '{' + ','.join(f'{key}:{value}' for key, value in members) + '}'


def setting(name: str, value: str) -> Callable[[Members], str]:
    return lambda members: joined([(key, value if key == f'"{name}"' else old) for key, old in members])


def without(name: str) -> Callable[[Members], str]:
    return lambda members: joined([member for member in members if member[0] != f'"{name}"'])


def adding(key: str, value: str) -> Callable[[Members], str]:
    return lambda members: joined([*members, (key, value)])


def instead(data: str) -> Callable[[Members], str]:
    return lambda _: data


ODDITIES = [
    setting('k', '77777'), setting('k', 'null'), setting('k', '["timeout"]'), setting('k', '"\\ud800 alone"'), without('k'),
    setting('msg', '5'), setting('msg', '{"msg":"x"}'), without('msg'), setting('msg', '"nul\\u0000timeout"'),
    setting('msg', '"' + 'long\\n' * 4000 + '"'), adding('"msg"', '7'), adding('"m\\u0073g"', 'false'), adding('"\\u006b"', '"kelvin"'),
    setting('n', '"77777"'), setting('n', '77777.0'), setting('n', '7.7777e4'), setting('n', '77777'), setting('n', '"-"'),
    setting('n', '77777000000000000000'), setting('o', '"flat"'), setting('o', '[1]'), setting('o', '{"a":3,"n":777.77e2}'),
    setting('o', '{"n":77777,"a":"stopped"}'), without('o'), without('t'), lambda members: joined(members[::-1]),
    instead('"a timeout line"'), instead('77777'), instead('["kelvin",{"k":"stopped"}]'), instead('null'), instead('{}')]


class Events:
    def __init__(self, rng: random.Random, per_zone: int, padding: int) -> None:
        self.rng, self.per_zone, self.padding = rng, per_zone, 'x' * padding
        self.count = 0
        self.planted: list[tuple[str, str]] = []  # a member, or '' for the data itself, and a text
        self.oddities = itertools.cycle(rng.sample(ODDITIES, len(ODDITIES)))
        self.rare = itertools.cycle(rng.sample(RARE, len(RARE)))

    def is_due(self, times_in_a_zone: float) -> bool:
        return self.rng.random() < times_in_a_zone / self.per_zone

    def text(self, member: str, most_words: int) -> tuple[str, bool]:
        """Also returns whether it has a rare part."""
        words = self.rng.choices(COMMON, k=self.rng.randint(0, most_words))
        if not self.is_due(0.5):
            return ' '.join(words), False
        words = words if self.rng.random() < 0.5 else []
        words.insert(self.rng.randint(0, len(words)), next(self.rare) if self.rng.random() < 0.8 else f'{self.rng.getrandbits(48):x}')
        self.planted.append((member, ' '.join(words)))
        return ' '.join(words), True

    def string(self, member: str, most_words: int) -> str:
        text, is_rare = self.text(member, most_words)
        return spell(self.rng, text) if is_rare else json.dumps(text)

    def record(self) -> str:
        members = [('"t"', f'"2026-03-{self.rng.randint(1, 28):02}T10:00:00Z"'), ('"k"', self.string('k', 1)),
                   ('"n"', str(self.rng.randrange(1000))), ('"o"', f'{{"a":{self.string("o.a", 1)},"n":{self.rng.randrange(9)}}}'),
                   ('"msg"', self.string('msg', 6))]
        return next(self.oddities)(members) if self.is_due(0.8) else joined(members)

    def data(self, shape: str) -> str:
        if shape == 'mixed':
            shape = self.rng.choice(['record', 'record', 'line', 'binary', 'none'])
        if shape == 'binary':
            content = self.text('', 6)[0].encode() + (b'\xff' if self.is_due(0.2) else b'')
            return f',"data_base64":"{base64.b64encode(content).decode()}"' if content else ''
        return '' if shape == 'none' else f',"data":{self.record() if shape == "record" else self.string("", 8)}'

    def line(self, stream: str, shape: str) -> str:
        """The nth event has the id eN."""
        self.count += 1
        event_type = 'Other' if self.rng.random() < 0.1 else 'T'
        return (f'{{"stream_id":"{stream}","event_type":"{event_type}","event_id":"e{self.count}","metadata":{{"m":"{self.padding}"}}'
                f'{self.data(shape)}}}\n')


class Searches:
    def __init__(self, rng: random.Random, planted: list[tuple[str, str]]) -> None:
        self.rng, self.planted = rng, planted

    def target(self) -> tuple[str, str]:
        if self.rng.random() < 0.7:
            return self.rng.choice(self.planted)
        return self.rng.choice(MEMBERS), self.rng.choice([*RARE, *['77777'] * 10, *['unheard of'] * 10])

    def part(self, text: str) -> str:
        within = [rare for rare in RARE if rare in text]
        whole = self.rng.choice(within) if within and self.rng.random() < 0.8 else text
        begin = self.rng.randrange(len(whole))
        return whole if self.rng.random() < 0.7 else whole[begin:self.rng.randint(begin + 1, len(whole))]

    def recased(self, text: str) -> str:
        return self.rng.choice([text, text.upper(), text.lower(), text.swapcase(), text.upper().lower()])

    def grep(self) -> list[str]:
        case = ['-i'] if self.rng.random() < 0.35 else []
        if self.rng.random() < 0.35:
            return ['-E', *case, *(f'--grep={one}' for one in self.rng.sample(PATTERNS, self.rng.choice([1, 1, 2])))]
        texts = [self.part(self.target()[1]) for _ in range(self.rng.choice([1, 1, 1, 2, 3]))]
        if self.rng.random() < 0.1:
            texts[0] = self.rng.choice(['"k":"timeout"', '"n":77777', 'null', '"msg":"' + texts[0], 'deleted_before', 'here"}'])
        return [*case, *(f'--grep={self.recased(one) if case else one}' for one in texts)]

    def comparison(self) -> str:
        member, text = self.target()
        path = f'.data.{member}'.rstrip('.')
        whole, part, number = json.dumps(text), json.dumps(self.part(text)), self.rng.choice(['.data.n', '.data.n', '.data.o.n', '.data.k'])
        return self.rng.choice([
            f'{path} == {whole}', f'{path} == {whole}', f'{path}? == {whole}', f'{number} == 77777', f'{number} == "77777"',
            f'({path} | contains({part}))', f'({path} | contains({part}))', f'({path} | startswith({json.dumps(text[:9])}))',
            f'({path} | endswith({json.dumps(text[-9:])}))', f'({path} | IN({whole}, "kelvin"))', f'({number} | IN(77777, "-"))',
            f'({path} | ascii_downcase == {whole.lower()})', f'({path} | ascii_upcase | contains({json.dumps(self.part(text).upper())}))',
            f'({path} | test({json.dumps(self.rng.choice(PATTERNS))}))',
            f'(.data.{self.rng.choice(["k", "msg", "o.a"])} | test("{self.rng.choice(["kelvin", "strasse", "stopped"])}"; "i"))'])

    def other_condition(self) -> str:
        return self.rng.choice(['.data.n > 500', '.data.n < 500', '.data.k != "alpha"', '.event_type == "T"', '(.data.msg | length > 3)',
                                '(.data.o.a | not)', '.metadata.m != "y"', '.data.n == "5"', '(.data | @base64 | length > 9)'])

    def select(self) -> list[str]:
        a, b, other = self.comparison(), self.comparison(), self.other_condition()
        return ['--select', self.rng.choice([a] * 8 + [
            f'select({a})', f'{a} or {b}', f'{a} and {b}', f'{other} and {a}', f'{other} and {a}', f'{a} and {other}', f'{a} or {other}',
            f'{other} and select({a})', f'({other} and {a}) or {b}', f'{a} | not', f'{a}, {b}'])]

    def match(self) -> list[str]:
        member, text = self.target()
        pattern: object = self.rng.choice([text, text, {'$prefix': text[:9]}, {'$in': [text, 'kelvin']}, {'$in': [text, 77777]}, {'$ne': text},
                                           {'$eq': text, '$exists': True}, [text], 77777])
        for name in reversed(member.split('.') if member else []):
            pattern = {name: pattern}
        others = [{'n': 77777}, {'o': {'n': 77777}}, {'k': ['timeout']}, [{'k': 'stopped'}], {'k': 'kelvin'}]
        return ['--match', json.dumps({'data': pattern if self.rng.random() < 0.8 else self.rng.choice(others)})]

    def filters(self) -> list[str]:
        kinds = self.rng.choice([[self.grep]] * 6 + [[self.select]] * 7 + [[self.match]] * 2 + [[self.grep, self.select], [self.match, self.grep]])
        return [word for kind in kinds for word in kind()]
