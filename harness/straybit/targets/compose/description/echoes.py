"""Mask the values from a user's files in a compose error, since they may be secrets. No I/O.

Compose quotes what it cannot read, whole or in pieces, and no pattern tells a password from other
text. So this module compares the error with the files. Only keys, and values that are plain names
or paths, may be repeated. The files need not be valid.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby, pairwise
from pathlib import Path

from straybit.quoting.patterns import MASK, is_secret_name

_YAML_LINE = re.compile(r"""\s*(?:- +)*(?:["']?(?P<key>[\w.<-]+)["']?:(?:\s+|$))?(?P<value>.*)""")
_ENV_LINE = re.compile(r"\s*(?:export +)?(?:(?P<key>[A-Z_][A-Z0-9_]*)=)?(?P<value>.*)")
_KEY_IN_BRACES = re.compile(r"""[{,]\s*["']?([\w.-]+)["']?:\s""")
_NAME = r"""["']?[\w./-]+(?::[\w./-]+)*["']?"""
_NAMES = re.compile(rf"(?:{_NAME}|\[\s*{_NAME}(?:\s*,\s*{_NAME})*\s*\])(?:\s+# .*)?\s*")
_REQUIRED_VARIABLE = re.compile(r"(?<!\w)\$\{(\w+):?\?[^}]*\}")
"""Matches `${NAME:?message}`, which an error may quote: its author wrote it for that purpose."""

_WORD = re.compile(r"[^\W_]+")
_PROSE = re.compile(r"(?:[a-z]+|\d+)[:,.]?")
_INDEX = re.compile(r"\[\d+\]")


@dataclass(frozen=True, repr=False)
class _PrivateValue:
    """A value in a line of the user's compose or env files that may contain a password."""

    file: Path
    line: int
    text: str
    words: Sequence[str]


def withhold_values(error: str, texts: Mapping[Path, str]) -> tuple[str, tuple[Path, int] | None]:
    """Mask with `***` what a compose error quotes from the user's files, and make it one line.

    Also return the file and the line number from which the error quotes the most, if any.
    """
    public = {word for file in texts for word in _WORD.findall(str(file))}
    values = []
    for file, text in texts.items():
        keys, private = _split_file(file, text)
        public.update(_WORD.findall(" ".join(keys)))
        values += private

    chunks = error.split()
    quoted: Counter[tuple[Path, int]] = Counter()
    kept = list(chunks)
    for value in values:
        for position in _find_quotations(chunks, value, public):
            kept[position] = MASK
            quoted[value.file, value.line] += len(
                set(_WORD.findall(chunks[position])) & {*value.words}
            )
    place = max(quoted, key=quoted.__getitem__, default=None)
    return " ".join(chunk for chunk, _ in groupby(kept)), place


def _split_file(file: Path, text: str) -> tuple[list[str], list[_PrivateValue]]:
    """Split a YAML or env file into its keys, and the values that may contain a password."""
    is_yaml = file.suffix in (".yaml", ".yml", ".json")
    keys, values = [], []
    for number, line in enumerate(text.split("\n"), start=1):
        if line.lstrip().startswith("# "):
            continue
        match = (_YAML_LINE if is_yaml else _ENV_LINE).match(line)
        assert match is not None  # every part is optional
        key, value = match["key"] or "", _REQUIRED_VARIABLE.sub("", match["value"])
        keys += [key, *_KEY_IN_BRACES.findall(value), *_REQUIRED_VARIABLE.findall(line)]
        if not is_yaml or is_secret_name(key) or not _NAMES.fullmatch(value):
            values.append(_PrivateValue(file, number, value, _WORD.findall(value)))
    return keys, values


def _find_quotations(
    chunks: Sequence[str], value: _PrivateValue, public: set[str]
) -> Iterator[int]:
    """Yield the index of each word of a compose error that quotes a possibly secret value."""
    private = set(value.words) - public
    for position, chunk in enumerate(chunks):
        words = _WORD.findall(_INDEX.sub("", chunk))
        if not words:
            signs = chunk.strip("\"'`:")
            is_quoted = len(signs) > 1 and signs in value.text
        elif private.isdisjoint(words):
            is_quoted = False
        else:
            is_quoted = not _is_in_own_sentence(chunks, position, value)
        if is_quoted:
            yield position


def _is_in_own_sentence(chunks: Sequence[str], position: int, value: _PrivateValue) -> bool:
    """Return whether a word in a compose error is compose's own prose, and not a quoted secret.

    A word such as `file` may occur in both.
    """
    chunk = chunks[position]
    if not _PROSE.fullmatch(chunk):
        return False
    before = chunks[position - 1] if position else ":"
    after = chunks[position + 1] if position + 1 < len(chunks) else ""
    stands_alone = before.endswith(":") and (not after or chunk.endswith(":"))
    neighbours = [*_WORD.findall(before)[-1:], *_WORD.findall(chunk), *_WORD.findall(after)[:1]]
    continues_value = not set(pairwise(neighbours)).isdisjoint(pairwise(value.words))
    return not (stands_alone or continues_value)
