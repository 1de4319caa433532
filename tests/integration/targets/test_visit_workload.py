"""A visit as the workload's client and as a probe, on a real server that meets faults."""

import subprocess
import sys
import threading
from contextlib import ExitStack, closing
from pathlib import Path

import pytest
from notebook import LIST, NOTES, PASSWORD, SETTING, running_notebook

from straybit.backends.clock import LIVE
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.targets.compose.containers.replaying import PROGRAM, VisitorReplayer
from straybit.targets.compose.description.visit_file import parse_visit
from straybit.targets.compose.system.visitor_commands import store_of
from straybit.targets.compose.writes import pairs
from straybit.targets.compose.writes.clients import RequestError, VisitClient
from straybit.targets.compose.writes.proof import prove
from straybit.targets.compose.writes.visits import VisitProbe
from straybit_faults.visit.protocol import Setup
from straybit_faults.visit.replayer import Replayer

VARIABLES = {"NOTEBOOK_PASSWORD": PASSWORD}


@pytest.fixture
def notebook():
    with running_notebook() as running:
        yield running


@pytest.fixture
def client_of(notebook, monkeypatch):
    monkeypatch.setattr(pairs, "EDIT_PATIENCE_S", 0.1)
    monkeypatch.setattr(pairs, "NEW_SESSION_S", 0)

    def client_of(text):
        file = parse_visit(text, Path("visit.yaml"))
        replayer = Replayer(file.visit, VARIABLES, via=notebook.url)
        return VisitClient(file, stack.enter_context(closing(replayer)))

    with ExitStack() as stack:
        yield client_of


def written(client, count=5):
    """Return the workload's keys after some writes."""
    store, _ = store_of("visitor", client, None)
    keys = UniqueKeys(store, store.path, LIVE)
    assert [keys.write("visitor").error for _ in range(count)] == [""] * count
    return keys


def read_back(keys):
    """Return what an audit would see."""
    return keys.read_everywhere(TrialStage.RECOVERY)["visitor"]


@pytest.mark.parametrize("text", [NOTES, LIST, SETTING], ids=["one id", "list", "edit"])
@pytest.mark.parametrize("flaws", [(), ["hides refusals"]], ids=["redirection", "status 200"])
def test_an_ended_session_loses_nothing(notebook, client_of, text, flaws):
    """The reader logs in again."""
    keys = written(client_of(text))
    notebook.flaws.update(flaws)
    notebook.sessions.clear()
    assert read_back(keys).is_complete


def test_a_write_after_the_end_of_a_session_is_not_acknowledged(notebook, client_of):
    """The next one logs in again."""
    keys = written(client_of(NOTES))
    notebook.sessions.clear()
    assert "got 302 to /login, and not 2xx" in keys.write("visitor").error
    assert not keys.write("visitor").error


@pytest.mark.parametrize("text", [NOTES, LIST], ids=["one id", "list"])
def test_a_lost_note_is_missing_in_a_new_session(notebook, client_of, text):
    """The others are intact."""
    keys = written(client_of(text))
    notebook.notes[2] = None
    reading = read_back(keys)
    assert (reading.missing, reading.unread) == ((keys.acknowledged[1],), ())
    assert notebook.login_count == 2


@pytest.mark.parametrize("text", [NOTES, LIST, SETTING], ids=["one id", "list", "edit"])
def test_without_a_login_nothing_counts_as_lost(notebook, client_of, text):
    """The writes are unreadable, and the error names the login."""
    keys = written(client_of(text))
    notebook.flaws.add("no login")
    notebook.sessions.clear()
    reading = read_back(keys)
    assert (reading.missing, len(reading.unread)) == ((), 5)
    assert "`POST /login` in line 7 of visit.yaml got 200" in reading.error


def test_ids_are_read_back_side_by_side(notebook, client_of):
    """Each read here waits for three others."""
    keys = written(client_of(NOTES), count=8)
    read_back(keys)
    barrier = threading.Barrier(4, timeout=5)

    class Meeting(dict):
        def get(self, number):
            barrier.wait()
            return self[number]

    notebook.notes = Meeting(notebook.notes)
    assert read_back(keys).is_complete


def test_an_older_setting_stays_a_loss_after_the_next_edit(notebook, client_of):
    """The page then shows the last acknowledged value again."""
    keys = written(client_of(SETTING), count=2)
    older = notebook.setting
    keys.write("visitor")
    notebook.setting = older
    assert not keys.write("visitor").error
    assert read_back(keys).missing == (keys.acknowledged[2],)


@pytest.mark.parametrize(("flaws", "lost"), [((), 0), (["truncates"], 5)])
def test_a_refused_save_must_not_empty_the_setting(notebook, client_of, flaws, lost):
    """That holds even if a later save succeeds."""
    keys = written(client_of(SETTING))
    notebook.flaws = {"full disk", *flaws}
    assert "got 507" in keys.write("visitor").error
    notebook.flaws = set()
    assert not keys.write("visitor").error
    assert len(read_back(keys).missing) == lost


