"""Lets these modules import each other's messages by name, as the fuzzer's seeds do."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))
