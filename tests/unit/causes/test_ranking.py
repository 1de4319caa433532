"""The order of the short answer follows from the fields of the causes, and never from their words."""

import itertools

import pytest
from msgspec.structs import replace

from straybit.causes import starts, volumes
from straybit.causes.kinds import CauseKind
from straybit.causes.ranking import TABLE
from straybit.causes.records import Cause, Defect, Remedy
from straybit.causes.wording import NOT_TRIED
from straybit.chaos.errors import TrialFailed
from straybit.journal.records import PytestResult, SuiteTest
from straybit.report.console.failure import describe_finding
from straybit.report.facts import OWN_DEFENCES
from straybit.report.suite.answer import find_answer

KINDS = [kind for harm in TABLE for kind in harm.kinds]
OLD_DATA = "lost old data"
CACHE = Cause(kind=CauseKind.STORE_WEAKNESS, services=("cache",), evidence="it saves nothing.")
DATABASE = replace(CACHE, services=("db",), has_hit_own_data=True)
NO_POLICY = starts.no_restart_policy(["web"])


def failed(name, risk, *advice, workload_risks=()):
    failure = TrialFailed(f"After {name}.")
    failure.add_advice(*advice)
    finding = replace(describe_finding(failure), risks=(risk,), workload_risks=workload_risks)
    return SuiteTest(
        id=name,
        status="failed",
        results=(PytestResult(status="failed", finding=finding),),
        uses_straybit=True,
        defended=OWN_DEFENCES,
    )


def problems_of(*tests):
    return find_answer(tests, [], is_complete=True).problems


def rank_every_kind(reword):
    """Each kind fails one test alone, and another one together with a second kind."""
    causes = [Cause(kind=kind, evidence=kind, remedy=Remedy(kind)) for kind in KINDS]
    groups = [*itertools.pairwise(causes), *([cause] for cause in reversed(causes))]
    tests = [
        failed(f"test_{number}", OLD_DATA, *map(reword, group))
        for number, group in enumerate(groups)
    ]
    return [
        ([cause.kind for cause in problem.explanations], problem.tests)
        for problem in problems_of(*tests)
    ]


@pytest.mark.parametrize("template", ["the same words", "other words for the {}th time"])
def test_rewording_every_cause_changes_no_ranking(template):
    """Causes with the same words stay apart, and one with other words in each test stays one."""
    numbers = itertools.count()

    def reword(cause):
        words = template.format(next(numbers))
        return replace(cause, evidence=words, remedy=Remedy(words), alternatives=(words,))

    ranking = rank_every_kind(lambda cause: cause)
    assert [kinds for kinds, _ in ranking] == [[kind] for kind in KINDS]
    assert rank_every_kind(reword) == ranking


def test_each_kind_of_cause_has_one_place_in_the_table():
    """Only the causes of old runs have none, and come last."""
    assert sorted([*KINDS, CauseKind.UNRECORDED]) == sorted(CauseKind)


def test_a_loss_of_own_data_comes_before_one_of_our_writes():
    """So does a service that stays down, since the other store may only be a cache."""
    problems = problems_of(
        failed("kill", OLD_DATA, CACHE, workload_risks=(OLD_DATA,)),
        failed("reboot", "no recovery", NO_POLICY),
        failed("down", OLD_DATA, DATABASE),
    )
    assert [problem.tests for problem in problems] == [["down"], ["reboot"], ["kill"]]


def test_the_cause_that_has_hit_own_data_is_the_first_of_its_failure():
    """Both are of the same kind."""
    (problem,) = problems_of(failed("reboot", OLD_DATA, CACHE, DATABASE))
    assert [cause.services for cause in problem.explanations] == [("db",), ("cache",)]


def test_a_missing_policy_does_not_hide_behind_a_cache():
    """The test has failed for the cache, after straybit had to start the services itself."""
    defect = Defect(sentence="Nothing came back.", risk="no recovery", advice=[NO_POLICY])
    test = failed("reboot", OLD_DATA, CACHE, defect, workload_risks=(OLD_DATA,))
    first, second = problems_of(test)
    assert (first.sentence, first.tests) == ("Nothing came back.", ["reboot"])
    assert [cause.kind for cause in first.explanations] == [CauseKind.NO_RESTART_POLICY]
    assert [cause.kind for cause in second.explanations] == [CauseKind.STORE_WEAKNESS]


def test_a_folder_keeps_the_remedy_that_it_shares():
    """The last folder of that remedy was told with an earlier problem."""
    a, b, c = (
        volumes.data_in_no_volume("web", folder, place="in no volume", remedy=Remedy("mount all."))
        for folder in ("/a", "/b", "/c")
    )
    _, problem = problems_of(failed("update", OLD_DATA, c), failed("down", OLD_DATA, a, b, c))
    assert problem.details == [
        "Likely cause: web keeps data in /a, which is in no volume.",
        "Likely cause: web keeps data in /b, which is in no volume.",
        "To prevent it: mount all.",
        NOT_TRIED,
        "Seen in down.",
    ]