def test_an_edit_that_a_worker_has_yet_to_apply_is_not_replaced(notebook, client_of, monkeypatch):
    """Once an edit has shown late, the next one waits, and nothing counts as lost for good."""
    monkeypatch.setattr(pairs, "OPERATION_TIMEOUT_S", 0.1)
    keys = written(client_of(SETTING), count=1)
    for is_first_delay in (True, False):
        applied, notebook.setting = notebook.setting, "the one before"
        assert read_back(keys).missing
        if not is_first_delay:
            assert "does not show the last edit" in keys.write("visitor").error
        notebook.setting = applied
        assert read_back(keys).is_complete


def test_the_probe_needs_a_new_login_and_the_old_data(notebook, client_of):
    """A session from before the fault still works, and proves nothing."""
    probe = VisitProbe(client_of(NOTES))
    assert probe.find_failure(0) == probe.find_failure(0) == ""
    assert notebook.login_count == 1

    notebook.flaws = {"no login"}
    assert "`POST /login` in line 7" in probe.find_failure(LIVE.now())
    notebook.flaws, notebook.greeting = set(), "Set up your notebook"
    assert "does not show 'Welcome back'" in probe.find_failure(0)


def client_with_list(notebook, client_of, *, old_count):
    """Return a client whose page lists some old notes. It must show the oldest."""
    for text in ["Welcome back", *(f"Note {number}" for number in range(1, old_count))]:
        notebook.add_note(text)
    client = client_of(NOTES.replace("GET /\n", "GET /notes\n"))
    assert VisitProbe(client).find_failure(0) == ""
    return client


@pytest.mark.parametrize(("old_count", "new_count"), [(1, 25), (25, 1), (10, 60)])
def test_old_data_that_new_writes_push_off_a_page_is_no_harm(
    notebook, client_of, old_count, new_count
):
    """One more write shows that, and the page is named as not tested. An empty list is harm."""
    notebook.flaws.add("pages")
    client = client_with_list(notebook, client_of, old_count=old_count)
    written(client, new_count)
    assert "Welcome back" not in notebook.list_notes()
    assert VisitProbe(client).find_failure(0) == VisitProbe(client).find_failure(0) == ""
    assert len(notebook.notes) == old_count + new_count + 1
    (gap,) = client.describe_gaps()
    assert "`GET /notes` in line 18" in gap
    notebook.notes.clear()
    assert "does not show 'Welcome back'" in VisitProbe(client).find_failure(0)


@pytest.mark.parametrize("flaws", [(), ["pages"]], ids=["whole list", "list with pages"])
def test_a_page_that_lists_new_writes_must_still_show_its_old_data(notebook, client_of, flaws):
    """The loss stays, even once later writes have filled the page."""
    notebook.flaws.update(flaws)
    client = client_with_list(notebook, client_of, old_count=3)
    written(client)
    notebook.notes[1] = None
    assert "does not show 'Welcome back'" in VisitProbe(client).find_failure(0)
    written(client, count=30)
    assert "does not show 'Welcome back'" in VisitProbe(client).find_failure(0)
    assert list(client.describe_gaps()) == []


def test_a_full_page_that_has_lost_all_is_not_mended_by_a_new_write(notebook, client_of):
    """Its old text had been pushed off before, but now there is room for it."""
    notebook.flaws.add("pages")
    client = client_with_list(notebook, client_of, old_count=1)
    written(client, count=25)
    assert VisitProbe(client).find_failure(0) == ""
    notebook.notes.clear()
    written(client)
    assert "does not show 'Welcome back'" in VisitProbe(client).find_failure(0)


class LocalProgram:
    """The visitor's program on this machine, with the methods of an `ExecStream`."""

    errors = b"Killed"
    has_ended = False

    def __init__(self):
        words = [sys.executable, *PROGRAM[1:]]
        self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def write(self, data):
        self.process.stdin.write(data)
        self.process.stdin.flush()

    def read(self):
        data = self.process.stdout.read1(50)  # less than a line
        self.has_ended = not data
        return data

    def close(self):
        self.process.stdin.close()


def test_one_program_takes_calls_from_many_threads(notebook):
    """Each gets its own result or error, and the program ends with its input."""
    file = parse_visit(NOTES, Path("visit.yaml"))
    program = LocalProgram()
    replayer = VisitorReplayer(lambda: program, Setup(file.visit, VARIABLES, notebook.url))
    with program.process, closing(replayer):
        client = VisitClient(file, replayer)
        assert prove(client).writes >= 12
        with pytest.raises(RequestError, match=r"line 16 of visit.yaml got 404"):
            client.read("hello", {"note": "999"})
        replayer.close()
        assert program.process.wait() == 0
        assert LIVE.wait_until(lambda: program.has_ended, 5)
