"""What the reader of a server is given, and what all such readers do alike."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field

from tenacity import Retrying, retry_if_exception_type, stop_after_delay, wait_exponential

from straybit.backends import clean_up_on_error
from straybit.engine.state.readers.logins import StoreLogin
from straybit.engine.state.readers.mirror import RowMirror, TableScan
from straybit.engine.state.rows import RowChange, StoreError
from straybit.quoting import gate
from straybit.stores.references import LoginSource
from straybit_faults.about import WholeMessage

REPLY_TIMEOUT_S = 60
RETRY_S = 10.0
"""How long a read is retried, for example while a table is locked or the server restarts."""
MAX_LOGINS = 16
MAX_REASON_LENGTH = 200


@dataclass(frozen=True, kw_only=True)
class StoreAccess:
    """The way to the store called `name`.

    `reach` yields an address that bypasses the proxies. It accepts connections only in that block.
    `requests` are messages that the application has sent to the store.
    `settings` are those of the store's container, and `logins` those of its clients.
    `clients` has the settings of the services that may call the store.
    `is_shared` means that the server may also have databases of other applications.
    `exec_words` start a program in the store's container, if it has one.
    """

    name: str
    reach: Callable[[], AbstractContextManager[tuple[str, int]]]
    requests: Sequence[WholeMessage] = field(default=(), repr=False)
    settings: LoginSource = field(default_factory=LoginSource)
    logins: Sequence[StoreLogin] = ()
    clients: Sequence[LoginSource] = ()
    is_shared: bool = True
    is_excluded: Callable[[str], bool] = lambda _: False
    exec_words: Sequence[str] = ()


class ServerReader(ABC):
    """A RowReader that uses the first login that can read all data. Raises StoreError."""

    errors: tuple[type[Exception], ...]
    """What the driver raises."""
    login_variables: str
    """The variables that an error suggests. The store's facts have all that are read."""

    def __init__(self, access: StoreAccess) -> None:
        self.access = access
        self.mirror = RowMirror(access.name)
        with clean_up_on_error(self.close):
            self._log_in()

    @abstractmethod
    def find_logins(self) -> Iterable[StoreLogin]:
        """Return the logins to try, best first."""

    @abstractmethod
    def scan(self) -> Iterator[TableScan]:
        """Yield all tables. Connect with `self.login` first, if there is no connection."""

    @abstractmethod
    def disconnect(self) -> None:
        """Close all connections, and forget whatever lets `scan` skip a table."""

    def explain(self, error: Exception) -> str:
        """Return the message in one of `errors`."""
        return str(error)

    def changes(self) -> list[RowChange]:
        """See RowReader."""
        retrying = Retrying(
            retry=retry_if_exception_type(self.errors),
            stop=stop_after_delay(RETRY_S),
            wait=wait_exponential(multiplier=0.01, max=0.5),
            reraise=True,
        )
        try:
            return retrying(self.read)
        except self.errors as error:
            raise self.failure(self.explain(error), "Check that it is running") from None

    def close(self) -> None:
        """See RowReader."""
        self.disconnect()

    def read(self) -> list[RowChange]:
        """Try once to update the mirror."""
        with clean_up_on_error(self.disconnect):
            return self.mirror.update(self.scan())

    def failure(self, reason: str, advice: str) -> StoreError:
        """Return the error for a store that cannot be read."""
        name = self.access.name
        brief = gate.quote(" ".join(reason.split()))[:MAX_REASON_LENGTH].rstrip(".")
        return StoreError(
            f"{name} cannot be read: {brief}. "
            f"{advice}, or print its data with --state {name}=COMMAND."
        )

    def no_database(self) -> StoreError:
        """Return the error for a server on which the application's database was not found."""
        return self.failure("the application's database was not found", "Name it in the URL")

    def _log_in(self) -> None:
        reasons = []
        for login in list(dict.fromkeys(self.find_logins()))[:MAX_LOGINS]:
            gate.learn("password", login.password)
            self.login = login
            try:
                self.read()
            except self.errors as error:
                reasons.append(self.explain(error))
            else:
                return
        advice = f"Set {self.login_variables} in its container"
        if self.access.is_shared:
            advice = "Put a login that may read all its data into the URL of --through"
        raise self.failure(reasons[0] if reasons else "no login was found", advice)
