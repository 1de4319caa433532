"""Time `straybit init` and its unedited suite beside an earlier commit; about half an hour.

    .ci/engine python benchmarks/drafts.py COMMIT [--only NAME ...]

Each time comes from one run. The machine must be idle otherwise.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

from ruamel.yaml import YAML
from suites import ROOT, check_out

sys.path.insert(0, str(ROOT / "tests" / "support"))

from drafting import compose_file_of, with_images

CLUSTERS = {"redis": ("primary", "replica-1"), "etcd": ("a", "b", "c")}
"""The services that run, by the name of their compose file in tests/stores."""
VERDICTS = (" PASSED", " FAILED")
BUILD_PROXY = """
from straybit.backends.containers.engine import find_engine
from straybit.targets.compose.containers.image import proxy_image
proxy_image(find_engine(), lambda _: None)
"""
"""Only the first run on a machine builds that image, so it is not timed."""


def write_compose_file(name: str, folder: Path) -> None:
    model = YAML(typ="safe").load(with_images(compose_file_of(name).read_text()))
    model["services"] = {service: model["services"][service] for service in CLUSTERS[name]}
    (folder / "compose.yaml").write_text(json.dumps(model))


def time_draft(checkout: Path, name: str) -> str:
    """Return the cells with the time to the first verdict, and with that of the whole suite."""
    programs = checkout / ".venv" / "bin"
    with TemporaryDirectory(prefix="straybit-draft-") as folder:
        write_compose_file(name, Path(folder))
        began = time.monotonic()
        init = [programs / "straybit", "init", "--file", "compose.yaml"]
        subprocess.run(init, cwd=folder, stdout=sys.stderr, check=True)

        suite_began = time.monotonic()
        verdicts_at = []
        command = [programs / "pytest", "chaos-tests", "--tb=no", "-rN"]
        with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, text=True) as pytest:
            assert pytest.stdout is not None
            for line in pytest.stdout:
                print(line, end="", file=sys.stderr)
                if any(verdict in f" {line}" for verdict in VERDICTS):
                    verdicts_at.append(time.monotonic())
        if pytest.returncode > 1 or not verdicts_at:
            sys.exit(f"The suite of {name} did not run in {checkout}.")
        suite_s = time.monotonic() - suite_began
    return f"{verdicts_at[0] - began:.0f} s | {suite_s:.0f} s for {len(verdicts_at)} tests"


def main() -> None:
    """Print the table, and the output of the commands on standard error."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("commit", help="the commit to compare this checkout with")
    parser.add_argument("--only", nargs="+", choices=CLUSTERS, default=list(CLUSTERS))
    options = parser.parse_args()
    os.environ["PYTHONUNBUFFERED"] = "1"
    with TemporaryDirectory(prefix="straybit-") as folder:
        checkouts = {options.commit: Path(folder), "now": ROOT}
        check_out(options.commit, Path(folder))
        for checkout in checkouts.values():
            subprocess.run(["make", "-s", ".venv/.ready"], cwd=checkout, check=True)
            subprocess.run([checkout / ".venv/bin/python", "-c", BUILD_PROXY], check=True)
        print("| cluster | straybit | first verdict, with init | the suite |\n|---|---|---|---|")
        for name in options.only:
            for label, checkout in checkouts.items():
                print(f"| {name} | {label} | {time_draft(checkout, name)} |", flush=True)


if __name__ == "__main__":
    main()
