"""The places to which a login refers, so that a description needs no secret. No I/O.

`$NAME` is a variable, or else the file that `NAME_FILE` names.
`${argument:--requirepass}` follows that option in the container's command, or in a variable.
`${file:PATH}` is a whole file, and `${file:PATH:SETTING}` one setting in it.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from string import Template

from straybit.quoting.patterns import MASK

_VALUE = r"""(?:"((?:[^"\\\n]|\\.)*)"|'([^'\n]*)'|(\S+))"""
_SUBSTITUTED_FILE = re.compile(r"(?:\$\(|`)\s*(?:cat |<)\s*([^\s)`]+)\s*[)`]")
_SHELL_VARIABLE = re.compile(r"\$\{(\w+)(?::?\?[^}]*|:?-([^}]*))\}")


class _Login(Template):
    braceidpattern = r"(?a:[_a-z][_a-z0-9]*)|(?:argument|file):[^}]+"


class UnresolvedError(LookupError):
    """No container has what `reference` names. That is `***` if it may be part of a password."""

    def __init__(self, reference: str) -> None:
        super().__init__(reference)
        self.reference = reference

    @property
    def is_variable(self) -> bool:
        """Whether it is a plain name, which may be the end of a literal password."""
        return ":" not in self.reference


@dataclass(frozen=True, repr=False)
class LoginSource:
    """What one container has. `read_file` returns nothing if a file is missing."""

    environment: Mapping[str, str] = field(default_factory=dict)
    command: Sequence[str] = ()
    read_file: Callable[[str], str] = lambda _: ""

    def look_up(self, reference: str) -> str | None:
        """Return a value, or None if this container lacks it."""
        kind, _, place = reference.partition(":")
        if not place:
            return self._variable(reference)
        if kind == "argument":
            return next(self._arguments(place), None)
        path, _, setting = place.partition(":")
        content = self.read_file(path)
        return find_setting(content, setting) if setting else content.rstrip("\n") or None

    def lenient(self) -> LoginSource:
        """Return a copy that also accepts the spellings that only some programs do.

        Each variable also has its name in upper case, `NAME__FILE` counts as `NAME_FILE`,
        and a file may end with CRLF.
        """
        aliases = {
            re.sub("__FILE$", "_FILE", name.upper()): value
            for name, value in self.environment.items()
        }

        @cache
        def read_file(path: str) -> str:
            return self.read_file(path).rstrip("\r\n")

        return LoginSource({**aliases, **self.environment}, self.command, read_file)

    def first_variable(self, *names: str) -> str:
        """Return the value of the first of these variables that has one, or else nothing."""
        return next(filter(None, map(self._variable, names)), "")

    def _variable(self, name: str) -> str | None:
        value = self.environment.get(name)
        if not value and (path := self.environment.get(f"{name}_FILE")):
            return self.look_up(f"file:{path}") or value
        return value

    def _arguments(self, option: str) -> Iterator[str]:
        yield from _values_of(option, self.command)
        for script in (*self.command, *self.environment.values()):
            if option in script:
                yield from self._arguments_in_script(option, script)

    def _arguments_in_script(self, option: str, script: str) -> Iterator[str]:
        """Read the usual forms of a shell, without running anything."""

        def as_reference(match: re.Match[str]) -> str:
            path = Template(match[1].strip("\"'")).safe_substitute(self.environment)
            return f"${{file:{path}}}"

        def without_default(match: re.Match[str]) -> str:
            return f"${{{match[1]}}}" if self._variable(match[1]) else match[2] or ""

        script = _SUBSTITUTED_FILE.sub(as_reference, script.replace("\\\n", ""))
        script = _SHELL_VARIABLE.sub(without_default, script)
        for match in re.finditer(rf"(?<!\S){re.escape(option)}(?:=|\s+)(.+)", script):
            lexer = shlex.shlex(match[1], posix=True, punctuation_chars=";&|")
            lexer.whitespace_split, lexer.commenters = True, ""
            with suppress(ValueError, UnresolvedError):
                word = lexer.get_token() or ""
                yield word if match[1].startswith("'") else resolve(word, [self])


def resolve(text: str, sources: Sequence[LoginSource]) -> str:
    """Replace each reference from the first source that has it. Raises UnresolvedError."""
    template = _Login(text)
    values = {}
    for reference in template.get_identifiers():
        found = (source.look_up(reference) for source in sources)
        values[reference] = next((value for value in found if value is not None), None)
        if values[reference] is None:
            raise UnresolvedError(reference if _is_deliberate(reference, text) else MASK)
    return template.safe_substitute(values)


def _is_deliberate(reference: str, text: str) -> bool:
    """Return whether a reference is more than a dollar sign that a password happens to have."""
    is_whole_text = text in (f"${reference}", f"${{{reference}}}")
    return ":" in reference or (is_whole_text and reference.isupper())


def find_setting(content: str, setting: str) -> str | None:
    """Return the value in a line such as `name value`, `name = value` or `"name": "value"`.

    The last one counts. For `section.name`, it is the first one after the name of that section.
    """
    *sections, name = map(re.escape, setting.split("."))
    text = re.sub(r"(?m)^[ \t]*#.*", "", content)
    for section in sections:
        if not (heading := re.search(rf"""(?<![\w-]){section}["']?[ \t]*(?=[:={{\]])""", text)):
            return None
        text = text[heading.end() :]
    pattern = rf"""(?<![\w-]){name}["']?(?:[ \t]*[:=][ \t]*|[ \t]+){_VALUE}"""
    if not (matches := list(re.finditer(pattern, text))):
        return None
    match = matches[0 if sections else -1]
    with_escapes, quoted, plain = match.groups("")
    line = text[: match.start()].rpartition("\n")[2]
    if line.count("{") > line.count("}"):  # as in `{user: shop, password: secret}`
        plain = re.split("[,}]", plain)[0]
    return re.sub(r"\\(.)", r"\1", with_escapes) + str(quoted or plain)


def _values_of(option: str, words: Sequence[str]) -> Iterator[str]:
    for position, word in enumerate(words):
        if word == option:
            yield from words[position + 1 : position + 2]
        elif word.startswith(f"{option}="):
            yield word.removeprefix(f"{option}=")
