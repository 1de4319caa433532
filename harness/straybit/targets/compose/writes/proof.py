"""Show without a fault that a visit, or a pair of commands, can tell kept writes from lost ones.

Theory of operation.
One write that another session reads back shows that the requests fit together. From then on,
a write that is missing was hidden by a list with pages, or the application has lost it.
So the proof writes many, first in turn and then side by side, and looks at which are missing.
"""

from __future__ import annotations

import itertools
import secrets
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from enum import StrEnum
from functools import partial
from pathlib import Path

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.workload.values import make_key, value_of
from straybit.quoting import gate
from straybit.targets.compose.description.visit_file import VisitFile, dump_visit, parse_visit
from straybit.targets.compose.writes.clients import (
    ApplicationClient,
    RequestError,
    VisitClient,
    Written,
)
from straybit.targets.compose.writes.overtaking import MAX_QUEUE_S
from straybit_faults.visit.protocol import Stop
from straybit_faults.visit.records import Visit
from straybit_faults.visit.replies import excerpt_of

PATIENCE_S = 20.0
"""How long the first write may take to show."""
MIN_PATIENCE_S = 2.0
START_S = 20.0
POLL_INTERVAL_S = 0.1
WRITES = 30
WRITES_FOR_LIST = 220
"""How many writes test a read that lists all ids: more than the usual page of a list has."""
MIN_WRITES = 12
WRITING_S = 5.0
"""How long a proof keeps writing, once it has made `MIN_WRITES`."""
WRITES_AT_ONCE = 4
MAX_READS_AT_ONCE = 8
MAX_QUOTED_LENGTH = 300
OTHER_CASE = "That has the id in another case. Put the id in a field that keeps its case."


class Flaw(StrEnum):
    """Why a fault-free test of writing through an application and reading back has failed."""

    REQUEST = "request"
    """A request or a command has failed."""
    UNSEEN = "unseen"
    """The read does not show the first write to another session."""
    ECHO = "echo"
    """The read shows an id that was never written."""
    HIDDEN_REFUSAL = "hidden refusal"
    """The visit takes a refusal for an acknowledgement."""
    PAGED = "paged"
    """The read shows only the oldest or the newest writes."""
    OVERWRITTEN = "overwritten"
    """Each write replaces the one before."""
    MIXED_UP = "mixed up"
    """The read of one write shows another."""
    LOST = "lost"
    """The application loses writes."""


class ProofError(TargetError):
    """Raised when writes through an application cannot be read back, even without a fault.

    `stop` is the request of a recorded visit that has failed, if one has.
    """

    def __init__(self, message: str, flaw: Flaw, stop: Stop | None = None) -> None:
        super().__init__(message)
        self.flaw = flaw
        self.stop = stop


@dataclass(frozen=True)
class Proof:
    """The result of writing through an application and reading back, without a fault.

    `writes` were read back in `seconds`. The first of them showed after `delay_s`.
    """

    writes: int
    seconds: float
    delay_s: float


def prove_visit(
    visit: Visit | VisitFile,
    variables: Mapping[str, str],
    *,
    via: str = "",
    patience_s: float = PATIENCE_S,
) -> Proof:
    """Check that replaying a recorded visit reads back what it writes.

    The requests go from this process to the URL `via`. Raises ProofError and TargetError.
    """
    from straybit_faults.visit.replayer import Replayer  # noqa: PLC0415 - test runs need no aiohttp

    if isinstance(visit, Visit):
        visit = parse_visit(dump_visit(visit), Path("visit.yaml"))
    with closing(Replayer(visit.visit, visit.choose_variables(variables), via=via)) as replayer:
        client = VisitClient(visit, replayer)
        await_application(client)
        return prove(client, patience_s=patience_s)


def prove(client: ApplicationClient, *, patience_s: float = PATIENCE_S) -> Proof:
    """Check without a fault that many ids written through an application can be read back.

    They are read in another login session. Raises ProofError.
    """
    began, trial = LIVE.now(), _Trial(client)
    with _as_proof_error():
        client.log_in()
        delay_s = trial.show_one(patience_s)
        first, written = next(iter(trial.written.items()))
        require_no_echo(client, first, written)
        patience_s = max(min(patience_s, MIN_PATIENCE_S), 3 * delay_s)
        require_plain_refusal(client, patience_s)
        if client.edits:
            trial.show_edits(patience_s)
        else:
            trial.show_many(patience_s, has_workers=bool(delay_s))
        if isinstance(client, VisitClient):
            client.open_pages()
    return Proof(len(trial.written), LIVE.now() - began, delay_s)


def await_application(client: ApplicationClient) -> None:
    """Wait up to `START_S` until a newly started application answers replayed HTTP requests."""

    def is_reached() -> bool:
        try:
            client.log_in()
            client.read(next(new_ids()), {})
        except RequestError as error:
            return not error.stop.is_unreached
        return True

    if isinstance(client, VisitClient):
        LIVE.wait_until(is_reached, START_S, every_s=POLL_INTERVAL_S)


