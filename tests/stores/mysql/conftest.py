"""The fixtures for a driver on a single server, and for straybit as a user installs it."""

import os
import subprocess
import sys
import venv

import pytest
from drafting import ROOT

from .._driven.fixtures import cleanup, driven  # noqa: F401 - fixtures


@pytest.fixture(scope="session")
def plain_install(tmp_path_factory):
    """The folder of programs of a new environment that has only what `pip install` gives.

    The extra `dev` brings `cryptography`, with which PyMySQL has another way to log in.
    """
    home = tmp_path_factory.mktemp("environment")
    venv.create(home, symlinks=True)
    python = home / "bin/python"
    if uv := os.environ.get("STRAYBIT_UV"):
        install = [uv, "pip", "install", "--system-certs", f"--python={python}"]
    else:
        install = [sys.executable, "-m", "pip", f"--python={python}", "install"]
    subprocess.run([*install, "--quiet", "--editable", ROOT], check=True)

    probe = subprocess.run([python, "-c", "import cryptography"], capture_output=True, check=False)
    assert b"ModuleNotFoundError" in probe.stderr
    return python.parent
