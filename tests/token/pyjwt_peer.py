"""Tokens by PyJWT, written from docs/building/tokens.md alone.

pyjwt_peer.py verify STORE_URI <TOKEN    checks each link, and prints its id
pyjwt_peer.py sign KEY_FILE STORE_URI    prints a token for reading order-1
"""

import hashlib
import sys
import time

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

BASE58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


def public_key(did: str) -> Ed25519PublicKey:
    number = 0
    for digit in did.removeprefix("did:key:z"):
        number = number * 58 + BASE58.index(digit)
    return Ed25519PublicKey.from_public_bytes(number.to_bytes(34, "big").removeprefix(b"\xed\x01"))


def did_of(key: Ed25519PublicKey) -> str:
    raw = key.public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
    number = int.from_bytes(b"\xed\x01" + raw, "big")
    return "did:key:z" + "".join(BASE58[number // 58**i % 58] for i in reversed(range(47)))


def id_of(link: str) -> str:
    return hashlib.sha256(link.encode()).hexdigest()


def verify(audience: str) -> None:
    links = sys.stdin.read().strip().split("~")
    for n, link in enumerate(links):
        issuer = jwt.decode(link, options={"verify_signature": False})["iss"]
        claims = jwt.decode(link, public_key(issuer), algorithms=["EdDSA"], audience=audience)
        assert claims["prf"] == [id_of(proof) for proof in links[n + 1 : n + 2]]
        audience = issuer
        print(id_of(link))


def sign(key_file: str, store: str) -> None:
    with open(key_file, encoding="ascii") as f:
        text = f.read()
    key = serialization.load_pem_private_key(text.encode(), None)
    proofs = text.split("-----")[-1].split()[-1:]
    now = int(time.time())
    claims = {
        "iss": did_of(key.public_key()),
        "aud": store,
        "nbf": now,
        "exp": now + 900,
        "att": [{"can": "stream/read", "with": f"{store}/stream/order-1"}],
        "prf": [id_of(proof.split("~")[0]) for proof in proofs],
    }
    print("~".join([jwt.encode(claims, key, algorithm="EdDSA"), *proofs]))


if sys.argv[1] == "verify":
    verify(sys.argv[2])
else:
    sign(sys.argv[2], sys.argv[3])
