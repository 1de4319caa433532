"""Make `lanes_samples` importable for tests and workers;
pytest's importlib mode would not find it.
"""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent))
