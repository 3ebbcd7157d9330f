"""hasty_relay.py SOCKET DAEMON: passes requests on to esdb-raftd, but shortens the usual time-out of appends to one second."""

import contextlib
import socket
import struct
import sys
import threading

TIMEOUT = slice(20, 24)  # libcore/append/append_wire.h


def relay(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while message := bytearray(source.recv(65536)):
            if message[TIMEOUT] == struct.pack('<I', 5000):
                message[TIMEOUT] = struct.pack('<I', 1000)
                print('shortened', flush=True)
            target.sendall(message)
        target.shutdown(socket.SHUT_WR)


server = socket.create_server(sys.argv[1], family=socket.AF_UNIX)
print('listening', flush=True)
while True:
    client, daemon = server.accept()[0], socket.socket(socket.AF_UNIX)
    daemon.connect(sys.argv[2])
    for ends in (client, daemon), (daemon, client):
        threading.Thread(target=relay, args=ends).start()
