"""Run drafted tests, a full disk and a restore on real stores, and write their rows of the table.

`make compare-stores` runs this. It expects no verdict: the table shows whatever a store did.
The reports stay in straybit-out/stores.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from comparison import REPORTS, RESTORE, ROOT, STORES, TESTS, write_page
from ruamel.yaml import YAML

from straybit.targets.compose.drafting import templates

sys.path.insert(0, str(ROOT / "tests" / "support"))

from drafting import REBOOT, draft_suite, run_suite
from user_project import Project

MORE_TESTS = """
from contextlib import suppress

from straybit import CommandError, Disaster, FullDisk


def test_a_full_disk(cluster):
    with cluster.trial(FullDisk({nodes})) as trial:
        if command := {grow!r}:
            with suppress(CommandError):
                cluster.exec(cluster.leader(), command)
        trial.watch(3)
    trial.expect_recovered()


def test_the_backup_restores(cluster):
    with cluster.trial(Disaster({store!r})) as trial:
        pass
    trial.expect_restored(within_s=120)
"""
SUGGESTED_BACKUPS = re.compile(r"^ *# backups:\n( *#   .*\n)+", re.MULTILINE)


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


def read_yaml(source: str | Path) -> dict[str, Any]:
    return YAML(typ="safe").load(source)


def read_suggested_backups(project: Project) -> dict[str, Any]:
    """Return what `init` has drafted as a comment. A broker has nothing."""
    comment = SUGGESTED_BACKUPS.search(project.description.read_text())
    if comment is None:
        return {}
    return read_yaml(re.sub(r"(?m)^ *# ", "", comment[0]))["backups"]


def draft_outages(project: Project) -> str:
    """Return the tests of a power failure and of new containers for the store's only group.

    Beside a caller, `init` drafts them for the whole application, which would not be comparable.
    """
    (group,) = read_yaml(project.description)["x-straybit"]["groups"]
    power = templates.POWER_TEST.format(suffix="", guard="", nodes=group)
    down = templates.DOWN_TEST.format(suffix="", guard="", nodes=json.dumps(group))
    return f"\nfrom straybit import PowerLoss\n{power}{down}"


def add_tests(project: Project, store: str) -> None:
    """Add those that the draft lacks. The full disk gets the nodes of the power failure."""
    draft = project.tests.read_text()
    if REBOOT in draft:
        draft += draft_outages(project)
    power_loss = re.search(r'PowerLoss\((".*")\)', draft)
    assert power_loss, f"init drafted no test of a power failure:\n{draft}"
    name = next(iter(read_suggested_backups(project)), None)
    tests = MORE_TESTS.format(nodes=power_loss[1], grow=STORES[store].get("grow"), store=name)
    project.tests.write_text(draft + tests)


def add_backups(project: Project, backup: Mapping[str, Any]) -> None:
    """Describe the commands, and give each service a folder for the backups."""
    ((name, commands),) = read_suggested_backups(project).items()
    description = read_yaml(project.description)
    description["x-straybit"]["backups"] = {name: commands | backup.get("commands", {})}
    project.description.write_text(json.dumps(description, indent=2))

    folder = project.folder / "backups"
    folder.mkdir()
    folder.chmod(0o777)  # each image has another user
    compose = read_yaml(project.compose_file)
    for node, service in compose["services"].items():
        compose["services"][node] = service | {
            "volumes": [*service.get("volumes", []), "./backups:/backups"],
            "environment": service.get("environment", {}) | backup.get("environment", {}),
        }
    project.compose_file.write_text(json.dumps(compose, indent=2))


def run_tests(project: Project, tests: Sequence[str], reports: Path) -> None:
    """Run the project's tests whose names begin with one of `tests`, and add their report."""
    defined = re.findall(r"(?m)^def (test_\w+)", project.tests.read_text())
    names = [name for test in tests for name in defined if name.startswith(test)]
    if not names:
        return
    file = project.tests.relative_to(project.folder)
    command = shlex.join(["pytest", *(f"{file}::{name}" for name in names)])
    report = reports / time.strftime("%Y%m%d-%H%M%S")
    _, verdicts = run_suite(project, report, command=command, has_data=False)
    for test, verdict in verdicts.items():
        print(f"  {test}: {verdict}", flush=True)


def measure(store: str, tests: Sequence[str]) -> None:
    """Add a run of these tests to the reports of one row."""
    reports = REPORTS / store
    with new_project() as project:
        draft_suite(project, store, is_running=False)
        add_tests(project, store)
        run_tests(project, [test for test in tests if test != RESTORE], reports)
        # The faults of disks would take the folder of the backups for one with data.
        if RESTORE in tests and (backup := STORES[store].get("backup")):
            add_backups(project, backup)
            run_tests(project, [RESTORE], reports)
        # This creates named volumes, which straybit would take for the user's own.
        (reports / "version.txt").write_text(read_version(project, store))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("stores", nargs="*", metavar="ROW", help="default: all of them")
    parser.add_argument(
        "--again",
        metavar="PATTERN",
        help="keep the reports, and add a run of the tests that match, such as 'power|rot'",
    )
    options = parser.parse_args()
    stores = options.stores or list(STORES)
    tests = [test for test in TESTS if re.search(options.again or "", test)]
    if not tests:
        parser.error(f"No test matches {options.again}. Choose from: {', '.join(TESTS)}")
    if unknown := [store for store in stores if store not in STORES]:
        parser.error(f"There is no row {unknown[0]}. Choose from: {', '.join(STORES)}")

    os.environ["COMPOSE_PROJECT_NAME"] = f"straybit-matrix-{os.getpid()}"
    os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    failed = []
    for store in stores:
        print(f"Measuring {store}.", flush=True)
        if options.again is None:
            shutil.rmtree(REPORTS / store, ignore_errors=True)
        try:
            measure(store, tests)
            write_page([store])
        except (AssertionError, OSError, subprocess.CalledProcessError, SystemExit):
            traceback.print_exc()  # the other rows take hours, so they go on
            failed.append(store)
    if failed:
        sys.exit(f"These rows could not be measured, and are unchanged: {', '.join(failed)}")


if __name__ == "__main__":
    main()
