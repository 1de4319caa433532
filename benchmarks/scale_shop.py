"""The test that `scale.py` gives to `straybit follow`: `python -S scale_shop.py REQUESTS BYTES`.

It posts REQUESTS orders of about BYTES bytes each to API_URL, and reads the replies.
"""

import http.client
import os
import sys

ITEM = b'{"article": "ink", "note": "leave the parcel with the neighbours on the left"}'


def order(number: int, size: int) -> bytes:
    items = b", ".join([ITEM] * (size // (len(ITEM) + 2)))
    head = b'{"customer": "customer-%d", "total": %d.75' % (number, 1200 + number)
    return b'%s, "items": [%s]}' % (head, items)


def main() -> None:
    requests, size = map(int, sys.argv[1:])
    api = http.client.HTTPConnection(os.environ["API_URL"].removeprefix("http://"), timeout=60)
    for number in range(requests):
        api.request("POST", "/orders", order(number, size), {"Content-Type": "application/json"})
        api.getresponse().read()


if __name__ == "__main__":
    main()
