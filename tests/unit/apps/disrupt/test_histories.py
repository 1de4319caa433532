"""The rules, on histories that were recorded from the applications in tests/docker/disrupt/app.

To renew one, compress the `history.json` of a run with `gzip -n`. Its ids show what was tried.
"""

import gzip
from pathlib import Path

import msgspec
import pytest

from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.rules.rulings import judge_history

HISTORIES = Path(__file__).with_name("histories")

DEFECTS = {
    "charge": "duplicated",
    "count": "duplicated",
    "commit": "duplicated",
    "transfer": "partial",
    "fetch": "wrong",
    "queue": "lost",
    "grpc": "duplicated",
    "rabbitmq": "lost",
}


def verdicts_in(name):
    data = gzip.decompress((HISTORIES / f"{name}.json.gz").read_bytes())
    rulings = judge_history(msgspec.json.decode(data, type=DisruptHistory))
    return {ruling.verdict for ruling in rulings.values()}


@pytest.mark.parametrize("case", DEFECTS)
def test_the_planted_defect_is_found(case):
    """It is the only kind of finding."""
    assert {verdict for verdict in verdicts_in(case) if verdict.is_finding} == {DEFECTS[case]}


@pytest.mark.parametrize("case", DEFECTS)
def test_the_fixed_twin_has_no_finding(case):
    """The same faults have clear verdicts."""
    verdicts = verdicts_in(f"{case}-fixed")
    assert verdicts
    assert verdicts <= {"survived", "failed", "interrupted"}
