"""Read the values of a description by their types, in any usual spelling. No I/O.

Compose delivers `yes` and `on` as text, and so every value that comes from a variable.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

import msgspec

from straybit.targets.compose.description.errors import DescriptionError, dotted, unknown_key

_BOOLEANS = dict.fromkeys(["true", "yes", "y", "on"], True)
_BOOLEANS |= dict.fromkeys(["false", "no", "n", "off"], False)
_WHOLE_NUMBER = re.compile(r"[-+]?[0-9]{1,18}")


def field_types(record: type[msgspec.Struct]) -> dict[str, Any]:
    """Return the annotated type of each field of a msgspec struct."""
    return {field.name: field.type for field in msgspec.structs.fields(record)}


def as_meant(value: object, annotation: object, path: Sequence[str]) -> object:
    """Convert a value from a description to its declared type, such as `yes` to True, if possible.

    Otherwise, return it unchanged. Raises DescriptionError for a mistake in a mapping inside it.
    """
    options = list(_options_of(annotation))
    if isinstance(value, dict):
        return _mapping_as_meant(value, options, path)
    if not isinstance(value, str | int):
        return value

    word = str(value).lower()
    for option in options:
        for choice in get_args(option) if get_origin(option) is Literal else ():
            if word == str(choice).lower():
                return choice
    kinds = set(map(_without_limits, options))
    if bool in kinds and word in _BOOLEANS:
        return _BOOLEANS[word]
    if int in kinds and _WHOLE_NUMBER.fullmatch(word):
        return int(word)
    return value


def _mapping_as_meant(
    values: dict[str, object], options: Sequence[object], path: Sequence[str]
) -> dict[str, object]:
    for option in options:
        if get_origin(option) is dict:
            _, inner = get_args(option)
            return {key: as_meant(value, inner, [*path, key]) for key, value in values.items()}
        if isinstance(option, type) and issubclass(option, msgspec.Struct):
            return fields_as_meant(values, option, path)
    return values


def fields_as_meant(
    values: dict[str, object], record: type[msgspec.Struct], path: Sequence[str]
) -> dict[str, object]:
    """Convert the values of a description's section to the types of a struct's fields.

    A whole number may stand for a string. Raises DescriptionError for an unknown key, and for a
    value that its type does not allow.
    """
    types = field_types(record)
    fields: dict[str, object] = {}
    for key, value in values.items():
        if key not in types:
            raise unknown_key(dotted(path), [*path, key], value, types)
        if types[key] in (str, str | tuple[str, ...]) and type(value) is int:
            fields[key] = str(value)
        else:
            fields[key] = as_meant(value, types[key], [*path, key])
        _require_valid(fields[key], types[key], [*path, key])
    return fields


def _require_valid(value: object, annotation: object, path: Sequence[str]) -> None:
    try:
        msgspec.convert(value, annotation, strict=False)
    except msgspec.ValidationError:  # its message quotes the value
        message = f"{dotted(path)} must be {describe_values(annotation)}."
        raise DescriptionError(message, path) from None


def describe_values(annotation: object) -> str:
    """Describe the values that a setting's type allows, for an error message.

    An example is `default, majority or a whole number from 0`.
    """
    *others, last = (word for option in _options_of(annotation) for word in _words_for(option))
    return f"{', '.join(others)} or {last}" if others else last


def _words_for(option: object) -> list[str]:
    kind = _without_limits(option)
    if get_origin(option) is Literal:
        return [str(choice) or '""' for choice in get_args(option)]
    if get_origin(option) is dict:
        return [f"a mapping in which each value is {describe_values(get_args(option)[1])}"]
    if get_origin(option) is tuple:
        has_numbers = _without_limits(get_args(option)[0]) is int
        return ["a list of numbers" if has_numbers else "a list of names"]
    if kind is bool:
        return ["true", "false"]
    if kind is int or kind is float:
        noun = "a whole number" if kind is int else "a number"
        return [" ".join([noun, *_limits_of(option)])]
    return [] if kind is NoneType else ["a text in quotes"]


def _limits_of(option: object) -> Iterator[str]:
    for meta in get_args(option)[1:]:
        limits = {"from": meta.ge, "above": meta.gt, "up to": meta.le, "below": meta.lt}
        yield from (f"{word} {limit}" for word, limit in limits.items() if limit is not None)


def _options_of(annotation: object) -> Iterator[object]:
    if get_origin(annotation) in (Union, UnionType):
        for member in get_args(annotation):
            yield from _options_of(member)
    else:
        yield annotation


def _without_limits(option: object) -> object:
    return get_args(option)[0] if get_origin(option) is Annotated else option
