"""The shop's test: order something for 19.99, and wait for its invoice."""

import json
import os
import random
import sys
import time
from contextlib import suppress
from urllib.error import HTTPError
from urllib.request import urlopen

url = f"http://127.0.0.1:{os.environ.get('PORT', '8000')}/orders"
number = int(os.environ.get("STRAYBIT_ID") or random.randrange(10**8, 10**9))
urlopen(url, json.dumps({"id": number, "price": 19.99}).encode(), timeout=10).close()
time.sleep(float(os.environ.get("WORK_S", "0")))
for _ in range(20):
    time.sleep(0.3)
    with suppress(HTTPError):
        print(json.load(urlopen(f"{url}/{number}", timeout=10)))
        sys.exit()
sys.exit("no invoice")
