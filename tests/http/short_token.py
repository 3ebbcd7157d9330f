"""short_token.py KEY-FILE SECONDS: prints a token that expires sooner than esdb-token would let it."""
import subprocess
import sys
import time

import jwt

key, seconds = sys.argv[1:]
model = subprocess.check_output(["esdb-token", "issue", "--key", key, "--allow", "stream/read=*"], text=True).strip()
claims = jwt.decode(model, options={"verify_signature": False})
claims["exp"] = int(time.time()) + int(seconds)
claims["iat"] = claims["nbf"] = claims["exp"] - 60
with open(key, encoding="ascii") as file:
    print(jwt.encode(claims, file.read(), algorithm="EdDSA"))
