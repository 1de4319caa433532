"""The amount that every client in this folder sends."""

from decimal import Decimal
from random import randrange


def random_price() -> Decimal:
    """Print and return a price between 10.01 and 99.99."""
    price = Decimal(f"{randrange(10, 100)}.{randrange(1, 100):02}")
    print("sent", price)
    return price
