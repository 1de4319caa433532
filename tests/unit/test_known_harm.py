"""The tests of real stores accept only the known harm from a storm."""

import pytest
from known_harm import find_unknown_harm

from straybit.journal.records import SuiteTest
from straybit.journal.storms import RoundFault, RoundVerdict, StormRecord, StormRound

MISSING = "3 of 1,200 acknowledged writes are missing on a: all were written through a"
OVERWRITE = "1 of 27 hot keys lost an acknowledged write: a read returned nothing (key k)"
LATE = "recovered after 31.00 s, expected within 30 s"
KILL = RoundFault(kind="Kill", name="kill", nodes=("a",), at_s=1, took_s=1, has_receipt=True)


def failed_storm(reason, faults=(KILL,)):
    round_ = StormRound(
        number=2, plan="", verdict=RoundVerdict.FAILED, reason=reason, faults=faults
    )
    storm = StormRecord(seed=0, budget_s=30, rounds=[round_])
    return SuiteTest(id="storm", status="failed", storms=(storm,))


@pytest.mark.parametrize(
    ("store", "test"),
    [
        ("etcd", SuiteTest(id="storm", status="passed")),
        ("sentinel", failed_storm(f"{MISSING}\n{OVERWRITE}")),
        ("patroni", failed_storm(f"postgres: {MISSING}")),
        ("minio", failed_storm(OVERWRITE)),
        ("garage", failed_storm(OVERWRITE, faults=())),
    ],
)
def test_a_pass_and_known_harm_are_accepted(store, test):
    """Garage needs no fault to lose an overwritten object."""
    assert find_unknown_harm(store, test) == []


@pytest.mark.parametrize(
    ("store", "test", "unknown"),
    [
        ("etcd", failed_storm(MISSING), MISSING),
        ("patroni", failed_storm(f"etcd: {MISSING}"), f"etcd: {MISSING}"),
        ("garage", failed_storm(MISSING), MISSING),
        ("sentinel", failed_storm(LATE), LATE),
        ("sentinel", failed_storm(f"{MISSING}\na exited"), "a exited"),
        ("sentinel", failed_storm(MISSING, faults=()), MISSING),
        ("minio", SuiteTest(id="storm", status="failed"), "failed without a failed round"),
        ("minio", SuiteTest(id="storm", status="error"), "error without a failed round"),
    ],
)
def test_any_other_failure_is_a_false_alarm(store, test, unknown):
    """That includes a known loss of another store, and one in a round without a fault."""
    assert find_unknown_harm(store, test) == [unknown]
