import os
from pathlib import Path

import requests


def download(name, target):
    reply = requests.get(f"{os.environ['STORE_URL']}/shop/{name}", timeout=30)
    reply.raise_for_status()
    Path(target).write_bytes(reply.content)


if __name__ == "__main__":
    download("prices.csv", f"out/{os.environ['STRAYBIT_ID']}.csv")
