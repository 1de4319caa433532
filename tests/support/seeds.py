"""Seeds for tests that repeat one check on random input."""

import pytest


def with_seeds(*, quick, total):
    """Give a test the argument `seeds`: the first few in `make test`, the others as a slow test."""
    quick = min(quick, total)
    first = pytest.param(range(quick), id="first seeds")
    others = pytest.param(range(quick, total), id="other seeds", marks=pytest.mark.slow)
    return pytest.mark.parametrize("seeds", [first, others] if quick < total else [first])
