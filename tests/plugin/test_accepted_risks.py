"""`cluster.accept_risk` in whole runs of pytest."""

SUITE = """
from straybit import FaultyBalancer

def store_changed_uploads(cluster, checksum=None):
    cluster.trial(FaultyBalancer("lb-2"), checksum=checksum).play()

def test_accepted(cluster):
    cluster.accept_risk("wrong data")
    store_changed_uploads(cluster)

def test_better(cluster):
    cluster.accept_risk("wrong data")
    store_changed_uploads(cluster, "md5")

def test_worse(cluster):
    cluster.accept_risk("crash")
    store_changed_uploads(cluster)

def test_alike(cluster):
    test_worse(cluster)

def test_own_assertion(cluster):
    cluster.accept_risk("wrong data")
    store_changed_uploads(cluster)
    assert False

def test_misspelt(cluster):
    cluster.accept_risk("lost write")
"""


def test_only_the_accepted_harm_is_no_failure(pytester, run_pytest):
    """It counts as expected, and not as a skip."""
    pytester.makepyfile(SUITE)
    result = run_pytest("-v", "--straybit-backend=sim", "--straybit-forbid-skip")
    result.stdout.fnmatch_lines(
        [
            "*test_accepted XFAIL*",
            "*test_better PASSED*",
            "*test_worse FAILED*",
            "*test_own_assertion FAILED*",
            "*test_misspelt ERROR*",
            "*did you mean 'lost writes'*",
            "This is worse than what the test accepts: wrong data.",
            '    cluster.accept_risk("wrong data", "crash")',
            "The explanation and advice under test_worse apply here too.",
        ]
    )


AFTER_THE_TEST = """
from unittest.mock import Mock
from straybit import InvalidTrial
from straybit.chaos.trial.trials import Trials

def test_gap(cluster, monkeypatch):
    monkeypatch.setattr(Trials, "require_evidence", Mock(side_effect=InvalidTrial("a gap")))
"""


def test_a_verdict_after_the_test_shows_no_lines_of_pytest(pytester, run_pytest):
    """No line of the user's test has raised it."""
    pytester.makepyfile(AFTER_THE_TEST)
    result = run_pytest("--straybit-backend=sim")
    result.stdout.fnmatch_lines(["*a gap*"])
    result.stdout.no_re_match_line(r".*/(pluggy|_pytest)/.*\.py:\d+: ")