def blame_missing_writes(client: ApplicationClient) -> None:
    """Raise ProofError if test writes through an application are only partly read back.

    Call this when the workload's client for the application seems not to work, to get a more
    precise error.
    """
    try:
        prove(client, patience_s=MIN_PATIENCE_S)
    except ProofError as error:
        if error.flaw not in (Flaw.REQUEST, Flaw.UNSEEN):
            raise


def require_no_echo(client: ApplicationClient, id: str, written: Written) -> None:
    """Raise ProofError if the application's read merely echoes the id that it is asked for.

    To find out, this repeats the read of a real write with an id that nobody has written.
    """
    other = next(new_ids())
    try:
        text = client.read(other, {name: one.replace(id, other) for name, one in written.items()})
    except (BackendError, TimeoutError):
        return
    if other in text:
        raise ProofError(
            f"{client.read_name} shows an id that was never written, so it could show no loss. "
            "Ask for a reply that has the id only if it is stored.",
            Flaw.ECHO,
        )


def require_plain_refusal(client: ApplicationClient, patience_s: float) -> None:
    """Raise ProofError if an application seems to accept a logged-out write, but drops it.

    A fault may end a login session, and the application would then get the blame for such writes.
    """
    if not (isinstance(client, VisitClient) and client.has_login):
        return
    id = next(new_ids())
    try:
        written = client.write_logged_out(id)
    except BackendError:
        return

    def is_shown() -> bool:
        with suppress(BackendError):
            return id in client.read(id, written)
        return False

    if not LIVE.wait_until(is_shown, patience_s, every_s=POLL_INTERVAL_S):
        request = client.file.name_request("write", len(client.file.visit.write) - 1)
        raise ProofError(
            f"{request} gets the expected reply even without a login, when nothing is stored. "
            "Let its `expect` tell a success from a refusal, with `to`, `shows` or `lacks`.",
            Flaw.HIDDEN_REFUSAL,
        )


def count_readers(read_s: float) -> int:
    """Return how many reads from an application may run at once, if one takes `read_s` seconds."""
    if read_s * MAX_READS_AT_ONCE <= MAX_QUEUE_S:
        return MAX_READS_AT_ONCE
    return max(1, int(MAX_QUEUE_S / read_s))


def new_ids() -> Iterator[str]:
    """Yield unique ids for test writes, which look like the workload's but belong to no trial."""
    run = secrets.randbits(32)
    return (value_of(make_key(run, number)).decode() for number in itertools.count())


@contextmanager
def _as_proof_error() -> Iterator[None]:
    try:
        yield
    except (BackendError, TimeoutError) as error:
        stop = error.stop if isinstance(error, RequestError) else None
        raise ProofError(f"Without any fault, {error}.", Flaw.REQUEST, stop) from None


