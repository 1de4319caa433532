"""Recognise complaints in the output of programs, and compare them with baseline runs.

Standard error, container logs and process logs each have their own instance of `Detector`.
This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable

import msgspec

from straybit.quoting import gate
from straybit.quoting.excerpts import whole_words
from straybit.quoting.levels import reports_problem
from straybit.quoting.secrets import Secrets
from straybit.quoting.tracebacks import exception_in

MAX_BRIEF_LENGTH = 100
"""Number of characters of a complaint that a report shows."""

TRACEBACK_S = 0.5
"""All lines of a fatal traceback are logged within this time."""

_ERROR_WORDS = "error|exception|fail|fatal|panic|invalid|corrupt|mismatch"

_CHECKSUM = r"(?:checksum|crc(?:-?\d+c?)?|md5|sha-?\d+|hmac)s?"
_ANY_CHECK = rf"(?:{_CHECKSUM}|digests?|hash(?:es)?|mac|signatures?)"
"""These words have other meanings as well, as in `daily digest failed` and `invalid MAC`."""

_END_OF_PHRASE = r"(?!\ (?!(?:in|for|on|at|of|from|while|when|detected|\w*\d\w*)\b)\w)"
"""No other noun follows, as it does in `invalid checksum algorithm`."""

_FAILED_CHECK = re.compile(
    rf"""\b(?:
        {_ANY_CHECK}\ (?:sum\ )?(?:mismatch(?:ed)?|differs?)
      | {_ANY_CHECK}\ (?:does|do|did)(?:\ not|n't)\ match
      | not\ match\ (?:the\ )?(?:calculated|computed|expected)\ {_ANY_CHECK}
      | (?:{_ANY_CHECK}|ciphertext|integrity)\ (?:check|verification)\ (?:failed|failure)
      | {_CHECKSUM}\ (?:is\ |validation\ )?(?:error|failed|invalid|incorrect|wrong){_END_OF_PHRASE}
      | (?:bad|wrong|invalid|incorrect)\ {_CHECKSUM}{_END_OF_PHRASE}
      | bad\ (?:digest|signature|record\ mac){_END_OF_PHRASE}
      | corrupted\ mac | message\ authentication\ (?:code\ incorrect|failed)  # OpenSSH, Go
      | incorrect\ data\ check  # zlib
      | corrupted\ on\ transfer  # rclone
      | eintegrity  # npm
    )\b""",
    re.VERBOSE,
)
"""Says that a check failed. Merely naming one proves nothing."""

_HARMLESS_BEFORE = re.compile(
    r"\b(?:no|not|0|without|ignor\w+|skip\w*|allow\w*|password|function|method|type|referential)"
    r" (?:an? |the )?$"
)
"""As in `no checksum error` and `function signature mismatch`."""

_HARMLESS_AFTER = re.compile(r"""(?: count)?["']? ?[=:] ?["']?(?:0|false|null|none|nil)\b""")
"""As in `checksum_error=false`."""

_NOT_PROSE = re.compile(
    r"""
      (?<![^\s"'<>(\[])[^\s"'<>]*[/\\][^\s"'<>]*  # a path or a URL
    | (?<!\S)--?\w\S*                             # an option
    | \b(?:ERROR|WARN(?:ING)?)\b                  # a level, which may follow a logger's name
    | \bin\ [`'][^']*'                            # a function in a Ruby backtrace
    | \b(?:\w+\.)+(?:[a-z]\w*|(?=[A-Z]))          # modules and files, but not a class in them
    """,
    re.VERBOSE,
)

_WORD_BOUNDARY = re.compile(r"_|(?<=[a-z\d])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")
"""Separates the words in `BadDigest`, `CRCError` and `bad_record_mac`."""

MAX_SEARCHED_LENGTH = 2_000
"""Number of characters of a line that are searched for a failed check."""

_NO_KNOWN_SECRETS = Secrets()


class Detector(msgspec.Struct, frozen=True, kw_only=True):
    """Decides which lines are complaints, and which complaints are of the same kind.

    A line is a complaint if it has one of the `words`.
    Two lines are of the same kind if they differ only in what `varying` matches.
    """

    words: re.Pattern[str]
    varying: re.Pattern[str]
    skips_indented_lines: bool = False
    """Indented lines continue an earlier one, like the frames of a traceback."""
    reads_levels: bool = False
    """Whether the level of a structured line decides, instead of its words."""
    secrets_vary: bool = False
    """Whether lines that differ only in a token or a password are of the same kind."""
    max_kind_length: int | None = None
    """Number of characters at the start of a line that decide its kind; None for all."""

    def with_pattern(self, pattern: str | None) -> Detector:
        """Return a detector for exactly the lines that match a user's pattern, if there is one."""
        if pattern is None:
            return self
        return msgspec.structs.replace(
            self, words=re.compile(pattern), skips_indented_lines=False, reads_levels=False
        )

    def detect(self, line: str, service: str = "", *, at: float = 0.0) -> Complaint | None:
        """Return the line as a complaint; None if it is not one."""
        if self.skips_indented_lines and line[:1].isspace():
            return None
        is_problem = reports_problem(line, self.words) if self.reads_levels else None
        if not (self.words.search(line) if is_problem is None else is_problem):
            return None
        return Complaint(service, line.strip(), at, detector=self)

    def kind_of(self, line: str) -> str:
        """Return the line without the parts that vary between runs."""
        line = line.strip()
        if self.secrets_vary:
            # Avoid `gate.mask`: a line's kind must not change when another secret is learned.
            line = _NO_KNOWN_SECRETS.mask(line)
        if self.max_kind_length is None:
            return self.varying.sub("0", line)
        # Truncate after the substitution, because numbers differ in length.
        return self.varying.sub("0", line[: 4 * self.max_kind_length])[: self.max_kind_length]

    def count_words(self, lines: Iterable[str]) -> Counter[str]:
        """Return how often each of the `words` occurs."""
        return Counter(match[0].lower() for line in lines for match in self.words.finditer(line))


COMMAND_ERRORS = Detector(
    words=re.compile(
        rf"{_ERROR_WORDS}|cannot|can't|could not|unexpected|abort|warning", re.IGNORECASE
    ),
    varying=re.compile(r"\d+"),
)
"""For a command's standard error."""

SERVICE_LOGS = Detector(
    words=re.compile(
        rf"{_ERROR_WORDS}|wrong|refus|reject|denied|warn|\bbad\b|damaged|discard|incorrect"
        r"|malformed|not match",
        re.IGNORECASE,
    ),
    varying=re.compile(r"\b(?=\w*\d)\w+|\b[a-f]{4}\b"),
    skips_indented_lines=True,
    reads_levels=True,
    secrets_vary=True,
)
"""For the logs of containers, which have request ids and UUIDs."""

PROCESS_LOGS = Detector(
    words=re.compile(_ERROR_WORDS, re.IGNORECASE),
    varying=re.compile(r"[0-9a-f]*\d[0-9a-f]*", re.IGNORECASE),
    max_kind_length=300,
)
"""For the logs of servers that straybit starts. Each system supplies its own pattern."""


class Complaint(msgspec.Struct, frozen=True):
    """A line in which a service reports a problem, as the service wrote it.

    `at` is a time of the log's clock. `is_exit` is true if the service has exited.
    """

    service: str
    words: str
    at: float = 0.0
    is_exit: bool = False
    detector: Detector = SERVICE_LOGS

    @property
    def kind(self) -> tuple[str, str]:
        """A key that groups repetitions: the service, and the text without numbers and ids."""
        return self.service, self.detector.kind_of(self.words)

    @property
    def brief(self) -> str:
        """The text with secrets masked. A long line is trimmed around its first error keyword."""
        words = gate.mask(self.words)
        match = self.detector.words.search(words)
        start = match.start() - MAX_BRIEF_LENGTH // 3 if match else 0
        start = max(0, min(start, len(words) - MAX_BRIEF_LENGTH))
        return whole_words(words, start, start + MAX_BRIEF_LENGTH)


class KnownComplaints:
    """The kinds of complaints seen so far, usually in baseline runs.

    If `per_service` is false, a kind seen in one service counts as known in all services.
    """

    def __init__(self, complaints: Iterable[Complaint] = (), *, per_service: bool = True) -> None:
        self._per_service = per_service
        self._kinds: set[tuple[str, str]] = set()
        self.add(complaints)

    def add(self, complaints: Iterable[Complaint]) -> None:
        """Remember the kinds of these complaints."""
        self._kinds.update(map(self._key, complaints))

    def new_among(self, complaints: Iterable[Complaint]) -> list[Complaint]:
        """Return the complaints whose kind is not known."""
        return [complaint for complaint in complaints if complaint not in self]

    def __contains__(self, complaint: Complaint) -> bool:
        return self._key(complaint) in self._kinds

    def __len__(self) -> int:
        return len(self._kinds)

    def _key(self, complaint: Complaint) -> tuple[str, str]:
        service, kind = complaint.kind
        return (service if self._per_service else ""), kind


def cause_of_exit(log: Iterable[tuple[float, str]]) -> str:
    """Return the last line of a log, or the exception if the log ends with a traceback.

    Each line comes with its time. Java ends with a frame, and Node.js with its version.
    """
    lines = [(at, line) for at, line in log if line.strip()]
    if not lines:
        return ""
    last_at, last_line = lines[-1]
    if SERVICE_LOGS.detect(last_line):
        return last_line.strip()
    ending = [line for at, line in lines if at >= last_at - TRACEBACK_S]
    return exception_in(ending) or last_line.strip()


def failed_checks_in(line: str) -> set[str]:
    """Return the phrases in a line that say that a checksum, a signature or a MAC did not match.

    They are in lower case, with spaces between their words. Paths, URLs, options and the names of
    modules are not searched.
    """
    prose = _NOT_PROSE.sub("|", line[:MAX_SEARCHED_LENGTH])
    words = _WORD_BOUNDARY.sub(" ", prose).lower()
    phrases = set()
    for match in _FAILED_CHECK.finditer(words):
        before, after = words[: match.start()], words[match.end() :]
        if not (_HARMLESS_BEFORE.search(before) or _HARMLESS_AFTER.match(after)):
            phrases.add(match[0])
    return phrases


def names_a_check(line: str) -> bool:
    """Return whether a complaint says that a checksum, a signature or a MAC did not match.

    Such a check would notice any other bit as well.
    """
    return bool(failed_checks_in(line))


def mentions_damage(line: str) -> bool:
    """Return whether a complaint is about a check or about damage, in whichever words."""
    return re.search(rf"\b{_ANY_CHECK}\b|corrupt|damage", line, re.IGNORECASE) is not None


def has_phrase(data: bytes, phrase: str) -> bool:
    """Return whether some data has a phrase of `failed_checks_in`, in any spelling."""
    words = (re.escape(word.encode()) for word in phrase.split())
    return re.search(rb"(?:[ _+]|%20)?".join(words), data, re.IGNORECASE) is not None
