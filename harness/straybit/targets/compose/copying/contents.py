"""The values of the `secrets` and `configs` that a compose file takes from variables.

`docker compose config` prints only the name of such a variable. The copy's compose would not find
one of an included file, or one that was set only for `up`. So straybit passes the value under a
name of its own, and writes it to no file.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import PurePosixPath

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.files import read_file
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.links import Model

_DEFAULT_FOLDERS = {"secrets": "/run/secrets", "configs": "/"}


@dataclass(frozen=True)
class ContentVariables:
    """The environment variables that give a copy the content of compose `secrets` and `configs`.

    `names` maps each entry, as a pair such as `("secrets", NAME)`, to its variable. `values` has
    the value of each variable.
    """

    names: Mapping[tuple[str, str], str] = field(default_factory=dict)
    values: Mapping[str, str] = field(default_factory=dict, repr=False)


def find_content_variables(
    application: Application, model: Model, containers: Mapping[str, ContainerDetails]
) -> ContentVariables:
    """Find the content of the `secrets` and `configs` that come from unset environment variables.

    A copy needs that content, too. It is read from the file in one of the original's containers if
    possible, since that is the value in use.
    """
    names: dict[tuple[str, str], str] = {}
    values: dict[str, str] = {}
    for kind, name, variable in _list_from_variables(model):
        if variable in application.read_variables():
            continue
        given = _read_given(application, containers, _list_places(model, kind, name))
        value = next(given, None) or application.read_included_variables().get(variable)
        if value is None:
            continue
        if kind == "secrets":
            gate.learn_secret(value.strip())
        new_variable = names[kind, name] = f"STRAYBIT_CONTENT_{len(names)}"
        values[new_variable] = value
    return ContentVariables(names, values)


def _list_from_variables(model: Model) -> Iterator[tuple[str, str, str]]:
    for kind in _DEFAULT_FOLDERS:
        for name, content in (model.get(kind) or {}).items():
            if variable := content.get("environment"):
                yield kind, name, variable


def _list_places(model: Model, kind: str, name: str) -> Iterator[tuple[str, str]]:
    """Yield each service that uses a given compose secret or config, and that file's path in it."""
    for service, settings in model["services"].items():
        for grant in settings.get(kind) or ():
            if grant["source"] == name:
                path = PurePosixPath(_DEFAULT_FOLDERS[kind], grant.get("target") or name)
                yield service, str(path)


def _read_given(
    application: Application,
    containers: Mapping[str, ContainerDetails],
    places: Iterator[tuple[str, str]],
) -> Iterator[str]:
    for service, path in places:
        if container := containers.get(service):
            with suppress(OSError, UnicodeDecodeError):  # the service has replaced the file
                if content := read_file(application.engine, container, path)[1]:
                    yield content.decode()
