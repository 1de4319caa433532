"""Time the chaos suites and the demo beside an earlier commit; about half an hour.

    .ci/engine python benchmarks/suites.py COMMIT [--rounds N] [--only NAME ...]

The two checkouts take turns. Each row has their medians, and the ratio; below 1, ours is faster.
Installing packages and building images is not timed. The machine must be idle otherwise.
"""

from __future__ import annotations

import argparse
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[1]
TARGETS = {
    "containers": ("chaos", "BACKEND=docker"),
    "sim": ("chaos", "BACKEND=sim"),
    "real": ("chaos-real",),
    "demo": ("demo",),
}
WARM_UP = {
    "containers": ("image",),
    "real": ("chaos-real", "PYTEST_ARGS=-k md5"),  # its first run builds the proxy's image
}
EARLIER_IMAGE = "straybit:benchmark"
"""Both checkouts may have the same version, and so the same default name for their images."""


def check_out(commit: str, folder: Path) -> None:
    """Put the files of a commit into an empty folder."""
    archive = subprocess.run(
        ["git", "archive", "--end-of-options", commit], cwd=ROOT, capture_output=True, check=False
    )
    if archive.returncode:
        sys.exit(f"{commit} cannot be checked out: {archive.stderr.decode().strip()}")
    subprocess.run(["tar", "-x"], cwd=folder, input=archive.stdout, check=True)


def time_make(checkout: Path, *arguments: str) -> float:
    """Return the seconds that `make` takes. Exit if it fails, since that time means nothing."""
    environment = dict(os.environ)
    if checkout != ROOT:
        environment["STRAYBIT_IMAGE"] = EARLIER_IMAGE
    began = time.monotonic()
    done = subprocess.run(
        ["make", *arguments],
        cwd=checkout,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode:
        sys.exit(f"{done.stdout}{done.stderr}\nmake {' '.join(arguments)} failed in {checkout}")
    return time.monotonic() - began


def compare(name: str, earlier: Path, rounds: int) -> str:
    """Return the row of one target."""
    seconds: dict[Path, list[float]] = {earlier: [], ROOT: []}
    for checkout in seconds:
        time_make(checkout, *WARM_UP.get(name, (".venv/.ready",)))
    for _ in range(rounds):
        for checkout, times in seconds.items():
            times.append(time_make(checkout, *TARGETS[name]))
        print(
            f"{name}: {seconds[earlier][-1]:.1f} s, now {seconds[ROOT][-1]:.1f} s", file=sys.stderr
        )
    before_s, now_s = map(statistics.median, seconds.values())
    command = " ".join(TARGETS[name])
    return f"| `make {command}` | {before_s:.0f} s | {now_s:.0f} s | {now_s / before_s:.2f} |"


def main() -> None:
    """Print the table, and each round on standard error."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("commit", help="the commit to compare this checkout with")
    parser.add_argument("--rounds", type=int, default=3, help="default: %(default)s")
    parser.add_argument("--only", nargs="+", choices=TARGETS, default=list(TARGETS))
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    with TemporaryDirectory(prefix="straybit-") as folder:
        check_out(options.commit, Path(folder))
        print(f"| command | {options.commit} | now | ratio |\n|---|---|---|---|", flush=True)
        for name in options.only:
            print(compare(name, Path(folder), options.rounds), flush=True)


if __name__ == "__main__":
    main()
