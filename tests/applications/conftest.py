"""Only `make applications` collects these tests, since they download and build for minutes."""

import os

collect_ignore = [] if "STRAYBIT_APPLICATIONS" in os.environ else ["test_applications.py"]
