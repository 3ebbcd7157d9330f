"""Reads the key directory k and computes ciphertext as esdb-crypt(1) specifies them, then alters each byte."""
import base64
import ctypes
import ctypes.util
import json
import subprocess
import sys
from hashlib import blake2b
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent / "decoder"))
from esdb_checksum import checksum

MEMBER = "esdb-crypt-1"
sodium = ctypes.CDLL(ctypes.util.find_library("sodium"))


def unseal(key, data, associated):
    out, size = ctypes.create_string_buffer(len(data) - 40), ctypes.c_ulonglong
    assert sodium.crypto_aead_xchacha20poly1305_ietf_decrypt(
        out, None, None, data[24:], size(len(data) - 24), associated, size(len(associated)), data[:24], key) == 0
    return out.raw


def key_file(name):
    return unseal(bytes.fromhex(Path("master").read_text()), Path("k/live", name).read_bytes(), name.encode())


def with_checksum(data):
    return data + checksum(data).to_bytes(8, "little")[:4]


def crypt(text, *words):
    return subprocess.run(["esdb-crypt", *words], input=text, capture_output=True, text=True)


line = crypt('{"event_id":"e\\u0031","u":"ann","v":[1, 2]}', "encrypt", "--subject", ".u", "--field", ".v").stdout
value = json.loads(line)["v"]
sealed = base64.b64decode(value[MEMBER])
root = key_file("root-1")
assert root[32:64] == bytes(32) and Path("k/destroyed", root[64:].rstrip(b"\0").decode()).exists()
assert sealed[:16] == blake2b(b"ann", key=root[:32], digest_size=16).digest()
key = key_file(sealed[:16].hex())
assert key[:24] == sealed[:24] and key[88:] == b"ann".ljust(256, b"\0")
assert sealed[24:48] == blake2b(b".v\0e1\0[1,2]", key=key[56:88], digest_size=24).digest()
assert unseal(key[24:56], sealed[24:-4], key[:24]) == b"[1,2]"
assert sealed == with_checksum(sealed[:-4])

flipped = [sealed[:i] + bytes([sealed[i] ^ 1]) + sealed[i + 1:] for i in range(len(sealed))]
forged = [with_checksum(data[:-4]) for data in flipped[24:-4]]
cut = [with_checksum(sealed[:i]) for i in range(len(sealed) - 4)]
values = [{MEMBER: base64.b64encode(data).decode()} for data in flipped + forged + cut]
values += [{MEMBER: other} for other in ("", "!", 1, None, ["\n"], value)] + [{"a": 1, **values[30]}]
text = "".join(json.dumps(each, separators=(",", ":")) + "\n" for each in values)
result = crypt(text + json.dumps(value), "decrypt")
assert (result.returncode, result.stdout) == (5, text + "[1,2]\n"), result
assert result.stderr.count(": ciphertext ") == len(values), result.stderr
