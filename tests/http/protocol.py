"""protocol.py CASE URL [ARGUMENT...]: the cases of protocol.bats, which need the bytes of a connection."""
import json
import os
import select
import signal
import socket
import ssl
import subprocess
import sys

CASE, URL, *ARGUMENTS = sys.argv[1:]
EVENT = '{"event_type":"A"}'
CONNECTION_MEMORY = 128 << 10


class Connection:
    def __init__(self, receive_buffer=None):
        scheme, _, address = URL.partition(":")
        self.socket = socket.socket(socket.AF_UNIX if scheme == "unix" else socket.AF_INET)
        self.socket.settimeout(60)
        if receive_buffer:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        self.socket.connect(address if scheme == "unix" else ("127.0.0.1", int(address.rpartition(":")[2])))
        if scheme == "https":
            self.socket = ssl.create_default_context(cafile="cert.pem").wrap_socket(self.socket, server_hostname="localhost")
        self.input = self.socket.makefile("rb")

    def ask(self, line, *headers, body="", version="1.1", host="localhost"):
        """Returns the status, and leaves the body unread."""
        lines = [f"{line} HTTP/{version}", *([f"Host: {host}"] if host else []), *headers]
        if body and not any(h.startswith("Transfer-Encoding") for h in headers):
            lines.append(f"Content-Length: {len(body.encode())}")
        self.socket.sendall(("\r\n".join(lines) + "\r\n\r\n" + body).encode())
        first = self.input.readline()
        assert first.startswith(b"HTTP/1.1 "), f"{line[:60]}: {first}"
        self.head = first + b"".join(iter(self.input.readline, b"\r\n")) + b"\r\n"
        self.headers = {k.lower(): v for k, _, v in (h.partition(": ") for h in self.head.decode().split("\r\n")[1:-2])}
        return int(first.split()[1])

    def json(self):
        return json.loads(self.input.read(int(self.headers["content-length"])))

    def rest(self):
        """Returns what comes until the end, and whether that is a reset."""
        pieces = []
        try:
            while piece := self.input.read1(1 << 16):
                pieces.append(piece)
        except ConnectionResetError:
            return b"".join(pieces), True
        return b"".join(pieces), False


def ask(*arguments, **options):
    return Connection().ask(*arguments, **options)


def count(stream):
    return subprocess.run(["esdb-read", stream], capture_output=True, check=False).stdout.count(b"\n")


def heads():
    c = Connection()
    for path in ("/streams/long", "/streams/short", "/streams/long?fields=data", "/events?follow", "/ds/d", "/health", "/id"):
        length = None
        if "follow" not in path:
            whole = Connection()
            whole.ask(f"GET {path}", version="1.0")
            length, tag = str(len(whole.rest()[0])), whole.headers.get("etag")
        questions = [(200, f"HEAD {path}")]
        if length and tag:
            questions += [(304, f"GET {path}", f"If-None-Match: {tag}")]
        for status, *question in questions:
            assert c.ask(*question) == status, question
            assert c.headers.get("content-length") in (None, length if status == 200 else None), (question, c.head)
            if c.headers.get("connection") == "close":
                assert c.rest() == (b"", False), question
                c = Connection()
            assert c.ask("OPTIONS /events") == 204 and "content-length" not in c.headers


def limits(step):
    """From well within the limit to well beyond it."""
    answered = 0
    for size in range(15900, 21000, int(step)):
        status = ask("POST /streams/s", "X: " + "x" * size, body=EVENT)
        assert (status == 200 and size < 16384) or (status == 431 and size > 16000), (size, status)
        answered += status == 200
    for many in (100, 200, 230, 260, 290, 320, 1000):
        for headers in ([f"X{i}: y" for i in range(many)], ["Cookie: " + "; ".join(f"c{i}=y" for i in range(many))]):
            status = ask("POST /streams/s", *headers, body=EVENT + " " * 20000)
            assert status == 200 or (status == 431 and many > 100), (many, status)
            answered += status == 200
    for size in range(19000, 20500, int(step)):
        trailer = f"{len(EVENT):x}\r\n{EVENT}\r\n0\r\nX: {'x' * size}\r\n\r\n"
        assert ask("POST /streams/s", "Transfer-Encoding: chunked", body=trailer) == 431
    for size in (8193, 17000, 20300, 100000):
        assert ask("POST /streams/s?" + "x" * size, body=EVENT) == 414
    assert count("s") == answered


