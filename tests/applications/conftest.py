"""Only `make applications` collects these tests, since they download and build for minutes."""

import os

collect_ignore_glob = [] if "STRAYBIT_APPLICATIONS" in os.environ else ["test_*.py"]
