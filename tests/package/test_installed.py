"""The wheel, made from the source archive, in an environment of its own and far from this tree."""

import os
import subprocess
import sys
import venv
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
LIMIT_MB = 133
"""The goal is 100. The drivers of stores and brokers take an installation beyond that."""
PIP = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
UV = os.environ.get("STRAYBIT_UV")
"""CI names its uv here: pip needs twenty seconds to read the lists of our
dependencies' versions.
"""

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(900)]

TEST = """
from straybit import BitFlip

def test_gossip(cluster):
    with cluster.trial(BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)) as trial:
        trial.expect_detected(by="gossip-crc", within_s=2)
"""


def call(*command, folder):
    """Run a command that must succeed; return what it prints."""
    told = {
        name: text
        for name, text in os.environ.items()
        if not name.startswith(("PYTEST", "PYTHONPATH"))
    }
    done = subprocess.run(
        command, cwd=folder, env=told, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return done.stdout


def size_mb(folder):
    """Return the total size of the files in the folder."""
    return sum(path.lstat().st_size for path in folder.rglob("*") if path.is_file()) / 1e6


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    """The folder of programs of a new environment that has straybit and what it needs,
    and no extra.
    """
    dist, home = tmp_path_factory.mktemp("dist"), tmp_path_factory.mktemp("environment")
    call(
        sys.executable,
        "-m",
        "hatchling",
        "build",
        "--target",
        "sdist",
        "--directory",
        str(dist),
        folder=ROOT,
    )
    (archive,) = dist.glob("*.tar.gz")
    call(*PIP, "wheel", "--no-deps", "--no-build-isolation", "-w", dist, archive, folder=dist)
    (wheel,) = dist.glob("*.whl")
    venv.create(home, symlinks=True)
    before = size_mb(home)
    python = f"--python={home}/bin/python"
    install = (
        (UV, "pip", "install", "--system-certs", "--compile-bytecode", python)
        if UV
        else (*PIP, python, "install")
    )
    call(*install, wheel, folder=dist)
    installed_mb = size_mb(home) - before
    print(f"The installation takes {installed_mb:.0f} MB.")
    assert installed_mb <= LIMIT_MB
    return home / "bin"


def test_the_commands_work(installed, tmp_path):
    """The installed command runs a scenario,
    which needs the wheel's scenarios, defences and report templates.
    """
    assert call(installed / "straybit", "--version", folder=tmp_path).startswith(
        "straybit, version"
    )
    call(
        installed / "straybit",
        "run",
        "flip-under-latency",
        "--backend",
        "sim",
        "--defences",
        "all",
        folder=tmp_path,
    )
    assert [*tmp_path.glob("straybit-out/*/report.html")]


def test_the_plugin_works(installed, tmp_path):
    """The fixture `cluster` needs no extra, neither on processes nor simulated."""
    assert "\ncluster" in call(installed / "pytest", "--fixtures", folder=tmp_path)
    (tmp_path / "test_gossip.py").write_text(TEST)
    for backend in ("process", "sim"):
        call(installed / "pytest", f"--straybit-backend={backend}", folder=tmp_path)


def test_the_suite_is_written_and_passes(installed, tmp_path):
    """`straybit init` writes the files of examples/chaos, and they work far from the checkout.

    Other stages run all of their tests, so one for each incident is enough.
    """
    call(installed / "straybit", "init", "chaos-tests", folder=tmp_path)
    written = {path.name: path.read_bytes() for path in (tmp_path / "chaos-tests").iterdir()}
    suite = [path for path in (ROOT / "examples" / "chaos").iterdir() if path.is_file()]
    assert b"Storm(" in written.pop("test_storm.py")
    assert written == {path.name: path.read_bytes() for path in suite}
    options = ("--straybit-backend=sim", "-k", "test_the_crc_rejects or test_md5_rejects")
    assert " 2 passed" in call(installed / "pytest", "chaos-tests", *options, folder=tmp_path)


@pytest.mark.parametrize("path", ["nodes/Dockerfile", "nodes/requirements.txt"])
def test_the_files_for_the_image_are_there(installed, tmp_path, path):
    """The installation has its own copy of each file that `straybit image` reads."""
    program = f"from straybit.backends.bundled import bundled_path; print(bundled_path({path!r}))"
    found = Path(call(installed / "python", "-c", program, folder=tmp_path).strip())
    assert found.is_relative_to(installed.parent)
    assert found.read_bytes() == (ROOT / path).read_bytes()


def test_the_known_stores_are_there(installed, tmp_path):
    """They are files of data inside the package."""
    program = "import straybit.stores.catalog as k; print(k.known_stores())"
    assert "PostgreSQL" in call(installed / "python", "-c", program, folder=tmp_path)


def test_the_types_are_found(installed):
    """Each installed package has a `py.typed` marker."""
    (site,) = (installed.parent / "lib").glob("python*/site-packages")
    assert all(
        (site / name / "py.typed").exists()
        for name in ("straybit", "straybit_faults", "straybit_nodes")
    )
