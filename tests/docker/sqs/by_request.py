"""`follow` and `disrupt` on boto3 and moto's SQS. It takes minutes; name it to run it.

STRAYBIT_MOTO is a folder with packages for the containers' version of Python:
`pip install --target FOLDER 'moto[sqs]' flask flask-cors 'psycopg[binary]'`.
"""

import json
import sys
from pathlib import Path

import pytest
from tls_shop import project

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

FOLDER = Path(__file__).parent
ORDER = [sys.executable, FOLDER.parents[1] / "kafka_shop" / "order.py"]
SEND, RECEIVE = "POST /#SendMessage", "POST /#ReceiveMessage"


@pytest.fixture(scope="module")
def start(docker_engine):
    with project(FOLDER / "compose.yaml") as start:
        yield start


@pytest.fixture
def run(straybit, tmp_path):
    def run(*words):
        done = straybit(*words, "--json", "--out", tmp_path, "--", *ORDER, timeout=800)
        print(done.stderr)
        return json.loads(done.stdout)

    return run


def test_disrupt_finds_the_duplicate_and_waits_for_a_hidden_job(start, run):
    """boto3 sends a job again. A job whose delivery was lost comes later than the usual wait."""
    start(FIXED="")
    result = run("disrupt", "--only=SendMessage reply lost", "--only=ReceiveMessage reply lost")
    assert verdicts_in(result) == {SEND: "duplicated", RECEIVE: "survived"}
    # A job that went to a connection which straybit closed must not pass for a timer's work.
    assert not [limit for limit in result["limits"] if "invoice" in limit]


def test_the_corrected_twin_survives(start, run):
    """Its worker skips the second copy of the job."""
    start(FIXED="1")
    assert verdicts_in(run("disrupt", "--only=SendMessage reply lost")) == {SEND: "survived"}


def test_the_md5_of_a_delivery_is_a_check(start, run):
    """The server computes it, so it does not protect a job on its way to the server."""
    start(FIXED="1")
    verdicts = {hop["message"]: hop["verdict"] for hop in run("follow")["hops"]}
    assert (verdicts[SEND], verdicts[RECEIVE]) == ("unnoticed", "noticed")


def verdicts_in(result):
    return {one["message"]: one["verdict"] for one in result["disruptions"]}
