"""export_events.py COUNT SEED: prints random events, as JSON lines, with everything that makes a table hard to write."""
import base64
import random
import sys

# These are written as in JSON. Several keys are spellings of the same name.
USUAL_KEYS = ["a", "b", "c", "nested", "list"]
KEYS = USUAL_KEYS + [r"\u0061", r"n\u0065sted", "ab", "", "a.b", r"a\u002eb", "a,b", "x[0]", r"q\"", r"\\", "é", r"\u00e9", r"\ud800",
                     r"\ufffd", r"\u0000", r"\n", "=sum", "two words"]
PIECES = ["word", "a longer text without anything special", " ", ",", ";", "|", "'", "=", "+", "-", "@", "\uff1d", "é", "7", "null", "{", "]",
          r"\"", r"\"\"\"\"", r"\"a\":", r"\\", r"\/", r"\t", r"\r", r"\n", r"\u0000", r"\u002c", r"\u003d", r"\ud83d\ude00", r"\udc00"]
LITERALS = ["null", "true", "false", "0", "-0", "-12", "1.50", "1E+400", "12345678901234567890123"]


def random_value(depth: int) -> str:
    kind = random.random()
    if kind < 0.15 and depth < 3:
        return random_object(depth + 1)
    if kind < 0.25 and depth < 3:
        return "[" + ",".join(random_value(depth + 1) for _ in range(random.randrange(3))) + "]"
    if kind < 0.5:
        return random.choice(LITERALS)
    return '"' + "".join(random.choices(PIECES, k=random.randrange(4))) + '"'


def random_object(depth: int) -> str:
    keys = [key for key in USUAL_KEYS if random.random() < 0.9 / depth]
    while random.random() < 0.4:
        keys.insert(random.randint(0, len(keys)), random.choice(KEYS))
    return "{" + ",".join(f'"{key}":{random_value(depth)}' for key in keys) + "}"


def random_event() -> str:
    members = [f'"stream_id":"{random.choice("ssst")}"', f'"event_type":"{random.choice(["T", "-U,V"])}"']
    kind = random.random()
    if kind < 0.85:
        members.append(f'"data":{random_object(1)}')
    elif kind < 0.92:
        members.append(f'"data":{random_value(1)}')
    elif kind < 0.97:
        members.append(f'"data_base64":"{base64.b64encode(random.randbytes(random.randrange(40))).decode()}"')
    if random.random() < 0.3:
        members.append(f'"metadata":{random_object(2)}')
    return "{" + ",".join(members) + "}\n"


random.seed(int(sys.argv[2]))
sys.stdout.buffer.writelines(random_event().encode() for _ in range(int(sys.argv[1])))
