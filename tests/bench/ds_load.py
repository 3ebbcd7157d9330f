"""ds_load.py URL MODE CONNECTIONS COUNT: the load of tests/bench/ds, on new streams below URL. Prints a rate per second.

append    COUNT requests with one message; the connections share up to 8 streams
produce   the same, but each connection is an idempotent producer, and all share a stream
catch-up  reads COUNT messages from one stream
read      COUNT requests for a stream of 100 messages

It uses bare sockets, because an HTTP library would be slower than the servers.
"""
import re
import selectors
import socket
import sys
import time
from collections.abc import Generator
from urllib.parse import urlsplit

Answer = tuple[bytes, bytes]  # head and body
Client = Generator[bytes, Answer, None]  # yields requests

URL = urlsplit(sys.argv[1])
MESSAGE = b'"' + b"x" * 248 + b'"'
STREAMS = 8  # the other server fails appends once it has more than 100 streams open
LENGTH = re.compile(rb"content-length: (\d+)", re.I)
OFFSET = re.compile(rb"stream-next-offset: (\S+)", re.I)


def request(method: str, path: str, body: bytes = b"", headers: str = "") -> bytes:
    return (f"{method} {URL.path}/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
            f"{headers}Content-Length: {len(body)}\r\n\r\n").encode() + body


def parse(data: bytearray) -> Answer | None:
    """Returns the answer once it is complete. The body keeps its chunk headers."""
    end = data.find(b"\r\n\r\n") + 4
    if end < 4:
        return None
    head = bytes(data[:end])
    if not head.startswith(b"HTTP/1.1 2"):
        sys.exit(f"unexpected answer: {bytes(data[:400])!r}")
    length = LENGTH.search(head)
    if length and len(data) < end + int(length[1]) or b"chunked" in head and not data.endswith(b"\r\n0\r\n\r\n"):
        return None
    return head, bytes(data[end:])


def run(clients: list[Client]) -> float:
    """Gives each client a connection. Returns the seconds until all have ended."""
    selector = selectors.DefaultSelector()
    for client in clients:
        connection = socket.create_connection((URL.hostname, URL.port or 80))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        selector.register(connection, selectors.EVENT_READ, (connection, client, bytearray()))
    began = time.monotonic()
    for key in selector.get_map().values():
        key.data[0].sendall(next(key.data[1]))
    while selector.get_map():
        for key, _ in selector.select(60) or sys.exit("no answer"):
            connection, client, data = key.data
            data += connection.recv(1 << 18) or sys.exit("the server has closed a connection")
            if answer := parse(data):
                data.clear()
                try:
                    connection.sendall(client.send(answer))
                except StopIteration:
                    selector.unregister(connection)
                    connection.close()
    return time.monotonic() - began


def create(name: str, messages: int = 0) -> Client:
    yield request("PUT", name)
    for done in range(0, messages, 1000):
        yield request("POST", name, b"[" + b",".join([MESSAGE] * min(1000, messages - done)) + b"]")


def repeat(text: bytes, count: int) -> Client:
    for _ in range(count):
        yield text


def produce(name: str, producer: int, count: int) -> Client:
    for seq in range(count):
        yield request("POST", name, MESSAGE, f"Producer-Id: {producer}\r\nProducer-Epoch: 0\r\nProducer-Seq: {seq}\r\n")


def catch_up(name: str, messages: int) -> Client:
    head, offset, size = b"", "-1", 0
    while b"stream-up-to-date" not in head.lower():
        head, body = yield request("GET", f"{name}?offset={offset}")
        offset, size = OFFSET.findall(head)[0].decode(), size + len(body)
    if size < messages * len(MESSAGE):
        sys.exit("messages are missing")


def measure(mode: str, connections: int, count: int) -> float:
    each, numbers = count // connections, range(connections)
    if mode == "append":
        run([create(str(n)) for n in range(min(connections, STREAMS))])
        return run([repeat(request("POST", str(n % STREAMS), MESSAGE), each) for n in numbers])
    run([create("s", {"produce": 0, "catch-up": count, "read": 100}[mode])])
    if mode == "produce":
        return run([produce("s", n, each) for n in numbers])
    return run([catch_up("s", count) if mode == "catch-up" else repeat(request("GET", "s"), each) for _ in numbers])


print(f"{int(sys.argv[4]) / measure(sys.argv[2], int(sys.argv[3]), int(sys.argv[4])):.1f}")
