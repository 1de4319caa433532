"""Time `straybit init` on the quickstart with many files and rows, and with many services.

    .ci/engine python benchmarks/large_drafts.py [files|services] [--largest]

Each kind has two sizes, which show whether the time is linear. A file comes with a row of 10 kB.
The memory is the peak of a sum of proportional set sizes: for `init` with its child processes,
and for straybit's programs in containers. Measuring the latter needs root, an engine on this
machine, and no other run of straybit.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any

import psutil
from drafts import UPLOAD, compose, project_folder, with_images
from ruamel.yaml import YAML
from suites import ROOT

INIT = (ROOT / ".venv/bin/straybit", "init", "--file", "compose.yaml")
SAMPLE_INTERVAL_S = 0.5
WRITE_FILES = """
import pathlib, sys
for number in range(int(sys.argv[1])):
    folder = pathlib.Path("/app/uploads", str(number // 1000))
    folder.mkdir(exist_ok=True)
    (folder / f"{number}.txt").write_text(f"upload {number}")
"""
WRITE_ROWS = """
CREATE TABLE documents (id integer PRIMARY KEY, body text);
ALTER TABLE documents ALTER body SET STORAGE EXTERNAL;
INSERT INTO documents SELECT n, repeat(md5(n::text), 313) FROM generate_series(1, {count}) n;
"""
COME_TO_REST = ("-c", "VACUUM (FREEZE, ANALYZE)", "-c", "CHECKPOINT")
"""Otherwise, autovacuum would rewrite the new rows while the seed is taken."""
HEADER = """\
| application | `init` | processor time of its processes | their memory | memory in containers |
|---|---|---|---|---|"""


def read_quickstart() -> dict[str, Any]:
    """Return the model of examples/uploads, with no way out and no fixed port."""
    model = YAML(typ="safe").load(ROOT / "examples/uploads/compose.yaml")
    model["services"]["db"]["image"] = "straybit-store:postgres"
    del model["services"]["web"]["ports"]
    return {**model, "networks": {"default": {"internal": True}}}


@contextmanager
def running(model: Mapping[str, Any]) -> Iterator[Path]:
    """Yield the folder of an application that runs and has one upload."""
    with project_folder() as folder:
        shutil.copytree(ROOT / "examples/uploads", folder, dirs_exist_ok=True)
        (folder / "compose.yaml").write_text(with_images(json.dumps(model)))
        compose(folder, "up", "--wait", "web")  # it creates the table, and the others' image
        compose(folder, "up", "--wait")
        compose(folder, "exec", "--no-TTY", "web", "python", "-c", UPLOAD)
        yield folder


@contextmanager
def with_files(count: int) -> Iterator[Path]:
    """Yield the folder of the quickstart with this many files in a volume, and as many rows."""
    model = read_quickstart()
    model["services"]["web"]["volumes"] = ["uploads:/app/uploads"]
    model["volumes"]["uploads"] = None
    with running(model) as folder:
        compose(folder, "exec", "--no-TTY", "web", "python", "-c", WRITE_FILES, str(count))
        rows = WRITE_ROWS.format(count=count)
        psql = ("psql", "--quiet", "--username=postgres", "-c", rows, *COME_TO_REST)
        compose(folder, "exec", "--no-TTY", "db", *psql)
        yield folder


def with_services(count: int) -> AbstractContextManager[Path]:
    """Return the quickstart with more web servers. A check in each second would fill two cores."""
    model = read_quickstart()
    other = {**model["services"]["web"], "image": "${COMPOSE_PROJECT_NAME}-web"}
    del other["build"], other["healthcheck"]
    for number in range(len(model["services"]), count):
        model["services"][f"web-{number}"] = other
    return running(model)


KINDS: Mapping[str, tuple[Callable[[int], AbstractContextManager[Path]], tuple[int, int]]] = {
    "files": (with_files, (10_000, 100_000)),
    "services": (with_services, (5, 20)),
}


def list_agents() -> Iterator[psutil.Process]:
    """Yield straybit's programs that run in containers."""
    for process in psutil.process_iter(["cmdline"]):
        if re.match(r"python3 .*-m straybit_faults", " ".join(process.info["cmdline"] or ())):
            yield process


def measure_memory_mb(processes: Iterable[psutil.Process]) -> float:
    """Return the memory of some processes. What they share counts once."""
    total = 0
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            total += process.memory_full_info().pss
    return total / 1e6


def measure_init(folder: Path) -> list[str]:
    """Draft a suite, and return the cells of its row."""
    own_mb = agents_mb = 0.0
    began, times_before = time.monotonic(), os.times()
    with psutil.Popen(INIT, cwd=folder, stdout=sys.stderr) as init:
        while init.poll() is None:
            own_mb = max(own_mb, measure_memory_mb([init, *init.children(recursive=True)]))
            agents_mb = max(agents_mb, measure_memory_mb(list_agents()))
            time.sleep(SAMPLE_INTERVAL_S)
    if init.returncode:
        sys.exit(f"`init` has failed in {folder}.")
    times = os.times()
    user_s = times.children_user - times_before.children_user
    system_s = times.children_system - times_before.children_system
    return [
        f"{time.monotonic() - began:.0f} s",
        f"{user_s + system_s:.0f} s",
        f"{own_mb:.0f} MB",
        f"{agents_mb:.0f} MB",
    ]


def main() -> None:
    """Print the table, and the output of `init` on standard error."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("kind", nargs="?", choices=KINDS, help="default: both")
    parser.add_argument("--largest", action="store_true", help="leave out the smaller size")
    options = parser.parse_args()
    print(HEADER)
    for kind in [options.kind] if options.kind else KINDS:
        start, counts = KINDS[kind]
        for count in counts[-1:] if options.largest else counts:
            with start(count) as folder:
                print(f"| {count:,} {kind} | {' | '.join(measure_init(folder))} |", flush=True)


if __name__ == "__main__":
    main()
