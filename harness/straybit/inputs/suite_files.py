"""The names of the folder and the files that `straybit init` drafts."""

FOLDER = "chaos-tests"
DESCRIPTION = "straybit.yaml"
SETTINGS = "pytest.ini"
TESTS = "test_chaos.py"
