"""straybit's own proxy fails in the middle of a trial."""

import re

import pytest
from outside import leftovers
from small_applications import HELLO, WEB, python

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

LOSES_A_PROXY = """
import subprocess
from straybit import Kill

def test_it(cluster):
    with cluster.trial(Kill("web")) as trial:
        proxy = "$(docker ps --quiet --filter 'name=^straybit-proxy-.*-{bystander}-')"
        subprocess.run(f"docker kill {{proxy}}", shell=True, check=True)
    trial.expect_recovered()
"""


def test_a_service_is_not_blamed_for_a_proxy_that_failed(project):
    """Only the proxies see who listens. The copy is removed without them."""
    bystander = f"bystander-of-{project.name}"
    services = {"web": python(HELLO), bystander: python(HELLO)}
    project.write(services, **{"x-straybit": {"callers": {"web": WEB}}})
    (project.folder / "test_it.py").write_text(LOSES_A_PROXY.format(bystander=bystander))

    command = "pytest --straybit-target=compose.yaml --straybit-budgets=recovered=8s"
    output = project.run(command, exit_codes=[1])

    assert re.search(r"No verdict:\n  test_it: .*ProxySilentError", output), output
    assert "= 1 error in" in output
    assert not leftovers(project)
