"""Find the mistakes in x-straybit that show without running anything. This module does no I/O."""

from __future__ import annotations

import re
import shlex
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from straybit.chaos.errors import TargetError
from straybit.targets.compose.description.description import KEY, Description

_PROGRAM = re.compile(r"[\w./+-]+")
_SHELL_OPERATOR = re.compile(r"[|&;()]+")
_REDIRECTION = re.compile(r"\d*[<>]+&[\d-]+")


def refuse(mistakes: Sequence[str]) -> None:
    """Raise a TargetError that lists the mistakes in a description, if there are any."""
    if len(mistakes) == 1:
        raise TargetError(f"{KEY}: {mistakes[0]}.")
    if mistakes:
        raise TargetError("\n- ".join([f"{KEY} has {len(mistakes)} mistakes:", *mistakes]))


def find_conflicts(as_written: Description) -> Iterator[str]:
    """Yield an error message for each service that gets conflicting settings from its groups."""
    for key, values in {**as_written.commands, "notices": as_written.notices}.items():
        for service, groups in _groups_by_service(values, as_written).items():
            if service not in values and len({values[group] for group in groups}) > 1:
                yield (
                    f"{service} is in the groups {' and '.join(groups)}, whose `{key}` differs; "
                    f"give {service} its own `{key}`"
                )


def _groups_by_service(values: Mapping[str, str], description: Description) -> dict[str, list[str]]:
    by_service = defaultdict(list)
    for group in values:
        for service in description.groups.get(group, ()):
            by_service[service].append(group)
    return by_service


def first_programs(command: str) -> list[str]:
    """Return the programs in the first pipeline of a shell script, which it certainly needs.

    Later ones may depend on what the script has done by then, such as a change of PATH.
    """
    first_line = _REDIRECTION.sub("", command.strip().partition("\n")[0])
    lexer = shlex.shlex(first_line, posix=False, punctuation_chars="|&;()")
    lexer.whitespace_split = True
    try:
        words = list(lexer)
    except ValueError:  # a quotation goes on in the next line
        return []

    programs = words[:1]
    for position, word in enumerate(words):
        if word == "|":
            programs += words[position + 1 : position + 2]
        elif word in (";", "&&"):
            break
        elif _SHELL_OPERATOR.fullmatch(word):  # a fallback, a function or a substitution
            return []
    return [program for program in programs if _PROGRAM.fullmatch(program)]
