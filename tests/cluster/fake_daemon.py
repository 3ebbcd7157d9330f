"""fake_daemon.py STORE: answers each question on the store's socket with the file answers/QUESTION, without its numbers.
It refuses a question for which there is no file."""
import os
import re
import socketserver
import struct
import sys

TEXT = 51
ESDB_EUSAGE = -10001


class Client(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        while len(head := self.rfile.read(16)) == 16:
            question = self.rfile.read(struct.unpack("<4xI8x", head)[0] - 16).decode()
            try:
                with open("answers/" + re.sub(r" \d+", "", question), "rb") as f:
                    code, text = 0, f.read()
            except FileNotFoundError:
                code, text = ESDB_EUSAGE, b"unknown request"
            self.wfile.write(struct.pack("<HHIQi", TEXT, 0, 20 + len(text), 0, code) + text)


path = os.path.join(sys.argv[1], "esdb.sock")
if os.path.exists(path):
    os.unlink(path)
socketserver.ThreadingUnixStreamServer(path, Client).serve_forever()
