"""Targets and wires of these tests are imported by name, as a user's are."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))
