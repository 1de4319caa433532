"""Orders with a checksum, for the applications in the tests of verdicts."""

import zlib

PRICE = b"19.99"


def crc(data):
    return b"%08x" % zlib.crc32(data)


def sealed(price):
    return b'%s {"price": %s}' % (crc(b'{"price": %s}' % price), price)


def opened(item):
    """Return the price in a sealed order, and whether its checksum is right."""
    checksum, _, order = item.partition(b" ")
    return order[len(b'{"price": ') : -1], checksum == crc(order)


def store(network, price):
    return network.write("worker:db", b"SET", b"invoice", price)