class _Trial:
    """Writes test ids through an application and reads them back, to check that both work.

    No fault is applied meanwhile.
    """

    def __init__(self, client: ApplicationClient) -> None:
        self._client = client
        self._ids = new_ids()
        self.written: dict[str, Written] = {}
        self._answers: dict[str, str | Exception] = {}
        self._readers = 1

    def show_one(self, patience_s: float, *, is_new_session: bool = True) -> float:
        """Write one id through the application, and return the seconds until a read shows it.

        Return 0 if the first read has it.
        """
        id, is_first = self._write(), len(self.written) == 1
        if is_new_session:
            self._client.log_in()
        began = LIVE.now()
        is_missing = self._find_missing([id])
        self._readers = count_readers(LIVE.now() - began)
        if not is_missing:
            return 0.0
        if not self._await([id], patience_s):
            return LIVE.now() - began
        self._raise_failure(id)
        if not is_first:
            raise _loss(f"edit {len(self.written)} does not show, although the earlier ones did")
        raise ProofError(self._describe_unseen(id, patience_s), Flaw.UNSEEN)

    def show_edits(self, patience_s: float) -> None:
        """Edit one value several times, and require each edit to show before the next one."""
        deadline = LIVE.now() + WRITING_S
        while len(self.written) < WRITES - 1 and LIVE.now() < deadline:
            self.show_one(patience_s, is_new_session=False)
        self.show_one(patience_s)

    def show_many(self, patience_s: float, *, has_workers: bool) -> None:
        """Write many ids through the application, and require reads to show all of them.

        The writes are first sent in turn, and then concurrently. An application with background
        workers gets only a few, since each may take them a while.
        """
        most = WRITES if self._client.asks_for_one else WRITES_FOR_LIST
        most = MIN_WRITES if has_workers else most
        deadline = LIVE.now() + WRITING_S
        while len(self.written) < most - 2 * WRITES_AT_ONCE:
            if LIVE.now() > deadline and len(self.written) >= MIN_WRITES - 2 * WRITES_AT_ONCE:
                break
            self._write()
        if missing := self._await(list(self.written), patience_s):
            raise self._explain(missing, patience_s, is_parallel=False)
        # An application may refuse writes that overlap, but must keep those that it accepts.
        LIVE.together([self._try_write] * 2 * WRITES_AT_ONCE, at_once=WRITES_AT_ONCE)
        self._client.log_in()
        if missing := self._await(list(self.written), patience_s):
            raise self._explain(missing, patience_s, is_parallel=True)

    def _write(self) -> str:
        id = next(self._ids)
        self.written[id] = self._client.write(id)
        return id

    def _try_write(self) -> None:
        id = next(new_ids())
        try:
            self.written[id] = self._client.write(id)
        except BackendError:
            return

    def _ask(self, id: str) -> str | Exception:
        try:
            return self._client.read(id, self.written[id])
        except (BackendError, TimeoutError) as error:
            return error

    def _find_missing(self, ids: Sequence[str]) -> list[str]:
        if self._client.asks_for_one:
            answers = LIVE.together([partial(self._ask, id) for id in ids], at_once=self._readers)
        else:
            answers = (self._ask(ids[0]),) * len(ids)
        self._answers |= zip(ids, answers, strict=True)
        return [id for id in ids if id not in self._text_for(id)]

    def _text_for(self, id: str) -> str:
        answer = self._answers[id]
        return answer if isinstance(answer, str) else ""

    def _await(self, ids: Sequence[str], patience_s: float) -> list[str]:
        """Read from the application until all `ids` show, and return those that are still missing.

        This gives up once no further id has appeared for `patience_s`.
        """
        missing, progress_at = self._find_missing(ids), LIVE.now()
        while missing and LIVE.now() < progress_at + patience_s:
            LIVE.pause(POLL_INTERVAL_S)
            earlier, missing = missing, self._find_missing(missing)
            if len(missing) < len(earlier):
                progress_at = LIVE.now()
        return missing

    def _raise_failure(self, id: str) -> None:
        if isinstance(answer := self._answers[id], Exception):
            raise answer

    def _describe_unseen(self, id: str, patience_s: float) -> str:
        client, text = self._client, self._text_for(id)
        start = gate.mask(excerpt_of(text))[:MAX_QUOTED_LENGTH] or "nothing"
        advice = client.advice
        if id in text.lower():
            advice = OTHER_CASE
        session = " to a new session" if client.has_login else ""
        return (
            f"Without any fault, {client.read_name} does not show a write{session}, "
            f"{patience_s:g} s after it was acknowledged. It shows: {start}\n{advice}"
        )

    def _explain(
        self, missing: Sequence[str], patience_s: float, *, is_parallel: bool
    ) -> ProofError:
        client, ids = self._client, list(self.written)
        shown = [id for id in ids if id not in missing]
        share = f"{len(missing)} of {len(ids)} acknowledged writes"
        if not shown:
            self._raise_failure(missing[0])
        if shown == ids[-1:]:
            advice = "Write something that the application adds, such as a note."
            if isinstance(client, VisitClient):
                advice = "If that is meant, as for a setting, add `edits: true` to the visit."
            return ProofError(
                f"Without any fault, each write replaces the one before: of {len(ids)}, "
                f"{client.read_name} shows only the last. {advice}",
                Flaw.OVERWRITTEN,
            )
        if client.asks_for_one and any(id in self._text_for(missing[0]) for id in shown):
            return ProofError(
                f"Without any fault, {client.read_name} shows other writes in place of {share}. "
                "Either it reads one page of a list, or `write` does not return the right place, "
                "or the application stores two writes in one place.",
                Flaw.MIXED_UP,
            )
        if shown and not client.asks_for_one and self._is_page_full(len(shown), patience_s):
            return ProofError(
                f"Without any fault, {client.read_name} shows only {len(shown)} of {len(ids)} "
                "writes, like one page of a list. Let it ask for one id.",
                Flaw.PAGED,
            )
        when = f"when it got {WRITES_AT_ONCE} at once" if is_parallel else "that it got in turn"
        return _loss(f"{share} are missing {when}, although {client.read_name} shows others")

    def _is_page_full(self, shown_count: int, patience_s: float) -> bool:
        """Return whether the application's list of items has a page limit that hides some writes.

        To find out, this writes two more ids, and checks whether the list gets longer.
        """
        self._await([self._write(), self._write()], patience_s)
        missing = self._find_missing(list(self.written))
        return len(self.written) - len(missing) <= shown_count


def _loss(evidence: str) -> ProofError:
    message = f"The application loses writes without any fault: {evidence}."
    return ProofError(message, Flaw.LOST)
