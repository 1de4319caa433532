"""Run every drafted test and a full disk on real stores, and write their rows of the table.

`make compare-stores` runs this. It expects no verdict: the table shows whatever a store did.
The reports stay in straybit-out/stores.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from comparison import REPORTS, ROOT, STORES, write_page

sys.path.insert(0, str(ROOT / "tests" / "support"))

from drafting import draft_suite, run_suite
from user_project import Project

FULL_DISK_TEST = """\
from contextlib import suppress

from straybit import CommandError, FullDisk


def test_a_full_disk(cluster):
    with cluster.trial(FullDisk({nodes})) as trial:
        if command := {grow!r}:
            with suppress(CommandError):
                cluster.exec(cluster.leader(), command)
        trial.watch(3)
    trial.expect_recovered()
"""


@contextmanager
def new_project() -> Iterator[Project]:
    with tempfile.TemporaryDirectory() as folder:
        project = Project(Path(folder))
        try:
            yield project
        finally:
            if project.compose_file.exists():
                project.run("docker compose down --volumes --timeout=0")


def read_version(project: Project, store: str) -> str:
    """The image's name comes last, for a build that prints only its commit."""
    service, program, options = STORES[store]["version"].split(maxsplit=2)
    run = "docker compose --progress=quiet run --rm --no-deps --no-TTY"
    output = project.run(f"{run} --entrypoint={program} {service} {options}")
    return output + project.run(f"docker compose config --images {service}")


def replace_tests_with_a_full_disk(project: Project, store: str) -> None:
    """`init` drafts no test of this fault. It gets the nodes of the drafted power failure."""
    power_loss = re.search(r'PowerLoss\((".*")\)', project.tests.read_text())
    assert power_loss, "init drafted no test of a power failure"
    test = FULL_DISK_TEST.format(nodes=power_loss[1], grow=STORES[store].get("grow"))
    project.tests.write_text(test)


def run_tests(project: Project, report: Path) -> None:
    _, verdicts = run_suite(project, report)
    for test, verdict in verdicts.items():
        print(f"  {test}: {verdict}", flush=True)


def measure(store: str) -> None:
    """Replace the reports of one row."""
    reports = REPORTS / store
    shutil.rmtree(reports, ignore_errors=True)
    with new_project() as project:
        draft_suite(project, store, is_running=False)
        run_tests(project, reports / "drafted")
        replace_tests_with_a_full_disk(project, store)
        run_tests(project, reports / "full-disk")
        # This creates named volumes, which straybit would take for the user's own.
        (reports / "version.txt").write_text(read_version(project, store))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("stores", nargs="*", metavar="ROW", help="default: all of them")
    stores = parser.parse_args().stores or list(STORES)
    if unknown := [store for store in stores if store not in STORES]:
        parser.error(f"There is no row {unknown[0]}. Choose from: {', '.join(STORES)}")

    os.environ["COMPOSE_PROJECT_NAME"] = f"straybit-matrix-{os.getpid()}"
    os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    failed = []
    for store in stores:
        print(f"Measuring {store}.", flush=True)
        try:
            measure(store)
            write_page([store])
        except (AssertionError, OSError, subprocess.CalledProcessError, SystemExit):
            traceback.print_exc()  # the other rows take hours, so they go on
            failed.append(store)
    if failed:
        sys.exit(f"These rows could not be measured, and are unchanged: {', '.join(failed)}")


if __name__ == "__main__":
    main()
