"""The shop as a target, for trials."""

import sys
from contextlib import closing
from http.client import HTTPConnection

import client
import guards

from straybit.target import Answer, System

HANG_S = 3
"""A request that takes longer than this counts as hung."""


class Shop:
    def start(self, backend):
        store = ("127.0.0.1", backend.port())
        backend.run("store", [sys.executable, "-S", "store.py", str(store[1])])
        return RunningShop(store, backend.link("client:store", store, "http1"))


class RunningShop(System):
    steady_s = 0.2

    def __init__(self, direct, proxied):
        self.direct = direct
        self.proxied = proxied

    def steady(self):
        try:
            price = round_trip(self.direct)
        except OSError as error:
            yield f"the store does not answer: {error}"
        else:
            if price != client.PRICE:
                yield f"the store returned {price}"

    def drive(self, link):
        try:
            price = round_trip(self.proxied)
        except guards.RefusedError as error:
            yield Answer(request="", noticed_by=str(error))
        except TimeoutError:
            yield Answer(request="", hung=True)
        else:
            yield Answer(request="", wrong="" if price == client.PRICE else f"returned {price}")


def round_trip(address):
    """Store the price, and return what comes back."""
    with closing(HTTPConnection(*address, timeout=HANG_S)) as store:
        client.put_price(store, client.PRICE)
        return client.take_price(store)
