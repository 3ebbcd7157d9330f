#!/usr/bin/env python3
"""table_styles.py SEED: writes one random table as STYLE/LINE_END.csv, and its data as JSON lines into the file "expected".
table_styles.py SEED FILE: writes the file to a pipe in random pieces, each after the one before it was read.
"""
import fcntl
import json
import os
import random
import select
import sys
import termios
from pathlib import Path

# The separator of fields, the decimal mark, and the separators of thousands.
STYLES = {"german": (";", ",", "."), "french": (";", ",", " \u00a0\u202f"), "swiss": (";", ".", "'’"), "american": (",", ".", ",")}
LINE_ENDS = {"lf": "\n", "crlf": "\r\n", "cr": "\r"}
TITLES = ["Statement", "Compte n° 7", "Sales, March", "05.03.2024", "two\rlines"]
NAMES = ["note\n(free)", "amount", "code"]
NOTES = ["café", "a;b", "a, b", 'a 5" nail', "one\rtwo", "one\ntwo", "one\r\ntwo", ""]
CODES = ["05.03.2024", "2024-03-05", "192.168.100.200", "10.0.0.1", "01234"]


def random_amount() -> str:
    """Returns a number in the American style."""
    whole = random.randrange(10 ** random.choice([1, 4, 7, 25]))
    return random.choice(["", "-"]) + f"{whole:,}" + random.choice(["", ".50", ".125", ".000000000000000000001"])


def line(cells: list[str], separator: str) -> str:
    def quoted(cell: str) -> str:
        needs_quotes = set(cell) & set(separator + '"\r\n')
        return '"' + cell.replace('"', '""') + '"' if needs_quotes or random.random() < 0.2 else cell

    return separator.join(map(quoted, cells))


def table(rows: list[tuple[str, str, str]], style: str) -> list[str]:
    separator, mark, groups = STYLES[style]
    padding = random.choice([[], ["", ""]])
    lines = [line([title, *padding], separator) for title in random.sample(TITLES, random.randint(1, 3))]
    lines += random.choice([[], [""]])
    lines.append(line(NAMES, separator))
    for note, amount, code in rows:
        local = amount.translate({ord(","): random.choice([*groups, ""]), ord("."): mark})
        lines.append(line([note, local, code], separator))
    return lines


def write_tables() -> None:
    rows = [(random.choice(NOTES), random_amount(), random.choice(CODES)) for _ in range(random.choice([1, 5, 30, 30]))]
    with open("expected", "w", encoding="utf-8") as expected:
        for note, amount, code in rows:
            values = [json.dumps(note, ensure_ascii=False), amount.replace(",", ""), json.dumps(code)]
            print("{" + ",".join(f"{json.dumps(name)}:{value}" for name, value in zip(NAMES, values)) + "}", file=expected)
    for style in STYLES:
        os.mkdir(style)
        for name, end in LINE_ENDS.items():
            text = end.join(table(rows, style)) + random.choice([end, ""])
            Path(style, f"{name}.csv").write_bytes(text.encode(random.choice(["utf-8", "utf-8-sig", "utf-16"])))


def write_pieces(text: bytes) -> None:
    closed = select.poll()
    closed.register(1, select.POLLERR)
    done = 0
    while done < len(text):
        done += os.write(1, text[done:done + random.randint(1, 3 + done // 8)])
        while fcntl.ioctl(1, termios.FIONREAD, bytes(4)) != bytes(4) and not closed.poll(1):
            pass


if __name__ == "__main__":
    random.seed(sys.argv[1])
    if len(sys.argv) > 2:
        write_pieces(Path(sys.argv[2]).read_bytes())
    else:
        write_tables()
