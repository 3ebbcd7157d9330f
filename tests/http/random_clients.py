"""The clients of random_requests.py. Each sends the requests in order, and yields for each a dictionary: status, headers (in lower
case), body and is_new (the connection), or else error."""
import functools
import http.client
import json
import os
import pathlib
import subprocess
import tempfile

import requests

TIMEOUT_S = 120


def body_of(r):
    return (piece.encode() for piece in r.chunks) if r.chunks else r.body and r.body.encode()


def answer(status, headers, body, is_new):
    return {"status": status, "headers": {k.lower(): v for k, v in headers}, "body": body.decode(), "is_new": is_new}


def with_http_client(url, all_requests):
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=TIMEOUT_S)
    for r in all_requests:
        is_new = connection.sock is None
        try:
            connection.request(r.method, r.target, body_of(r), r.headers)
            response = connection.getresponse()
            yield answer(response.status, response.getheaders(), response.read(), is_new)
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            yield {"error": repr(error)}


def with_requests(url, all_requests):
    session = requests.Session()
    session.trust_env = False
    connections = []

    class Counted(requests.packages.urllib3.connection.HTTPConnection):
        def connect(self):
            connections.append(True)
            super().connect()

    class Pool(requests.packages.urllib3.HTTPConnectionPool):
        ConnectionCls = Counted

    session.get_adapter(url).poolmanager.pool_classes_by_scheme = {"http": Pool}
    for r in all_requests:
        connections.clear()
        try:
            response = session.request(r.method, url + r.target, data=body_of(r), headers=r.headers, timeout=TIMEOUT_S)
            yield answer(response.status_code, response.headers.items(), response.content, bool(connections))
        except requests.RequestException as error:
            yield {"error": repr(error)}


def with_node(client, url, all_requests):
    script = pathlib.Path(__file__).with_name("random_clients.mjs")
    lines = "".join(json.dumps({k: vars(r)[k] for k in ("method", "target", "headers", "body", "chunks")}) + "\n" for r in all_requests)
    done = subprocess.run(["node", script, client, url], input=lines.encode(), stdout=subprocess.PIPE, check=True)
    return map(json.loads, done.stdout.splitlines())


def curl_options(url, r, name):
    options = [("url", url + r.target), ("output", f"{name}.body"), ("dump-header", f"{name}.head"), ("max-time", TIMEOUT_S),
               ("noproxy", "*"), ("write-out", "%{exitcode} %{num_connects} %{errormsg}\n")]
    options += [("header", f"{k}: {v}") for k, v in r.headers.items()]
    if r.chunks:
        options.append(("header", "Transfer-Encoding: chunked"))
    if r.body is not None:
        pathlib.Path(f"{name}.sent").write_text(r.body)
        options.append(("data-binary", f"@{name}.sent"))
    method = "head" if r.method == "HEAD" else f"request = {r.method}"
    return f"{method}\ngloboff\nsilent\n" + "".join(f"{k} = {json.dumps(str(v))}\n" for k, v in options)


def with_curl(url, all_requests):
    with tempfile.TemporaryDirectory(dir=os.getcwd()) as directory:
        config = "next\n".join(curl_options(url, r, f"{directory}/{i}") for i, r in enumerate(all_requests))
        done = subprocess.run(["curl", "-q", "-K", "-"], input=config, stdout=subprocess.PIPE, text=True, check=False)
        for i, (r, line) in enumerate(zip(all_requests, done.stdout.splitlines())):
            status, connects, message = line.split(" ", 2)
            if status != "0":
                yield {"error": message}
                continue
            first, *headers = pathlib.Path(f"{directory}/{i}.head").read_text().strip().split("\n\n")[-1].splitlines()
            file = pathlib.Path(f"{directory}/{i}.body")
            body = file.read_bytes() if file.exists() and r.method != "HEAD" else b""  # there it has the headers
            yield answer(int(first.split()[1]), (h.split(": ", 1) for h in headers), body, connects != "0")


CLIENTS = {"http.client": with_http_client, "requests": with_requests, "http": functools.partial(with_node, "http"),
           "fetch": functools.partial(with_node, "fetch"), "curl": with_curl}
