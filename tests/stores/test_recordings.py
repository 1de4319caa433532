"""Each recorded history is judged today as its live run judged it. See recordings.py."""

import lzma
import re
import shutil

import msgspec
import pytest
from msgspec.structs import replace

from straybit.chaos.checkers.culprits import nodes_behind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.dependents import find_failed_dependent
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.checkers.symptoms import symptoms_of
from straybit.chaos.history.operations import Put

from ._recording.context import Expectation, TrialContext
from ._recording.printout import verdict_in
from ._recording.replay import replay
from .recordings import (
    STORES,
    Recording,
    RecordingError,
    all_recordings,
    recordings_of,
    rewrite_texts,
)

MAX_BYTES = 5_000_000
REWRITE = "If only the wording has changed, run `.venv/bin/python -m tests.stores.recordings`."
FIRST_HARMED = re.compile(r"the first is sbdata(\w+)")
PASSWORD = re.compile(r"(?i)(?:password|pass|secret|token)\w*[=:] *['\"]?([\w-]*\d[\w-]*)")
LOCAL_PATH = re.compile(rf"{re.escape(str(STORES.parents[1]))}/|/pytest-of-|/\.venv/|/\.cache/")


def id_of(recording):
    return f"{recording.folder.relative_to(STORES)}/{recording.name}"


def status_of(recording):
    return verdict_in(recording.text_file.read_text())[0]


each_recording = pytest.mark.parametrize("recording", all_recordings(), ids=id_of)
each_store = pytest.mark.parametrize("store", sorted(STORES.glob("[a-z]*/")), ids=lambda s: s.name)


@each_recording
def test_a_history_is_judged_as_it_was_live(recording):
    """That covers the status, the outcomes, the failure, its cause and remedy, and the row."""
    assert recording.judge() == recording.text_file.read_text(), REWRITE


def conclusions_of(history):
    findings = TrialFindings(history)
    record = judge_history(history)
    return {
        "outcome": (record.outcome, record.decided_by),
        "recovery": (findings.recovery.at_least_s, findings.recovery.at_most_s),
        "symptoms": [len(symptoms_of(history, period)) for period in history.periods],
        "culprits": {risk: nodes_behind(findings, risk) for risk in Risk},
        "dependents": {risk: find_failed_dependent(history, risk) for risk in Risk},
    }


def reworded(history, sentence):
    """Return the history with this sentence for every problem that a probe has found."""

    def reword(result):
        return replace(
            result, failures=tuple(replace(p, sentence=sentence) for p in result.failures)
        )

    probes = [replace(one, results=tuple(map(reword, one.results))) for one in history.probes]
    return replace(history, probes=probes)


@each_store
def test_no_wording_of_a_probe_decides_anything(store):
    """One new sentence names nobody, and the other begins with a node, and names all."""
    for recording in recordings_of(store):
        for history in recording.read_histories():
            nodes = [node for layout in history.workloads for node in layout.writers]
            expected = conclusions_of(history)
            for sentence in ("it failed", f"{' '.join(reversed(nodes))} failed"):
                assert conclusions_of(reworded(history, sentence)) == expected, id_of(recording)


@each_store
def test_a_store_has_a_green_and_a_red_recording(store):
    """A test without a verdict is not worth keeping."""
    assert set(map(status_of, recordings_of(store))) == {"passed", "failed"}


def test_the_recordings_are_small():
    """Every clone has them, with all their earlier versions."""
    sizes = [path.stat().st_size for recording in all_recordings() for path in recording.files]
    assert sum(sizes) < MAX_BYTES


def test_no_recording_has_a_password_or_a_local_path():
    """The passwords are those of the compose files."""
    compose_files = "\n".join(path.read_text() for path in STORES.glob("*/*.yaml"))
    passwords = set(PASSWORD.findall(compose_files))
    assert passwords

    for recording in all_recordings():
        text = lzma.decompress(recording.histories_file.read_bytes()).decode()
        text += recording.context_file.read_text() + recording.text_file.read_text()
        assert [password for password in passwords if password in text] == [], id_of(recording)
        assert LOCAL_PATH.findall(text) == [], id_of(recording)


