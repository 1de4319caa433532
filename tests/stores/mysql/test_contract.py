"""The driver of MySQL and MariaDB keeps the contract."""

import os
import subprocess
from pathlib import Path

import pytest
from drafting import ROOT

from .._contract.suite import TIMEOUT_S, Contract
from .server import Mariadb


class TestMariadb(Contract):
    server_type = Mariadb


@pytest.mark.fetched
@pytest.mark.slow
@pytest.mark.timeout(TIMEOUT_S)
def test_mysql_in_a_plain_install(plain_install):
    """That environment lacks the plugins of this suite, so its pytest gets none of our settings."""
    tests = Path(__file__).with_name("in_plain_install.py")
    options = ["--noconftest", f"--config-file={os.devnull}", f"--rootdir={ROOT}"]
    options += ["--import-mode=importlib", "--tb=short", "--disable-warnings"]
    env = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST")}
    env["PYTHONPATH"] = str(ROOT / "tests/support")

    subprocess.run([plain_install / "pytest", *options, tests], env=env, check=True)
