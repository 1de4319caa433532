"""Only a node that logs damage in each of its last starts has no chance in the next one."""

import pytest

from straybit.chaos.checkers.failed_starts import rejects_its_files
from straybit.chaos.history.problems import Problem
from straybit.environment import Exit
from straybit.target import Notice

from ..histories import REVERTED, outage_history, probe

DOWN = Problem.down("b", "is restarting")


def history_of(exits_s, notices_s, *, by="tc-log", logged_by="b", problem=DOWN):
    """Times count from the end of the fault."""
    return outage_history(
        probes=[probe(9.0, 9.1, problem)],
        exits=tuple(Exit(REVERTED + at, "b", 1) for at in exits_s),
        notices=[Notice(by=by, service=logged_by, at=REVERTED + at) for at in notices_s],
    )


def test_three_starts_that_log_damage_are_enough():
    """An earlier one may have exited for another reason."""
    assert rejects_its_files(history_of([2, 4, 6], [1, 3, 5]), "b")
    assert rejects_its_files(history_of([2, 4, 6, 8], [3, 5, 7]), "b")


@pytest.mark.parametrize(
    "history",
    [
        pytest.param(history_of([2, 4], [1, 3]), id="two starts"),
        pytest.param(history_of([2, 4, 6, 8], []), id="it only exits"),
        pytest.param(history_of([2, 4, 6, 8], [1, 3, 5]), id="it has got past the damage"),
        pytest.param(history_of([-2, 2, 4], [-3, 1, 3]), id="during the fault"),
        pytest.param(history_of([2, 4, 6], [1, 3, 5], by="b"), id="any complaint"),
        pytest.param(history_of([2, 4, 6], [1, 3, 5], logged_by="a"), id="another node's log"),
        pytest.param(
            history_of([2, 4, 6], [1, 3, 5], problem=Problem.down("web", "is restarting")),
            id="it runs again",
        ),
    ],
)
def test_any_other_node_keeps_its_time(history):
    """It may be waiting for another service, or for a lock to expire."""
    assert not rejects_its_files(history, "b")
