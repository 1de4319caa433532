"""Post a random price as gzipped JSON with requests, and read it from the gzipped reply."""

import gzip
import json
import os
import sys

import requests
from prices import random_price

order = {"item": "lamp", "price": float(random_price())}
reply = requests.post(
    os.environ["SHOP_URL"] + "/orders",
    data=gzip.compress(json.dumps(order).encode()),
    headers={"Content-Type": "application/json", "Content-Encoding": "gzip"},
)
if not reply.ok:
    sys.exit(reply.text)
print("got", reply.json()["price"])
