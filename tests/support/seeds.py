"""Seeds for tests that repeat one check on random input."""

import pytest

LONG = [pytest.mark.slow, pytest.mark.long]
"""The markers of a repetition that only `make test-slow` and `.ci/run long` run."""


def with_seeds(*, quick, total):
    """Give a test the argument `seeds`: the first few in `make test`, the others as a long test."""
    quick = min(quick, total)
    first = pytest.param(range(quick), id="first seeds")
    others = pytest.param(range(quick, total), id="other seeds", marks=LONG)
    return pytest.mark.parametrize("seeds", [first, others] if quick < total else [first])
