"""breaking_relay.py PORT: relays connections to 127.0.0.1:PORT, and prints its own port.

While the file "break" exists, it breaks off every connection whose client has sent more than 48 KiB.
If the file "once" exists too, it deletes both when it has done so."""

import contextlib
import math
import os
import socket
import sys
import threading

UPLOAD_LIMIT = 48 * 1024


def carry(source, sink, limit):
    carried = 0
    with contextlib.suppress(OSError):
        while carried <= limit and (data := source.recv(4096)):
            sink.sendall(data)
            carried += len(data)
    if carried > limit and os.path.exists('once'):
        os.remove('once')
        os.remove('break')
    for end in (source, sink):
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


def relay(client):
    limit = UPLOAD_LIMIT if os.path.exists('break') else math.inf
    with client, socket.create_connection(('127.0.0.1', int(sys.argv[1]))) as server:
        for end in (client, server):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        answers = threading.Thread(target=carry, args=(server, client, math.inf))
        answers.start()
        carry(client, server, limit)
        answers.join()


listener = socket.create_server(('127.0.0.1', 0))
print(listener.getsockname()[1], flush=True)
while True:
    threading.Thread(target=relay, args=(listener.accept()[0],), daemon=True).start()
