"""Find the files that a database row names, and that a restore must bring back. No I/O."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from urllib.parse import unquote

MIN_NAME_LENGTH = 4
MIN_ID_LENGTH = 16
"""The length from which a name with a digit or mixed case cannot occur in a text by chance."""

_WORD = re.compile(r"""[^\s"'<>()\[\]{}=,;:?&#|]+""")


class FileNames:
    """The names by which database rows may refer to the files at `paths`, such as uploads.

    A name that one of the `others` has, too, does not count.
    """

    def __init__(self, paths: Collection[str], others: Iterable[str]) -> None:
        self._paths = defaultdict(list)
        for path in paths:
            for name in _names_of(path):
                self._paths[name].append(path)
        for other in set(others).difference(paths):
            for name in _names_of(other):
                self._paths.pop(name, None)

    def find_in(self, texts: Iterable[str]) -> set[str]:
        """Return the files whose names occur in any of the given values from database rows."""
        names = {name for text in texts for name in _mentions_in(text) if name in self._paths}
        return {path for name in names for path in self._paths[name]}


def _names_of(path: str) -> set[str]:
    return {*filter(_is_telling, _endings(path)), *_ids_in(path)}


def _endings(path: str) -> list[str]:
    """Return the path suffixes, like `b.png` and `a/b.png`, by which a row may refer to a file."""
    parts = path.rsplit("/", 2)
    return [parts[-1], "/".join(parts[-2:])] if len(parts) > 1 else parts


def _is_telling(name: str) -> bool:
    """Return whether a file's name is distinctive enough to be recognised in a database row.

    A row may have a plain word or a number for any reason.
    """
    return len(name) >= MIN_NAME_LENGTH and not (name.isdigit() or name.isalpha())


def _is_id(text: str) -> bool:
    is_word = text.replace("-", "").replace("_", "").isalpha() and text[1:].islower()
    return len(text) >= MIN_ID_LENGTH and not is_word


def _ids_in(path: str) -> Iterator[str]:
    """Return the ids in a file's path by which a database row may refer to that file.

    An id may lack the extension, name the folder, or have its start split into folders.
    """
    *folders, name = path.split("/")[-3:]
    stem = name.partition(".")[0]
    return filter(_is_id, {stem, *folders[-1:], "".join([*folders, stem])})


def _mentions_in(text: str) -> Iterator[str]:
    """Yield the parts of a database row's text value that may be names of files.

    Within a longer text, a plain word is not one.
    """
    yield from _endings(text)
    for word in _WORD.findall(text.replace("\\/", "/")):
        if "." in word or "/" in word or _is_id(word):
            yield from _endings(unquote(word).rstrip("."))
