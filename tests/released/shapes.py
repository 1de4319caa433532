"""Facts about the shape of what straybit writes: keys and types of JSON, and elements of XML."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

TYPE_NAMES = {
    bool: "a boolean",
    int: "a number",
    float: "a number",
    str: "a string",
    list: "a list",
    dict: "an object",
}

TABLES = ("clients", "fields", "integrity coverage", "values")
"""The tables that hold the answer of a check. Those of scenarios are written for people."""


def keys_of(name: str, value: object) -> Iterator[str]:
    """Yield the keys and types of a JSON value;
    items of a list count as one, and so do names that differ by a number.

    Null has no type, since it stands for a value that this run did not have.
    """
    if value is not None:
        yield f"{name} can be {TYPE_NAMES[type(value)]}"
    if isinstance(value, dict):
        for key, inner in value.items():
            general = "".join("N" if sign.isdigit() else sign for sign in str(key))
            yield f"{name} has {general}"
            yield from keys_of(f"{name} {general}", inner)
    elif isinstance(value, list):
        for inner in value:
            yield from keys_of(f"{name} []", inner)


def describe_json(name: str, value: object) -> Iterator[str]:
    """Yield the keys and types of a JSON value, and the columns of its tables if it is a result."""
    yield from keys_of(name, value)
    tables = value.get("tables", ()) if isinstance(value, dict) else ()
    for table in tables:
        if table["name"] not in TABLES:
            continue
        for place, column in enumerate(table["columns"], 1):
            yield f"{name} table {table['name']!r} has {column!r} in place {place}"


def describe_file(name: str, path: Path) -> Iterator[str]:
    """Yield facts about a file that programs read. Files for people have none."""
    if path.suffix == ".json":
        yield from describe_json(name, json.loads(path.read_bytes()))
    elif path.name == "journal.ndjson":
        for event in map(json.loads, path.read_text().splitlines()):
            yield from keys_of(f"{name} {event['event']}", event)
    elif path.name == "junit.xml":
        for element in ElementTree.parse(path).iter():
            yield f"{name} has <{element.tag}>"
            yield from (f"{name} <{element.tag}> has {attribute}" for attribute in element.attrib)
