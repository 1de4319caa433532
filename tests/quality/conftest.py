"""Lets the tests here import `weak_nodes` and the benchmarks, which the importlib import mode would not find."""

import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).parent), str(Path(__file__).parents[2] / "benchmarks")]
