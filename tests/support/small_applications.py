"""The services of small applications, and what a test of one ends with."""

import pytest

from straybit import TrialFailed
from straybit.causes.wording import describe_advice
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.trial.acceptance import advise
from straybit.report.suite.lanes import notes_on_data

POLICY = {"restart": "unless-stopped"}
REDIS = {
    "image": "redis:7-alpine",
    "command": "redis-server --protected-mode no --dir /data --appendonly yes --appendfsync always",
    "volumes": ["data:/data"],
}
POSTGRES = {
    "image": "postgres:16-alpine",
    "environment": {"POSTGRES_HOST_AUTH_METHOD": "trust"},
    "volumes": ["data:/var/lib/postgresql"],
    "healthcheck": {"test": "pg_isready -h 127.0.0.1", "interval": "0.5s", "retries": 120},
    **POLICY,
}
RUN_SQL = """
import psycopg
def run(statement):
    with psycopg.connect("host=db user=postgres") as db:
        return db.execute(statement).rowcount
"""
STORE = {"stores": {"db": {"kind": "redis"}}}
SERVE = """
import http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            status, body = 200, str(answer(self))
        except Exception as error:
            print(repr(error))
            status, body = 500, ""
        self.send_response(status)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(body.encode())
server = http.server.ThreadingHTTPServer(("", 8000), Handler)
server.serve_forever()
"""
"""Serves what the function `answer` returns."""
HELLO = f"answer = lambda _: 'hello'\n{SERVE}"
READER = f"import redis\nanswer = lambda _: redis.Redis('db').get('a')\n{SERVE}"
WEB = {"get": "8000/", "ports": [8000]}
"""The entry of `callers` for these."""


def python(source, **settings):
    """Return a service that runs some Python."""
    command = ["python", "-uc", source]
    return {"image": "python:3.12-slim", "command": command, "init": True, **settings}


def nginx(server, **settings):
    """Return a service of nginx, with the content of its block `server`."""
    script = (
        'echo "server { $$SERVER }" >/etc/nginx/conf.d/default.conf; exec nginx -g "daemon off;"'
    )
    environment = {"SERVER": server.replace("$", "$$")}
    command = ["sh", "-c", script]
    return {"image": "nginx:alpine", "command": command, "environment": environment, **settings}


def passes(cluster, fault):
    """Run a trial that must recover, and return it."""
    trial = cluster.trial(fault)
    trial.play(watch_s=0.5)
    trial.expect_recovered()
    return trial


def failure_of(cluster, fault):
    """Run a trial that must fail, and return the message with its advice, as a test shows it."""
    with pytest.raises(TrialFailed) as failure:
        passes(cluster, fault)
    return with_advice(cluster, failure.value)


def with_advice(cluster, failure):
    """Return the message of a failure, as a test shows it."""
    system = cluster._site.system
    system.trials.investigate(failure)
    advice = advise(failure, system, ())
    return "\n".join([str(failure), *describe_advice(advice)])


def gaps_of(cluster):
    """Return what a run would name as not tested."""
    return "\n".join(cluster._site.system.backend.describe_gaps())


def notes_of(trial):
    """Return what a run would say about the user's own data after a trial."""
    return "\n".join(notes_on_data([record_data(trial.history, zero=0)]))


def original_of(project):
    """Return the compose command for the original. While a copy runs, a plain one leads there."""
    return f"docker compose --project-name={project.name} --file=compose.yaml"
