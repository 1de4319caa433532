"""Find compose files as compose does, without reading their settings."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError
from ruamel.yaml.reader import Reader, ReaderError

from straybit.quoting.dollars import unescape_dollars
from straybit.targets.compose.description.env_files import read_env_file

FOR_KEY = "x-straybit-for"
"""The key with which a separate description file names its compose files, by relative paths."""
DEFAULT_NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")

_FILE_NAME = re.compile(r"[\w./-]+\.ya?ml\b")
_COMMENT = re.compile(r"(^|[ \t])#.*", re.MULTILINE)
_REFERENCE = re.compile(r"\b(include|extends)[\"']?\s*:")


def _compose_setting(name: str) -> str:
    """Return a variable such as COMPOSE_FILE, from the environment or else from `.env`."""
    return os.environ.get(name) or dict(read_env_file(Path(".env"))).get(name, "")


def files_read(files: Sequence[str]) -> list[Path]:
    """Return the compose files that compose reads when given `files`, or its defaults if none."""
    return named_files(files) or [path.resolve() for path in default_files()]


def named_files(files: Sequence[str]) -> list[Path]:
    """Return the compose files that the user has named: `files`, or else those in COMPOSE_FILE."""
    separator = _compose_setting("COMPOSE_PATH_SEPARATOR") or os.pathsep
    names = files or _compose_setting("COMPOSE_FILE").split(separator)
    return [Path(name).resolve() for name in names if name]


def default_files() -> list[Path]:
    """Return the nearest compose file in the current folder or above it, and its override."""
    for folder in (Path.cwd(), *Path.cwd().parents):
        for name in DEFAULT_NAMES:
            if (folder / name).is_file():
                return [path for path in (folder / name, default_override(folder / name)) if path]
    return []


def described_files(description: Path) -> list[Path]:
    """Return the compose files that a description names, quickly and without compose.

    The list is empty if the file is no description, or is invalid.
    """
    if not may_have_key(FOR_KEY, description):
        return []
    try:
        value = YAML(typ="base").load(read_text(description))[FOR_KEY]
    except (YAMLError, LookupError, TypeError):  # the start of a test reports it
        return []
    return locate_described(description, value)


def locate_described(description: Path, value: object) -> list[Path]:
    """Return the compose files that a description file names under `x-straybit-for`.

    `value` is one name or a list. As for compose, a default override file need not exist: projects
    often keep it out of git.
    """
    names = value if isinstance(value, list) and value else [value]
    folder = description.resolve().parent
    paths = [Path(os.path.normpath(folder / unescape_dollars(str(name or "")))) for name in names]
    required = without_override(paths)
    return [path for path in paths if path in required or path.exists()]


def without_override(files: Sequence[Path]) -> list[Path]:
    """Return the given compose files without a default override, like `compose.override.yaml`."""
    overrides = _possible_overrides(files[0])
    return [file for file in files if file not in overrides]


def default_env_files(main: Path | None) -> list[list[Path]]:
    """Return the lists of env files, such as `.env`, that compose may read for a compose file."""
    named = [Path(name) for name in os.environ.get("COMPOSE_ENV_FILES", "").split(",") if name]
    folders = dict.fromkeys([Path.cwd(), main.parent if main else Path.cwd()])
    return [named, *([folder / ".env"] for folder in folders)]


def implied_env_files(main: Path | None) -> list[Path]:
    """Return the `.env` files to pass to compose, so that `--file` acts like COMPOSE_FILE.

    `main` is the first compose file. With COMPOSE_FILE, compose also reads `.env` in the current
    folder. It does not if `--file` names a file in another folder.
    """
    here = Path.cwd() / ".env"
    is_default = main in named_files([])[:1] and not os.environ.get("COMPOSE_ENV_FILES")
    if main is None or not is_default or main.parent == here.parent or not here.is_file():
        return []
    return [file for file in (main.with_name(".env"), here) if file.is_file()]


def default_override(main: Path) -> Path | None:
    """Return the override file that compose reads by default after the file `main`, if any."""
    return next(filter(Path.is_file, _possible_overrides(main)), None)


def _possible_overrides(main: Path) -> list[Path]:
    if main.name not in DEFAULT_NAMES:
        return []
    return [main.with_name(name.replace(".", ".override.")) for name in DEFAULT_NAMES]


def find_dropped_key(key: str, files: Sequence[Path]) -> Iterator[str]:
    """Describe each place in the compose files where compose ignores a key such as `x-straybit`.

    It does so in included files, and where the key is indented under another one.
    """
    anywhere = re.compile(rf"^[ \t]*{re.escape(key)}\s*:", re.MULTILINE)
    indented = re.compile(rf"^[ \t]+{re.escape(key)}\s*:", re.MULTILINE)
    for path in with_referenced(files):
        text = read_without_comments(path)
        if path not in files and anywhere.search(text):
            yield f"in the included file {path.name}"
        elif indented.search(text):
            yield f"under another key in {path.name}"


def with_referenced(files: Sequence[Path]) -> list[Path]:
    """Return the given compose files, and those that they seem to include or extend."""
    found = list(files)
    for path in found:
        text = read_without_comments(path)
        for name in _FILE_NAME.findall(text) if _REFERENCE.search(text) else ():
            other = (path.parent / name).resolve()
            if other not in found and other.is_file():
                found.append(other)
    return found


def may_have_key(key: str, path: Path) -> bool:
    """Return whether a YAML file seems to have a key at any level, judging by its text alone."""
    pattern = re.compile(rf"(?<![\w-]){re.escape(key)}[\"']?\s*:")
    return bool(pattern.search(read_without_comments(path)))


def read_without_comments(path: Path) -> str:
    """Return the text of a YAML file without its comments; "" if it cannot be read.

    No line is removed, so line numbers stay valid.
    """
    return _COMMENT.sub("", read_text(path))


def read_text(path: Path) -> str:
    """Return the text of a YAML file; "" if it cannot be read."""
    with suppress(OSError, ReaderError):
        if path.is_file():  # only compose may read a pipe
            return decode_yaml(path.read_bytes())
    return ""


def decode_yaml(data: bytes) -> str:
    """Decode UTF-8, or UTF-16 with a byte-order mark, as compose does. Raises ReaderError."""
    text: str = Reader(data).prefix(len(data))
    return text.strip("\ufeff\0").replace("\r\n", "\n")  # the reader ends a text with a null
