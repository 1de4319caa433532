"""The applications in tests/docker/tls, and what straybit must find in them."""

import json
import os
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest
from servers import free_port

FOLDER = Path(__file__).parents[1] / "docker" / "tls"
ORDER = [sys.executable, str(FOLDER / "order.py")]
SECRETS = ("only-inside-tls", "PRIVATE KEY")


def compose(*words):
    subprocess.run(["docker", "compose", *words], check=True)


@contextmanager
def project(file, **variables):
    """Name an application in the environment; yield a function that starts it with variables."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("COMPOSE_FILE", str(FOLDER / file))
        patch.setenv("COMPOSE_PROJECT_NAME", f"straybit-tls-{Path(file).stem}-{os.getpid()}")
        patch.setenv("PORT", str(free_port()))

        def start(**changes):
            for name, value in (variables | changes).items():
                patch.setenv(name, str(value))
            compose("up", "--wait", "--timeout=0")

        try:
            yield start
        finally:
            compose("down", "--volumes", "--timeout=0")


def run(straybit, out, *words):
    """Run a command on the order, and check that it shows no secret. Return its output."""
    done = straybit(*words, "--out", out, "--", *ORDER, timeout=500)
    output = done.stderr + done.stdout
    print(output)
    assert done.returncode in (0, 1)
    files = [path.read_text(errors="replace") for path in out.rglob("*") if path.is_file()]
    for secret in SECRETS:
        assert not any(secret in text for text in (output, *files))
    return output


def assert_every_hop_is_judged(straybit, out):
    output = run(straybit, out, "follow")
    assert "ends TLS between web and db with a throwaway certificate" in output
    hops = json.loads((out / "way.json").read_text())["hops"]
    assert [hop["callee"] for hop in hops] == ["web", "db", "db", "web"]
    assert [hop["inside_tls"] for hop in hops] == [False, True, True, False]
    assert {hop["verdict"] for hop in hops} == {"unnoticed"}
    assert "open where TLS ends" in " ".join(output.split())


def lost_reply_verdicts(straybit, out):
    """Return the verdicts of all lost replies of the database."""
    run(straybit, out, "disrupt", "--only", "db reply lost")
    result = json.loads((out / "disruptions.json").read_text())
    return {disruption["verdict"] for disruption in result["disruptions"]}
