"""The compose files at an earlier git revision, from which an update can begin.

The revision is checked out into a temporary folder, and compose reads it there.
Its paths then lead back to the working tree, so that both versions have the same data folders.
Only what the update itself has changed stays in the temporary folder: a mounted file,
a read-only folder, a config, or the context of a build.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from straybit.backends.containers.variables import users_environment
from straybit.chaos.errors import TargetError
from straybit.quoting.dollars import escape_dollars, unescape_dollars
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.copying.hooks import with_hooks
from straybit.targets.compose.description.asking import FileReader
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.secret_sources import learn_secrets

GIT_TIMEOUT_S = 300.0


class Revision:
    """An earlier git revision of an application's repository, checked out in `folder`.

    Methods raise TargetError and EngineError.
    """

    def __init__(self, application: Application, name: str, folder: Path) -> None:
        self._application = application
        self._name = name
        self._top = application.files[0].parent
        self._top = Path(self._git("rev-parse", "--show-toplevel").strip())
        self._commit = self._find_commit()
        self._tree = folder.resolve() / "tree"
        index = {"GIT_INDEX_FILE": str(folder / "index")}  # the repository's own stays as it is
        self._git("read-tree", self._commit, variables=index)
        self._git("checkout-index", "--all", f"--prefix={self._tree}/", variables=index)
        changed = self._git("diff", "--name-only", "--no-renames", "-z", self._commit, "--")
        self._changed = [self._top / path for path in changed.split("\0") if path]

    def _git(self, *arguments: str, variables: Mapping[str, str] = {}) -> str:
        command = ["git", "--no-optional-locks", "-C", str(self._top), *arguments]
        environment = users_environment(variables)
        try:
            done = subprocess.run(
                command, env=environment, capture_output=True, timeout=GIT_TIMEOUT_S, check=True
            )
        except subprocess.CalledProcessError as error:
            reason = os.fsdecode(error.stderr).strip().removeprefix("fatal: ")
        except (OSError, subprocess.TimeoutExpired) as error:
            reason = str(error)
        else:
            return os.fsdecode(done.stdout)
        raise TargetError(f"git cannot read the revision {self._name}: {reason.rstrip('.')}.")

    def _find_commit(self) -> str:
        try:
            name = f"{self._name}^{{commit}}"
            return self._git("rev-parse", "--verify", "--end-of-options", name).strip()
        except TargetError:
            raise TargetError(
                f"The repository has no revision {self._name}. A shallow clone, as in CI, may lack "
                "it: fetch it first."
            ) from None

    def has_changed(self, path: str) -> bool:
        """Return whether a tracked file at or below `path` differs from an earlier git commit."""
        real_path = os.path.realpath(unescape_dollars(path))
        return any(changed.is_relative_to(real_path) for changed in self._changed)

    def read_model(self, newer: Model) -> dict[str, Any]:
        """Return the compose configuration at an earlier git revision, with all profiles.

        A path that the configuration `newer` also has is spelled as it is there.
        """
        files = [self._at_revision(file) for file in self._application.files]
        if not files[0].is_file():
            name = os.path.relpath(self._application.files[0])
            raise TargetError(f"The revision {self._name} has no {name}, so nothing is updated.")
        files = list(filter(Path.is_file, files))
        options = [f"--project-name={self._application.project}", "--profile=*"]
        options += [f"--file={file}" for file in files]
        read = FileReader(options, files, f"the compose file at {self._name} cannot be read")
        with self._linking_untracked():
            text = read("config", "--format", "json")
            learn_secrets(json.loads(text), files, [[files[0].with_name(".env")]])
        model: dict[str, Any] = json.loads(text.replace(_in_json(self._tree), _in_json(self._top)))

        spellings = {os.path.realpath(one[key]): one[key] for one, key, _ in _list_paths(newer)}
        for settings, key, is_only_read in _list_paths(model):
            path = settings[key]
            earlier = self._at_revision(Path(path))
            if self.has_changed(path) and (
                earlier.is_file() or (is_only_read and earlier.is_dir())
            ):
                settings[key] = str(earlier)
            else:
                settings[key] = spellings.get(os.path.realpath(path), path)
        return model

    def _at_revision(self, path: Path) -> Path:
        path = path.resolve()
        return self._tree / path.relative_to(self._top) if path.is_relative_to(self._top) else path

    @contextmanager
    def _linking_untracked(self) -> Iterator[None]:
        """Symlink the user's untracked files into a temporary git checkout during the block.

        Compose may need a file that is in no commit, such as `.env`. Image builds get none of them.
        """
        untracked = self._git("ls-files", "--others", "--directory", "-z").split("\0")
        links = [self._tree / path for path in untracked if path]
        links = [link for link in links if not os.path.lexists(link)]
        for link in links:
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(self._top / link.relative_to(self._tree))
        try:
            yield
        finally:
            for link in links:
                link.unlink()


def _list_paths(model: Model) -> Iterator[tuple[dict[str, Any], str, bool]]:
    """Yield where each host path stands in a parsed compose file, and whether it is read-only.

    Its place is given as a dict and a key, so that the path can be replaced.
    """
    for service in model["services"].values():
        for mount in (mount for one in with_hooks(service) for mount in one.get("volumes") or ()):
            if mount["type"] == "bind":
                yield mount, "source", bool(mount.get("read_only"))
        if os.path.isabs((service.get("build") or {}).get("context", "")):  # noqa: PTH117 - it may be a URL
            yield service["build"], "context", True
    for kind in ("configs", "secrets"):
        yield from (
            (one, "file", True) for one in (model.get(kind) or {}).values() if "file" in one
        )


def _in_json(folder: Path) -> str:
    return escape_dollars(json.dumps(str(folder), ensure_ascii=False).strip('"'))
