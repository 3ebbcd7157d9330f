"""random_requests.py URL COUNT CLIENT...: each client sends COUNT random valid requests over kept-alive connections.

The clients (random_clients.py) run at the same time, each on streams of its own, so that every answer can be foretold. It is an
error if a client reports one, an answer is not the foretold one, a connection ends without a reason, or the store has other events
than those whose appends were answered. The server must allow ORIGIN, and $TOKEN must allow everything. $SEED repeats a run.
"""
import collections
import concurrent.futures
import ctypes
import dataclasses
import json
import os
import random
import subprocess
import sys
import urllib.parse
import urllib.request

from random_clients import CLIENTS

ORIGIN = "https://shop.example"
DRAINED = 1 << 20  # the server reads a refused body up to this size, if its length is known and the client does not wait
MHD = ctypes.CDLL("libmicrohttpd.so.12")
MHD.MHD_get_version.restype = ctypes.c_char_p
CLOSES_WITHOUT_LENGTH = MHD.MHD_get_version().startswith(b"0.")


@dataclasses.dataclass
class Request:
    method: str
    target: str
    statuses: tuple = (200,)
    headers: dict = dataclasses.field(default_factory=dict)
    body: str | None = None
    chunks: list | None = None  # the body in pieces
    stores: tuple = ()  # ids of the events that it appends
    returns: list | None = None  # ids of the events in the answer
    text: str | None = None  # the whole answer


def quote(name):
    return urllib.parse.quote(name, safe="")


