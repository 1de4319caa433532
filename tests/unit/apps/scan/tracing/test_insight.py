"""Who raised an exception: the test and its helpers, or the product."""

import pytest

from straybit.apps.scan.tracing.insight import CallTracer, TestCode

HELPER = """
def must_be(found, wanted):
    assert found == wanted

def look_up(found, wanted):
    return {wanted: True}[found]
"""


@pytest.mark.parametrize(
    ("function", "module", "is_own"),
    [
        ("must_be", {"@pytest_ar": "pytest rewrote its assertions"}, True),
        ("must_be", {}, False),
        ("look_up", {"@pytest_ar": "pytest rewrote its assertions"}, False),
    ],
)
def test_assertions_of_registered_helpers_belong_to_the_test(function, module, is_own):
    """Pytest rewrites those in conftest.py, in plugins,
    and in modules that the project registers.
    """
    exec(HELPER, module)
    insight = CallTracer()
    insight.begin(TestCode(__file__, "test"), (), None, ignores_flip=False, traces_calls=True)
    with insight.following():
        try:
            module[function]("39.99", "19.99")
        except (AssertionError, KeyError) as error:
            insight.reported.append(error)
    seen = insight.seen()
    assert (seen.is_own, not seen.raised) == (is_own, is_own)
