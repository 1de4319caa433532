"""Defect: redis-py retries INCRBY and RPUSH, which Redis may have executed.

Fix: one script does both, and only for an order that it has not seen.
"""

from http import HTTPStatus

from redis import Redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

from . import FIXED
from ._server import serve

RECORD_SALE = """
local seen, revenue, sales = unpack(KEYS)
local order_id, cents = unpack(ARGV)
if redis.call('SADD', seen, order_id) == 0 then return 0 end
redis.call('INCRBY', revenue, cents)
return redis.call('RPUSH', sales, order_id)
"""


def web():
    redis = Redis("redis", socket_timeout=3, retry=Retry(ConstantBackoff(0.4), retries=8))

    def place(order):
        if FIXED:
            redis.eval(RECORD_SALE, 3, "seen", "revenue", "sales", order["id"], order["cents"])
        else:
            redis.incrby("revenue", order["cents"])
            redis.rpush("sales", order["id"])
        return HTTPStatus.OK

    serve(post=place)