class Generator:
    def __init__(self, client, seed, count, tags):
        self.client, self.tags, self.rng = client, tags, random.Random(f"{seed} {client}")
        self.streams = {f"{client}{self.rng.choice(['-', '/', ' é ', '+&'])}{i}": [] for i in range(3 + count // 40)}
        self.texts = {}
        self.serial = 0

    def event(self, size=None, **more):
        self.serial += 1
        size = self.rng.choices([0, 30, 3000, 150000], [30, 60, 9, 1])[0] if size is None else size
        return {"event_id": f"{self.client}.{self.serial}", "event_type": "T", "data": "x" * size, **more}

    def lines(self, events):
        if self.rng.random() < 0.3:
            return json.dumps(events)
        return "".join(json.dumps(e) + "\n" for e in events)

    def stream(self):
        name = self.rng.choice(list(self.streams))
        return name, "/streams/" + quote(name), self.streams[name]

    def append(self):
        name, path, ids = self.stream()
        events = [self.event() for _ in range(self.rng.choice([1, 1, 1, 2, 9]))]
        headers = {}
        form = self.rng.randrange(6)
        if form == 0:
            path, events = "/events", [e | {"stream_id": name} for e in events]
        elif form == 1:
            path += "?batch=2"
        elif form == 2:
            headers = {"If-Match": f'"{len(ids) - 1}"'} if ids else {"If-None-Match": "*"}
        new = tuple(e["event_id"] for e in events)
        ids += new
        return Request("POST", path, headers=headers, body=self.lines(events), stores=new)

    def refused_append(self):
        _, path, ids = self.stream()
        body = self.lines([self.event(self.rng.choices([10, 70000, 3 << 20], [85, 13, 2])[0])])
        return self.rng.choice([
            Request("POST", path, (412,), {"If-Match": f'"{len(ids) + 5}"'}, body),
            Request("POST", path, (401,), {"Authorization": "Bearer wrong"}, body),
            Request("POST", path, (403,), {"Origin": "https://other.example"}, body),
            Request("POST", path + "?nothing=1", (400,), {}, body),
            Request("POST", path, (400,), {}, body + "{"),
            Request("POST", path + "/truncate?before=0", (400,), {}, body),
            Request("POST", "/nothing", (404,), {}, body),
            Request("PATCH", path, (405,), {}, body),
            Request("POST", path + "?type=" + "t" * 8200, (414,), {}, body),
            Request("POST", path, (431,), {"X-Padding": "p" * self.rng.randrange(16400, 24000)}, body),
        ])

    def read(self):
        _, path, ids = self.stream()
        if not ids:
            return Request("GET", path, (404,))
        limit = self.rng.randrange(1, 30)
        query, returns = self.rng.choice([("", ids[:]), (f"?limit={limit}", ids[:limit]), ("?reverse&limit=1", ids[-1:]),
                                          ("?follow&until-end", ids[:])])
        accept = self.rng.choice([{}, {"Accept": "application/json"}, {"Accept": "application/x-ndjson"}])
        return Request("GET", path + query, headers={} if "follow" in query else accept, returns=returns)

    def long_url(self):
        name, _, ids = self.stream()
        others = "".join(f"&stream=no{i}*" for i in range(self.rng.randrange(250)))
        types = "".join(f"&type={'t' * 200}{i}" for i in range(self.rng.randrange(18)))
        return Request("GET", f"/events?stream={quote(name)}{others}&type=T{types}", returns=ids[:]) if ids else self.read()

    def fixed(self):
        name = self.rng.choice(list(self.tags))
        if self.rng.random() < 0.8:
            return Request("GET", f"/streams/{name}", (304,), {"If-None-Match": self.tags[name]})
        return Request("GET", f"/streams/{name}", headers={"If-None-Match": '"0"'}, returns=FIXED[name])

    def event_stream(self):
        return Request("GET", "/streams/short?until-end", headers={"Accept": "text/event-stream"}, returns=FIXED["short"])

    def head(self):
        _, path, ids = self.stream()
        if self.rng.random() < 0.5:
            return Request("HEAD", path, (200,) if ids else (404,))
        return Request("HEAD", self.rng.choice(["/streams/long", "/events", "/events?follow", "/health", "/openapi.json", "/"]))

    def tool(self):
        _, path, ids = self.stream()
        return self.rng.choice([
            Request("GET", path + "/version", text=f"{len(ids) - 1}\n") if ids else Request("GET", path + "/info", (404,)),
            Request(self.rng.choice(["GET", "HEAD"]), "/streams/long?fields=event_id,data"),
            Request("GET", "/state/short?sum=.version"),
            Request("PUT", f"/policies/unused-{self.client}?max-count=5", (200, 204)),
            Request("PUT", "/snapshots/short?version=1", (200, 204), body='{"n":1}'),
        ])

    def durable_stream(self):
        path = f"/ds/{self.client}/text/{self.rng.randrange(len(self.streams))}"
        plain = {"Content-Type": "text/plain"}
        if path not in self.texts:
            self.texts[path] = ""
            return Request("PUT", path, (201,), plain)
        form = self.rng.randrange(10)
        if form < 4:
            self.texts[path] += (body := f"{self.rng.random()}\n")
            return Request("POST", path, (204,), plain, body)
        if form == 4:
            del self.texts[path]
            return Request("DELETE", path, (204,))
        if form == 5:
            return Request("HEAD", path)
        if form == 6:
            return Request("GET", path, (304,), {"If-None-Match": "*"})
        return Request("GET", path, text=self.texts[path])

    def other(self):
        preflight = {"Origin": ORIGIN, "Access-Control-Request-Method": "GET", "Access-Control-Request-Headers": "cache-control"}
        return self.rng.choice([
            Request("GET", self.rng.choice(["/health", "/id", "/"])),
            Request("OPTIONS", "/events", (204,), self.rng.choice([{}, preflight])),
            Request("GET", "/events?limit=many", (400,)),
            Request("GET", "/events", (406,), {"Accept": "image/png"}),
            Request("DELETE", "/events", (405,)),
            Request("HEAD", "/nothing", (404,)),
            Request("POST", f"/subscriptions/{self.client}/take?client=me&limit=1"),
        ])

    def dress(self, r):
        """Varies what must make no difference to the answer."""
        if self.rng.random() < 0.3 and "Authorization" not in r.headers:
            r.headers["Authorization"] = "Bearer " + os.environ["TOKEN"]
            if self.rng.random() < 0.3:
                r.headers.setdefault("Origin", ORIGIN)
        if self.rng.random() < 0.1:
            r.headers |= {f"X-{i}": "v" * self.rng.randrange(1, 40) for i in range(self.rng.randrange(30))}
        if self.rng.random() < 0.1:
            r.headers["Cookie"] = "; ".join(f"c{i}={'v' * 40}" for i in range(self.rng.randrange(1, 12)))
        if r.body is None:
            return r
        r.headers.setdefault("Content-Type", "application/json")
        if self.rng.random() < 0.3:
            cuts = sorted({0, len(r.body), *(self.rng.randrange(len(r.body)) for _ in range(self.rng.randrange(6)))})
            r.chunks = [r.body[a:b] for a, b in zip(cuts, cuts[1:])]
        if self.rng.random() < 0.1 and self.client != "fetch":  # which forbids it
            r.headers["Expect"] = "100-continue"
        return r

    def requests(self, count):
        kinds = {self.append: 30, self.refused_append: 8, self.read: 18, self.long_url: 4, self.fixed: 7, self.event_stream: 2,
                 self.head: 7, self.tool: 3, self.durable_stream: 12, self.other: 9}
        first = Request("PUT", f"/subscriptions/{self.client}?stream=long", (200, 201, 204))
        return [first] + [self.dress(kind()) for kind in self.rng.choices(list(kinds), list(kinds.values()), k=count - 1)]


def ids_in(body):
    if body.startswith("["):
        return [e["event_id"] for e in json.loads(body)]
    return [json.loads(line.removeprefix("data: "))["event_id"] for line in body.splitlines() if line.startswith(("{", "data: {"))]


def may_close(client, r, a):
    if r.method == "HEAD" and client == "fetch":  # it asks for that
        return True
    if r.method == "HEAD" or a["status"] == 304:
        return CLOSES_WITHOUT_LENGTH and "content-length" not in a["headers"]
    return a["status"] in (414, 431) or a["status"] >= 400 and r.body and (r.chunks or len(r.body) > DRAINED or "Expect" in r.headers)


def fault(client, r, a):
    if "error" in a:
        return a["error"]
    if a["status"] not in r.statuses:
        return f"status {a['status']}: {a['body'][:300]}"
    if a["headers"].get("connection") == "close" and not may_close(client, r, a):
        return "the connection was closed"
    if r.method == "HEAD" or a["status"] in (204, 304):
        return "a body" if a["body"] else None
    if r.returns is not None and ids_in(a["body"]) != r.returns:
        return f"other events than {r.returns}"
    if r.text is not None and a["body"] != r.text:
        return f"{a['body']!r} instead of {r.text!r}"
    if r.stores and "last_position" not in a["body"]:
        return "no receipt"
    return None


def try_client(client, url, seed, count, tags):
    """Returns the faults, and the ids of the events whose appends were answered."""
    requests = Generator(client, seed, count, tags).requests(count)
    answers = list(CLIENTS[client](url, requests))
    assert len(answers) == count, f"{client}: {len(answers)} answers"
    faults, stored = [], []
    pool = 2 if client == "fetch" else 1  # fetch may take turns on two
    spare = pool  # connections that it may still open
    for i, (r, a) in enumerate(zip(requests, answers)):
        what = fault(client, r, a)
        spare -= a.get("is_new", False)
        if spare < 0:
            what, spare = what or "a new connection, though the last one was not closed", 0
        if "error" in a or a["headers"].get("connection") == "close":
            spare = min(spare + 1, pool)
        if what:
            faults.append(f"{client}, request {i}, {r.method} {r.target[:100]} with {', '.join(r.headers)[:100]}: {what}")
        if a.get("status") == 200:
            stored += r.stores
    statuses = collections.Counter(a.get("status", 0) for a in answers)
    print(f"{client}: {count} requests on {sum(a.get('is_new', False) for a in answers)} connections, {len(faults)} faults;",
          ", ".join(f"{n} × {status}" for status, n in sorted(statuses.items())))
    return faults, stored


FIXED = {"short": [f"short.{i}" for i in range(3)], "long": [f"long.{i}" for i in range(300)]}


def make_fixed_streams(url):
    """Returns their entity tags. The long one is streamed."""
    for name, ids in FIXED.items():
        lines = "".join(json.dumps({"event_id": i, "event_type": "Fixed", "data": "x" * 1000}) + "\n" for i in ids)
        subprocess.run(["esdb-append", "-q", name], input=lines, text=True, check=True)
    heads = {name: urllib.request.Request(f"{url}/streams/{name}", method="HEAD") for name in FIXED}
    return {name: urllib.request.urlopen(head).headers["ETag"] for name, head in heads.items()}


def main(url, count, *clients):
    seed = os.environ.get("SEED", "1")
    print(f"SEED={seed}, libmicrohttpd {MHD.MHD_get_version().decode()}")
    tags = make_fixed_streams(url)
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        results = list(pool.map(lambda client: try_client(client, url, seed, int(count), tags), clients))
    faults = [f for some, _ in results for f in some[:10]]
    answered = collections.Counter(i for _, ids in results for i in ids)
    lines = subprocess.run(["esdb-read", "--all", "--type", "T", "--fields", "event_id"], capture_output=True, text=True, check=True)
    stored = collections.Counter(ids_in(lines.stdout))
    if stored != answered:
        faults.append(f"stored but not answered: {list(stored - answered)[:10]}; the reverse: {list(answered - stored)[:10]}")
    print(f"{stored.total()} events stored, {answered.total()} answered")
    sys.exit("\n".join(faults) or None)


main(*sys.argv[1:])
