"""Pass a random price to a Celery task, which returns it. The worker imports this module."""

import os
import time

from celery import Celery
from prices import random_price

app = Celery("shop", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task(name="bill")
def bill(price):
    return price


if __name__ == "__main__":
    result = bill.delay(price=random_price())
    # `get` alone would take the result from GET or from a subscription, whichever has it first.
    while not result.ready():
        time.sleep(0.05)
    print("got", result.get())
