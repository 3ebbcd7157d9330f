"""compare_lines.py PAGE FILE...: checks that the lines of ESDB_TRACE are exactly those that the page's tables describe."""
import json
import re
import sys


def table(page: str, heading: str) -> list[list[str]]:
    section = page.split(f"\n### {heading}\n")[1].split("\n#")[0]
    return [[cell.strip() for cell in row.split("|")[1:-1]] for row in section.splitlines() if row.startswith("| `")]


def main() -> None:
    with open(sys.argv[1], encoding="utf-8") as f:
        page = f.read()
    types = {row[0].strip("`"): row[1] for row in table(page, "Fields")}
    common = set(list(types)[: list(types).index("dropped") + 1])
    described = {("common", member, types[member]) for member in common}
    for op, kind, members, _ in table(page, "Operations"):
        described.add((op.strip("`"), "is a", kind))
        described |= {(op.strip("`"), member, types[member]) for member in re.findall(r"`(\w+)`", members)}
    found = set()
    for name in sys.argv[2:]:
        with open(name, encoding="utf-8") as f:
            for line in map(json.loads, f):
                assert line["event"] in ("start", "end", "fail", "note"), line
                assert ("duration_us" in line) == (line["event"] in ("end", "fail")), line
                found.add((line["op"], "is a", "note" if line["event"] == "note" else "span"))
                for member, value in line.items():
                    kind = {int: "number", str: "string"}[type(value)]
                    found.add(("common" if member in common else line["op"], member, kind))
    wrong = [f"not documented: {x}" for x in sorted(found - described)]
    wrong += [f"never written: {x}" for x in sorted(described - found)]
    wrong += [f"of no operation: {m}" for m in types if all(x[1] != m for x in described)]
    sys.exit("\n".join(wrong) or 0)


main()
