"""Every change to a journal after it was written is detected."""

import io
import threading
from itertools import count, permutations
from pathlib import Path
from types import SimpleNamespace

import google_crc32c
import msgspec
import pytest
from alphabet import UNICODE
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from straybit.journal.file import (
    Journal,
    JournalDamaged,
    JournalRefused,
    intact_records,
    read_journal,
)
from straybit.journal.records import (
    EVENTS,
    Alarm,
    Expectation,
    Interrupted,
    LogLine,
    RunEnded,
    RunStarted,
    Sample,
    Trial,
)
from straybit.quoting import gate
from straybit.quoting.patterns import is_secret_name

STARTED = RunStarted(
    straybit="0.1.0",
    command="run",
    target="reference",
    scenario="s",
    backend="process",
    seed=1,
    run_id="r",
    date="d",
)
BODY = [
    Alarm(name="gossip-alarm", culprit="gossip-3", at_s=1.5),
    Interrupted(),
    Sample(region="eu", at_s=0, ok=1, total=2),
]


def write(path: Path, records) -> bytes:
    ticks = count()
    with Journal(path, start=0.0, clock=lambda: next(ticks) / 4) as journal:
        for record in records:
            journal.write(record)
    return path.read_bytes()


@pytest.fixture
def path(tmp_path):
    return tmp_path / "journal.ndjson"


def damaged(path: Path, data: bytes) -> str:
    """Return why a journal with these bytes is damaged.

    They stay in memory, since some tests try thousands.
    """
    file = SimpleNamespace(name=path.name, open=lambda _: io.BytesIO(data))
    with pytest.raises((JournalDamaged, JournalRefused)) as caught:
        [*read_journal(file)]
    assert isinstance(caught.value, JournalDamaged), caught.value
    return str(caught.value)


def test_what_is_written_is_read(path):
    """Every record is read back unchanged, numbered from 0, with its time."""
    records = [STARTED, *BODY, RunEnded()]
    write(path, records)
    assert [*read_journal(path)] == records
    lines = [msgspec.json.decode(line) for line in path.read_bytes().splitlines()]
    assert [(line["seq"], line["t"]) for line in lines] == [
        (0, 0.0),
        (1, 0.25),
        (2, 0.5),
        (3, 0.75),
        (4, 1.0),
    ]


def test_a_line_reads_as_documented(path):
    """A line has seq, t, event, the record's members,
    and finally the crc of all lines so far without their crcs.
    """
    first, second = write(path, [STARTED, BODY[0]]).splitlines()
    assert second.startswith(
        b'{"seq":1,"t":0.250000,"event":"alarm","name":"gossip-alarm","culprit":"gossip-3","at_s":1.5,"crc":"'
    )
    bare = [line[: line.rindex(b',"crc"')] + b"}" for line in (first, second)]
    assert msgspec.json.decode(second)["crc"] == f"{google_crc32c.value(b''.join(bare)):08x}"


def test_a_line_that_is_not_its_event_is_damage(path):
    """This holds even if the crc is correct, as when another program wrote the line."""
    first, second = write(path, [STARTED, BODY[0]]).splitlines(keepends=True)
    bare = [
        line[: line.rindex(b',"crc"')] + b"}" for line in (first, second.replace(b"1.5", b'"x"'))
    ]
    crc = google_crc32c.value(b"".join(bare))
    assert "line 2: not the event it says it is" in damaged(
        path, first + bare[1][:-1] + b',"crc":"%08x"}\n' % crc
    )


def test_lines_are_flushed_one_by_one(path):
    """A line is in the file as soon as write returns, so a killed run loses no record."""
    with Journal(path) as journal:
        journal.write(STARTED)
        assert path.read_bytes().count(b"\n") == 1


