"""The shop's only test. pytest can run it, and it is also a command."""

import client


def test_the_price_comes_back():
    """The client reads the price that it stored."""
    with client.connect() as store:
        client.put_price(store, client.PRICE)
        price = client.take_price(store)
    assert price == client.PRICE, f"expected {client.PRICE}, got {price}"


if __name__ == "__main__":
    test_the_price_comes_back()
