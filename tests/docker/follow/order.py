"""The end-to-end test of the application: send something, and wait until it comes back."""

import os
import sys
import time
import urllib.error
import urllib.request

URL = f"http://127.0.0.1:{os.environ['PORT']}"
body = bytes(range(1, 251)) * 80 if os.environ["MODE"] == "upload" else b'{"price": 19.99}'
urllib.request.urlopen(f"{URL}/orders", body, timeout=5).close()
deadline = time.monotonic() + 5
while True:
    try:
        with urllib.request.urlopen(f"{URL}/orders", timeout=5) as answer:
            found = answer.read()
        sys.exit(None if len(found) == len(body) else "another size")
    except urllib.error.HTTPError:
        if time.monotonic() > deadline:
            sys.exit("nothing came back")
        time.sleep(0.02)
