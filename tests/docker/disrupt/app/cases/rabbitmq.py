"""Defect: with `auto_ack`, RabbitMQ forgets a job as soon as it has sent it.

Fix: the worker acknowledges a job after writing its invoice, and billing is idempotent.
"""

import json
import time
from contextlib import contextmanager
from http import HTTPStatus

import pika
import psycopg
from pika.exceptions import AMQPError

from . import FIXED
from ._database import create_tables, find_invoice, write_invoice
from ._server import serve

PERSISTENT = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent)


@contextmanager
def open_channel():
    with pika.BlockingConnection(pika.ConnectionParameters("broker", heartbeat=5)) as connection:
        yield connection.channel()


def place(order):
    with open_channel() as channel:
        channel.confirm_delivery()
        channel.basic_publish("", "jobs", json.dumps(order), PERSISTENT, mandatory=True)
    return HTTPStatus.ACCEPTED


def web():
    create_tables()
    with open_channel() as channel:
        channel.queue_declare("jobs", durable=True)
    serve(post=place, get=find_invoice)


def consume():
    with open_channel() as channel:
        for delivery, _, job in channel.consume("jobs", auto_ack=not FIXED):
            write_invoice(json.loads(job))
            if FIXED:
                channel.basic_ack(delivery.delivery_tag)


def worker():
    while True:
        try:
            consume()
        except (AMQPError, OSError, psycopg.OperationalError) as error:
            print("error:", repr(error))
            time.sleep(0.3)