def all_limits():
    """The largest head, with the most parameters and cookies, leaves room for the largest head of an answer."""
    maps = "".join(f"&map=metadata.k{i}=.%22{'%01' * 235}%22" for i in range(4))
    line = f"POST /streams/s?type=A{maps}"
    cookies = "Cookie: " + "c=y; " * 1394 + "last=" + "y" * 6100
    c = Connection()
    assert c.ask(line, cookies, body='{"n":1}') == 200, c.json()
    assert len(c.head) > 3000
    assert ask(line, cookies + "y" * 200, body='{"n":1}') == 431
    c = Connection()
    assert c.ask(line, cookies + "; c=y", body='{"n":1}') == 431 and "1401 parameters" in c.json()["detail"]
    chunks = f"{len(EVENT):x}\r\n{EVENT}\r\n0\r\nX: {'x' * 16000}\r\n\r\n"
    assert ask("POST /streams/s", "Transfer-Encoding: chunked", body=chunks) == 200
    assert count("s") == 2


def expect_refusals(requests):
    """Each request gets a status of 4xx or none, and its connection ends."""
    connections = []
    for request in requests:
        connections.append(Connection())
        connections[-1].socket.sendall(request.encode())
    for c, request in zip(connections, requests):
        answer, _ = c.rest()
        assert answer == b"" or answer.startswith(b"HTTP/1.1 4"), (request[:60], len(request), answer)
        assert b"HTTP/1.1 2" not in answer, (request[:60], len(request), answer)
    assert ask("GET /health") == 200


def far_beyond():
    """Around the sizes at which libmicrohttpd runs out of memory. Each body is a request, which must not be taken for one."""
    inner = f"POST /streams/s HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(EVENT)}\r\n\r\n{EVENT}"

    def post(query="", headers="", trailers=None):
        head = f"POST /streams/s?raw&type=A{query} HTTP/1.1\r\nHost: localhost\r\n{headers}"
        if trailers:
            return f"{head}Transfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n{trailers}\r\n"
        return f"{head}Content-Length: {len(inner)}\r\n\r\n{inner}"

    texts = ["x" * size for size in range(CONNECTION_MEMORY - 1500, CONNECTION_MEMORY + 100, 40)]
    expect_refusals([post(query=f"&x={text}") for text in texts])
    expect_refusals([post(headers=f"X: {text}\r\n") for text in texts])
    expect_refusals([post(headers=f"Cookie: c={text[::2]}\r\n") for text in texts])
    expect_refusals([post(headers="Connection: close\r\n", trailers=f"X: {text}\r\n") for text in texts])
    expect_refusals([post(headers="X: y\r\n" * many) for many in (300, *range(1850, 1880), 9000)])
    expect_refusals([post(headers="Cookie: " + "c=12345678; " * many + "c=y\r\n") for many in (*range(1470, 1500), 9000)])
    expect_refusals([post(query="&x=123456789" * many) for many in (*range(1700, 1730), 9000)])
    assert count("s") == 0


def endless_body():
    c = Connection()
    c.socket.sendall(b"POST /streams/s?batch=1 HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n")
    while not select.select([c.socket], [], [], 0.1)[0]:
        c.socket.sendall(b"4\r\nbad\n\r\n")
    answer, _ = c.rest()
    assert answer.startswith(b"HTTP/1.1 400") and b'"exit_status":8' in answer, answer