@pytest.fixture
def red():
    """The recording in which a replica of Redis has stored one changed write."""
    return Recording(STORES / "redis/histories/replicas", "a_changed_write_is_not_stored")


@pytest.fixture
def green(tmp_path):
    """A copy of a recording in which Redis has passed."""
    original = Recording(STORES / "redis/histories/replicas", "a_killed_node_comes_back")
    for path in original.files:
        shutil.copy(path, tmp_path)
    return Recording(tmp_path, original.name)


def change_reads(history, key, digest):
    """Make each read of a key return this value, or with None, find no such key."""
    for operation in history.log:
        if key in (operation.listed or {}):
            operation.listed[key] = digest


class TestAReplayRepeatsNoStoredVerdict:
    def test_the_harm_comes_from_the_history(self, red):
        """If the replica had returned what was written, the test would not have failed."""
        key = f"sbkey{FIRST_HARMED.search(red.text_file.read_text())[1]}"
        (history,) = red.read_histories()
        written = next(one.request.value for one in history.log if one.key == key)
        change_reads(history, key, written)

        assert verdict_in(replay(red.read_context(), [history])) == ["passed", "MASKED"]

    def test_a_write_that_no_read_shows_is_lost(self, green):
        """The history of a pass loses one of the trial's writes from all its reads."""
        (history,) = green.read_histories()
        writes = [one for one in history.log if one.is_ok and isinstance(one.request, Put)]
        write = next(one for one in writes if one.began > history.start)
        change_reads(history, write.key, None)

        text = replay(green.read_context(), [history])

        assert re.match(r"failed\nt1: SILENT: 1 of [\d,]+ acknowledged writes is missing", text)

    def test_the_cause_comes_from_the_software(self, red):
        """An unknown program has none."""
        assert "Likely cause" in red.judge()
        context = red.read_context()
        other = msgspec.structs.replace(
            context, processes={name: ["other-server"] for name in context.processes}
        )

        assert "Likely cause" not in replay(other, red.read_histories())

    def test_behind_a_balancer_the_cause_comes_from_the_traffic(self):
        """A reboot hits every service, so only the balancer's requests point to the store."""
        name = "a_reboot_after_a_power_failure_loses_nothing"
        reboot = Recording(STORES / "garage/histories", name)
        assert "To prevent it: set `data_fsync = true`" in reboot.judge()
        context = reboot.read_context()

        def judge(**changes):
            return replay(replace(context, **changes), reboot.read_histories())

        assert "Garage" not in judge(upstreams={"lb": ["admin"]})
        database = {node: ["postgres -D /data"] for node in context.upstreams["lb"]}
        assert "cause" not in judge(processes=context.processes | database).lower()

    def test_the_status_comes_from_the_expectations(self, green):
        """The same history fails a test that expects another outcome."""
        strict = TrialContext(expectations=(Expectation("expect_outcome", ("CRASH",)),))
        context = msgspec.structs.replace(green.read_context(), trials={"t1": strict})

        assert verdict_in(replay(context, green.read_histories()))[0] == "failed"


class TestRewriting:
    def test_new_wording_is_accepted(self, green):
        """The stored text stands for the old wording."""
        text = green.text_file.read_text()
        green.text_file.write_text(f"{text}An old sentence.\n")

        rewrite_texts([green])

        assert green.text_file.read_text() == text

    def test_a_new_verdict_is_not(self, green):
        """A checker that has gone blind must not be accepted along with some wording."""
        text = green.text_file.read_text().replace("passed", "failed")
        green.text_file.write_text(text)

        with pytest.raises(RecordingError, match="was failed MASKED, and would be passed MASKED"):
            rewrite_texts([green])

        assert green.text_file.read_text() == text
