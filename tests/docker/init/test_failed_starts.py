"""A service that fails or has blanks is named, and stops no other one."""

import re

import pytest
from drafting import KILL, assert_verdicts, run_suite

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

REDIS = {"image": "redis:7-alpine", "command": "redis-server --protected-mode no --appendonly yes"}
INIT = "straybit init --file compose.yaml"


def shell(script, **settings):
    return {
        "image": "python:3.12-slim",
        "command": ["bash", "-c", script],
        "init": True,
        **settings,
    }


@pytest.mark.parametrize("restart", ["no", "always"])
def test_a_service_that_exits_is_named_with_its_log(project, restart):
    """The others get their suite. The log's password is masked."""
    secret = {"DB_PASSWORD": "poppy-3Kd8"}
    broken = shell("echo no room for $$DB_PASSWORD; exit 3", environment=secret, restart=restart)
    project.write({"cache": REDIS, "broken": broken})
    output = project.init()
    assert "broken has exited with status 3.\nIts log ends with:\n  no room for" in output
    assert "No test for broken" in output
    assert "poppy" not in output


@pytest.mark.parametrize("is_awaited", [False, True])
def test_an_unhealthy_service_is_named_with_its_output(project, is_awaited):
    """Its container is gone by then. If another service waits for it, compose itself fails."""
    check = {"test": "echo not yet; false", "interval": "1s", "retries": 1}
    needs = {"db": {"condition": "service_healthy" if is_awaited else "service_started"}}
    db = shell("echo no room; sleep 600", healthcheck=check)
    project.write({"db": db, "web": shell("sleep 600", depends_on=needs)})
    output = project.run(INIT, exit_codes=[2])
    assert "`healthcheck` printed:\n  not yet\nIts log ends with:\n  no room" in output


@pytest.mark.parametrize("restart", ["no", "always"])
def test_an_exit_is_named_before_the_service_that_it_makes_unhealthy(project, restart):
    """A job that has finished is not to blame."""
    check = {"test": "echo no db; false", "interval": "1s", "retries": 6}
    db = shell("sleep 2; echo no such library; exit 1", restart=restart)
    project.write({"a-proxy": shell("sleep 600", healthcheck=check), "db": db, "job": shell(":")})
    output = project.run(INIT, exit_codes=[2])
    assert re.search(r"(?s)db has exited.*no such library.*a-proxy did not become healthy", output)
    assert "job" not in output


def test_an_exit_during_the_first_tries_is_named(project):
    """The description is only about the proxy, whose traffic fails without the other service."""
    db = shell("until test -e /run/shared/asked; do sleep 0.1; done; echo no room; exit 3")
    traffic = "touch /run/shared/asked; while getent hosts db; do sleep 0.1; done; sleep 1; false"
    shared = {"volumes": ["shared:/run/shared"]}
    project.write(
        {"proxy": shell("sleep 600") | shared, "db": db | shared},
        **{"volumes": {"shared": {}}, "x-straybit": {"traffic": {"proxy": traffic}}},
    )
    (project.folder / "test_it.py").write_text("def test_it(cluster): ...")
    output = project.run("pytest --straybit-target=compose.yaml", exit_codes=[1])
    assert re.search(r"(?s)db has exited with status 3.*no room", output)


def test_a_store_that_crashed_in_its_set_up_is_named(project):
    """It runs after its restart, but without the rest of that set-up."""
    script = f"mkdir /tmp/begun && exit 1; exec {REDIS['command']}"
    project.write({"cache": REDIS | {"command": ["sh", "-c", script], "restart": "always"}})
    assert "cache exited during its start" in project.init()


def test_a_node_that_starts_late_belongs_to_its_store(project):
    """This one waits for the first key, which `init` writes after it has looked for stores."""
    script = (
        "until redis-cli -h primary randomkey | grep -q .; do sleep 0.2; done; "
        f"exec {REDIS['command']} --replicaof primary 6379"
    )
    project.write({"primary": REDIS, "replica": REDIS | {"command": ["sh", "-c", script]}})
    assert "replica started late" in project.init()
    assert "nodes: [primary, replica]" in project.description.read_text()


def test_a_blank_is_reported_before_any_container_starts(project):
    """With nothing else to test, it is an error."""
    node = shell("touch /seen/started; sleep 600", volumes=["./seen:/seen"])
    blank = {"node": "COMMAND"}
    description = {"copy": False, "write": blank, "read": blank}
    project.write({"node": node}, **{"x-straybit": description})
    (project.folder / "test_it.py").write_text("def test_it(cluster): ...")
    output = project.run("pytest --straybit-target=compose.yaml", exit_codes=[1])
    assert "`write` of node is still COMMAND" in output
    assert not (project.folder / "seen").exists()


def test_blanks_skip_only_the_tests_of_their_services(project):
    """Two peers are unknown, and one Redis has a password that straybit cannot find."""
    peer = "python -m http.server & while sleep 1; do (</dev/tcp/{}/8000); done"
    locked = REDIS | {"command": ["sh", "-c", "echo requirepass $$(hostname) | redis-server -"]}
    peers = {"a": shell(peer.format("b")), "b": shell(peer.format("a"))}
    project.write({"cache": REDIS, "locked": locked, **peers})
    assert "PASSWORD in `stores` of locked" in project.init()

    output, verdicts = run_suite(project, project.folder / "report", "-k", f"{KILL} or storm")

    skipped = [f"{KILL}_in_peers", f"{KILL}_in_locked", "test_a_storm_does_no_harm"]
    expected = {f"{KILL}_in_cache": "passed", **dict.fromkeys(skipped, "skipped")}
    assert_verdicts(verdicts, expected, output)
    assert "\n  a, b: `healthy` of peers is still COMMAND" in output
    assert "\n  locked: stores.locked.password is still PASSWORD" in output

    strict = f"pytest chaos-tests -k {KILL}_in_cache --straybit-forbid-skip"
    assert "forbid-skip fails it without a, b, locked" in project.run(strict, exit_codes=[1])


def test_blank_keys_skip_only_the_tests_of_their_server(project):
    """Only its refusal shows that they are blanks."""
    minio = {"image": "straybit-store:minio", "command": "minio server /data"}
    s3 = {"minio": {"access_key": "KEY", "secret_key": "SECRET", "port": 9000}}
    description = {"copy": False, "s3": s3, "stores": {"cache": {"kind": "redis"}}}
    project.write({"cache": REDIS, "minio": minio}, **{"x-straybit": description})
    test = "def test_{0}(cluster): cluster.trial(Kill('{0}')).play()\n"
    source = "from straybit import Kill\n" + test.format("cache") + test.format("minio")
    (project.folder / "test_it.py").write_text(source)
    output = project.run("pytest --straybit-target=compose.yaml")
    assert "1 passed, 1 skipped" in output
    assert "\n  minio: `s3` of minio still has KEY and SECRET" in output
