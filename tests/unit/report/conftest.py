"""Make the samples importable; pytest's importlib mode would not find them."""

import sys
from pathlib import Path

HERE = Path(__file__).parent
sys.path[:0] = [str(HERE), str(HERE.parent / "campaign"), str(HERE.parent / "check")]