def no_headers():
    assert ask("GET /health", version="1.0", host=None) == 200
    for size in range(8200, 19000, 300):
        assert ask("GET /health?" + "x" * size, version="1.0", host=None) == 414, size
    # These end near the end of libmicrohttpd's buffer; see avoid_null_parameter() in serve/http/connection.c.
    sizes = [CONNECTION_MEMORY // 2 - 500, *range(CONNECTION_MEMORY - 2000, CONNECTION_MEMORY, 200)]
    for query in ("", "?", "?a", "?a&", "?a=1&b", "?a=1&&", "?a&b=", "?a=1"):
        expect_refusals([f"GET /{'x' * size}{query} HTTP/1.0\r\n\r\nmore" for size in sizes])
        expect_refusals([f"{'X' * size} /{query} HTTP/1.0\r\n\r\nmore" for size in sizes])


def refused_bodies():
    """Most clients only read once they have sent everything."""
    assert ask("POST /streams/s", body=EVENT + " " * (64 << 20)) == 413
    assert ask("POST /nothing", body=" " * (16 << 20)) == 404
    assert ask("POST /streams/s", "X: " + "x" * (16 << 20), body=EVENT) == 431
    assert count("s") == 0


def cuts(pid, name):
    c = Connection()
    assert c.ask("GET /streams/long", version="1.0") == 200
    body, is_reset = c.rest()
    assert body.count(b"\n") == count("long") and not is_reset
    c = Connection(receive_buffer=4096)
    assert c.ask("GET /events?follow", version="1.0") == 200
    os.kill(int(pid), signal.Signals[name])
    body, is_reset = c.rest()
    assert is_reset
    assert name == "SIGKILL" or json.loads(body.splitlines()[-1])["status"] == 503


def unix():
    c = Connection()
    assert c.ask("GET /streams/long", version="1.0") == 400 and "proxy_http_version 1.1" in c.json()["detail"]
    assert ask("GET /streams/long") == ask("GET /streams/short", version="1.0") == 200
    assert ask("GET /streams/long", "Accept: text/event-stream", version="1.0") == 200


def large_heads():
    statuses = set()
    for many in range(10, 21):
        types = "".join(f"&type={os.urandom(100).hex()}" for _ in range(many))
        assert ask(f"GET /events?seen{types}") == 200
        c = Connection()
        statuses.add(status := c.ask(f"GET /events?seen{types}", version="1.0"))
        assert len(c.head) <= 4096
        assert status == 200 or "Esdb-Seen" in c.json()["detail"]
    assert statuses == {200, 400}
    assert ask(f"POST /state/short?sum=.version&seen{types}", version="1.0") == 400
    assert ask(f"GET /events?seen{types}", "X: " + "x" * 11600) == 431


def long_warnings():
    """A control character takes six bytes in the header."""
    maps = "".join(f"&map=metadata.k{i}=.%22%7F%C3%A9{'%01' * 235}%22" for i in range(4))
    c = Connection()
    assert c.ask(f"POST /streams/s?type=A{maps}", body='{"n":1}', version="1.0") == 200, c.json()
    warnings = json.loads(c.headers["esdb-message"])
    assert len(c.head) <= 4096 and b"\x7f" not in c.head
    assert "no event of the input has" in warnings and warnings.endswith("..."), warnings


def syntax():
    assert ask("GET /health", host=None) == 400
    assert ask("GET /health", host=None, version="1.0") == 200
    assert ask("GET /health", "Host: localhost") == ask("GET /health", host="a b") == 400
    assert ask("GET http://localhost/streams/short", host="other.example") == 200
    assert ask("GET http://other.example/streams/short") == 401
    assert ask("GET HTTP://localhost") == 200
    assert ask("OPTIONS *") == 204 and ask("GET *") == 400
    assert ask("POST /streams/s", "If-Match : *", body=EVENT) == 400
    chunks = f"{len(EVENT):x}\r\n{EVENT}\r\n0\r\n\r\n"
    assert ask("POST /streams/s", "Transfer-Encoding: chunked", body=chunks, version="1.0") == 400
    assert ask("PUT /ds/part", "Content-Range: bytes 0-0/2", body="x") == 400
    assert ask("PUT /subscriptions/n", "Transfer-Encoding: chunked", body=chunks) == 400
    assert ask("PUT /subscriptions/n", "Transfer-Encoding: chunked", body="0\r\n\r\n") < 300
    assert ask("POST /streams/s", "Expect: 100-continue", "Content-Length: 5") == 100
    assert ask("POST /streams/s?no", "Expect: 100-continue", "Content-Length: 5") == 400
    assert count("s") == 0


{"heads": heads, "limits": limits, "refused-bodies": refused_bodies, "cuts": cuts, "unix": unix,
 "all-limits": all_limits, "far-beyond": far_beyond, "endless-body": endless_body,
 "no-headers": no_headers, "large-heads": large_heads, "long-warnings": long_warnings, "syntax": syntax}[CASE](*ARGUMENTS)
