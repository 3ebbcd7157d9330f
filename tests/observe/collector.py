"""collector.py stream|dgram PATH: listens on a socket, but reads nothing until the file PATH.go exists. Then prints all."""
import os
import selectors
import socket
import sys
import time

kind, path = sys.argv[1:]
listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM if kind == "stream" else socket.SOCK_DGRAM)
listener.bind(path + ".new")
if kind == "stream":
    listener.listen()
os.rename(path + ".new", path)
while not os.path.exists(path + ".go"):
    time.sleep(0.02)  # sleep: between two looks
selector = selectors.DefaultSelector()
selector.register(listener, selectors.EVENT_READ)
while True:
    for key, _ in selector.select():
        if key.fileobj is listener and kind == "stream":
            selector.register(listener.accept()[0], selectors.EVENT_READ)
        elif data := os.read(key.fd, 1 << 20):
            os.write(1, data)
        else:
            selector.unregister(key.fileobj)
