"""The two ways to use an application: a visit, and commands. Both store an id, and ask for it."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Protocol

from typing_extensions import override

from straybit.backends import BackendError
from straybit.targets.compose.description.visit_file import VisitFile
from straybit_faults.visit.protocol import Stop, VisitError
from straybit_faults.visit.records import ID, NAME
from straybit_faults.visit.templates import placeholders_in

Written = Mapping[str, str]
"""What a write leaves for the read of its id."""


class RequestError(BackendError):
    """Raised when a request of a visit has failed."""

    def __init__(self, message: str, stop: Stop) -> None:
        super().__init__(message)
        self.stop = stop


class RequestTimeoutError(RequestError, TimeoutError):
    """Raised when a request of a visit got no reply in time."""


class ApplicationClient(ABC):
    """Writes ids through an application, and reads them back.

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
        """Whether a read depends on the id. Otherwise, it shows all."""

    @property
    @abstractmethod
    def read_name(self) -> str:
        """The name of the read in messages."""

    @abstractmethod
    def write(self, id: str) -> Written:
        """Store an id. If this returns, the application has acknowledged the write."""

    @abstractmethod
    def read(self, id: str, written: Written) -> str:
        """Read from the application, and return the text in which a stored id must appear."""

    def log_in(self) -> None:  # noqa: B027 - commands have no session
        """Begin a new session."""

    def is_answer(self, error: BackendError) -> bool:
        """Return whether the error of a read may be how the application says that it has no id."""
        return True

    def quote_outputs(self) -> Iterator[str]:
        """Yield some lines on the last answers, for a message about a mistake."""
        yield from ()


class Replaying(Protocol):
    """A `Replayer`, in this process or in the visitor."""

    def log_in(self) -> None:
        """Begin a new session."""

    def write(self, id: str) -> dict[str, str]:
        """Store an id."""

    def write_logged_out(self, id: str) -> dict[str, str]:
        """Try to store an id without a session."""

    def read(self, id: str, written: Written) -> str:
        """Send the requests of `read` for an id, and return the last reply."""

    def open_pages(self) -> list[int]:
        """Send the requests of `pages`, and return those whose old text writes have displaced."""


class VisitClient(ApplicationClient):
    """Follows the visit of a file. Its errors name the line of their request."""

    may_lose_login = False
    advice = "The last reply of `read` must show {{ID}} once `write` has stored it."

    def __init__(self, file: VisitFile, replayer: Replaying) -> None:
        self.file = file
        self._replayer = replayer
        self.edits = file.visit.edits
        self.has_login = bool(file.visit.login)
        self._displaced: set[int] = set()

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
        """Try to store an id as if the server had ended the session."""
        with self._naming_lines():
            return self._replayer.write_logged_out(id)

    @override
    def read(self, id: str, written: Written) -> str:
        with self._naming_lines():
            return self._replayer.read(id, written)

    @override
    def is_answer(self, error: BackendError) -> bool:
        return isinstance(error, RequestError) and not error.stop.is_unreached

    def open_pages(self) -> None:
        """Check the `pages` of the visit."""
        with self._naming_lines():
            self._displaced.update(self._replayer.open_pages())

    def describe_gaps(self) -> Iterator[str]:
        """Yield a sentence for each page that could not always be checked for its old text."""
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
