"""balancer.py RULE URL...: a load balancer as nginx is by default, on a port of loopback; prints its address.

It speaks HTTP/1.0 to the servers, and refuses bodies of more than 1 MiB. RULE chooses the server. turns: one after the other.
apart: the first for runs, the last for their input, as when connections are counted. A number: none; the answer is a page with
that status. A path, such as /esdb: the first, which is served under that prefix."""
import http.server
import itertools
import select
import socket
import sys

rule, ports = sys.argv[1], [int(url.rpartition(":")[2]) for url in sys.argv[2:]]
turns = itertools.cycle(ports)


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if rule.isdigit() or len(body) > 1 << 20:
            self.send_error(int(rule) if rule.isdigit() else 413)
            return
        if rule.startswith("/"):
            if not self.path.startswith(rule + "/"):
                self.send_error(404)
                return
            self.path = self.path.removeprefix(rule)
        port = next(turns) if rule == "turns" else ports[-1 if "/tools/input" in self.path else 0]
        headers = "".join(f"{name}: {value}\r\n" for name, value in self.headers.items())
        with socket.create_connection(("127.0.0.1", port)) as server:
            server.sendall(f"{self.command} {self.path} HTTP/1.0\r\n{headers}\r\n".encode() + body)
            while self.connection not in select.select([server, self.connection], [], [])[0] and (piece := server.recv(65536)):
                self.wfile.write(piece)

    do_GET = do_HEAD = do_POST

    def log_message(self, *arguments):
        pass


listener = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
print(f"http://127.0.0.1:{listener.server_port}", flush=True)
listener.serve_forever()
