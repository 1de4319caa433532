"""Warn of logins in a description that YAML or compose reads differently from their spelling.

These are warnings: the same spelling in the compose file may have given the server that login.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from straybit.quoting.dollars import unescape_dollars
from straybit.stores.settings import TEXTS
from straybit.targets.compose.description.description import KEY
from straybit.targets.compose.description.errors import shown
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.source import Scalar, Source

_SETTINGS = {"stores": TEXTS, "s3": ("access_key", "secret_key")}

_NULLS = ("", "~", "null", "Null", "NULL")
_TAG = re.compile(r"!(?!!str\b|override\b|reset\b)")
_COMMENT = re.compile(r" *#\S")
_NEXT_WORD_IN_BRACES = re.compile(r",[^\s:,}]+\s*[,}]")
_VARIABLE = re.compile(r"\$[A-Za-z_]\w*|\$\{\w+\}", re.ASCII)
_VARIABLE_IN_WORD = re.compile(r"\w\$[A-Za-z_]", re.ASCII)
_ESCAPED_DOLLAR = "\0"


def find_changed_logins(model: Model, source: Source) -> Iterator[str]:
    """Yield a warning for each credential in a description that YAML or compose would alter.

    The warning does not quote the credential.
    """
    for section, name, settings in _entries_with_logins(model):
        for key in filter(settings.__contains__, _SETTINGS[section]):
            entry = source.find([KEY, section, name, key])
            if entry is None or entry.scalar is None:
                continue
            # straybit looks for references in all settings of a store, and in S3 only on request.
            dollar = "$$$$" if section == "stores" or settings.get("keys_from") else "$$"
            value = settings[key]
            problem = _change_by_yaml(entry.scalar, value)
            if problem := problem or _change_by_compose(entry.scalar, value, dollar):
                yield f"{section}.{shown(name)}.{key} in {entry.place} {problem}."


def _entries_with_logins(model: Model) -> Iterator[tuple[str, str, Model]]:
    """Yield the section, name and settings of each entry of a description's `stores` and `s3`.

    Malformed entries are skipped, since `description_in` refuses them.
    """
    description = model.get(KEY)
    for section in _SETTINGS if isinstance(description, dict) else ():
        entries = model[KEY].get(section)
        for name, settings in entries.items() if isinstance(entries, dict) else ():
            if isinstance(settings, dict):
                yield section, name, settings


def _change_by_yaml(written: Scalar, value: object) -> str:
    if written.is_quoted:
        return ""
    is_only_anchor = written.spelling.startswith("&") and not written.text
    if _TAG.match(written.spelling) or is_only_anchor:
        cause = "begins with a sign that YAML does not take for text"
    elif _COMMENT.match(written.rest_of_line):
        cause = "ends at a #, which begins a comment"
    elif _NEXT_WORD_IN_BRACES.match(written.rest_of_line):
        cause = "ends at a comma"
    elif written.text not in (*_NULLS, str(value)) and "$" not in written.text:
        cause = "is changed by YAML, which takes it for a number, a date or a boolean"
    else:
        return ""
    return f"{cause}. Put it in single quotes"


def _change_by_compose(written: Scalar, value: object, dollar: str) -> str:
    text = written.text.replace("$$", _ESCAPED_DOLLAR)
    without_variables, count = _VARIABLE.subn("", text)
    unescaped = unescape_dollars(str(value))
    if count and without_variables.replace(_ESCAPED_DOLLAR, "$") == unescaped:
        cause = "a variable without a value, and leaves that out"
    elif _VARIABLE_IN_WORD.search(text):
        cause = "a variable, and replaces that"
    else:
        return ""
    return (
        f"has a single dollar sign. Compose takes what follows for {cause}. "
        f"For a dollar sign itself, write {dollar}"
    )
