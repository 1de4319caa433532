"""The client of the store. As a command, it stores a price, reads it back and prints it.

It finds the store in the environment variable STORE_URL.
"""

import os
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection

import guards

PRICE = "19.99"


def connect(timeout_s=None):
    """Return a connection to the store, for a `with` block."""
    address = os.environ["STORE_URL"].removeprefix("http://")
    return closing(HTTPConnection(address, timeout=timeout_s))


def put_price(connection, price):
    """Store a price. Raise RefusedError if the store rejects it."""
    body = price.encode()
    connection.request("PUT", "/price", body, guards.headers_for(body))
    reply = connection.getresponse()
    reason = reply.read().decode()
    if reply.status != HTTPStatus.OK:
        raise guards.RefusedError(reason)


def take_price(connection):
    """Return the stored price, or None if there is none. Raise RefusedError if it is rejected."""
    connection.request("GET", "/price")
    reply = connection.getresponse()
    price = reply.read()
    if reply.status == HTTPStatus.NOT_FOUND:
        return None
    try:
        guards.selected_guard()(price, reply.headers["X-Checksum"])
    except guards.DroppedError:
        return None
    except guards.StuckError:
        connection.sock.recv(1)
        raise ConnectionError("the store closed the connection") from None
    return price.decode()


if __name__ == "__main__":
    with connect() as store:
        put_price(store, PRICE)
        print(take_price(store))
