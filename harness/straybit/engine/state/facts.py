"""Represent the state of a system as named facts, and compare it between runs.

Theory of operation.
Baseline runs show what can be compared. Four things may vary between them:

- a value, such as a time: the fact is ignored;
- a part of a value, such as the time in a line or in a JSON object:
  a `Template` keeps the other parts;
- the number or the order of lines: those that all runs have must be present, in any order;
- a name, such as that of a row with a new id:
  facts get the same names in all runs, such as `order *: total`.

A fact is a text, or the content of a binary file. Either may be a `LargeContent`,
which is compared as a stream if baseline runs differ only in a few of its lines or blocks.
Otherwise it is replaced by its head and the digests of its later blocks.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import islice
from typing import NamedTuple

import msgspec

from straybit.engine.state.difference import Difference
from straybit.engine.state.large import (
    BLOCK_BYTES,
    DIGEST_FACT,
    LARGE_BYTES,
    LargeContent,
)
from straybit.engine.state.large_template import LargeTemplate, NoStreamError, large_template
from straybit.engine.state.templates import Bytes, Template, all_equal, template_of

MAX_DIFFERENCES = 100
"""Maximum number of differences that are listed: a missing line moves all that follow."""

MAX_HARMLESS_GAP = 64
"""An ignored fact above this size is more than a time or an id, and may hide damage."""


class StateError(RuntimeError):
    """The state could not be read. The message says where, why and what to do."""


FactValue = str | bytes | LargeContent

StoredFacts = Mapping[str, FactValue]
"""Facts by name, such as a key and its value; equal runs leave equal facts."""


# -- names that vary -------------------------------------------------------------------------------

_ID = re.compile(
    r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|(?=[a-f]*\d)[0-9a-f]{8,}|\d+", re.IGNORECASE
)
"""A part of a name that may differ between runs: a UUID, a digest, or a number."""


class _Fact(NamedTuple):
    """A fact's value, and its name in one particular run."""

    name: str
    value: FactValue


def _with_stable_names(state: StoredFacts, common: Collection[str]) -> dict[str, _Fact]:
    """Return the facts by names that are the same in all runs.

    `common` has the names that do not vary. The other facts are numbered in the order of their ids,
    or of their values if the ids are not numbers.
    """
    facts = {name: _Fact(name, value) for name, value in state.items() if name in common}
    names_by_pattern: dict[str, list[str]] = defaultdict(list)
    for name in state.keys() - facts.keys():
        names_by_pattern[_ID.sub("*", name)].append(name)
    for pattern, names in names_by_pattern.items():
        names.sort(key=lambda name: (*_numeric_ids(name), str(_start_of(state[name])), name))
        for number, name in enumerate(names, 1):
            stable_name = pattern if number == 1 else f"{pattern} ({number})"
            facts[stable_name] = _Fact(name, state[name])
    return facts


def _start_of(value: FactValue) -> str | bytes:
    """Return a value, or the start of a large one."""
    return value.head(LARGE_BYTES) if isinstance(value, LargeContent) else value


def _numeric_ids(name: str) -> tuple[int, ...]:
    ids = _ID.findall(name)
    if not all(map(str.isdecimal, ids)):
        return ()
    return tuple(map(int, ids))


# -- comparison ------------------------------------------------------------------------------------


class BaselineFacts(msgspec.Struct, frozen=True):
    """Facts on which all baseline runs agree.

    `varying` names the facts that are ignored because they differ between baseline runs.
    `closed` means that all runs had facts with the same names, so that a new name is a difference.
    `partly` has the facts of which only a part is compared;
    `common` are the names that every run used.
    `has_gaps` is true if a large value, such as an encrypted file, is ignored.
    Corruption in that value would go undetected.
    `streams` says whether large content is compared as a stream.
    """

    facts: StoredFacts
    varying: frozenset[str]
    closed: bool
    partly: Mapping[str, Template | Bytes | LargeTemplate] = {}
    common: frozenset[str] = frozenset()
    has_gaps: bool = False
    streams: bool = True

    @property
    def ignored(self) -> tuple[str, ...]:
        """Descriptions of the facts and parts that are not compared."""
        parts = (f"{name} ({template})" for name, template in self.partly.items())
        return (*parts, *sorted(self.varying))

    @property
    def has_content(self) -> bool:
        """Whether any compared fact has a value other than an empty string or zero."""
        return bool(self.partly) or any(value not in ("", "0") for value in self.facts.values())


