"""offers.py URL [NAME...]: prints what the tools in $PATH and their server at URL offer, one fact a line:

  option     TOOL, and a line of its --help=options
  address    TOOL, an option of it (or each NAME), and whether the server passes it on without a value, and with one
  route      METHOD PATH
  parameter  METHOD PATH, and a parameter as in /openapi.json"""
import http.client
import json
import os
import shutil
import struct
import subprocess
import sys

URL, *NAMES = sys.argv[1:]
server = http.client.HTTPConnection(URL.removeprefix("http://"), timeout=60)


def request(method: str, path: str, body: bytes = b"") -> bytes:
    server.request(method, path, body or None)
    return server.getresponse().read()


def verdict(tool: str, option: str) -> str:
    """The server names the first option that it refuses. The second one here keeps it from running the tool."""
    body = b"".join(b"o" + struct.pack("<I", len(word)) + word.encode() for word in (option, "no-such-option"))
    return "passed" if b"--no-such-option cannot" in request("POST", f"/tools/{tool}", body) else "refused"


def print_tool(tool: str) -> None:
    lines = subprocess.check_output([tool, "--help=options"], text=True).splitlines()
    for line in lines:
        print("option", tool, line, sep="\t")
    if verdict(tool, "no-such-option") == "passed":
        for name in NAMES or filter(None, (line.split("\t")[1][2:] for line in lines)):
            print("address", tool, name, verdict(tool, name), verdict(tool, f"{name}=1"), sep="\t")


def main() -> None:
    for tool in sorted(os.listdir(os.path.dirname(shutil.which("esdb-read") or ""))):
        if tool.startswith("esdb-"):
            print_tool(tool)
    for path, operations in json.loads(request("GET", "/openapi.json"))["paths"].items():
        for method, operation in operations.items():
            route = f"{method.upper()} {path}"
            print("route", route, sep="\t")
            for parameter in operation["parameters"]:
                print("parameter", route, json.dumps(parameter, separators=(",", ":")), sep="\t")


main()
