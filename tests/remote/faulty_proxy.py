"""faulty_proxy.py PORT FAULT...: passes connections on to a port of loopback, and prints its own.

Each POST takes the next fault; the last one stays. pass: none. lose: the server gets the request, the client no answer.
502: likewise, but the client gets that status. late: the client is cut off at once, and the server gets the request only
after the next one was answered. cut:N: the answer ends after N bytes."""
import select
import socket
import sys
import threading

port, faults, delayed = int(sys.argv[1]), sys.argv[2:], []


def read_request(client):
    data = b""
    while b"\r\n\r\n" not in data or len(data.partition(b"\r\n\r\n")[2]) < length(data):
        piece = client.recv(65536)
        if not piece:
            return None
        data += piece
    return data


def length(data):
    head = data.partition(b"\r\n\r\n")[0].lower()
    return int(head.partition(b"content-length:")[2].split()[0]) if b"content-length:" in head else 0


def ask(request):
    server = socket.create_connection(("127.0.0.1", port))
    server.sendall(request.replace(b"\r\n", b"\r\nConnection: close\r\n", 1))
    return server


def serve(client):
    with client:
        request = read_request(client)
        if not request:
            return
        fault = (faults.pop(0) if len(faults) > 1 else faults[0]) if request.startswith(b"POST") else "pass"
        if fault == "late":
            delayed.append(request)
            return
        left = int(fault[4:]) if fault.startswith("cut:") else 1 << 62
        with ask(request) as server:
            while left > 0 and client not in select.select([server, client], [], [])[0] and (piece := server.recv(65536)):
                while delayed:
                    with ask(delayed.pop()) as other:
                        other.recv(65536)
                if fault not in ("lose", "502"):
                    client.sendall(piece[:left])
                left -= len(piece)
        if fault == "502":
            client.sendall(b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")


listener = socket.create_server(("127.0.0.1", 0))
print(f"http://127.0.0.1:{listener.getsockname()[1]}", flush=True)
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
