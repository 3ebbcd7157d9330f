"""clients.py CASE ARGUMENT...: clients of esdb-httpd for what curl cannot do."""
import json
import os
import select
import socket
import subprocess
import sys

import requests

EVENT = b'{"event_type":"A"}'
HEALTH = b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n"


def connect(port, request=b""):
    s = socket.create_connection(("127.0.0.1", int(port)), timeout=60)
    s.sendall(request)
    return s


def post(stream, headers, body=EVENT):
    return b"POST /streams/%s HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n%s" % (stream, headers, body)


def rest(s):
    try:
        return s.makefile("rb").read()
    except ConnectionResetError:
        return b""


def connections(port):
    length = b"Content-Length: %d" % len(EVENT)
    connect(port, post(b"cut", b"Content-Length: 100")).close()
    connect(port, post(b"cut", b"Transfer-Encoding: chunked", b"12\r\n" + EVENT + b"\r\n")).close()
    answers = rest(connect(port, post(b"piped", length) * 2 + post(b"piped", length + b"\r\nConnection: close")))
    assert answers.count(b"HTTP/1.1 200") == 3, answers
    for headers in (length + b"\r\nContent-Length: 1", length + b"\r\nTransfer-Encoding: chunked"):
        answer = rest(connect(port, post(b"ambiguous", headers, b"12\r\n" + EVENT + b"\r\n0\r\n\r\n")))
        assert b" 200 " not in answer, answer
    slow = connect(port, b"GET /health HTTP/1.1\r\nX: ")
    for _ in range(300):
        if select.select([slow], [], [], 0.2)[0]:
            return
        try:
            slow.sendall(b"x")
        except ConnectionError:  # cut off just now
            return
    sys.exit("headers that never end were not cut off")


def surplus(port):
    first = [connect(port, HEALTH) for _ in range(2)]
    assert all(s.recv(12) == b"HTTP/1.1 200" for s in first)
    third = connect(port, HEALTH)
    assert not select.select([third], [], [], 0.3)[0]
    first[0].close()
    assert third.recv(12) == b"HTTP/1.1 200"


def stalled(port, pid):
    readers = [connect(port, b"GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n") for _ in range(20)]
    assert all(s.recv(12) == b"HTTP/1.1 200" for s in readers)
    whole = requests.get(f"http://127.0.0.1:{port}/events", timeout=60).content
    assert whole.count(b"\n") == 100000
    with open(f"/proc/{pid}/status", encoding="ascii") as status:
        kib = next(int(line.split()[1]) for line in status if line.startswith("RssAnon"))
    assert kib * 1024 < len(readers) * len(whole) / 4, kib


def systemd():
    listener = socket.create_server(("127.0.0.1", 0))
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    manager.bind("notify")
    manager.settimeout(60)
    early = connect(listener.getsockname()[1], HEALTH)
    server = subprocess.Popen(
        ["bash", "-c", "exec 3<&0 0</dev/null; LISTEN_PID=$$ LISTEN_FDS=1 exec esdb-httpd"],
        stdin=listener,
        env=os.environ | {"NOTIFY_SOCKET": os.path.abspath("notify")},
    )
    try:
        while b"READY=1" not in manager.recv(200):
            pass
        assert early.recv(12) == b"HTTP/1.1 200"
    finally:
        server.terminate()
    assert manager.recv(200) == b"STOPPING=1"
    assert server.wait() == 0


def with_requests(url):
    s = requests.Session()
    if os.environ.get("THROUGH"):  # the server that does not hold a subscription answers 503
        again = requests.adapters.Retry(total=1, allowed_methods=None, status_forcelist=[503])
        s.mount(url + "/subscriptions/", requests.adapters.HTTPAdapter(max_retries=again))
    orders = url + "/streams/" + requests.utils.quote("order/1", safe="")
    first = s.post(orders, json=[{"event_type": "Placed", "data": {"é": 1}}], headers={"If-None-Match": "*"})
    with s.get(orders, params={"follow": True}, stream=True, timeout=60) as follower:
        lines = follower.iter_lines()
        assert json.loads(next(lines))["data"] == {"é": 1}
        s.post(orders, data=iter([b'{"event_', b'type":"Paid"}']), headers={"If-Match": first.headers["ETag"]}).raise_for_status()
        assert json.loads(next(lines))["event_type"] == "Paid"
    assert s.post(orders, data=EVENT, headers={"If-Match": first.headers["ETag"]}).json()["actual"] == 1
    s.put(url + "/subscriptions/m").raise_for_status()
    taken = s.post(url + "/subscriptions/m/take", headers={"Accept": "application/json"})
    answer = {"client": taken.headers["Esdb-Client"], "position": [e["position"] for e in taken.json()]}
    assert answer["position"] == [0, 1]
    s.post(url + "/subscriptions/m/ack", params=answer).raise_for_status()
    assert s.get(url + "/subscriptions/m/lag").json()["lag"] == 0


CASES = {"connections": connections, "surplus": surplus, "stalled": stalled, "systemd": systemd, "requests": with_requests}
CASES[sys.argv[1]](*sys.argv[2:])
