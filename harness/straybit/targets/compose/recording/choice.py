"""Choose the first candidate for a recorded visit whose replay reads back what it writes."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

import msgspec

from straybit.target import Address
from straybit.targets.compose.description.visit_file import dump_visit, parse_visit
from straybit.targets.compose.recording.learning.learner import Candidate
from straybit.targets.compose.writes.proof import PATIENCE_S, Flaw, Proof, ProofError, prove_visit
from straybit_faults.visit.records import SECTIONS, Visit

MAX_CANDIDATES = 12
LATER_PATIENCE_S = 4.0
"""How long a later candidate's write may take to show.

Only the first candidate that writes gets the whole time.
"""

_HEAD = """\
# A visit that `straybit record` has learned. You can edit it, and check it with `straybit prove`.
# {{ID}} is the word that each write stores, and the last reply of `read` must show.
"""
_FLAWS_BY_PROGRESS = (
    *(Flaw.REQUEST, Flaw.ECHO, Flaw.UNSEEN, Flaw.HIDDEN_REFUSAL),
    *(Flaw.PAGED, Flaw.MIXED_UP, Flaw.OVERWRITTEN, Flaw.LOST),
)


@dataclass(frozen=True)
class Attempt:
    """One replay of a candidate for a recorded visit, with its result or its error."""

    candidate: Candidate
    result: Proof | ProofError

    @property
    def text(self) -> str:
        """The YAML text with which a candidate for a recorded visit would be saved."""
        return _text_of(self.candidate.visit)


def choose(
    candidates: Iterable[Candidate],
    ports: Mapping[int, Address],
    *,
    path: Path,
    patience_s: float = PATIENCE_S,
) -> Attempt:
    """Replay candidates for a recorded visit in turn, and return the first attempt that works.

    If none does, return the one that got furthest. `ports` lead to a copy that has not seen the
    recorded requests. `path` is the file that errors name.
    """
    failures: list[tuple[Candidate, ProofError]] = []
    hopeful = (one for one in candidates if not any(_fails_like(one, *pair) for pair in failures))
    for candidate in itertools.islice(hopeful, MAX_CANDIDATES):
        if any(error.flaw in (Flaw.OVERWRITTEN, Flaw.LOST) for _, error in failures):
            candidate = replace(candidate, may_edit=False)  # noqa: PLW2901 - that would hide the loss
        attempt = _attempt(candidate, ports[candidate.port], path, patience_s)
        if isinstance(attempt.result, Proof):
            return attempt
        failures.append((attempt.candidate, attempt.result))
        if attempt.result.flaw is Flaw.UNSEEN:
            patience_s = min(patience_s, LATER_PATIENCE_S)
    return Attempt(*max(failures, key=lambda pair: _progress_of(pair[1])))


def _attempt(candidate: Candidate, server: Address, path: Path, patience_s: float) -> Attempt:
    """Try one candidate for a recorded visit, and correct it if its replay shows how.

    If each write overwrites the last, the visit is marked as editing one value. If the check of one
    of its web pages fails, that page and the later ones are dropped.
    """
    visit, (host, port) = candidate.visit, server
    values = {secret.variable: secret.value for secret in candidate.secrets}
    try:
        file = parse_visit(_text_of(visit), path)
        proof = prove_visit(file, values, via=f"http://{host}:{port}", patience_s=patience_s)
    except ProofError as error:
        if error.flaw is Flaw.OVERWRITTEN and candidate.may_edit and not visit.edits:
            visit = msgspec.structs.replace(visit, edits=True)
        elif error.stop and error.stop.section == "pages":
            visit = msgspec.structs.replace(visit, pages=visit.pages[: error.stop.index])
        else:
            return Attempt(candidate, error)
        return _attempt(replace(candidate, visit=visit), server, path, patience_s)
    return Attempt(candidate, proof)


def _text_of(visit: Visit) -> str:
    return _HEAD + dump_visit(visit)


def _fails_like(candidate: Candidate, failed: Candidate, error: ProofError) -> bool:
    """Return whether a candidate for a recorded visit would fail like one that was already tried.

    It would if both send the same HTTP requests, up to and including the section that failed, such
    as `login` or `write`.
    """
    if error.stop is None:
        return False
    sections = SECTIONS[: SECTIONS.index(error.stop.section) + 1]
    return all(candidate.visit.requests(one) == failed.visit.requests(one) for one in sections)


def _progress_of(error: ProofError) -> tuple[int, int]:
    section = SECTIONS.index(error.stop.section) if error.stop else 0
    return _FLAWS_BY_PROGRESS.index(error.flaw), section
