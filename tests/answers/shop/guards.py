"""What the shop does with a price that it receives. The store and its client do the same.

The environment variable GUARD selects one of the functions below.
"""

import os
import sys
import zlib

PRICE_LIST = {b"19.99", b"250.00"}
MAX_PRICE = 25


class RefusedError(Exception):
    """The receiver rejects the price, and says so."""


class DroppedError(Exception):
    """The receiver discards the price, and tells nobody."""


class StuckError(Exception):
    """The receiver waits for another copy of the price, which never comes."""


def no_check(price, checksum):
    """Accept any price."""


def checksum(price, checksum):
    """Refuse a price that does not match its checksum."""
    if checksum != checksum_of(price):
        raise RefusedError("checksum mismatch")


def business_rule(price, checksum):
    """Refuse a price that is not in the price list. This happens to catch every flip."""
    if price not in PRICE_LIST:
        raise RefusedError("not in the price list")


def range_check(price, checksum):
    """Refuse a price that is too high. This catches only large changes."""
    if float(price) > MAX_PRICE:
        raise RefusedError("out of range")


def silent_drop(price, checksum):
    """Discard a price that does not match its checksum."""
    if checksum != checksum_of(price):
        raise DroppedError


def hang(price, checksum):
    """Get stuck on a price that is not in the price list."""
    if price not in PRICE_LIST:
        raise StuckError


def quoting_log(price, checksum):
    """Accept any price, but always log an error that quotes it."""
    print(f"ERROR no discount for the price {price.decode()}", file=sys.stderr, flush=True)


def selected_guard():
    """Return the function that GUARD names."""
    return globals()[os.environ["GUARD"]]


def checksum_of(price):
    """Return the CRC-32 of a price, in hexadecimal."""
    return f"{zlib.crc32(price):08x}"


def headers_for(price):
    """Return the headers to send with a price. They have a checksum only if the guard needs it."""
    headers = {"Content-Type": "text/plain", "Content-Length": str(len(price))}
    if selected_guard() in (checksum, silent_drop):
        headers["X-Checksum"] = checksum_of(price)
    return headers
