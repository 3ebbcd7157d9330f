"""Runs a Kafka broker on loopback that can only be read, and prints its address. Unlike librdkafka's, it has markers and retention.

The topic "events" has one partition. The file "log" holds its first offset, and then a word for each offset: a payload, or COMMIT for
the marker of a transaction. As the documentation of KafkaConsumer says, a marker has an offset, but is not returned to applications.
"""
import socket
import threading
from struct import pack, unpack

PRODUCE, FETCH, LIST_OFFSETS, METADATA, API_VERSIONS = 0, 1, 2, 3, 18
VERSIONS = {PRODUCE: 3, FETCH: 4, LIST_OFFSETS: 2, METADATA: 1, API_VERSIONS: 0}
OFFSET_OUT_OF_RANGE, UNKNOWN_TOPIC, UNSUPPORTED_VERSION = 1, 3, 35
TRANSACTIONAL, CONTROL = 0x10, 0x20
LATEST = -1


def string(text):
    return pack(">h", len(text)) + text


def with_varint_length(data):
    assert len(data) < 64
    return bytes([2 * len(data)]) + data


def batch(offset, word):
    key, value, flags = (pack(">hh", 0, 1), bytes(6), TRANSACTIONAL | CONTROL) if word == b"COMMIT" else (b"k", word, TRANSACTIONAL)
    time = 1700000000000 + offset
    record = bytes(3) + with_varint_length(key) + with_varint_length(value) + bytes(1)
    # leader epoch, magic, CRC, flags, last offset delta, first and last time, producer, its epoch, sequence, number of records
    body = pack(">ibIhiqqqhii", 0, 2, 0, flags, 0, time, time, 7, 0, 0, 1) + with_varint_length(record)
    return pack(">qi", offset, len(body)) + body


def metadata(request):
    brokers = pack(">ii", 1, 1) + string(b"127.0.0.1") + pack(">ihi", port, -1, 1)
    if request.endswith(string(b"other")):
        return brokers + pack(">ih", 1, UNKNOWN_TOPIC) + string(b"other") + pack(">bi", 0, 0)
    return brokers + pack(">ih", 1, 0) + string(b"events") + pack(">bihiiiiii", 0, 1, 0, 0, 1, 1, 1, 1, 1)


def answer(request):
    kind, version = unpack(">hh", request[:4])
    if kind == API_VERSIONS:
        ranges = b"".join(pack(">hhh", key, only, only) for key, only in VERSIONS.items())
        return pack(">hi", UNSUPPORTED_VERSION if version else 0, len(VERSIONS)) + ranges
    if kind == METADATA:
        return metadata(request)
    with open("log", "rb") as log:
        first, *words = log.read().split()
    first = int(first)
    end = first + len(words)
    partition = pack(">ii", 0, 1) + string(b"events") + pack(">ii", 1, 0)
    if kind == LIST_OFFSETS:
        return partition + pack(">hqq", 0, -1, end if unpack(">q", request[-8:])[0] == LATEST else first)
    start = unpack(">q", request[-12:-4])[0]
    if not first <= start <= end:
        return partition + pack(">hqqii", OFFSET_OUT_OF_RANGE, -1, -1, 0, 0)
    records = b"".join(batch(offset, words[offset - first]) for offset in range(start, end))
    return partition + pack(">hqqii", 0, end, end, 0, len(records)) + records


def serve(client):
    requests = client.makefile("rb")
    try:
        while size := requests.read(4):
            request = requests.read(int.from_bytes(size, "big"))
            body = request[4:8] + answer(request)
            client.sendall(pack(">i", len(body)) + body)
    except ConnectionError:
        pass


server = socket.create_server(("127.0.0.1", 0))
port = server.getsockname()[1]
print(f"127.0.0.1:{port}", flush=True)
while True:
    threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()