def expect(states: Sequence[StoredFacts | None]) -> BaselineFacts | None:
    """Return the facts that all baseline states share; None if any state is unknown."""
    known = [state for state in states if state is not None]
    if not known or len(known) < len(states):
        return None
    try:
        return _shared_facts(known, streams=True)
    except NoStreamError:
        return _shared_facts([_in_memory(state) for state in known], streams=False)


def _in_memory(state: StoredFacts) -> StoredFacts:
    """Replace each large content by its head and the digests of its later blocks."""
    facts: dict[str, FactValue] = {}
    for name, value in state.items():
        facts.update(value.as_facts(name) if isinstance(value, LargeContent) else [(name, value)])
    return facts


def _shared_facts(known: Sequence[StoredFacts], *, streams: bool) -> BaselineFacts:
    common = frozenset(known[0]).intersection(*known)
    runs = [_with_stable_names(state, common) for state in known]

    facts: dict[str, FactValue] = {}
    partly: dict[str, Template | Bytes | LargeTemplate] = {}
    for name in runs[-1]:
        values = [run[name].value for run in runs if name in run]
        if len(values) < len(runs):
            continue
        small_values = [value for value in values if not isinstance(value, LargeContent)]
        if len(small_values) < len(values):
            large = large_template(values)
            if large.pieces:
                partly[name] = large
            else:
                facts[name] = large.example
        elif all_equal(values):
            facts[name] = values[0]
        elif not _is_digest(values[0]) and (template := template_of(small_values)) is not None:
            partly[name] = template

    varying = frozenset[str]().union(*runs) - facts.keys() - partly.keys()
    gaps = [_size_of(fact.value) for name, fact in runs[-1].items() if name in varying]
    gaps += [template.gap for template in partly.values()]
    has_gaps = any(gap > MAX_HARMLESS_GAP for gap in gaps)
    closed = all(run.keys() == runs[0].keys() for run in runs)
    return BaselineFacts(facts, varying, closed, partly, common, has_gaps=has_gaps, streams=streams)


def _is_digest(value: FactValue) -> bool:
    return isinstance(value, str) and DIGEST_FACT.fullmatch(value) is not None


def _size_of(value: FactValue) -> int:
    """Return the number of bytes that a fact stands for."""
    return BLOCK_BYTES if _is_digest(value) else len(value)


def compare(expected: BaselineFacts, found: StoredFacts) -> Iterator[Difference]:
    """Yield the ways in which a run's state differs from that of all baseline runs."""
    if not expected.streams:
        found = _in_memory(found)
    facts = _with_stable_names(found, expected.common or expected.facts.keys())
    for stable_name, baseline in {**expected.facts, **expected.partly}.items():
        name, value = facts.get(stable_name, (stable_name, None))
        if (difference := _compare_fact(name, baseline, value)) is not None:
            yield difference
    if not expected.closed:
        return
    known_names = expected.facts.keys() | expected.partly.keys() | expected.varying
    for stable_name, fact in facts.items():
        if stable_name not in known_names:
            yield Difference(fact.name, None, _start_of(fact.value))


def _compare_fact(
    name: str, baseline: FactValue | Template | Bytes | LargeTemplate, found: FactValue | None
) -> Difference | None:
    if isinstance(baseline, LargeContent):
        baseline = LargeTemplate(baseline)
    if isinstance(baseline, LargeTemplate):
        return baseline.compare(name, found)
    if isinstance(found, LargeContent):
        found = found.head(max(found.head_bytes, 2 * LARGE_BYTES))
    right = baseline if isinstance(baseline, str | bytes) else baseline.expected(found)
    return None if found == right else Difference(name, right, found)


def differences(expected: BaselineFacts | None, found: StoredFacts | None) -> tuple[str, ...]:
    """Describe how a run's state differs from baseline runs, up to `MAX_DIFFERENCES`."""
    return tuple(map(str, first_differences(expected, found)))


def first_differences(
    expected: BaselineFacts | None, found: StoredFacts | None
) -> tuple[Difference, ...]:
    """Return up to `MAX_DIFFERENCES` differences; none if either state is unknown."""
    if expected is None or found is None:
        return ()
    return tuple(islice(compare(expected, found), MAX_DIFFERENCES))
