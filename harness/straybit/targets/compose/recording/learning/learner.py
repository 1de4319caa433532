"""The candidates for the visit of a recording, with the likeliest first."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from straybit.targets.compose.recording.exchanges import Exchange, Recording, RecordingError
from straybit.targets.compose.recording.learning.credentials import (
    Secret,
    Variables,
    find_second_factor,
)
from straybit.targets.compose.recording.learning.fields import Place, fields_of
from straybit.targets.compose.recording.learning.marks import Mark, find_marks
from straybit.targets.compose.recording.learning.named import NamedPasswords
from straybit.targets.compose.recording.learning.outline import Outline, Style
from straybit.targets.compose.recording.learning.passwords import Passwords, Saved
from straybit.targets.compose.recording.learning.story import Story
from straybit_faults.visit.records import ID, NAME, Visit
from straybit_faults.visit.templates import placeholders_in

MAX_MARKS = 3
MAX_READS = 4
MAX_LISTED = 3
MAX_BODY_BYTES = 256 * 1024
"""The largest body of a request: it goes into the visit's file, and is sent thousands of times."""

_STYLES = (
    Style(),
    Style(is_thorough=True),
    Style(has_context=True),
    Style(renames=False),
    Style(is_thorough=True, has_context=True),
    Style(is_thorough=True, has_context=True, renames=False),
)


@dataclass(frozen=True, kw_only=True)
class Candidate:
    """One untried candidate for a recorded visit: a choice of recorded HTTP requests to replay.

    `secrets` has the values of its environment variables. `stores_id_in` names the field that gets
    the workload's id. `ignores_upload` means that it uploads a file, but reads something else back.
    `may_edit` means that its read is the same for every write, so each write may overwrite the
    last.
    """

    visit: Visit
    secrets: Sequence[Secret]
    port: int
    stores_id_in: str
    ignores_upload: bool
    may_edit: bool


def learn(
    recording: Recording, *, suggested: str = "", variables: Mapping[str, str] = {}
) -> Iterator[Candidate]:
    """Yield the ways to turn a recording into HTTP requests to replay, the likeliest first.

    `suggested` is a word that the user was asked to save. `variables` are the user's own
    environment variables. Raises RecordingError if there is no way.
    """
    marks = find_marks(recording.exchanges, NamedPasswords(recording.exchanges), suggested)
    saved = Saved(marks[0].write, marks[0].word.text if marks[0].word else "") if marks else None
    passwords = Passwords(recording, variables, saved)
    _refuse_second_factor(recording, passwords)
    if not marks:
        raise RecordingError(_explain_lack(recording, passwords))

    visits: list[Visit] = []
    for mark in [one for one in marks if one.write is marks[0].write][:MAX_MARKS]:
        try:
            for candidate in _learn_from(mark, recording.exchanges, passwords, variables):
                if candidate.visit not in visits:
                    visits.append(candidate.visit)
                    yield candidate
        except RecordingError:
            if not visits:  # otherwise, only a less likely candidate has that request
                raise


def _learn_from(
    mark: Mark, exchanges: Sequence[Exchange], passwords: Passwords, available: Mapping[str, str]
) -> Iterator[Candidate]:
    port = mark.write.port
    story = Story([one for one in exchanges if one.port == port], mark, passwords)
    _refuse_other_ports(mark, passwords)
    reads = _choose_reads(story)
    for style in _STYLES:
        candidates = []
        for read in reads:
            variables = Variables(available)
            outline = Outline(story, read, style, passwords=passwords, variables=variables)
            _refuse_large_bodies(outline, passwords)
            visit = outline.visit()
            candidate = Candidate(
                visit=visit,
                secrets=list(variables.secrets.values()),
                port=port,
                stores_id_in=_describe_field(mark, passwords),
                ignores_upload=mark.field.place is not Place.FILE and _has_upload(story),
                may_edit=not _asks_for_one(visit),
            )
            candidates.append((_rank(story, read, candidate.visit), candidate))
        candidates.sort(key=lambda pair: pair[0])
        yield from (candidate for _, candidate in candidates[:MAX_READS])


