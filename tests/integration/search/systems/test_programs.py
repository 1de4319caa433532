"""Programs that are missing or unknown, and the network in which they run."""

import subprocess
import sys

import pytest

from straybit.backends import BackendError
from straybit.search.systems.programs import Program


@pytest.mark.parametrize(
    ("prints", "error"),
    [
        (None, "no shop on PATH"),
        ("v3.3.9", "version 3.3.9, and straybit supports 3.4 to 3.x"),
        ("4.0", "version 4.0"),
        ("hello", "does not report"),
    ],
)
def test_the_error_says_how_to_install_it(tmp_path, monkeypatch, prints, error):
    monkeypatch.setenv("PATH", str(tmp_path))
    if prints:
        (tmp_path / "shop").write_text(f"#!/bin/sh\necho {prints}")
        (tmp_path / "shop").chmod(0o755)
    with pytest.raises(BackendError, match=f"{error}.*: apt install shop$"):
        str(Program(("shop",), "apt install shop", (3, 4), 3))


@pytest.mark.slow
@pytest.mark.linux("network namespaces")
def test_an_isolated_process_has_only_loopback():
    code = (
        "import socket, straybit.search.systems.isolation as it; it.isolate(); "
        "here = socket.create_server(('127.0.0.1', 0));"
        "socket.create_connection(here.getsockname()); "
        "print(open('/proc/net/route').read().splitlines()[1:])"
    )
    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "[]\n"
