"""What .ci/run asks about its stages, and how it records their results.

It calls this before anything is installed, so these modules use only the standard library.
"""

from __future__ import annotations

import sys
import time

from stage_checkout import GitError, Revision, changed_since, clean_revision
from stage_results import TIME_FORMAT, Result, choose_due, load_results, record
from stages import Stages

STAGES = Stages.load()


def print_names() -> None:
    print(*STAGES.by_name, sep="\n")


def print_kinds(stage: str) -> None:
    print(*STAGES.by_name[stage].kinds)


def print_touched(commit: str) -> None:
    try:
        changed = changed_since(commit)
    except GitError as error:
        print(f"Cannot compare the tree with {commit}: {error}", file=sys.stderr)
        sys.exit(2)
    print(*STAGES.affected_by(changed), sep="\n")


def print_due(budget_s: str, *left_out: str) -> None:
    stages = [name for name in STAGES.by_name if name not in left_out]
    print(*choose_due(stages, load_results(), clean_revision(), int(budget_s)), sep="\n")


def print_earlier_pass(stage: str) -> None:
    """Print the duration of a stage if it has passed on today's files."""
    result = load_results().get(stage)
    if result and result.has_passed_on(clean_revision()):
        print(result.duration_s)


def print_revision() -> None:
    """Print the last arguments of `record`, or nothing if there are uncommitted changes."""
    if revision := clean_revision():
        print(revision.commit, revision.files)


def record_result(stage: str, status: str, duration_s: str, *began_on: str) -> None:
    """A result has a commit only if the stage began and ended on the files of that commit."""
    before = Revision(*began_on) if began_on else None
    after = clean_revision()
    is_unchanged = before is not None and after is not None and before.files == after.files
    revision = before if is_unchanged else None
    ended = time.strftime(TIME_FORMAT, time.gmtime())
    record(Result(stage, status == "0", int(duration_s), ended, revision), STAGES.by_name)


COMMANDS = {
    "--names": print_names,
    "--kinds": print_kinds,
    "--touched": print_touched,
    "--due": print_due,
    "--earlier-pass": print_earlier_pass,
    "--revision": print_revision,
    "--record": record_result,
}

if __name__ == "__main__":
    COMMANDS[sys.argv[1]](*sys.argv[2:])
