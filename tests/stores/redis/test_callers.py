"""The services of the application must work again after a fault of Redis."""

import pytest
from drafted_suite import Suite, expect_verdicts
from drafting import KILL, ROLL
from ruamel.yaml import YAML

from .._live.services import adding, application

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

COUNTER = """
import time, redis
sentinels = redis.Sentinel([(f"sentinel-{n}", 26379) for n in (1, 2, 3)], socket_timeout=1)
client = redis.Redis('redis-1', socket_timeout=1)
while True:
    try:
        client.get("visits")
        client.incr("visits")
    except redis.RedisError as error:
        print(error)
    time.sleep(0.5)
"""
WEB = """
import http.server, os, redis
client = redis.Redis("db")
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/":
            client.execute_command(os.environ["VERB"], "visits")
        self.send_response(200)
        self.end_headers()
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""
WORKER = "import redis; redis.Redis('db').blpop('jobs')"


def test_an_application_must_find_the_new_primary(project):
    """It must do so while the old one is dead. After that, its reads would still work there."""
    suite = Suite(project, "sentinel", adding(shop=application(COUNTER)))
    assert "requests: {redis: [read, write]}" in project.description.read_text()
    project.edit("wait_for_replicas: 0", "wait_for_replicas: 1")  # a kill may lose a write
    output = suite.expect({KILL: "failed"}, "--straybit-budgets=recovered=30s")
    assert "another node took over, but shop did not follow in time" in output
    assert "Since the fault, shop has logged:" in output

    suite.change(("redis.Redis('redis-1',", "sentinels.master_for('shop',"))
    suite.expect({KILL: "passed"})


def test_in_place_only_checks_that_read_are_drafted(project):
    """A worker may exit if its policy starts it again. Each report names what is not tested."""
    needs = {"depends_on": ["db"]}
    shallow = {"test": "true", "interval": "1s"}
    ping = ["CMD", "python", "-c", "import redis; redis.Redis('db').ping()"]
    deep = {"test": ping, "interval": "10s"}
    project.write(
        {
            "db": {"image": "straybit-store:redis", "command": "--appendonly yes"},
            "viewer": application(WEB, environment=["VERB=GET"], **needs),
            "counter": application(WEB, environment=["VERB=INCR"], healthcheck=shallow, **needs),
            "checked": application("import signal; signal.pause()", healthcheck=deep, **needs),
            "worker": application(WORKER, restart="always", **needs),
        }
    )
    project.run("docker compose up --wait")

    assert "counter is not tested with db: a GET of 8000/ may have changed data" in project.init(
        in_place=True
    )
    assert YAML(typ="safe").load(project.description)["x-straybit"]["callers"] == {
        "viewer": {"requests": {"db": ["read"]}, "get": "8000/", "ports": [8000]},
        "counter": {"ports": [8000]},
        "checked": {},
        "worker": {"requests": {"db": ["subscribe"]}},
    }

    output = expect_verdicts(project, {KILL: "passed", ROLL: "passed"})
    assert project.run("docker compose exec db redis-cli get visits") == "1\n"
    summary, page = (
        (project.folder / "report" / name).read_text() for name in ("summary.md", "report.html")
    )
    for text in (output, summary, page):
        gaps = text.rpartition("Not tested")[2]
        assert gaps.count("counter with db: nothing shows") == 1
        # A single server can never have a partition, so only the page mentions that.
        assert ("No test of a partition for db" in gaps) == (text is page)
