"""Read and write the YAML file of a recorded visit. Errors name the line, and quote no value."""

from __future__ import annotations

import base64
import binascii
import io
import json
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import msgspec
from ruamel.yaml import YAML
from ruamel.yaml.comments import CommentedMap
from ruamel.yaml.error import MarkedYAMLError, YAMLError
from ruamel.yaml.nodes import MappingNode, Node, ScalarNode, SequenceNode

from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.targets.compose.description.files import decode_yaml
from straybit_faults.visit.protocol import Stop
from straybit_faults.visit.records import (
    FORMAT,
    ID,
    NAME,
    SECTIONS,
    Request,
    Section,
    Upload,
    Visit,
)
from straybit_faults.visit.templates import ENCODINGS, Placeholder, fill, placeholders_in

MAX_EXCERPT_WORDS = 16
MAX_NODES = 100_000
"""How many values a visit may have at most. YAML aliases can make a short file huge."""

_Path = tuple[str | int, ...]
_PLACE_IN_ERROR = re.compile(r"(.*?)(?: - at `(?:key` in `)?\$(.*)`)?", re.DOTALL)
_STEP = re.compile(r"\.(\w+)|\[(\d+)\]|\[\.\.\.\]")
_UNKNOWN_FIELD = re.compile(r"Object contains unknown field `(.*)`", re.DOTALL)
_JSON_SCALAR = re.compile(r"|true|false|null|-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?")


class _MistakeError(Exception):
    def __init__(self, message: str, path: _Path = ()) -> None:
        super().__init__(message)
        self.path = path


@dataclass(frozen=True)
class VisitFile:
    """A recorded visit as read from its YAML file, with the line of each key and item."""

    path: Path
    visit: Visit = field(repr=False)
    lines: Mapping[_Path, int] = field(default_factory=dict, repr=False)

    def name_request(self, section: Section, index: int) -> str:
        """Return a request's name for a message, such as: `POST /login` in line 6 of visit.yaml."""
        send = gate.mask(self.visit.requests(section)[index].send)
        return f"`{send}` in {_place(self.path, self.lines, (section, index))}"

    def describe(self, stop: Stop) -> str:
        """Return a sentence, without secrets, on where the replay of a recorded visit failed."""
        sentence = f"{self.name_request(stop.section, stop.index)} {gate.mask(stop.reason)}"
        words = " ".join(gate.mask(stop.excerpt).split()[:MAX_EXCERPT_WORDS])[:300]
        return f"{sentence} (the reply begins with: {words})" if words else sentence

    def choose_variables(self, available: Mapping[str, str]) -> dict[str, str]:
        """Return the environment variables that a recorded visit uses, and mask them in reports.

        Raises TargetError if one has no value.
        """
        chosen = {}
        for path, placeholder in _all_placeholders(self.visit):
            if name := placeholder.variable:
                if not available.get(name):
                    raise TargetError(
                        f"${{{name}}} in {_place(self.path, self.lines, path)} has no value. "
                        f"Set {name} in your shell, or in the `.env` beside the compose file."
                    )
                chosen[name] = available[name]
                gate.learn_secret(available[name])
        return chosen


def variables_of(visit: Visit) -> set[str]:
    """Return the names of the user's environment variables that a recorded visit needs."""
    return {one.variable for _, one in _all_placeholders(visit) if one.variable}


# -- writing -------------------------------------------------------------------------------------


def dump_visit(visit: Visit) -> str:
    """Serialize a recorded visit as the YAML text of its file."""
    document = {"format": FORMAT, **json.loads(msgspec.json.encode(visit))}
    for request in (one for section in SECTIONS for one in document.get(section, ())):
        if "expect" in request:
            request["expect"] = _on_one_line(request["expect"])
        for name, take in request.get("take", {}).items():
            request["take"][name] = _on_one_line(take)
    yaml = YAML(pure=True)
    yaml.indent(mapping=2, sequence=4, offset=2)
    yaml.width = 1 << 20
    text = io.StringIO()
    yaml.dump(document, text)
    return text.getvalue()


