"""together.py PORT PID N: makes N appends arrive at once, by stopping the server while they are sent."""
import http.client
import os
import signal
import sys

port, pid, count = map(int, sys.argv[1:])
connections = [http.client.HTTPConnection("127.0.0.1", port, timeout=60) for _ in range(count)]
for c in connections:
    c.request("GET", "/id")
    c.getresponse().read()
os.kill(pid, signal.SIGSTOP)
try:
    for c in connections:
        c.request("POST", "/streams/many", b'{"event_type":"A"}')
finally:
    os.kill(pid, signal.SIGCONT)
assert [c.getresponse().status for c in connections] == [200] * count
