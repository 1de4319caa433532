"""Only `make applications` and the stages of CI collect these tests, since they download and build for minutes."""

import os

collect_ignore = [] if "STRAYBIT_APPLICATIONS" in os.environ else ["test_applications.py"]
