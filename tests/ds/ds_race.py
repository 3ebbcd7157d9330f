"""ds_race.py URL URL: races requests to /ds through two servers of one store."""
import http.client
import json
import sys
from concurrent.futures import ThreadPoolExecutor

SERVERS = [url.removeprefix("http://") for url in sys.argv[1:]]
PRODUCERS, MESSAGES = 3, 12


def request(server, method, path, message=None, headers=None):
    """Returns status, headers and body. Repeats a request that the server has declined for now."""
    while True:
        connection = http.client.HTTPConnection(SERVERS[server % 2], timeout=120)
        body = None if message is None else json.dumps([message])
        connection.request(method, "/ds/" + path, body, {"Content-Type": "application/json", **(headers or {})})
        answer = connection.getresponse()
        result = answer.status, answer.headers, answer.read()
        connection.close()
        if answer.status != 503:
            return result


def together(function, count):
    with ThreadPoolExecutor(count) as pool:
        return list(pool.map(function, range(count)))


def close(server, path):
    status, headers, _ = request(server, "POST", path, headers={"Stream-Closed": "true"})
    assert status == 204, status
    return headers["Stream-Next-Offset"]


def produce(n):
    """Each producer sends everything to both servers."""
    producer = n // 2
    return [
        request(n, "POST", "once", [producer, seq],
                {"Producer-Id": f"p{producer}", "Producer-Epoch": "0", "Producer-Seq": str(seq)})[0]
        for seq in range(MESSAGES)
    ]


def append_until_closed(n):
    """Returns the messages that were accepted, with their offsets."""
    accepted = []
    while True:
        if n == 0 and len(accepted) == 5:
            ends.append(close(n, "ending"))
        status, headers, _ = request(n, "POST", "ending", [n, len(accepted)])
        if status != 204:
            assert status == 409, status
            ends.append(headers["Stream-Next-Offset"])
            return accepted
        accepted.append((headers["Stream-Next-Offset"], [n, len(accepted)]))


created = together(lambda n: request(n, "PUT", "once")[0], 6)
assert sorted(created) == [200] * 5 + [201], created
statuses = sum(together(produce, 2 * PRODUCERS), [])
assert sorted(statuses) == [200] * PRODUCERS * MESSAGES + [204] * PRODUCERS * MESSAGES, statuses
close(0, "once")
messages = json.loads(request(0, "GET", "once")[2])
assert sorted(messages, key=lambda m: m[0]) == [[p, seq] for p in range(PRODUCERS) for seq in range(MESSAGES)], messages

ends = []
request(0, "PUT", "ending")
offsets, accepted = zip(*sorted(sum(together(append_until_closed, 8), [])))
assert set(ends) == {offsets[-1]}, (ends, offsets[-1])
assert json.loads(request(0, "GET", "ending")[2]) == list(accepted)