def _on_one_line(values: Mapping[str, object]) -> CommentedMap:
    mapping = CommentedMap(values)
    mapping.fa.set_flow_style()
    return mapping


# -- reading -------------------------------------------------------------------------------------


def load_visit(path: Path) -> VisitFile:
    """Read and validate the YAML file of a recorded visit. Raises TargetError."""
    try:
        text = decode_yaml(path.read_bytes())
    except OSError as error:
        raise TargetError(f"{os.path.relpath(path)} cannot be read: {error.strerror}.") from None
    except YAMLError:
        raise TargetError(f"{os.path.relpath(path)} is not text. Save it as UTF-8.") from None
    return parse_visit(text, path)


def parse_visit(text: str, path: Path) -> VisitFile:
    """Parse and validate the YAML text of a recorded visit. Raises TargetError.

    `path` is the file that error messages name.
    """
    lines: dict[_Path, int] = {}
    try:
        root = YAML(typ="base", pure=True).compose(text)
        visit = _convert(_to_builtins(root, (), lines) if root else None)
        _check_templates(visit)
    except YAMLError as error:
        mark = error.problem_mark if isinstance(error, MarkedYAMLError) else None
        place = _place(path, {(): mark.line + 1} if mark else {}, ())
        raise TargetError(
            f"{place} is not valid YAML. Indent with spaces, and put quotes around a text "
            "that has `{{`, `${` or `: `."
        ) from None
    except _MistakeError as mistake:
        raise TargetError(f"In {_place(path, lines, mistake.path)}, {mistake}.") from None
    return VisitFile(path, visit, lines)


def _place(file: Path, lines: Mapping[_Path, int], path: _Path) -> str:
    nearest = (lines.get(path[:length]) for length in range(len(path), -1, -1))
    line = next(filter(None, nearest), None)
    return f"line {line} of {os.path.relpath(file)}" if line else os.path.relpath(file)


def _to_builtins(node: Node, path: _Path, lines: dict[_Path, int]) -> object:
    """Convert a YAML node to lists, dicts and strings, and note each entry's line in `lines`.

    Except under a request's `json` key, every value is a string, so `007` and `no` stay as they are
    written.
    """
    if len(lines) > MAX_NODES or len(path) > 100:
        raise _MistakeError("there are too many values")
    if isinstance(node, SequenceNode):
        lines |= {(*path, at): item.start_mark.line + 1 for at, item in enumerate(node.value)}
        return [_to_builtins(item, (*path, at), lines) for at, item in enumerate(node.value)]
    if isinstance(node, MappingNode):
        values = {}
        for key, value in node.value:
            if not isinstance(key, ScalarNode):
                raise _MistakeError("a text that begins with `{{` needs quotes", path)
            lines[*path, key.value] = key.start_mark.line + 1
            if key.value in values:
                raise _MistakeError("a key is there twice", (*path, key.value))
            values[key.value] = _to_builtins(value, (*path, key.value), lines)
        return values
    is_plain = isinstance(node, ScalarNode) and not node.style
    if path[2:3] == ("json",) and is_plain and _JSON_SCALAR.fullmatch(node.value):
        return json.loads(node.value or "null")
    is_one_of_list = path[2:] in (("expect", "shows"), ("expect", "lacks"))
    return [node.value] if is_one_of_list else node.value


def _convert(document: object) -> Visit:
    if not isinstance(document, dict) or "format" not in document:
        raise _MistakeError(f"the line `format: {FORMAT}` is missing, so this is no visit")
    if document.pop("format") != str(FORMAT):
        message = f"the format is not {FORMAT}, which this straybit reads. Upgrade straybit"
        raise _MistakeError(message, ("format",))
    try:
        return msgspec.convert(document, Visit, strict=False)
    except msgspec.ValidationError as error:
        raise _explain(str(error)) from None


