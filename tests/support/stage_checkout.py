"""What git says about the files on which the stages of CI run. The file of results never counts."""

from __future__ import annotations

import hashlib
import subprocess
from dataclasses import dataclass
from pathlib import Path

from stages import ROOT

RESULTS = ".ci/results.txt"
_OTHER_FILES = ("--", ".", f":(exclude){RESULTS}")
HASH_LENGTH = 12


class GitError(Exception):
    """There is no git or no repository, or git refused a command."""


@dataclass(frozen=True)
class Revision:
    """A commit, and a hash of its files.

    The hash tells whether two commits have the same files, even if a rebase or a shallow clone
    has lost one of them.
    """

    commit: str
    files: str


def _git(*arguments: str) -> str:
    command = ["git", "--no-optional-locks", *arguments]
    try:
        git = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    except FileNotFoundError:
        raise GitError("git is not installed") from None
    if git.returncode:
        raise GitError(git.stderr.strip())
    return git.stdout


def _require_own_repository() -> None:
    """An unpacked archive may lie in another repository, which knows nothing of its changes."""
    if Path(_git("rev-parse", "--show-toplevel").strip()) != ROOT.resolve():
        raise GitError(f"{ROOT} is not the root of a repository")


def changed_since(commit: str) -> list[str]:
    """Return the files that differ from a commit, also uncommitted and new ones."""
    _require_own_repository()
    options = ("--name-only", "--no-renames", "-z", "--end-of-options")
    different = _git("diff", *options, commit, *_OTHER_FILES)
    untracked = _git("ls-files", "--others", "--exclude-standard", "-z", *_OTHER_FILES)
    return [path for path in (different + untracked).split("\0") if path]


def clean_revision() -> Revision | None:
    """Return what is checked out, or None if the files differ from it or git cannot tell."""
    try:
        commit = _git("rev-parse", "HEAD").strip()
        if changed_since(commit):
            return None
        entries = _git("-c", "core.quotePath=true", "ls-tree", "-r", commit).splitlines()
    except GitError:
        return None
    listing = "\n".join(entry for entry in entries if not entry.endswith(f"\t{RESULTS}"))
    files = hashlib.sha256(listing.encode()).hexdigest()
    return Revision(commit[:HASH_LENGTH], files[:HASH_LENGTH])
