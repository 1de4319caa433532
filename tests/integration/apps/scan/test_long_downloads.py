"""Flips reach the part of a download that the proxy does not record."""

import random
import subprocess
import sys
from pathlib import Path

import pytest
import servers

CLIENT = """
import os, sys, urllib.request
data = urllib.request.urlopen(os.environ["FILES_URL"] + "/video").read()
checked = int(sys.argv[1])
if data[:checked] != open("video", "rb").read(checked):
    sys.exit("checksum mismatch")
open(sys.argv[2], "wb").write(data)
"""


@pytest.mark.slow
@pytest.mark.timeout(180)
@pytest.mark.parametrize(("checked", "verdict"), [(290_000, "through"), (300_000, "protected")])
def test_a_client_must_verify_a_download_to_its_end(tmp_path, monkeypatch, checked, verdict):
    """One that leaves out the last block is not called protected."""
    (tmp_path / "video").write_bytes(random.Random(0).randbytes(300_000))
    check = [
        Path(sys.executable).with_name("straybit"),
        "check",
        "--out=out",
        "--through=FILES_URL",
    ]
    client = [sys.executable, "-S", "-c", CLIENT, str(checked), "{dir}/copy"]
    with servers.http(tmp_path) as (host, port):
        monkeypatch.setenv("FILES_URL", f"http://{host}:{port}")
        subprocess.run([*check, "--", *client], cwd=tmp_path, check=False)
    assert f'"{verdict}",' in (tmp_path / "out/result.json").read_text()
