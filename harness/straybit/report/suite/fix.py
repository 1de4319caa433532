"""The fix for all failures of a run. No I/O."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.causes.changes import HostName
from straybit.causes.fix import Fix
from straybit.journal.records import SuiteTest
from straybit.journal.unsaved import UnsavedData
from straybit.report.suite.answer import find_answer
from straybit.report.suite.saving_commands import find_replaced
from straybit.report.suite.saving_steps import merge_unsaved


def find_unsaved(tests: Sequence[SuiteTest]) -> UnsavedData:
    """Return what the tests of a run have seen of the user's own containers."""
    return merge_unsaved(test.unsaved for test in tests if test.unsaved)


def find_fix(tests: Sequence[SuiteTest]) -> Fix:
    """Return the changes and the steps of all causes, in the order of the short answer."""
    problems = find_answer(tests, (), is_complete=True).problems
    causes = (cause for problem in problems for cause in problem.explanations)
    fix = Fix.merge(Fix(cause.changes, cause.steps) for cause in causes)
    return Fix.merge([fix, _keep_host_names(find_unsaved(tests), fix)])


def _keep_host_names(unsaved: UnsavedData, fix: Fix) -> Fix:
    """Return the host names without which the new containers would not find their data."""
    services = find_replaced(unsaved, fix)
    at_risk = (c for c in unsaved.containers if c.service in services and c.needed_host_name)
    return Fix(tuple(HostName(one.service, one.needed_host_name) for one in at_risk))
