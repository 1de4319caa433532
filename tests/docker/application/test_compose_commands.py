"""`down` and `up`, and an update, by compose itself."""

import pytest
from small_applications import (
    HELLO,
    READER,
    REDIS,
    STORE,
    WEB,
    failure_of,
    gaps_of,
    nginx,
    original_of,
    passes,
    python,
)

from straybit import DownAndUp, Reboot, RollingRestart, Update
from straybit.chaos.errors import UnsupportedError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

DESCRIPTION = {**STORE, "callers": {"web": {**WEB, "requests": {"db": ["read"]}}}}
DB = {**REDIS, "healthcheck": {"test": "redis-cli ping", "interval": "0.5s"}}
AFTER_DB = {"depends_on": {"db": {"condition": "service_healthy"}}}
AFTER_JOB = {"depends_on": {"job": {"condition": "service_completed_successfully"}}}


def job(line):
    return python(f"import redis; db = redis.Redis('db'); {line}", **AFTER_DB)


def test_jobs_and_hooks_run_again_but_only_in_the_copy(start, project):
    """The original has finished that job, so the copy has not run it before."""
    hooks = {
        name: [{"command": ["python", "-c", f"import redis; redis.Redis('db').incr('{name}')"]}]
        for name in ("post_start", "pre_stop")
    }
    services = {
        "db": DB,
        "job": job("db.incr('jobs')"),
        "web": python(READER, volumes=["/cache"], **AFTER_JOB, **hooks),
    }
    cluster = start(services, DESCRIPTION, volumes=["data"], is_up=True)
    containers = original_of(project)
    original = project.run(f"{containers} ps --all --quiet")

    def counts():
        return list(map(int, cluster.exec("db", "redis-cli mget jobs post_start").split()))

    jobs, starts = counts()
    for _ in range(2):
        passes(cluster, DownAndUp())

    assert (jobs, counts()) == (1, [3, starts + 2])
    assert cluster.exec("db", "redis-cli get pre_stop").strip() == "2"
    assert project.run(f"{containers} ps --all --quiet") == original
    assert project.run(f"{containers} exec db redis-cli mget jobs pre_stop").split() == ["1"]


def test_a_job_that_works_only_once_fails_up(start):
    """Compose never starts the service that waits for it."""
    services = {
        "db": DB,
        "job": job("assert db.setnx('schema', 1), 'the schema exists'"),
        "web": python(READER, **AFTER_JOB),
    }
    message = failure_of(start(services, DESCRIPTION, volumes=["data"]), DownAndUp())
    assert "docker compose up failed" in message
    assert "the schema exists" in message
    assert "Likely cause: `up` runs each job again, and the job job exited" in message


@pytest.mark.parametrize(
    ("fault", "init", "role"),
    [(DownAndUp(), False, "PID 1"), (RollingRestart("db"), True, "the main process")],
    ids=["down", "roll"],
)
def test_a_shell_that_swallows_the_signal_is_named(start, fault, init, role):
    """Redis would have saved its data at a clean stop."""
    script = "redis-server --protected-mode no --dir /data; true"
    db = {**REDIS, "command": ["sh", "-c", script], "stop_grace_period": "2s", "init": init}
    message = failure_of(start({"db": db}, STORE, volumes=["data"], budget_s=3), fault)
    assert f"Likely cause: In db, the shell `sh` is {role}" in message
    assert "To prevent it: start `redis-server` with `exec`" in message


def with_front(**dependency):
    needs = {"web": {"condition": "service_started", **dependency}}
    front = nginx("listen 80; location / { proxy_pass http://web:8000; }", depends_on=needs)
    return {"web": python(HELLO), "front": front}


FRONT = {"callers": {"web": WEB, "front": {"get": "80/", "ports": [80]}}}


def test_a_proxy_that_keeps_the_old_address_is_named(start):
    """The failure says that straybit has forced the change, and when that really happens."""
    message = failure_of(start(with_front(), FRONT, budget_s=3), Update("web"))
    assert "front answers GET / with status 502" in message
    assert "straybit forced another address on web, and front still calls the old one" in message


def test_compose_restarts_a_proxy_that_asks_for_it(start):
    """That is one of the remedies. Only the updated service gets a new container."""
    cluster = start(with_front(restart=True), FRONT)
    for _ in range(2):
        before = [cluster.exec(name, "hostname") for name in ("web", "front")]
        trial = passes(cluster, Update("web"))
        assert cluster.exec("web", "hostname") != before[0]
        assert cluster.exec("front", "hostname") == before[1]
        assert trial.history.effects == ["web got another address"]
    assert "after an update" not in gaps_of(cluster)


POLLER = """
import socket, time, urllib.request
while not time.sleep(0.1):
    try:
        address = globals().get("address") or socket.gethostbyname("web")
        urllib.request.urlopen(f"http://{address}:8000/", timeout=1)
    except OSError as error:
        print(error)
"""


def test_a_worker_that_keeps_the_old_address_fails_without_any_page(start):
    """It keeps running, so only the placeholder sees that."""
    services = {"web": python(HELLO), "worker": python(POLLER, depends_on=["web"])}
    cluster = start(services, {"callers": {"web": WEB, "worker": {}}}, budget_s=3)
    assert "worker has called web only at its old address" in failure_of(cluster, Update("web"))


def test_a_caller_that_no_check_makes_call_is_not_tested(start):
    """Its page is its own, and it would fail for /api."""
    server = "listen 80; location / { return 200; } location /api { proxy_pass http://web:8000; }"
    cluster = start({"web": python(HELLO), "front": nginx(server, depends_on=["web"])}, FRONT)
    passes(cluster, Update("web"))
    assert "Whether front finds web after an update" in gaps_of(cluster)


def test_a_fixed_address_stays(start):
    """That is another remedy."""
    services = with_front()
    services["web"]["networks"] = {"default": {"ipv4_address": "10.213.7.9"}}
    network = {"internal": True, "ipam": {"config": [{"subnet": "10.213.7.0/24"}]}}
    cluster = start(services, FRONT, networks={"default": network})
    assert "web kept its address" in passes(cluster, Update("web")).history.effects[0]


def test_none_of_them_runs_in_place(start):
    """They would stop the user's own application."""
    cluster = start({"web": python(HELLO)}, {"copy": False, "callers": {"web": WEB}})
    for fault in (Reboot(), DownAndUp(), Update("web")):
        with pytest.raises(UnsupportedError, match="needs a copy.*Remove `copy: false`"):
            cluster.trial(fault)
