"""Which node a probe's problem is about. Only the output of a user's command is searched."""

import pytest

from straybit.chaos.checkers.culprits import nodes_behind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.symptoms import unnoticed_outages
from straybit.chaos.history.operations import StoreLayout, TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind, reported

from ..histories import outage_history, outage_period, probe


def failure(sentence="it failed", **fields):
    return Problem(ProblemKind.UNHEALTHY, sentence, **fields)


@pytest.mark.parametrize(
    ("problem", "unnoticed"),
    [
        (failure(node="b"), ["c"]),
        (failure(node="b#1"), ["c"]),
        (failure(node="b#2"), ["b", "c"]),
        (failure(node="a", peers=("c",)), ["b"]),
        (failure(node="a", output="cannot reach b"), ["c"]),
        (failure("b and c are down", node="a"), ["b", "c"]),
        (*reported(["no answer from c"]), ["b"]),
    ],
)
def test_with_two_outages_a_problem_counts_for_the_nodes_that_it_is_about(problem, unnoticed):
    """A name in straybit's own sentence means nothing."""
    history = outage_history(faults=[outage_period(), outage_period(services=("c",))])
    history.probes[0] = probe(-2.0, -1.0, problem, stage=TrialStage.FAULT)
    assert unnoticed_outages(history) == unnoticed


@pytest.mark.parametrize(
    ("problem", "culprits"),
    [
        (failure(node="b"), ["a", "b"]),
        (failure(store="cache"), ["c"]),
        (failure(node="c", peers=("b",), output="b is away"), ["c"]),
        (failure("cache: c has failed"), []),
        (*reported(["c cannot reach b"]), ["c"]),
    ],
)
@pytest.mark.parametrize("risk", [Risk.NO_RECOVERY, Risk.LATE_RECOVERY])
def test_the_culprit_is_the_store_in_which_a_problem_has_shown(problem, culprits, risk):
    """A node may name a peer in its error, which need not be to blame."""
    stores = [StoreLayout(name="db", writers=("a", "b")), StoreLayout(name="cache", writers=("c",))]
    later = [probe(9.0, 9.1)] if risk is Risk.LATE_RECOVERY else []
    history = outage_history(workloads=stores, probes=[probe(8.0, 8.1, problem), *later])
    assert nodes_behind(TrialFindings(history), risk) == culprits
