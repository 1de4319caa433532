"""Learn the secrets of an application by their origin: env files, and compose's `secrets`."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from ruamel.yaml import YAML
from ruamel.yaml.error import YAMLError

from straybit.quoting import gate
from straybit.quoting.dollars import escape_dollars
from straybit.quoting.private_values import ReadableNames, database_in, is_plain_path
from straybit.targets.compose.description.env_files import read_env_files
from straybit.targets.compose.description.files import (
    may_have_key,
    read_text,
    read_without_comments,
    with_referenced,
)
from straybit.targets.compose.description.links import Model, names_of, outside_hosts, settings_of

MAX_SECRET_BYTES = 256 * 1024
"""How much of the file of a secret is read."""

_DATABASE_VARIABLE = re.compile(r"(?:^|_|^PG)(?:DB|DATABASE)(?:_?NAME)?$", re.IGNORECASE)
_CREDENTIAL = re.compile(r"PASS|PWD|SECRET|TOKEN|(?:^|_)KEY_", re.IGNORECASE)
_DATABASE_NAME = re.compile(r"[\w.-]+")
_PLACE_VARIABLE = re.compile(
    r"(?:DIR|DIRECTORY|FOLDER|PATH|_FILE|(?:MEDIA|STATIC|STORAGE|DATA)_ROOT"
    r"|(?:TABLE|SCHEMA|COLLECTION|BUCKET|QUEUE|TOPIC|STREAM)(?:_?NAME)?)$",
    re.IGNORECASE,
)
"""Matches the names of variables that say where data is kept, such as a folder or a table.

Their values must not be masked: advice names these places, and the comparison of data tells them
apart by their names.
"""

Variables = Sequence[tuple[str, str]]


def learn_secrets(
    model: Model,
    files: Sequence[Path],
    env_files: Iterable[Sequence[Path]],
    running: Iterable[Mapping[str, str]] = (),
) -> None:
    """Register the secrets of a compose application, so that straybit masks them in all output.

    `model` is what compose has read from `files`. Each of `env_files` is a list of files in which
    compose may look up variables. `running` has the variables of containers, which may be older
    than those in the files.
    """
    files = with_referenced(files)
    in_env_files = [pair for group in env_files for pair in read_env_files(group)]
    in_env_files += read_included_env_files(files)
    settings = [*map(settings_of, model["services"].values()), *running]
    of_services = [pair for one in settings for pair in one.items()]
    declared = dict(_read_declared(model, {**dict(in_env_files), **os.environ}))

    variables = [*in_env_files, *of_services]
    names = ReadableNames(
        services={host for name, one in model["services"].items() for host in names_of(name, one)},
        others={*_list_names(model, declared), *_find_names_among(variables)},
    )
    gate.learn_public_names(model["services"])
    gate.learn_environment(variables)
    private = [*in_env_files, *_leave_out_written(of_services, files)]
    gate.learn_private_values([value for _, value in private], declared.values(), names)


# -- what is private -------------------------------------------------------------------------------


def _leave_out_written(variables: Variables, files: Sequence[Path]) -> Variables:
    """Return the environment variables whose values are not written in the compose files.

    Those may be secrets. Compose does not tell which come from an `env_file`, since it has resolved
    all of them.
    """
    lines = [line for file in files for line in read_without_comments(file).splitlines()]
    return [
        (name, value)
        for name, value in set(variables)
        if name and not _is_written(name, value, lines)
    ]


def _is_written(name: str, value: str, lines: Iterable[str]) -> bool:
    """Return whether a line of a compose file sets a variable to this value."""
    escaped = escape_dollars(value)
    return any(name in line and (value in line or escaped in line) for line in lines)


def read_included_env_files(files: Sequence[Path]) -> Variables:
    """Return the variables in the env files of each compose `include`.

    Compose's merged configuration does not show those.
    """
    return [pair for group in _list_included_env_files(files) for pair in read_env_files(group)]


def _list_included_env_files(files: Sequence[Path]) -> Iterator[list[Path]]:
    for file in files:
        for entry in _read_includes(file):
            options = entry if isinstance(entry, dict) else {"path": entry}
            main_file = file.parent / _as_list(options["path"])[0]
            folder = file.parent / options.get("project_directory", main_file.parent)
            named = [file.parent / name for name in _as_list(options.get("env_file", []))]
            yield named or [folder / ".env"]


def _read_includes(file: Path) -> list[Any]:
    if may_have_key("include", file):
        with suppress(YAMLError, LookupError, TypeError):  # it may be no compose file
            entries = YAML(typ="base").load(read_text(file))["include"]
            return [one for one in entries if isinstance(one, str) or one["path"]]
    return []


def _as_list(value: str | list[str]) -> list[str]:
    return [value] if isinstance(value, str) else value


def _read_declared(model: Model, variables: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield the name and the content of each of a compose file's `secrets` that can be read."""
    for name, secret in (model.get("secrets") or {}).items():
        if "environment" in secret:
            yield name, variables.get(secret["environment"], "").strip()
        elif os.path.isfile(secret.get("file", "")):  # noqa: PTH113 - it ignores files that this user may not see
            with suppress(OSError), Path(secret["file"]).open("rb") as file:
                yield name, file.read(MAX_SECRET_BYTES).decode("utf-8-sig", "replace").strip()


# -- what stays readable ---------------------------------------------------------------------------


def _list_names(model: Model, declared: Mapping[str, str]) -> Iterator[str]:
    """Yield the names in a compose file that are no secrets, such as those of images and mounts."""
    yield model["name"]
    yield from outside_hosts(model)  # the user needs them for `may_call`
    for kind in ("volumes", "networks"):
        yield from (one.get("name", "") for one in (model.get(kind) or {}).values() if one)
    for service in model["services"].values():
        yield service.get("image", "")
        for mount in service.get("volumes") or ():
            yield from (mount.get("source", ""), mount["target"])
        yield from _find_names_among(_list_databases(settings_of(service), declared))


def _list_databases(settings: Mapping[str, str], declared: Mapping[str, str]) -> Variables:
    """Return those of a service's environment variables that name a database, like POSTGRES_DB."""
    variables = dict(settings)
    for name, value in settings.items():
        if name.endswith("_FILE") and (content := declared.get(Path(value).name)):
            variables[name.removesuffix("_FILE")] = content
    variables.setdefault("POSTGRES_DB", variables.get("POSTGRES_USER", ""))
    return [(name, value) for name, value in variables.items() if _DATABASE_VARIABLE.search(name)]


def _find_names_among(variables: Variables) -> Iterator[str]:
    """Yield the database names and file paths in environment variables, which are no secrets."""
    for name, value in variables:
        yield database_in(value)
        is_database = _DATABASE_VARIABLE.search(name) and _DATABASE_NAME.fullmatch(value)
        is_place = _PLACE_VARIABLE.search(name) and is_plain_path(value)
        if (is_database or is_place) and not _CREDENTIAL.search(name):
            yield value
