"""Facts about the shape of what straybit writes: the keys and types of JSON."""

from __future__ import annotations

from collections.abc import Iterator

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


def lacking(then: object, now: object, path: str = "") -> list[str]:
    """Return the paths at which `now` lacks something that `then` has, or says something else.

    New keys are no loss.
    """
    if isinstance(then, dict) and isinstance(now, dict):
        gone = [f"{path}.{key} is gone" for key in then if key not in now]
        kept = [key for key in then if key in now]
        return gone + [
            lost for key in kept for lost in lacking(then[key], now[key], f"{path}.{key}")
        ]
    if isinstance(then, list) and isinstance(now, list) and len(then) == len(now):
        return [
            lost
            for n, (a, b) in enumerate(zip(then, now, strict=True))
            for lost in lacking(a, b, f"{path}[{n}]")
        ]
    return [] if then == now else [f"{path}: {now!r} instead of {then!r}"]