def test_every_single_bit_flip_is_noticed(path):
    """Every flipped bit in a small journal is detected, and the message names its line."""
    data = write(path, [STARTED, *BODY, RunEnded()])
    for bit in range(len(data) * 8):
        changed = bytearray(data)
        changed[bit // 8] ^= 1 << bit % 8
        line = data[: bit // 8].count(b"\n") + 1
        assert f"line {line}:" in damaged(path, bytes(changed)), f"bit {bit}"


def test_every_removed_line_is_noticed(path):
    """Removing any line is detected, including the first and the last."""
    lines = write(path, [STARTED, *BODY, RunEnded()]).splitlines(keepends=True)
    for place in range(len(lines)):
        message = damaged(path, b"".join(lines[:place] + lines[place + 1 :]))
        assert f"line {place + 1}:" in message


def test_every_doubled_line_is_noticed(path):
    """A duplicated line is detected wherever the copy is."""
    lines = write(path, [STARTED, *BODY, RunEnded()]).splitlines(keepends=True)
    for line in lines:
        for place in range(len(lines) + 1):
            damaged(path, b"".join([*lines[:place], line, *lines[place:]]))


def test_every_other_order_is_noticed(path):
    """Only the original order of the lines is accepted."""
    lines = write(path, [STARTED, *BODY, RunEnded()]).splitlines(keepends=True)
    for order in permutations(lines):
        if list(order) != lines:
            assert "lines were removed, doubled or moved" in damaged(path, b"".join(order))


def test_a_line_of_another_journal_is_noticed(path, tmp_path):
    """A valid line from the same position in another journal does not match the lines before it."""
    ours = write(path, [STARTED, *BODY, RunEnded()]).splitlines(keepends=True)
    other = [Expectation(text="x", met=True), *BODY[1:], RunEnded()]
    theirs = write(tmp_path / "other", [STARTED, *other]).splitlines(keepends=True)
    for place in range(2, len(ours)):
        damaged(path, b"".join([*ours[:place], theirs[place], *ours[place + 1 :]]))


def test_every_cut_is_noticed(path):
    """A journal that ends early, within a line or between two, is never accepted as complete."""
    data = write(path, [STARTED, *BODY, RunEnded()])
    for length in range(len(data)):
        message = damaged(path, data[:length])
        assert "cut short" in message or "run-ended" in message


def test_the_entries_before_the_damage_are_kept(path):
    """The records before the damage can still be read, for a page that reports the damage."""
    data = write(path, [STARTED, *BODY])
    path.write_bytes(data)
    assert [*intact_records(path)] == [STARTED, *BODY]


def test_another_schema_is_refused_with_a_clear_word(path):
    """A complete journal with another schema is refused because of its number,
    not reported as damaged.
    """
    write(path, [msgspec.structs.replace(STARTED, schema=2), RunEnded()])
    with pytest.raises(JournalRefused, match="schema 2, and this straybit reads 1"):
        [*read_journal(path)]


def test_an_event_of_a_later_straybit_is_refused_and_not_called_damaged(path, monkeypatch):
    """The line is intact, but this version cannot read it."""
    write(path, [STARTED, BODY[0], RunEnded()])
    monkeypatch.delitem(EVENTS, "alarm")
    with pytest.raises(
        JournalRefused,
        match="line 2: unknown event 'alarm'; read it with the straybit that wrote it",
    ):
        [*read_journal(path)]


def test_a_journal_begins_with_its_run(path):
    """A journal without run-started does not say what ran, so it is damaged."""
    assert "where run-started belongs" in damaged(path, write(path, [BODY[0], RunEnded()]))


def test_nothing_follows_the_runs_end(path):
    """A record after run-ended means that the run did not wait for one of its writers."""
    message = damaged(path, write(path, [STARTED, RunEnded(), BODY[0], RunEnded()]))
    assert "line 3: it comes after the run's end" in message


def test_a_journal_is_never_written_over(path):
    """Opening a journal fails if the file exists, instead of overwriting it."""
    write(path, [STARTED])
    with pytest.raises(FileExistsError):
        Journal(path)


def test_many_threads_write_whole_lines(path):
    """Lines of several threads do not mix, and none is lost."""
    with Journal(path) as journal:
        journal.write(STARTED)
        threads = [
            threading.Thread(
                target=lambda n=n: [
                    journal.write(Sample(region=str(n), at_s=i, ok=1, total=1)) for i in range(200)
                ]
            )
            for n in range(4)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        journal.write(RunEnded())
    seen = [*read_journal(path)][1:-1]
    assert sorted((int(s.region), s.at_s) for s in seen) == [
        (n, i) for n in range(4) for i in range(200)
    ]


# Secrets are masked on purpose, and Hypothesis draws their names from the source.
TEXT = st.text(UNICODE).filter(lambda text: not is_secret_name(text) and gate.mask(text) == text)


@settings(
    max_examples=50, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture]
)
@given(text=TEXT, fields=st.dictionaries(TEXT, st.none() | st.integers(-(2**53), 2**53) | TEXT))
def test_any_text_survives(tmp_path_factory, text, fields):
    """A log line with newlines and quotes stays on one line, and is read back unchanged."""
    path = tmp_path_factory.mktemp("j") / "journal.ndjson"
    line = LogLine(at_s=0.5, service="gossip-1", what=text, fields=fields)
    write(path, [STARTED, line, RunEnded()])
    assert [*read_journal(path)][1] == line


def test_bytes_that_are_no_text_are_kept_as_escapes(path):
    """A damaged name from a raw view may be invalid UTF-8, and must not stop the journal."""
    name = b"gossip-\xff".decode("utf-8", "surrogateescape")
    write(
        path,
        [STARTED, LogLine(at_s=0.0, service=name, what="x", fields={name: [name, 1]}), RunEnded()],
    )
    line = [*read_journal(path)][1]
    assert line == LogLine(
        at_s=0.0,
        service="gossip-\\udcff",
        what="x",
        fields={"gossip-\\udcff": ["gossip-\\udcff", 1]},
    )


@pytest.mark.parametrize("wrong", [float("nan"), "soon", None])
def test_what_could_not_be_read_back_is_not_written(path, wrong):
    """Writing a record with a wrong type fails at once, and leaves the journal intact."""
    with Journal(path) as journal:
        journal.write(STARTED)
        with pytest.raises(ValueError, match="Alarm that could not be read back"):
            journal.write(Alarm(name="a", culprit="b", at_s=wrong))
        journal.write(RunEnded())
    assert len([*read_journal(path)]) == 2


def test_no_member_hides_behind_the_lines_own():
    """No record has a member named like one of those that every line has."""
    for record in EVENTS.values():
        assert not {"seq", "t", "event", "crc"} & set(record.__struct_fields__)


def test_a_trial_claims_no_spread_unless_it_was_given_one():
    """Trials that never began are recorded with little more than their outcome."""
    trial = msgspec.convert({"id": "t1", "outcome": "INVALID"}, Trial)
    assert (trial.blast_radius, trial.depth, trial.sticky, trial.survives_restart) == (
        0,
        0,
        False,
        False,
    )
