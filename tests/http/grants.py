"""grants.py URL READ-ONLY-URL <grants.txt: prints the table again, with what the two servers really demand.

A row is right if its grants suffice, and if the request is refused without any one of them, whatever else the token has.
Otherwise the grants are searched for. The servers trust admin.key, and have the store that grants.bats makes."""
import functools
import http.client
import itertools
import os
import struct
import subprocess
import sys
from typing import Dict, List

STREAMS = ["a", "b", "p-*"]
SUBSCRIPTIONS = ["sub", "wide", "moved", "total", "none", "new-*"]
NAMES = {"stream/read": STREAMS, "stream/append": STREAMS, "stream/delete": STREAMS,
         "snapshot/read": STREAMS, "snapshot/write": STREAMS, "subscription/read": SUBSCRIPTIONS,
         "subscription/consume": SUBSCRIPTIONS, "subscription/manage": SUBSCRIPTIONS, "store/read": [],
         "admin/schema": [], "admin/link": [], "admin/erase": [], "admin/scavenge": []}
Grants = Dict[str, List[str]]
EVERYTHING: Grants = {action: ["*"] for action in NAMES}
URL, READ_ONLY_URL = sys.argv[1:]
serial = itertools.count()


@functools.lru_cache(maxsize=None)
def issue(*options: str) -> str:
    return subprocess.check_output(["esdb-token", "issue", "--key", "admin.key", *options], text=True).strip()


def token(grants: Grants) -> str:
    options = [f"--allow={action}={name}" for action, names in grants.items() for name in names]
    return issue("--allow=stream/append=elsewhere", *options)


def append_by_address(url: str, words: List[str], bearer: str) -> int:
    with open("token", "w", encoding="ascii") as file:
        file.write(bearer)
    status = subprocess.run([*words, "-S", url], env={**os.environ, "ESDB_TOKEN_FILE": "token"}, capture_output=True,
                            input=b'{"event_type":"A"}', check=False).returncode
    return {7: 403, 2: 400}.get(status, 200)


def packet(word: str) -> bytes:
    kind, text = (b"o", word[2:]) if word.startswith("--") else (b"a", word)
    return kind + struct.pack("<I", len(text)) + text.encode()


def send(url: str, request: str, bearer: str) -> int:
    """Returns the status. A tool goes to the server as it is written: the client would refuse some command lines itself."""
    words = request.replace("NEW", f"new-{next(serial)}").split()
    headers = {"Authorization": f"Bearer {bearer}"} if bearer else {"Via": "a proxy"}
    if words[0] == "esdb-append":
        return append_by_address(url, words, bearer)
    if words[0].startswith("esdb-"):
        method, path, body = "POST", f"/tools/{words[0]}", b"".join(map(packet, words[1:]))
    else:
        method, path = words[:2]
        headers.update(word.split(":", 1) for word in words[2:] if not word.startswith("{"))
        body = "".join(word for word in words[2:] if word.startswith("{")).encode()
    for _ in range(2 if os.environ.get("THROUGH") else 1):  # the server that does not hold a subscription answers 503
        connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=60)
        connection.request(method, path, body, headers)
        status = connection.getresponse().status
        connection.close()
        if status != 503:
            break
    return status


def allows(request: str, grants: Grants) -> bool:
    return send(URL, request, token(grants)) not in (401, 403)


def needs(request: str, action: str, name: str) -> bool:
    return not allows(request, {**EVERYTHING, action: [other for other in NAMES[action] if other != name]})


def describe(grants: Grants) -> str:
    return " ".join(f"{action}={','.join(names)}" for action, names in grants.items()) or "any token"


def search(request: str) -> str:
    grants = {}
    for action, names in NAMES.items():
        if not allows(request, {**EVERYTHING, action: []}):
            grants[action] = ["*"] if needs(request, action, "*") else [n for n in names if needs(request, action, n)]
    if allows(request, grants):
        return describe(grants)
    either = [f"{action}={name}" for action, names in NAMES.items() for name in names
              if allows(request, {**grants, action: [*grants.get(action, []), name]})]
    return f"{describe(grants)} ({' or '.join(either)})"


def judge(request: str, expected: str) -> str:
    grants = {word.split("=")[0]: word.split("=")[1].split(",") for word in expected.split("(")[0].split() if "=" in word}
    if not grants:
        status = send(URL, request, token(EVERYTHING))
        if status == 403 or (status in (400, 404) and request.startswith("esdb-")):
            return f"nobody: {status}"
        if not request.startswith("esdb-") and send(URL, request, "") != 401:
            return "public"
    is_right = all(needs(request, action, name) for action in grants for name in grants[action]) and allows(request, grants)
    text = describe(grants) if is_right else search(request)
    return text + (" [changes]" if send(READ_ONLY_URL, request, token(EVERYTHING)) == 403 else "")


for line in sys.stdin:
    if "|" in line and not line.startswith("#"):
        left, right = line.split("|")
        line = f"{left}| {judge(left, right)}\n"
    print(line, end="")
