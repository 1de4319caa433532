"""`straybit disrupt` and `follow` in containers, with a wire from another package."""

import json
import shutil
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

TOY = Path(__file__).parents[2] / "integration" / "apps" / "disrupt" / "toy"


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


def test_wires_that_cannot_be_loaded_do_not_stop_the_others(start_application, tmp_path):
    """One wire's module is missing, and another needs a package that the image lacks."""
    site = shutil.copytree(TOY, tmp_path / "site")
    (site / "needy.py").write_text("import straybit\nfrom straybit_faults.wires.raw import WIRE\n")
    with (site / "toyq-1.dist-info/entry_points.txt").open("a") as entries:
        entries.write("broken = nowhere:WIRE\nneedy = needy:WIRE\n")
    toy = start_application(site, PYTHONPATH=str(site))

    assert toy.disrupt("--only", "TAKE reply lost", "--wait", "3s").verdicts == {"lost"}


def test_a_fault_fails_if_the_proxy_cannot_load_its_wire(start_application, tmp_path):
    """The run has no verdict, and names the package that the image lacks."""
    site = shutil.copytree(TOY, tmp_path / "site")
    with (site / "toyq_wire.py").open("a") as module:
        module.write("import straybit\n")
    toy = start_application(site, PYTHONPATH=str(site))

    straybit = [sys.executable, "-c", "from straybit.cli import main; main()"]
    options = ["--only", "TAKE reply lost", "--out", toy.out]
    done = toy.run(*straybit, "disrupt", *options, "--", sys.executable, "order.py")

    assert done.returncode == 2
    assert "No module named 'straybit'" in " ".join(done.stdout.split())
    assert "a bug in straybit" not in done.stderr
