"""Running a scenario to get a folder with a verdict, when things go wrong.

These tests need no cluster.
"""

from types import SimpleNamespace

import msgspec
import pytest

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.signals import TimeLimitReached
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.journal.head import run_id
from straybit.journal.records import Verdict
from straybit.report.write import load_result
from straybit.search.scenarios import Scenario
from straybit.search.scenarios.perform import perform
from straybit.search.scenarios.scenario import scenario as make_scenario
from straybit.target import Exit, System
from straybit.targets.reference.settings import Settings
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Topology


class Backend:
    """A backend that starts fake clusters."""

    clock = LIVE

    def __init__(self, error=None):
        self.error = error

    def start(self, topology, **_):
        if self.error is not None:
            raise self.error
        return Cluster(topology)


class Cluster(SimpleNamespace):
    """A minimal cluster for a run that never uses it."""

    def __init__(self, topology):
        super().__init__(topology=topology, defences=frozenset(), system=System())

    def __enter__(self):
        return self

    def __exit__(self, *_):
        return None

    def exits(self):
        return ()


class Ended(Cluster):
    """A cluster whose services exited unexpectedly."""

    def __init__(self, topology, ended):
        super().__init__(topology)
        self.exits = lambda: ended


class StubbornCluster(Cluster):
    """A cluster that cannot be stopped."""

    def __exit__(self, *_):
        raise self.error


def scenario(play):
    return Scenario(name="mine", title="mine", incident="", plan=lambda *_: (), play=play)


def raises(error):
    def play(_):
        raise error

    return scenario(play)


@pytest.mark.parametrize(
    ("error", "says"),
    [
        (
            ZeroDivisionError("division by zero"),
            "mine raised ZeroDivisionError: division by zero (test_perform.py, line",
        ),
        (TrialFailed("nobody noticed\nflip: x"), "mine raised TrialFailed: nobody noticed flip: x"),
        (
            InvalidTrial("INVALID: no message matched"),
            "mine raised InvalidTrial: INVALID: no message matched",
        ),
        (SystemExit(0), "mine raised SystemExit: 0"),
        (FileNotFoundError("gone"), "FileNotFoundError: gone"),
    ],
)
def test_what_a_scenario_raises_is_no_verdict(tmp_path, error, says):
    """A mistake in a scenario is recorded as the reason for no verdict:
    the run neither fails nor passes.
    """
    result = perform(raises(error), Settings(), Backend(), tmp_path / "run")
    assert result.verdict is Verdict.NO_VERDICT
    assert result.reasons[0].startswith(says)
    assert (tmp_path / "run" / "report.html").exists()


def test_a_traceback_only_when_asked_for(tmp_path, monkeypatch, capsys):
    """STRAYBIT_DEBUG shows where a scenario raised; without it nothing is printed."""
    monkeypatch.delenv("STRAYBIT_DEBUG", raising=False)
    perform(raises(KeyError("x")), Settings(), Backend(), tmp_path / "quiet")
    assert capsys.readouterr().err == ""
    monkeypatch.setenv("STRAYBIT_DEBUG", "1")
    perform(raises(KeyError("x")), Settings(), Backend(), tmp_path / "loud")
    assert "Traceback" in capsys.readouterr().err


def test_a_run_is_closed_and_says_which_services_ended(tmp_path):
    """Whatever the scenario did, its clients are closed, and unexpected exits are logged."""
    closed = []
    backend = Backend()
    exits = (Exit(LIVE.now() + 60, "gossip-3", -9),)
    backend.start = lambda topology, **how: asked.update(how) or Ended(topology, exits)
    asked = {}

    def play(run):
        run.close = lambda: closed.append(run)
        raise ValueError("mine")

    how = {"recovery": "none", "pace": 2.0, "budgets": {"recovered": 1.5}}
    settings = Settings(defences=frozenset({"gossip-crc"}), seed=4, **how)
    said = []
    result = perform(scenario(play), settings, backend, tmp_path / "run", progress=said.append)
    assert (len(closed), said) == (1, ["starting the cluster"])
    assert [(line.service, line.what) for line in result.log] == [
        ("gossip-3", "exited unexpectedly with status -9")
    ]
    assert 55 < result.log[0].at_s < 60
    assert (asked["defences"], asked["seed"], asked["folder"]) == (
        settings.defences,
        4,
        tmp_path / "run",
    )
    assert asked["rules"] == Rules().slowed(2.0).patient(1.0)
    assert (result.budgets, closed[0].budgets, closed[0].slowed(1.5)) == (
        {"recovered": 3.0},
        {"recovered": 3.0},
        3.0,
    )
    assert closed[0].recovery == result.recovery == "none"
    assert (result.defences, result.seed, [phase.name for phase in result.timeline]) == (
        ("gossip-crc",),
        4,
        ["start"],
    )


@pytest.mark.parametrize(
    ("exits", "gaps", "reasons"),
    [
        ([Exit(1.0, "lb-1", -9, "killed for memory")], [], ("lb-1: killed for memory",)),
        (
            [],
            ["lb-1: 2 log lines could not be written"],
            ("lb-1: 2 log lines could not be written",),
        ),
        ([Exit(1.0, "lb-1", -11)], [], ()),
    ],
    ids=["killed by the machine", "log lines lost", "crashed"],
)
def test_a_fault_of_the_machine_is_not_held_against_the_system(tmp_path, exits, gaps, reasons):
    """This overrides the scenario's expectations.

    A service that crashes by itself is the system's fault.
    """
    cluster, backend = Ended(Topology(), exits), Backend()
    cluster.system.lost = lambda: gaps
    backend.start = lambda *_, **__: cluster
    result = perform(
        scenario(lambda run: run.expect("all is well", False)),
        Settings(),
        backend,
        tmp_path / "run",
    )
    assert (result.verdict, result.reasons) == (
        Verdict.NO_VERDICT if reasons else Verdict.NOT_MET,
        reasons,
    )


