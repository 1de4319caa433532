"""Order something for 19.99, and print its invoice."""

import json
import os
import random
from urllib.request import urlopen

number = int(os.environ.get("STRAYBIT_ID") or random.randrange(10**8, 10**9))
url = f"http://127.0.0.1:{os.environ['PORT']}/orders"
urlopen(url, json.dumps({"id": number, "price": 19.99}).encode(), timeout=20).read()
print(json.load(urlopen(f"{url}/{number}", timeout=20)))
