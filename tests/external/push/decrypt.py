"""Verifies and decrypts pushes with libraries that share no code with the node. JSON on stdin and stdout."""

import base64
import json
import re
import sys
import time

import http_ece
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, utils


def decode(text):
    return base64.urlsafe_b64decode(text + "==")


def number(raw):
    return int.from_bytes(raw, "big")


def verify(authorization, public_key, origin):
    token, key = re.fullmatch(r"vapid t=(\S+), k=(\S+)", authorization).groups()
    assert key == public_key
    signed, signature = token.rsplit(".", 1)
    signature = decode(signature)
    signature = utils.encode_dss_signature(number(signature[:32]), number(signature[32:]))
    key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), decode(key))
    key.verify(signature, signed.encode(), ec.ECDSA(hashes.SHA256()))
    header, claims = (json.loads(decode(part)) for part in signed.split("."))
    assert header["alg"] == "ES256" and claims["aud"] == origin, (header, claims)
    assert time.time() < claims["exp"] < time.time() + 86400, claims
    assert re.match("https://|mailto:", claims["sub"]) and "localhost" not in claims["sub"], claims


given = json.load(sys.stdin)
private_key = ec.derive_private_key(number(decode(given["private_key"])), ec.SECP256R1())
payloads = []
for headers, body in given["pushes"]:
    verify(headers["authorization"], given["public_key"], given["origin"])
    assert re.fullmatch(r"[A-Za-z0-9_-]{1,32}", headers["topic"])
    plain = http_ece.decrypt(bytes(body), private_key=private_key, auth_secret=decode(given["auth"]))
    payloads.append(json.loads(plain))
    ttl = "45" if "call" in payloads[-1]["notification"]["data"] else "86400"
    assert [headers[name] for name in ("content-encoding", "ttl", "urgency")] == ["aes128gcm", ttl, "high"]
json.dump(payloads, sys.stdout)
