"""`straybit disrupt` on two applications whose queue is a table."""

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

OPTIONS = ("--budget=20s", "--wait=20s", "--only=worker killed", "--only=COMMIT invoice lost")


@pytest.mark.parametrize("case", ["table", "procrastinate"])
def test_a_retried_job_is_no_finding(start_case, case):
    """Its attempts, its worker and its events differ, and the invoice is written once."""
    answer = start_case(case, fixed=True).disrupt(*OPTIONS)

    assert answer.findings == []
    assert {one["verdict"] for one in answer.disruptions if one["kills_caller"]} == {"survived"}


@pytest.mark.parametrize(("case", "verdict"), [("table", "lost"), ("procrastinate", "duplicated")])
def test_a_kill_during_the_job_finds_the_defect(start_case, case, verdict):
    """Each finding is about the invoice."""
    answer = start_case(case, fixed=False).disrupt(*OPTIONS)

    assert verdict in {one["verdict"] for one in answer.findings if one["kills_caller"]}
    assert {one["exclude"] for one in answer.findings} == {"--exclude db=invoice"}