def test_a_cluster_that_does_not_start_is_no_verdict(tmp_path):
    """The backend's message is the reason."""
    result = perform(
        raises(ValueError("never played")),
        Settings(),
        Backend(BackendError("no port")),
        tmp_path / "r",
    )
    assert result.reasons == ("BackendError: no port",)


def test_the_first_error_is_the_one_that_is_told(tmp_path):
    """A folder that is deleted during an interrupted run does not hide the interruption."""

    def play(_):
        (tmp_path / "run" / "journal.ndjson").unlink()
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        perform(scenario(play), Settings(), Backend(), tmp_path / "run")


def test_a_run_tells_its_phases(tmp_path):
    """The first phase is the start of the cluster."""
    told = []

    def play(run):
        with run.phase("flips"):
            pass

    perform(scenario(play), Settings(), Backend(), tmp_path / "run", progress=told.append)
    assert told == ["starting the cluster", "flips"]


def test_an_interruption_is_on_record(tmp_path):
    """The interruption is raised again; otherwise the next run would begin."""
    with pytest.raises(KeyboardInterrupt):
        perform(raises(KeyboardInterrupt()), Settings(), Backend(), tmp_path / "run")
    assert load_result(tmp_path / "run").reasons == ("the run was interrupted",)


def test_a_time_limit_is_recorded_as_such(tmp_path):
    """The report names the limit, not an interruption by the user."""
    timeout = TimeLimitReached(5)
    with pytest.raises(TimeLimitReached):
        perform(raises(timeout), Settings(), Backend(), tmp_path / "run")
    assert load_result(tmp_path / "run").reasons == (str(timeout),)


@pytest.mark.parametrize(
    "error", [BackendError("the engine is gone"), RuntimeError("the engine is gone")]
)
def test_an_interruption_goes_on_where_taking_down_failed_behind_it(tmp_path, error):
    """Otherwise the next run would begin. Both are recorded."""

    def play(_):
        raise KeyboardInterrupt

    class Stubborn(Backend):
        def start(self, topology, **_):
            cluster = StubbornCluster(topology)
            cluster.error = error
            return cluster

    with pytest.raises(type(error), match="the engine is gone"):
        perform(scenario(play), Settings(), Stubborn(), tmp_path / "run")
    result = load_result(tmp_path / "run")
    assert result.verdict is Verdict.NO_VERDICT
    assert [
        line for line in result.reasons if f"{type(error).__name__}: the engine is gone" in line
    ]
    assert [line for line in result.reasons if "interrupted" in line]
    assert (tmp_path / "run" / "report.html").exists()


def test_a_journal_that_is_there_is_left_alone(tmp_path):
    """Neither the journal nor its reports are overwritten."""
    perform(scenario(lambda run: None), Settings(), Backend(), tmp_path / "run")
    before = {path: path.read_bytes() for path in (tmp_path / "run").iterdir() if path.is_file()}
    with pytest.raises(FileExistsError):
        perform(raises(ValueError("x")), Settings(), Backend(), tmp_path / "run")
    assert {path: path.read_bytes() for path in before} == before


def test_a_run_says_how_it_was_called_and_what_it_played_on(tmp_path):
    """`run_id`, `command`, `servers` and `replay` are those of the run."""
    settings = Settings(
        seed=4,
        defences=frozenset({"gossip-crc"}),
        topology=Topology.sized((4, 1), (6, 2)),
        budgets={"recovered": 0.5, "detected": 2.0},
    )
    mine = msgspec.structs.replace(raises(ValueError("x")), source="a folder/mine.py")
    result = perform(mine, settings, Backend(), tmp_path / "mine-4", command="straybit run mine.py")
    assert (result.run_id, result.command) == ("mine-4", "straybit run mine.py")
    assert result.servers == {"eu": (4, 1), "us": (6, 2)}
    assert result.replay == (
        "straybit run 'a folder/mine.py' --recovery staged --defences gossip-crc --backend "
        "process --seed 4"
        " --budget recovered=0.5s --servers 4 6"
    )


def test_a_run_is_named_after_its_folder(tmp_path):
    """The name is generated only once, and missing parents of the folder are created."""
    name = run_id("mine", 3, "gossip-crc,value-bounds")
    assert name.startswith("mine-gossip-crc+value-bounds-3-20")
    assert (
        perform(raises(ValueError("x")), Settings(), Backend(), tmp_path / "out" / name).run_id
        == name
    )


def test_a_function_becomes_a_scenario():
    """The title defaults to the name; without a plan, a dry run prints nothing."""
    found = make_scenario("mine", incident="a flood")(print)
    assert (found.name, found.title, found.incident, found.play) == (
        "mine",
        "mine",
        "a flood",
        print,
    )
    assert make_scenario("mine", title="my own")(print).title == "my own"
    assert found.plan(Topology(), 0) == ()
