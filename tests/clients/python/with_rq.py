"""Pass a random price to an rq job, which returns it. The worker imports this module."""

import os
import sys
import time

from prices import random_price
from redis import Redis
from rq import Queue


def bill(price):
    return price


if __name__ == "__main__":
    queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))
    job = queue.enqueue("with_rq.bill", price=random_price())
    while (result := job.latest_result()) is None:
        time.sleep(0.05)
    if result.exc_string:
        sys.exit(result.exc_string)
    print("got", result.return_value)
