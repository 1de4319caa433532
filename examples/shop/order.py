"""An end-to-end test of the shop: order something, and wait until it is billed."""

import json
import os
import random
import time
import urllib.error
import urllib.request

SHOP = f"http://127.0.0.1:{os.environ.get('PORT', '8000')}/orders"


def place():
    """Order something for 19.99, and return the address of the order."""
    # `straybit disrupt` sets STRAYBIT_ID, so that it can repeat an order that failed.
    order_id = os.environ.get("STRAYBIT_ID") or random.randrange(100_000_000, 1_000_000_000)
    order = {"id": int(order_id), "price": 19.99}
    urllib.request.urlopen(SHOP, json.dumps(order).encode(), timeout=5).close()
    return f"{SHOP}/{order['id']}"


def billed(address):
    """Wait for the invoice, and return its price."""
    deadline = time.monotonic() + 3
    while time.monotonic() < deadline:
        try:
            with urllib.request.urlopen(address, timeout=5) as answer:
                return json.load(answer)["price"]
        except urllib.error.HTTPError as error:
            error.close()
            if error.code != 404:
                raise
            time.sleep(0.02)
    raise TimeoutError("the order was never billed")


if __name__ == "__main__":
    print("billed", billed(place()))
