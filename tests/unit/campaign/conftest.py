"""Make `campaign_samples` importable; pytest's importlib mode would not find it."""

import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).parent), str(Path(__file__).parents[2] / "quality")]
