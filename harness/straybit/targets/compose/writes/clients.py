"""The two ways to use an application: a visit, and commands. Both store an id, and ask for it."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Protocol

from typing_extensions import override

from straybit.backends import BackendError
from straybit.targets.compose.description.visit_file import VisitFile
from straybit.targets.compose.writes.overtaking import ReadQueue
from straybit_faults.visit.protocol import Stop, VisitError
from straybit_faults.visit.records import ID, NAME
from straybit_faults.visit.templates import placeholders_in

Written = Mapping[str, str]
"""The values that a write returns, and that the read of its id needs."""


class RequestError(BackendError):
    """Raised when an HTTP request fails during the replay of a recorded visit."""

    def __init__(self, message: str, stop: Stop) -> None:
        super().__init__(message)
        self.stop = stop


class RequestTimeoutError(RequestError, TimeoutError):
    """Raised when an HTTP request gets no reply in time during the replay of a recorded visit."""


class ApplicationClient(ABC):
    """Stores unique ids through an application's own interface, and reads them back.

    It is thread-safe. Its methods raise BackendError, or TimeoutError if they got no answer.
    """

    edits = False
    """Whether each write replaces the one before."""
    has_login = False
    """Whether `log_in` begins a new session."""
    may_lose_login = True
    """Whether a fault may end a session that the client cannot renew."""
    starts_processes = False
    advice = ""
    """What the user must check if no read shows a write."""

    @property
    @abstractmethod
    def asks_for_one(self) -> bool:
        """Whether a read from the application fetches one given id, instead of listing all ids."""

    @property
    @abstractmethod
    def read_name(self) -> str:
        """The name, for error messages, of the command or request that reads a write back."""

    @abstractmethod
    def write(self, id: str) -> Written:
        """Store an id through the application. If this returns, the write was acknowledged."""

    @abstractmethod
    def read(self, id: str, written: Written) -> str:
        """Read from the application, and return the text in which a stored id must appear."""

    def log_in(self) -> None:  # noqa: B027 - commands have no session
        """Log in to the application again, to begin a new session."""

    def is_answer(self, error: BackendError) -> bool:
        """Return whether a read's error may be how the application says that an id is unknown."""
        return True

    def quote_outputs(self) -> Iterator[str]:
        """Yield lines that quote the application's last replies, for an error message."""
        yield from ()


class Replaying(Protocol):
    """The interface for replaying a recorded visit, in this process or in the visitor."""

    def log_in(self) -> None:
        """Log in to the application again, by replaying the recorded `login` requests."""

    def write(self, id: str) -> dict[str, str]:
        """Store a unique id in the application, by replaying the recorded `write` requests."""

    def write_logged_out(self, id: str) -> dict[str, str]:
        """Replay the recorded `write` requests without being logged in, to try to store an id."""

    def read(self, id: str, written: Written) -> str:
        """Read a stored id back by replaying recorded `read` requests; return the last reply."""

    def open_pages(self) -> list[int]:
        """Request a recorded visit's web pages, and check that they show their expected text.

        Return the indexes of the list pages from which straybit's own writes have pushed that text.
        """


class VisitClient(ApplicationClient):
    """A client that uses an application by replaying a recorded visit from a file.

    Its errors name the line of the failed request in that file.
    """

    may_lose_login = False
    advice = "The last reply of `read` must show {{ID}} once `write` has stored it."

    def __init__(self, file: VisitFile, replayer: Replaying) -> None:
        self.file = file
        self._replayer = replayer
        self.edits = file.visit.edits
        self.has_login = bool(file.visit.login)
        self._displaced: set[int] = set()
        self._reads = ReadQueue()

    @property
    @override
    def asks_for_one(self) -> bool:
        visit = self.file.visit
        of_write = {ID, NAME, *visit.invent}.union(*(request.take for request in visit.write))
        texts = [text for one in visit.read for text in one.sent_templates()]
        texts += [text for one in visit.read for text in one.reply_templates()]
        used = {one.name for text in texts for one in placeholders_in(text)}
        return not of_write.isdisjoint(used)

    @property
    @override
    def read_name(self) -> str:
        return self.file.name_request("read", len(self.file.visit.read) - 1)

    @override
    def log_in(self) -> None:
        with self._naming_lines():
            self._replayer.log_in()

    @override
    def write(self, id: str) -> Written:
        with self._naming_lines():
            return self._replayer.write(id)

    def write_logged_out(self, id: str) -> Written:
        """Try to store an id in the application as if the server had ended the login session."""
        with self._naming_lines():
            return self._replayer.write_logged_out(id)

    @override
    def read(self, id: str, written: Written) -> str:
        with self._reads.turn(), self._naming_lines():
            return self._replayer.read(id, written)

    @override
    def is_answer(self, error: BackendError) -> bool:
        return isinstance(error, RequestError) and not error.stop.is_unreached

    def open_pages(self) -> None:
        """Request the web pages of a recorded visit, and check their replies."""
        with self._naming_lines():
            self._displaced.update(self._replayer.open_pages())

    def describe_gaps(self) -> Iterator[str]:
        """Yield a gap for each page of a recorded visit whose expected text could not be checked.

        That happens when the page is a list, and straybit's own writes have pushed the text off it.
        """
        for index in sorted(self._displaced):
            yield (
                f"The old text of {self.file.name_request('pages', index)}: straybit's writes have "
                "pushed it off that list. Name a page that shows one old item."
            )

    @contextmanager
    def _naming_lines(self) -> Iterator[None]:
        try:
            yield
        except VisitError as error:
            kind = RequestTimeoutError if error.stop.kind == "timeout" else RequestError
            raise kind(self.file.describe(error.stop), error.stop) from None
