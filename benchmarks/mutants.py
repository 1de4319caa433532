"""Plant small defects in the code that decides verdicts, one at a time,
and list those that no test notices.

A defect is, for example, a comparison without its equals sign, `any` instead of `all`,
or a call that is left out.
To try every defect of one module, name the module and its tests:

    python benchmarks/mutants.py --all --only journal/result.py tests/unit/report/test_result.py

equivalent.txt lists defects that have no visible effect; they are skipped.

No maintained tool fits. mutmut skips code outside of undecorated functions,
and here that is the table of outcomes,
every threshold and every property. cosmic-ray runs one command for all defects,
where most fail a test of milliseconds.
"""

from __future__ import annotations

import argparse
import random
import re
import sys
import time
from collections.abc import Iterable
from pathlib import Path

import msgspec
from defects import Defect
from noticed import Project, Runner

REFERENCE = ("alarms", "beliefs", "cluster", "control", "inspector", "probe", "receivers")
REFERENCE += ("object_rot", "trial_logs", "restore", "restore_plan", "system", "traffic")
DECIDES = (
    "*.py",
    "journal/*.py",
    *(f"chaos/{name}/**/*.py" for name in ("checkers", "history", "storm", "trial", "workload")),
    *(f"chaos/{name}.py" for name in ("errors", "slow_motion", "steady", "unjudged")),
    *(f"chaos/faults/{name}.py" for name in ("fault", "*flip*", "link_fault")),
    "stores/own_data/*.py",
    *(f"engine/experiment/{name}.py" for name in ("confirm", "loop", "trials")),
    *(f"targets/reference/{name}.py" for name in REFERENCE),
    "search/campaign/*.py",
    *(f"search/campaign/reference/{name}.py" for name in ("agreement", "player")),
    *(f"search/checksum_map/{name}.py" for name in ("*judge", "verdicts")),
    "search/ledger*.py",
    "search/scenarios/**/*.py",
    "apps/*/*judge.py",
    "apps/*/rules/*.py",
)
"""Patterns below `harness/straybit`."""
STRAYBIT = Project(
    root=Path(__file__).parents[1],
    decides=tuple(f"harness/straybit/{pattern}" for pattern in DECIDES),
    leaves_out=r"/(__init__|map_page|map_words|old_botocore|testing|executors|worker)\.py$",
    tests=(
        *(f"tests/unit/test_{name}.py" for name in ("outcome", "stats")),
        "tests/unit/chaos",
        "tests/planted",
        "tests/stores/test_recordings.py",
        "tests/unit/stores/test_own_data.py",
        *("tests/unit/apps", "tests/unit/search/checksum_map"),
        "tests/unit/engine/experiment",
        "tests/unit/search/systems/test_settle.py",
        "tests/unit/journal",
        "tests/integration/journal",
        "tests/integration/chaos/workload",
        *(f"tests/unit/report/test_{name}.py" for name in ("result", "texts", "page")),
        *("tests/unit/search/scenarios", "tests/unit/search/campaign"),
        *(
            "tests/unit/targets",
            "tests/unit/backends/test_stalls.py",
            "tests/unit/backends/test_observers.py",
        ),
        "tests/integration/nodes/storage/test_host_faults.py",
        *(
            f"tests/integration/simulator/test_{name}.py"
            for name in ("verdicts", "evidence", "backend", "gates", "served", "host_trials")
        ),
        *(
            f"tests/integration/simulator/test_{name}.py"
            for name in ("june", "july", "bad_links", "chaos", "stepped", "workload", "mixed_s3")
        ),
        *(
            "tests/integration/cli/test_campaigns.py",
            "tests/integration/targets/test_guard.py",
            "tests/integration/targets/test_campaigns.py",
        ),
    ),
    known=(
        "`harness/straybit/outcome.py`: "
        "`return self.adopted or self.served` → `return self.adopted and self.served`"
    ),
)
"""What gathers evidence, judges it or adds verdicts up, without what starts and connects things;
and the tests of it that hardly start a process: what they notice, CI notices."""

EQUIVALENT = Path(__file__).with_name("equivalent.txt")


def main() -> None:
    """Try defects and print those that no test notices;
    exit 1 if there are too many, 2 if the runner is broken.
    """
    asked = _asked()
    began = time.monotonic()
    project = msgspec.structs.replace(STRAYBIT, tests=tuple(asked.tests) or STRAYBIT.tests)
    listed = equivalent(EQUIVALENT.read_text())
    try:
        found = project.defects(asked.only)
    except ValueError as error:
        print(error, file=sys.stderr)
        sys.exit(2)
    drawn = found if asked.all else draw(found, asked.seed, asked.count)
    tried = [defect for defect in drawn if str(defect) not in listed]
    known = [defect for defect in project.defects() if str(defect) == project.known]
    noticed: list[Defect] = []

    def tell(defect: Defect, failed: bool, tests: int) -> None:
        if failed:
            noticed.append(defect)
        else:
            print(f"- {defect} (line {defect.line}, {tests} tests)", flush=True)

    runner = Runner(project, [*known, *tried], tell, lanes=asked.lanes, kept=asked.map)
    runner.run()
    if not runner.is_sound:
        print(
            "a test failed without any defect, so this run proves nothing: mend the runner",
            file=sys.stderr,
        )
        sys.exit(2)
    if not known or known[0] not in noticed:
        print(
            (
                f"{project.known} was not noticed: "
                "mend the tests or the runner, or name another defect"
            ),
            file=sys.stderr,
        )
        sys.exit(2)
    seen = len(noticed) - 1
    share = f"{seen} of {len(tried)} noticed, {len(drawn) - len(tried)} equivalent"
    print(
        f"{'all' if asked.all else f'seed {asked.seed}'}: {share}, {time.monotonic() - began:.0f} s"
    )
    sys.exit(int(len(tried) - seen > asked.at_most))


def _asked() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--seed", type=int, default=0, help="decides which defects are drawn")
    parser.add_argument("--count", type=int, default=80, help="how many, each on a line of its own")
    parser.add_argument("--all", action="store_true", help="try every defect instead")
    parser.add_argument(
        "--only", default="", help="only in modules whose path matches this pattern"
    )
    parser.add_argument("--at-most", type=int, default=2, help="how many may survive")
    parser.add_argument("--lanes", type=int, default=2, help="how many to try at a time")
    parser.add_argument(
        "--map",
        type=Path,
        default=Path("straybit-out/mutants"),
        help="where to keep what tests reach",
    )
    parser.add_argument(
        "tests", nargs="*", help="files and folders of tests (default: all that look at verdicts)"
    )
    return parser.parse_args()


def draw(defects: Iterable[Defect], seed: int, count: int) -> list[Defect]:
    """Return `count` defects on as many lines:
    a line full of arithmetic is as likely as any other.
    """
    lines: dict[tuple[str, int], list[Defect]] = {}
    for defect in defects:
        lines.setdefault((defect.path, defect.line), []).append(defect)
    rng = random.Random(seed)
    return [rng.choice(lines[line]) for line in rng.sample(sorted(lines), min(count, len(lines)))]


def equivalent(text: str) -> frozenset[str]:
    """Return the defects in a list; what follows the last backtick of a line is ignored."""
    return frozenset(re.findall(r"^- (`.+`: `.+` → `.*`)", text, re.MULTILINE))


if __name__ == "__main__":
    main()
