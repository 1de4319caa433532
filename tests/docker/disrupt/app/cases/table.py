"""Defect: nothing frees the job of a worker that has died after its claim.

Fix: a claim is a lease, and billing is idempotent.
The queue is a table with a counter of attempts, the worker's id, and a log of events.
"""

import secrets
import time
from http import HTTPStatus

import psycopg
from psycopg.rows import dict_row

from . import FIXED
from ._database import connect, create_tables, find_invoice, write_invoice
from ._server import serve

WORKER = secrets.token_hex(3)
LEASE = "2 seconds" if FIXED else "1 year"
SCHEMA = """
CREATE TABLE IF NOT EXISTS jobs (
    id serial PRIMARY KEY, order_id bigint, cents int,
    status text DEFAULT 'waiting', attempts int DEFAULT 0, worker text, claimed_at timestamptz
);
CREATE TABLE IF NOT EXISTS job_events (id serial PRIMARY KEY, job_id int, worker text);
"""
CLAIM = """
UPDATE jobs SET status = 'running', attempts = attempts + 1, worker = %s, claimed_at = now()
WHERE id = (
    SELECT id FROM jobs
    WHERE status = 'waiting' OR (status = 'running' AND claimed_at < now() - %s::interval)
    LIMIT 1 FOR UPDATE SKIP LOCKED
) RETURNING id, order_id, cents
"""


def place(order):
    with connect(autocommit=True) as db:
        db.execute("INSERT INTO jobs (order_id, cents) VALUES (%(id)s, %(cents)s)", order)
    return HTTPStatus.ACCEPTED


def web():
    create_tables()
    with connect() as db:
        db.execute(SCHEMA)
    serve(post=place, get=find_invoice)


def do_job():
    with connect() as db:
        job = db.cursor(row_factory=dict_row).execute(CLAIM, [WORKER, LEASE]).fetchone()
        if job is None:
            return
        db.execute("INSERT INTO job_events (job_id, worker) VALUES (%s, %s)", [job["id"], WORKER])
    write_invoice({"id": job["order_id"], "cents": job["cents"]})
    with connect(autocommit=True) as db:
        db.execute("UPDATE jobs SET status = 'done' WHERE id = %(id)s", job)


def worker():
    while True:
        try:
            do_job()
        except psycopg.OperationalError as error:
            print("error:", error)
        time.sleep(0.3)
