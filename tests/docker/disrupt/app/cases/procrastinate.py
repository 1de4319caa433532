"""Defect: procrastinate retries a task that is not idempotent.

Fix: billing is idempotent. In both versions, a thread frees the jobs of dead workers.
"""

import threading
import time
from contextlib import suppress
from http import HTTPStatus

import procrastinate
import psycopg

from ._database import connect, create_tables, find_invoice, write_invoice
from ._server import serve

URL = "postgresql://postgres@db?connect_timeout=3&tcp_user_timeout=3000"
FREE_STALLED_JOBS = """
SELECT procrastinate_retry_job_v2(job.id, now(), NULL, NULL, NULL) FROM procrastinate_jobs job
WHERE status = 'doing'
AND (SELECT max(at) FROM procrastinate_events WHERE job_id = job.id) < now() - interval '3 seconds'
"""

app = procrastinate.App(connector=procrastinate.PsycopgConnector(conninfo=URL, min_size=1))


@app.task(name="bill", retry=procrastinate.RetryStrategy(wait=1))
def bill(order):
    write_invoice(order)


def place(order):
    bill.defer(order=order)
    return HTTPStatus.ACCEPTED


def web():
    create_tables()
    with app.open():
        if not app.check_connection():
            app.schema_manager.apply_schema()
        serve(post=place, get=find_invoice)


def free_stalled_jobs():
    while True:
        with suppress(psycopg.Error), connect(autocommit=True) as db:
            db.execute(FREE_STALLED_JOBS)
        time.sleep(1)


def worker():
    threading.Thread(target=free_stalled_jobs, daemon=True).start()
    while True:  # the worker ends after an error of its database
        with suppress(procrastinate.exceptions.ConnectorException):
            # After an outage, it may no longer be notified of new jobs.
            app.run_worker(install_signal_handlers=False, fetch_job_polling_interval=1)
        time.sleep(0.3)
