"""Time `straybit init` and its unedited suite beside an earlier commit.

    .ci/engine python benchmarks/drafts.py COMMIT [--rounds N] [--only NAME ...]

The two checkouts take turns on the same application, and each time is the median of the rounds.
The last row of an application is its plain `docker compose up --wait` and `down`.
The machine must be idle otherwise. One round of the quickstart takes about six minutes.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from ruamel.yaml import YAML
from suites import ROOT, check_out

sys.path.insert(0, str(ROOT / "tests" / "support"))
sys.path.insert(0, str(ROOT / "benchmarks" / "products"))

from drafting import compose_file_of, with_images
from product import PRODUCTS, running

CLUSTERS = {"redis": ("primary", "replica-1"), "etcd": ("a", "b", "c")}
"""The services that run, by the name of their compose file in tests/stores."""
BUILD_PROXY = """
from straybit.backends.containers.engine import find_engine
from straybit.targets.compose.containers.image import proxy_image
proxy_image(find_engine(), lambda _: None)
"""
"""Only the first run on a machine builds that image, so it is not timed."""
NO_FIX = "--straybit-no-fix"
UPLOAD = "import urllib.request as r; r.urlopen('http://localhost:8000/files', b'hello')"
HEADER = """\
| application | straybit | `init` | first failure | the suite | all | ratio | passed, failed |
|---|---|---|---|---|---|---|---|"""


@dataclass(frozen=True, kw_only=True)
class Run:
    """`failures_s` has the time from the start of `init` to each failure."""

    init_s: float
    suite_s: float
    failures_s: Sequence[float]
    passed: int

    @property
    def total_s(self) -> float:
        return self.init_s + self.suite_s


def compose(folder: Path, *arguments: str) -> float:
    """Run a command of compose, and return the seconds that it took."""
    began = time.monotonic()
    subprocess.run(["docker", "compose", "--progress=quiet", *arguments], cwd=folder, check=True)
    return time.monotonic() - began


@contextmanager
def project_folder() -> Iterator[Path]:
    with TemporaryDirectory(prefix="straybit-draft-") as folder:
        try:
            yield Path(folder)
        finally:
            compose(Path(folder), "down", "--volumes", "--rmi=local", "--timeout=0")


@contextmanager
def quickstart() -> Iterator[Path]:
    """Yield the folder of examples/uploads, which runs and has one upload."""
    with project_folder() as folder:
        shutil.copytree(ROOT / "examples/uploads", folder, dirs_exist_ok=True)
        text = (folder / "compose.yaml").read_text().replace("127.0.0.1:8000:", "127.0.0.1::")
        text = re.sub(r"image: postgres:\S+", "image: straybit-store:postgres", text)
        text += "networks: {default: {internal: true}}\n"
        (folder / "compose.yaml").write_text(with_images(text))
        compose(folder, "up", "--wait")
        compose(folder, "exec", "--no-TTY", "web", "python", "-c", UPLOAD)
        yield folder


@contextmanager
def cluster(name: str) -> Iterator[Path]:
    """Yield the folder of a cluster that has never run."""
    model = YAML(typ="safe").load(with_images(compose_file_of(name).read_text()))
    model["services"] = {service: model["services"][service] for service in CLUSTERS[name]}
    with project_folder() as folder:
        (folder / "compose.yaml").write_text(json.dumps(model))
        yield folder


@contextmanager
def product(name: str) -> Iterator[Path]:
    """Yield the folder of a product that runs and has data."""
    with running(name) as application:
        yield application.folder


APPLICATIONS: Mapping[str, Callable[[], AbstractContextManager[Path]]] = {
    "quickstart": quickstart,
    **{name: partial(cluster, name) for name in CLUSTERS},
    **{name: partial(product, name) for name in PRODUCTS},
}


def options_without_fix(pytest: Path) -> list[str]:
    """Return the options that keep a red suite from trying a fix. Version 0.10 tries none."""
    usage = subprocess.check_output([pytest, "--help"], cwd=pytest.anchor, text=True)
    return [NO_FIX] if NO_FIX in usage else []


def time_draft(checkout: Path, folder: Path) -> Run:
    """Draft a new suite, and run it."""
    programs = checkout / ".venv" / "bin"
    options = options_without_fix(programs / "pytest")
    shutil.rmtree(folder / "chaos-tests", ignore_errors=True)
    began = time.monotonic()
    init = [programs / "straybit", "init", "--file", "compose.yaml"]
    subprocess.run(init, cwd=folder, stdout=sys.stderr, check=True)

    suite_began = time.monotonic()
    passed, failures_s = 0, []
    command = [programs / "pytest", "chaos-tests", "--tb=no", "-rN", *options]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as pytest:
        assert pytest.stdout is not None
        for line in pytest.stdout:
            print(line, end="", file=sys.stderr)
            passed += "PASSED" in line.split()
            if "FAILED" in line.split():
                failures_s.append(time.monotonic() - began)
    if pytest.returncode > 1 or not (passed or failures_s):
        sys.exit(f"The suite in {folder} did not run with {checkout}.")
    suite_s = time.monotonic() - suite_began
    return Run(init_s=suite_began - began, suite_s=suite_s, failures_s=failures_s, passed=passed)


def format_cells(runs: Sequence[Run], earlier: Sequence[Run]) -> list[str]:
    first_failures_s = [run.failures_s[0] for run in runs if run.failures_s]
    total_s = median(run.total_s for run in runs)
    verdicts = {f"{run.passed}, {len(run.failures_s)}" for run in runs}
    return [
        f"{median(run.init_s for run in runs):.0f} s",
        f"{median(first_failures_s):.0f} s" if first_failures_s else "none",
        f"{median(run.suite_s for run in runs):.0f} s",
        f"{total_s:.0f} s",
        f"{total_s / median(run.total_s for run in earlier):.2f}",
        " or ".join(sorted(verdicts)),
    ]


def time_plain_compose(folder: Path) -> str:
    """This comes last, since `down` loses the files that are in no volume."""
    compose(folder, "down")
    up_s = compose(folder, "up", "--wait")
    return f"`up` {up_s:.1f} s, `down` {compose(folder, 'down'):.1f} s"


def compare(name: str, checkouts: Mapping[str, Path], rounds: int) -> Iterator[list[str]]:
    """Yield the rows of an application. The first checkout is the earlier one."""
    runs: dict[str, list[Run]] = {label: [] for label in checkouts}
    with APPLICATIONS[name]() as folder:
        for _ in range(rounds):
            for label, checkout in checkouts.items():
                runs[label].append(time_draft(checkout, folder))
        earlier, _ = runs.values()
        for label, own in runs.items():
            yield [name, label, *format_cells(own, earlier)]
        yield [name, "none", "", "", "", time_plain_compose(folder), "", ""]


def main() -> None:
    """Print the table, and the output of the commands on standard error."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("commit", help="the commit to compare this checkout with")
    parser.add_argument("--rounds", type=int, default=1, help="default: %(default)s")
    parser.add_argument("--only", nargs="+", choices=APPLICATIONS, default=list(APPLICATIONS))
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    os.environ["PYTHONUNBUFFERED"] = "1"
    with TemporaryDirectory(prefix="straybit-") as folder:
        checkouts = {options.commit: Path(folder), "now": ROOT}
        check_out(options.commit, Path(folder))
        for checkout in checkouts.values():
            subprocess.run(["make", "-s", ".venv/.ready"], cwd=checkout, check=True)
            subprocess.run([checkout / ".venv/bin/python", "-c", BUILD_PROXY], check=True)
        print(HEADER)
        for name in options.only:
            for row in compare(name, checkouts, options.rounds):
                print(f"| {' | '.join(row)} |", flush=True)


if __name__ == "__main__":
    main()