def _explain(error: str) -> _MistakeError:
    """Reword a validation error of msgspec for users, and extract the path of the wrong key.

    The library gives that path only in its message.
    """
    match = _PLACE_IN_ERROR.fullmatch(error)
    assert match is not None
    problem, path = match[1], []
    for key, index in _STEP.findall(match[2] or ""):
        if not (key or index):
            break
        path.append(key or int(index))
    if unknown := _UNKNOWN_FIELD.fullmatch(problem):
        path.append(unknown[1])
        problem = f"`{gate.mask(unknown[1])}` is not a key that a visit has there"
    problem = problem.replace("Object missing required field", "it lacks the key")
    for theirs, ours in (("str", "a text"), ("object", "a mapping"), ("array", "a list")):
        problem = problem.replace(f"`{theirs}`", ours)
    return _MistakeError(problem[0].lower() + problem[1:], tuple(path))


def _all_placeholders(visit: Visit) -> Iterator[tuple[_Path, Placeholder]]:
    templates: list[tuple[_Path, str]] = [(("basic_auth",), visit.basic_auth)]
    templates += [(("headers", name), text) for name, text in visit.headers.items()]
    for section in SECTIONS:
        for index, request in enumerate(visit.requests(section)):
            texts = (*request.sent_templates(), *request.reply_templates())
            templates += [((section, index), text) for text in texts]
    for path, template in templates:
        yield from ((path, placeholder) for placeholder in placeholders_in(template))


def _taken_by(requests: Sequence[Request]) -> set[str]:
    return {name for request in requests for name in request.take}


def _known_at(visit: Visit, path: _Path) -> set[str]:
    """Return the placeholders, such as `ID`, that a given request of a recorded visit may use."""
    of_login = _taken_by(visit.login)
    of_write = {ID, NAME, *visit.invent} | of_login
    match path:
        case ("login", int(index)):
            return _taken_by(visit.login[:index])
        case ("write", int(index)):
            return of_write | _taken_by(visit.write[:index])
        case ("read", int(index)):
            return of_write | _taken_by([*visit.write, *visit.read[:index]])
        case ("pages", int(index)):
            return of_login | _taken_by(visit.pages[:index])
        case ("headers", _):
            return of_write | _taken_by([*visit.write, *visit.read, *visit.pages])
    return set()


def _check_templates(visit: Visit) -> None:
    for path, placeholder in _all_placeholders(visit):
        if placeholder.encoding and placeholder.encoding not in ENCODINGS:
            message = f"there is no encoding `{placeholder.encoding}`, only {', '.join(ENCODINGS)}"
            raise _MistakeError(message, path)
        if not placeholder.variable and placeholder.name not in _known_at(visit, path):
            name = placeholder.name
            message = f"{{{{{name}}}}} has no value. An earlier request must `take` it"
            raise _MistakeError(message, path)
    sent = (text for request in visit.write for text in request.sent_templates())
    if not any(one.name == ID for text in sent for one in placeholders_in(text)):
        raise _MistakeError("no request of `write` sends {{ID}}", ("write",))
    for section in SECTIONS:
        for index, request in enumerate(visit.requests(section)):
            _check_patterns(request, (section, index))
            _check_base64(request, (section, index))


def _check_patterns(request: Request, path: _Path) -> None:
    for name, take in request.take.items():
        if name in (ID, NAME):
            raise _MistakeError(f"straybit makes {name}. Take another name", (*path, "take", name))
        stand_ins = {one.name: "x" for one in placeholders_in(take.pattern)}
        with suppress(re.error):
            if not take.pattern or re.compile(fill(take.pattern, stand_ins)).groups:
                continue
        message = "`pattern` must be a regular expression with a group, such as `id=(\\d+)`"
        raise _MistakeError(message, (*path, "take", name))


def _check_base64(request: Request, path: _Path) -> None:
    fields = (request.multipart or {}).values()
    parts = [one for value in fields for one in (value if isinstance(value, tuple) else [value])]
    for text in (request.base64, *(one.base64 for one in parts if isinstance(one, Upload))):
        try:
            base64.b64decode(text)
        except (binascii.Error, ValueError):
            raise _MistakeError("`base64` is not valid", path) from None
