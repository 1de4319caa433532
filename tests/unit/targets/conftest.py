"""Lets the tests here import `campaign_samples` and `weak_nodes`,
which the importlib import mode would not find.
"""

import sys
from pathlib import Path

sys.path[:0] = [
    str(Path(__file__).parents[1] / "campaign"),
    str(Path(__file__).parents[2] / "quality"),
]
