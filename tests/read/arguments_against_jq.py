"""arguments_against_jq.py SEED ROUNDS: gives random values, made of pieces of jq's syntax, to esdb-read and to jq.

Both must print the same bytes. The stream s must have an event."""
import json
import random
import subprocess
import sys

PIECES = ['"', "\\", "\\(", "\\(1+1)", ")", "(", "#", "\n", "\r", "\t", "\x01", "\x7f", "$v0", "$ENV", "$__loc__", " ",
          " as $v1 |  ", '" | error("ran") | "', "\\u0022", "=", "--", "-5", "%s", "'", "é", "\u2028", "😀", "def f: 1;"]
NUMBERS = ["0", "-0", "1", "-1", "-20", "1.50", "-1.50", "-2.5", "1e3", "-1E+3", "-0.00001", "-0.001", "1e1000",
           "9007199254740991", "-9007199254740991", "-100000000000000"]


def text() -> str:
    return "".join(random.choices(PIECES, k=random.randrange(6)))


def string() -> str:
    return json.dumps(text() + random.choice(["", "\0"]), ensure_ascii=random.random() < 0.5)


def value(depth: int) -> str:
    kind = random.randrange(5 if depth else 3)
    size = random.randrange(4)
    if kind == 0:
        return string()
    if kind == 1:
        return random.choice(NUMBERS)
    if kind == 2:
        return random.choice(["true", "false", "null"])
    if kind == 3:
        return "[" + ",\r\n".join(value(depth - 1) for _ in range(size)) + "]"
    return "{" + ", ".join(f"{string()}: {value(depth - 1)}" for _ in range(size)) + "}"


random.seed(int(sys.argv[1]))
for _ in range(int(sys.argv[2])):
    names = [f"v{n}" for n in range(random.choice([2, 150]))]
    options = []
    for name in names:
        options += random.choice([["--arg", name, text()], ["--argjson", name, value(2)]])
    program = ", ".join(f"${name}" for name in names) + ", $ARGS"
    wanted = subprocess.check_output(["jq", "-nc", *options, program])
    found = subprocess.check_output(["esdb-read", "s", "-n", "1", "--jq", program, *options])
    for wanted_line, found_line in zip(wanted.split(b"\n"), found.split(b"\n"), strict=True):
        assert found_line == wanted_line, (found_line, wanted_line)