def _choose_reads(story: Story) -> list[Exchange]:
    """Return the recorded requests whose replies show the text that the user has saved.

    Of identical requests, only the last counts.
    """
    shown_by = [one for one in story.mark.shown_by if one.port == story.mark.write.port]
    safe = [one for one in shown_by if not one.may_change_data]
    by_request = {(one.method, one.target, one.body): one for one in safe or shown_by}
    return list(by_request.values())[-3 * MAX_READS :]


def _rank(story: Story, read: Exchange, visit: Visit) -> tuple[int, ...]:
    """Return a sort key that puts first the best recorded request for reading a write back.

    The best comes after all steps of the write, asks for one id, and costs little.
    """
    return (
        -len(story.writes_before(read, is_thorough=False)),
        not _asks_for_one(visit),
        len(visit.write) + len(visit.read),
        len(read.reply),
    )


def _asks_for_one(visit: Visit) -> bool:
    own = {ID, NAME, *visit.invent}.union(*(request.take for request in visit.write))
    used = {one.name for text in visit.read[-1].sent_templates() for one in placeholders_in(text)}
    return not own.isdisjoint(used)


def _describe_field(mark: Mark, passwords: Passwords) -> str:
    field, request = mark.field, passwords.describe(mark.write)
    if field.place is Place.FILE:
        return f"the file of {request}"
    if field.place is Place.FILE_NAME:
        return f"the name of the file of {request}"
    return f"`{field.name}` of {request}" if field.name else f"the body of {request}"


def _has_upload(story: Story) -> bool:
    fields = (field for one in story.changes for field in fields_of(one))
    return any(one.place is Place.FILE and (one.value or one.data) for one in fields)


def _refuse_second_factor(recording: Recording, passwords: Passwords) -> None:
    for exchange in recording.exchanges:
        if field := find_second_factor(exchange):
            raise RecordingError(
                f"The login has a second factor, in `{field.name}` of "
                f"{passwords.describe(exchange)}, which straybit cannot repeat. "
                "Record with an account that has none."
            )


def _refuse_other_ports(mark: Mark, passwords: Passwords) -> None:
    write = mark.write
    logins = [one for one in passwords.logins if one.precedes(write)]
    for what, exchanges in (("the login is", logins), ("it is shown", mark.shown_by)):
        if exchanges and all(one.port != write.port for one in exchanges):
            raise RecordingError(
                f"You have saved something at {write.host}, but {what} at {exchanges[-1].host}, "
                "and a visit has only one address. Write `write` and `read` as commands instead."
            )


def _refuse_large_bodies(outline: Outline, passwords: Passwords) -> None:
    for exchange in outline.exchanges:
        if len(exchange.body) > MAX_BODY_BYTES:
            raise RecordingError(
                f"{passwords.describe(exchange)} sends {len(exchange.body) // 1024:,} KiB, and a "
                f"request of a visit may have {MAX_BODY_BYTES // 1024}. "
                "Record it with a smaller file."
            )


def _explain_lack(recording: Recording, passwords: Passwords) -> str:
    """Explain to the user why a recording has no text that was saved and then shown again."""
    sent = [one for one in recording.exchanges if one.may_change_data]
    changes = [one for one in sent if one not in passwords.logins[:1]]
    accepted = [passwords.describe(one) for one in changes if one.status < 400]
    refused = [one for one in sent if one.status >= 400]
    if not recording.exchanges:
        reason = "No request has reached the copy. straybit records plain HTTP."
    elif accepted:
        requests = ", ".join(list(dict.fromkeys(accepted))[-MAX_LISTED:])
        reason = (
            f"No later reply shows any text that was sent ({requests}). "
            "Save a new word, and then open or reload a page that shows it."
        )
    elif refused:
        reason = f"Nothing was saved: {passwords.describe(refused[-1])} got {refused[-1].status}."
    else:
        reason = "Nothing was saved: apart from a login, no request was a POST, PUT or PATCH."
    return " ".join([reason, *(one.describe() for one in recording.refusals[-MAX_LISTED:])])
