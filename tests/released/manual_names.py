"""The names that the user manual shows, in the form of `names.txt`, which has one in each line.

`python tests/released/manual_names.py` adds the new ones to that list. It never removes any.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from pkgutil import resolve_name
from typing import get_args

import click
import msgspec

import straybit
from straybit import pytest_plugin
from straybit.apps.scan.pytest.options import CHECK_OPTIONS
from straybit.cli import cli
from straybit.pytest_plugin.options import FLAGS, OPTIONS
from straybit.pytest_plugin.with_writes import MARKER
from straybit.stores.catalog import driver_for, known_kinds
from straybit.stores.settings import StoreSettings
from straybit.targets.compose.description.description import IGNORED_KEYS, Description

ROOT = Path(__file__).parents[2]
LIST = Path(__file__).with_name("names.txt")

PACKAGE = r"straybit(?:_faults|_nodes)?"
IMPORT = re.compile(rf"^from ({PACKAGE}(?:\.\w+)*) import (\([^)]*\)|.*)", re.MULTILINE)
MENTION = re.compile(rf"`({PACKAGE}(?:\.\w+)+)[`(]")
CODE = re.compile(r"```.*?```|`[^`]+`", re.DOTALL)
ENTRY = re.compile(r"^\*\*`\w+(\.\w+)?(\(.*\))?`\*\*", re.MULTILINE)
"""A signature in the API reference, with the member and the parameters that it has, if any."""


def read_list() -> set[str]:
    """Return the lines of `names.txt`."""
    return set(LIST.read_text().splitlines())


def exists(name: str) -> bool:
    """Return whether today's code has a name of the list."""
    kind, _, path = name.partition(" ")
    if kind != "python":
        return name in _other_names()
    path, _, parameter = path.removesuffix(")").partition("(")
    parent, _, member = path.rpartition(".")
    try:
        owner = resolve_name(parent)
        if inspect.isclass(owner) and not parameter:
            return member in _members(owner)
        named = resolve_name(path)
    except (ImportError, AttributeError):
        return False
    return not parameter or parameter in _parameters(named)


def in_manual() -> set[str]:
    """Return the names of today's code that the manual shows."""
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("examples/**/*.py")]
    texts = {page: page.read_text() for page in pages}
    words = set(re.findall(r"[\w-]+", " ".join(texts.values())))

    names = {f"python {path}" for path in _api_reference(texts[ROOT / "docs/reference/api.md"])}
    for page, text in texts.items():
        # A page has many topics, so a word only counts for the imports of its own section.
        for part in text.split("\n## "):
            code = part if page.suffix == ".py" else "\n".join(CODE.findall(part))
            used = _used_by(part, set(re.findall(r"\w+", code)))
            names.update(f"python {path}" for path in used)
    for name in _other_names():
        # The manual has the help of every command.
        if name.startswith("command ") or name.split()[-1] in words:
            names.add(name)
    return set(filter(exists, names))


def _api_reference(text: str) -> Iterator[str]:
    """Yield each function and member that the reference lists, and its parameters."""
    for path, section in re.findall(r"(?ms)^### `([\w.]+)`(.*?)(?=^#|\Z)", text):
        for member, parameters in ENTRY.findall(section):
            yield path + member
            yield from (f"{path}{member}({word})" for word in re.findall(r"\w+", parameters))


def _used_by(text: str, words: set[str]) -> Iterator[str]:
    """Yield what a page imports or mentions, with the members and parameters among its `words`."""
    yield from MENTION.findall(text)
    for module, names in IMPORT.findall(text):
        for name in re.findall(r"\w+", re.sub(r" as \w+|#.*", "", names)):
            path = f"{module}.{name}"
            yield path
            if module == straybit.__name__:
                continue  # the API reference has the details
            imported = resolve_name(path)
            yield from (f"{path}({word})" for word in words & _parameters(imported))
            if inspect.isclass(imported):
                yield from (f"{path}.{word}" for word in words & _members(imported))


def _parameters(function: object) -> set[str]:
    try:
        return set(inspect.signature(function).parameters)
    except (TypeError, ValueError):  # a constant, or an exception without a constructor
        return set()


def _members(owner: type) -> set[str]:
    """Return the attributes that a class and its bases in straybit define or declare."""
    names = set()
    for base in inspect.getmro(owner):
        if base.__module__.startswith("straybit"):
            names.update(vars(base), inspect.get_annotations(base))
    return {name for name in names if not name.startswith("__")}


@cache
def _other_names() -> set[str]:
    """Return every name that users type, apart from those of Python."""
    options = (*FLAGS, *OPTIONS, *CHECK_OPTIONS)
    names = {f"pytest --straybit-{name}" for name, *_ in options}
    names.add(f"marker {MARKER}")
    for name, value in vars(pytest_plugin).items():
        if type(value) is type(pytest_plugin.cluster):
            names.add(f"fixture {name}")
    names.update(_commands("command straybit", cli))
    names.update(_keys("key", Description))
    names.update(f"key {key}" for key in IGNORED_KEYS)
    for kind in known_kinds():
        for field in msgspec.structs.fields(driver_for(kind).settings_type):
            if field.name not in StoreSettings.__struct_fields__:
                names.add(f"key stores {kind} {field.encode_name}")
    return names


def _commands(name: str, command: click.Command) -> Iterator[str]:
    yield name
    for parameter in command.params:
        if isinstance(parameter, click.Option):
            yield from (f"{name} {flag}" for flag in (*parameter.opts, *parameter.secondary_opts))
    if isinstance(command, click.Group):
        context = click.Context(command)
        for word in command.list_commands(context):
            yield from _commands(f"{name} {word}", command.get_command(context, word))


def _keys(name: str, annotation: object) -> Iterator[str]:
    """Yield the keys that a section of the description takes, and those of its sections."""
    for argument in get_args(annotation):
        yield from _keys(name, argument)
    if isinstance(annotation, type) and issubclass(annotation, msgspec.Struct):
        for field in msgspec.structs.fields(annotation):
            yield f"{name} {field.encode_name}"
            yield from _keys(f"{name} {field.encode_name}", field.type)


if __name__ == "__main__":
    LIST.write_text("".join(f"{name}\n" for name in sorted(read_list() | in_manual())))
