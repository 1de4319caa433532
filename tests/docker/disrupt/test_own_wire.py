"""`straybit disrupt` and `follow` in containers, with a wire from another package."""

import json
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

TOY = Path(__file__).parents[2] / "integration" / "disrupt" / "toy"


def test_the_proxies_know_the_wire_of_another_package(start_application):
    """Among a worker's empty polls, `disrupt` loses the one with the job, and `follow` flips it."""
    toy = start_application(TOY, PYTHONPATH=str(TOY))

    (finding,) = toy.disrupt("--only", "TAKE reply lost", "--wait", "3s").findings
    assert (finding["message"], finding["verdict"]) == ("TAKE jobs", "lost")

    straybit = [sys.executable, "-c", "from straybit.cli import main; main()"]
    done = toy.run(
        *straybit, "follow", "--json", "--out", toy.out, "--", sys.executable, "order.py"
    )
    assert done.stdout, done.stderr
    verdicts = {hop["message"]: hop["verdict"] for hop in json.loads(done.stdout)["hops"]}
    assert verdicts == {"GIVE jobs": "unnoticed", "TAKE jobs": "unnoticed"}
