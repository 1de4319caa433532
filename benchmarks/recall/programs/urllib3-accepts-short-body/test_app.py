import os
from pathlib import Path

from app import download


def test_download():
    target = Path(f"out/{os.environ['STRAYBIT_ID']}.csv")
    download("prices.csv", target)
    assert target.read_bytes() == Path("store/shop/prices.csv").read_bytes()
