"""Which tests `--straybit-update-from` selects."""

HELPERS = """
def update(cluster):
    cluster.rehearse_update()

def restart(cluster):
    pass
"""
TESTS = """
import pytest
import steps
from steps import update

@pytest.fixture
def updated(cluster):
    update(cluster)

def test_itself(cluster):
    cluster.rehearse_update()

def test_imported(cluster):
    update(cluster)

def test_qualified(cluster):
    steps.update(cluster)

def test_fixture(updated):
    pass

class TestClass:
    def step(self, cluster):
        update(cluster)

    def test_method(self, cluster):
        self.step(cluster)

def test_other(cluster):
    steps.restart(cluster)
"""


def test_a_rehearsal_is_found_in_the_projects_helpers(pytester, run_pytest):
    """It may be in another module, a fixture or a method. Only the other test is left out."""
    pytester.makepyfile(steps=HELPERS, test_updates=TESTS)
    result = run_pytest("--collect-only", "-q", "--straybit-update-from=main")
    selected = [line.rpartition("::test_")[2] for line in result.outlines if "::" in line]
    assert selected == ["itself", "imported", "qualified", "fixture", "method"]
