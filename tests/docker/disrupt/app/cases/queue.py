"""Defect: BRPOP removes a job from Redis before the worker has done it.

Fix: the job stays in a second list until its invoice is written, and billing is idempotent.
In `queue-patient`, the worker pauses for 10 s after an error. That is slow, but loses nothing.
"""

import json
import time
from http import HTTPStatus

import psycopg
from redis import ReadOnlyError, Redis, RedisError

from . import FIXED, VARIANT
from ._database import create_tables, find_invoice, write_invoice
from ._server import serve

PAUSE_AFTER_ERROR_S = 10 if VARIANT == "patient" else 0.3


class FailoverRedis(Redis):
    """Reconnects when its server has become a replica."""

    def execute_command(self, *args, **options):
        try:
            return super().execute_command(*args, **options)
        except ReadOnlyError:
            self.connection_pool.disconnect()
            raise


redis = FailoverRedis.from_url("redis://redis", socket_timeout=3)


def place(order):
    redis.lpush("jobs", json.dumps(order))
    return HTTPStatus.ACCEPTED


def web():
    create_tables()
    serve(post=place, get=find_invoice)


def pop_and_bill():
    if popped := redis.brpop("jobs", timeout=2):
        write_invoice(json.loads(popped[1]))


def bill_and_acknowledge():
    unfinished = redis.lindex("active", 0)
    if job := unfinished or redis.blmove("jobs", "active", 2, src="RIGHT"):
        write_invoice(json.loads(job))
        redis.lrem("active", 1, job)


def worker():
    do_job = bill_and_acknowledge if FIXED else pop_and_bill
    while True:
        try:
            do_job()
        except (RedisError, psycopg.OperationalError) as error:
            print("error:", error)
            time.sleep(PAUSE_AFTER_ERROR_S)
