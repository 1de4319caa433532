"""Run straybit on published bugs, and print a table: `make recall`, or `run.py [PAIR...]`.

A pair is told apart if the affected version gets a finding of the reported kind,
and the fixed version gets none from the same fault. The exit code is 1 if a pair is missed.
"""

from __future__ import annotations

import argparse
import json
import os
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from threading import Lock
from typing import NamedTuple

from packages import install
from pairs import HERE, Pair, load_pairs
from stage import running_containers, running_store

RUN_LIMIT_S = 1_800
FILES = "files=find out store -type f -exec md5sum {} +"

QUIET_CLIENTS = {
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
    "AWS_EC2_METADATA_DISABLED": "true",
    "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
}
"""Keeps the programs from this machine's settings and credentials."""

_INSTALLING = Lock()  # versions share folders of packages, and Cargo's target


class Verdict(NamedTuple):
    """The result of trial `number`, counted from 1."""

    number: int
    fault: str
    name: str
    is_finding: bool


def try_version(
    name: str, pair: Pair, work: Path, only: list[str], *, is_fixed: bool
) -> list[Verdict]:
    """Run the default plan on one version. Its folder in `work` keeps the report and the log."""
    source = HERE / "programs" / name
    wanted = pair.packages(is_fixed=is_fixed)
    with _INSTALLING:
        packages = install(pair.installer, wanted, source, work / "packages")
    folder = work / name / ("fixed" if is_fixed else "affected")
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(HERE / "programs/shared", folder)
    shutil.copytree(source, folder, dirs_exist_ok=True)
    (folder / "pytest.ini").touch()  # or pytest would use straybit's own settings
    if (packages / "program").exists():
        shutil.copy(packages / "program", folder)

    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    environment = {**os.environ, **QUIET_CLIENTS, "PATH": path, "FIXED": "yes" * is_fixed}
    command = ["straybit", pair.command, "--out=report", *(f"--only={words}" for words in only)]
    if pair.server == "store":
        stage = running_store(folder)
        command.append("--through=STORE_URL")
        command += [f"--state={FILES}"] if pair.command == "disrupt" else []
    else:
        stage = running_containers(pair, folder, packages, environment)
    command += ["--", "env", f"PYTHONPATH={packages}", f"NODE_PATH={packages}/node_modules"]
    with stage as variables, (folder / "log").open("w") as log:
        subprocess.run(
            [*command, *shlex.split(pair.test)],
            cwd=folder,
            env=environment | variables,
            stdout=log,
            stderr=log,
            check=False,
            timeout=RUN_LIMIT_S,
        )
    return read_verdicts(pair, folder / "report")


def read_verdicts(pair: Pair, report: Path) -> list[Verdict]:
    """Return the verdicts in a report; none if straybit refused to run, or did not finish."""
    path = report / ("result.json" if pair.command == "check" else "disruptions.json")
    if not path.exists():
        return []
    if pair.command == "check":
        names = [name for name in ("through", "protected") if f'"{name}",' in path.read_text()]
        return [Verdict(1, "bit flip", name, name == "through") for name in names]
    result = json.loads(path.read_text())
    if not result["finished"]:
        print(f"straybit did not finish; see {report.parent / 'log'}", file=sys.stderr)
        return []
    rows = enumerate(result["disruptions"], 1)
    return [
        Verdict(number, row["fault"], row["verdict"], row["is_finding"]) for number, row in rows
    ]


def telling_finding(pair: Pair, affected: list[Verdict], fixed: list[Verdict]) -> Verdict | None:
    """Return the first finding of the reported kind whose fault left the fixed version unharmed."""
    harmless = {verdict.fault for verdict in fixed}
    harmless -= {verdict.fault for verdict in fixed if verdict.is_finding}
    for verdict in affected:
        if verdict.is_finding and verdict.name in pair.verdicts and verdict.fault in harmless:
            return verdict
    return None


def table_row(name: str, pair: Pair, finding: Verdict | None) -> str:
    """Return a pair's result as a row of a Markdown table."""
    fix = pair.setting or pair.fixed.replace("==", "@").rpartition("@")[2]
    cells = [f"[{name}]({pair.report})", f"`{pair.affected}`", fix]
    if finding is None:
        cells += ["", "**missed**", ""]
    else:
        cells += [finding.fault, f"`{finding.name}`", str(finding.number)]
    return f"| {' | '.join(cells)} |"


def main() -> int:
    pairs = load_pairs()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="PAIR", help="default: all")
    parser.add_argument("--work", type=Path, default=Path("build/recall"))
    parser.add_argument("--only", action="append", default=[], help="as in straybit disrupt")
    parser.add_argument("--jobs", type=int, default=1, help="versions to run at once; default: 1")
    options = parser.parse_args()
    if options.jobs < 1:
        parser.error("--jobs must be at least 1")
    names = list(dict.fromkeys(options.names or pairs))
    if unknown := set(names) - pairs.keys():
        parser.error(f"there is no pair {min(unknown)}; choose from {', '.join(pairs)}")

    print("| report | affected | fixed by | fault | verdict | trial |\n|---|---|---|---|---|---|")
    found = 0
    pool = ThreadPoolExecutor(options.jobs)
    start = partial(pool.submit, try_version, work=options.work.resolve(), only=options.only)
    try:
        runs = {
            name: [start(name, pairs[name], is_fixed=is_fixed) for is_fixed in (False, True)]
            for name in names
        }
        for name, (affected, fixed) in runs.items():
            finding = telling_finding(pairs[name], affected.result(), fixed.result())
            found += finding is not None
            print(table_row(name, pairs[name], finding), flush=True)
    finally:
        pool.shutdown(cancel_futures=True)
    print(f"\n{found} of {len(names)} were told apart. The reports are in {options.work}.")
    return int(found < len(names))


if __name__ == "__main__":
    sys.exit(main())
