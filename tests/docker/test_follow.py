"""`straybit follow` on compose applications whose holes are known by construction."""

import json
import os
import re
import shlex
import socket
import subprocess
import sys
from pathlib import Path

import pytest
from run_files import text_in

from straybit.apps.follow.hops import HopVerdict
from straybit.apps.follow.options import FollowOptions
from straybit.apps.follow.subjects import open_tracer
from straybit.targets.compose.description.description import Description

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

HERE = Path(__file__).parent
APPLICATION = HERE / "follow"
ORDER = [sys.executable, "order.py"]


def compose(*words, env, folder=APPLICATION):
    """What `docker compose` prints."""
    done = subprocess.run(
        ["docker", "compose", *words],
        cwd=folder,
        env=env,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def containers(env, folder=APPLICATION):
    """The containers of an application with their states and ports, from `docker compose ps`."""
    rows = map(
        json.loads, compose("ps", "--all", "--format", "json", env=env, folder=folder).splitlines()
    )
    return sorted((row["Name"], row["State"], row["Ports"], row["Image"]) for row in rows)


def free_port():
    """Return a port that is currently unused."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        return server.getsockname()[1]


@pytest.fixture
def application(docker_engine, tmp_path):
    """Starts the application in a mode; returns the environment that names it."""
    started = []

    def start(mode):
        env = {
            **os.environ,
            "MODE": mode,
            "PORT": str(free_port()),
            "PYTHON_IMAGE": "python:3.12-slim",
        }
        env["COMPOSE_PROJECT_NAME"] = f"straybit-{mode}-{os.getpid()}"
        started.append(env)
        compose("up", "--detach", "--wait", env=env)
        return env

    yield start
    for env in started:
        compose("down", "--volumes", "--timeout", "0", env=env)


def follow(env, *options, test=ORDER, folder=APPLICATION):
    """A running `straybit follow`."""
    words = [
        sys.executable,
        "-c",
        "from straybit.cli import main; main()",
        "follow",
        *options,
        "--",
        *test,
    ]
    return subprocess.Popen(
        words, cwd=folder, env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )


def hops(process):
    """The verdicts on each hop."""
    output, errors = process.communicate(timeout=300)
    assert process.returncode == 0, errors
    return [(hop["sender"], hop["receiver"], hop["verdict"]) for hop in json.loads(output)["hops"]]


WAY = [
    ("test", "web"),
    ("web", "queue"),
    ("queue", "worker"),
    ("worker", "queue"),
    ("queue", "web"),
    ("web", "test"),
]


@pytest.mark.parametrize(
    ("mode", "noticed"),
    [
        pytest.param("sealed", [1, 2], marks=pytest.mark.proof),
        pytest.param("packed", [1, 2], marks=pytest.mark.proof),
        ("plain", []),
        pytest.param("upload", [], marks=pytest.mark.proof),
    ],
)
def test_each_hop_gets_the_verdict_that_its_checksums_deserve(application, tmp_path, mode, noticed):
    """Only hops with a CRC or a compression checksum count as noticed,
    and the application is restored.
    """
    env = application(mode)
    before = containers(env)
    found = hops(follow(env, "--json", "--out", str(tmp_path)))
    assert found == [
        (*ends, "noticed" if number in noticed else "unnoticed") for number, ends in enumerate(WAY)
    ]
    assert compose("logs", "migrate", env=env).count("migrated") == 1
    assert not any("hunter2" in text_in(path) for path in tmp_path.iterdir())
    assert containers(env) == before


@pytest.mark.proof
def test_runs_without_a_changed_bit_report_nothing(application, monkeypatch):
    """At least 20 control runs, which change no bit, find every hop harmless."""
    for name, value in application("plain").items():
        monkeypatch.setenv(name, value)
    monkeypatch.chdir(APPLICATION)
    options = FollowOptions(
        test=ORDER, description=Description(state={"queue": "redis-cli get invoice"})
    )
    with open_tracer(options, print, control=True) as tracer:
        found = tracer.follow("19.99")
    assert {hop.verdict for hop in found} == {HopVerdict.HARMLESS}
    assert sum(hop.flips for hop in found) >= 20


@pytest.mark.proof
def test_a_state_that_does_not_show_the_value_does_not_make_a_hop_harmless(application, tmp_path):
    """Hops count as unnoticed if neither the test nor the state shows the stored value."""
    env = application("plain")
    test = ["curl", "-sf", "--json", '{"price": 19.99}', f"http://127.0.0.1:{env['PORT']}/orders"]
    found = hops(
        follow(
            env, "--state", "queue=redis-cli dbsize", "--json", "--out", str(tmp_path), test=test
        )
    )
    assert found == [(*ends, "unnoticed") for ends in WAY[:4]]


@pytest.mark.proof
def test_what_is_encrypted_is_called_so(application, tmp_path):
    """An encrypted hop is reported as such, and the other hops are judged as usual."""
    found = hops(follow(application("tls"), "--keep-tls", "--json", "--out", str(tmp_path)))
    assert found == [
        ("test", "web", "unnoticed"),
        ("web", "queue", "unnoticed"),
        ("queue", "worker", "unnoticed"),
        ("worker", "vault", "unseen"),
        ("vault", "web", "unseen"),
        ("web", "test", "unnoticed"),
    ]


def test_the_example_has_the_answer_of_the_documentation(shop, tmp_path):
    """The command of the tutorial prints its text, and draws its picture."""
    options = ["--file", "trials.yaml", "--out", str(tmp_path)]
    output, errors = follow(os.environ, *options, folder=shop).communicate(timeout=300)
    docs = HERE.parents[1] / "docs"
    section = (docs / "applications/disrupt.md").read_text().partition("\n## Follow a value\n")[2]
    assert output.startswith(re.search("```text\n(.*?)```", section, re.DOTALL)[1]), errors
    assert (tmp_path / "way.svg").read_text() == (docs / "applications/follow.svg").read_text()


def refusal(env, *options, **how):
    """The last line of a command that ends without a verdict."""
    process = follow(env, *options, **how)
    output, errors = process.communicate(timeout=200)
    assert (process.returncode, output) == (2, ""), errors
    return errors.splitlines()[-1]


SICK = {"test": ["CMD", "false"], "interval": "0.1s", "retries": 1}


@pytest.mark.proof
@pytest.mark.parametrize(
    ("settings", "options", "message"),
    [
        (None, [], "name it with --file"),
        ({"imag": 1}, [], "the compose file cannot be read"),
        ({"network_mode": "host"}, [], "bypasses the proxies"),
        ({"healthcheck": SICK}, [], "web did not become healthy"),
        ({"ports": ["127.0.0.1:${PORT}:80"]}, [], "stop what listens there"),
        ({}, [], "No message passed through a proxy"),
        ({}, ["--reset", "wbe=true"], "There is no service 'wbe'"),
        ({}, ["--notices", "web=("], "is not a regular expression"),
    ],
)
def test_a_bad_application_is_refused_and_leaves_nothing(
    engine, tmp_path, settings, options, message
):
    """A bad application is refused in one line, and no container is left."""
    if settings is not None:
        web = {"image": "python:3.12-slim", "command": "sleep 100", "init": True, **settings}
        (tmp_path / "compose.yaml").write_text(json.dumps({"services": {"web": web}}))
    with socket.create_server(("127.0.0.1", 0)) as used:
        env = {
            **os.environ,
            "PORT": str(used.getsockname()[1]),
            "COMPOSE_PROJECT_NAME": "straybit-bad",
        }
        assert message in refusal(env, *options, folder=tmp_path, test=["true"])
    assert engine.containers("com.docker.compose.project=straybit-bad") == []


@pytest.mark.proof
def test_a_server_outside_the_application_is_refused(application, engine):
    """A server outside the application is refused, even if no setting names it."""
    env = application("plain")
    network = f"{env['COMPOSE_PROJECT_NAME']}_default"
    other = engine.api.create_container(
        "redis:7-alpine", name=network, host_config={"NetworkMode": network}
    )
    try:
        engine.api.start(other)
        compose(
            "exec", "-T", "worker", "sleep", "1", env=env
        )  # containers of the same second count as the test's
        call = (
            f"docker compose exec -T worker bash -c '</dev/tcp/{network}/6379' && "
            f"{shlex.join(ORDER)}"
        )
        assert re.search(
            "worker connects to .* --may-damage", refusal(env, test=["sh", "-c", call])
        )
    finally:
        engine.api.remove_container(other, force=True, v=True)


@pytest.mark.proof
def test_a_stopped_application_is_stopped_again_and_can_be_started(application):
    """A stopped application is stopped again afterwards,
    and restarts without links to the proxies.
    """
    env = application("plain")
    compose("stop", env=env)
    assert "does not pass without a fault" in refusal(env, test=["false"])
    assert "running" not in {state for _, state, *_ in containers(env)}
    compose("up", "--no-recreate", "--wait", env=env)
    subprocess.run(ORDER, cwd=APPLICATION, env=env, check=True)


@pytest.mark.proof
def test_tests_that_allow_no_answer_are_refused_and_the_application_stays(application, tmp_path):
    """A test that is flaky or sends no value is refused,
    and the application is unchanged.
    """
    env = application("plain")
    compose("stop", "worker", env=env)
    before = containers(env)
    call = (
        "import os, urllib.request as web; "
        "web.urlopen(f'http://127.0.0.1:{os.environ[\"PORT\"]}/%s', %s)"
    )
    tests = {
        "Make it pass every time": ["sh", "-c", f"! rmdir {tmp_path}/odd && mkdir {tmp_path}/odd"],
        "Choose one with --follow": [sys.executable, "-c", call % ("health", None)],
    }
    for message, test in tests.items():
        assert message in refusal(env, test=test)
        assert containers(env) == before


@pytest.mark.proof
def test_an_application_that_somebody_else_uses_is_refused(application):
    """An application with other clients is refused, because the flips could hit their requests."""
    env = application("plain")
    again = (
        f"while :; do curl -s -o /dev/null http://127.0.0.1:{env['PORT']}/health; sleep 0.2; done"
    )
    with subprocess.Popen(["sh", "-c", again]) as other:
        try:
            assert "Another client is using the application (GET /health)" in refusal(env)
        finally:
            other.kill()
