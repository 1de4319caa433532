"""A run whose host stalled is repeated at most twice, and every attempt is kept."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.journal.file import Journal
from straybit.journal.head import describe_run
from straybit.journal.records import Error, RunEnded, Trial
from straybit.outcome import Outcome
from straybit.report.write import load_result, write_reports
from straybit.search.scenarios import Scenario
from straybit.search.scenarios.perform import PACES, perform_attempts
from straybit.targets.reference.settings import Settings

SCENARIO = Scenario(name="mine", title="mine", incident="", plan=lambda *_: (), play=lambda _: None)
SOUND = Trial(id="t1", outcome=Outcome.MASKED)
STALL = Trial(
    id="t1",
    outcome=Outcome.INVALID,
    why="the machine stalled for 0.41 s, long enough to cause a timeout",
    host=True,
)


@pytest.fixture
def play(tmp_path, monkeypatch):
    """Play attempts that end with these trials, in order.

    Return the result and the printed lines.
    """

    def run(*ends, is_heavy=False, has_few_cpus=False):
        run.paces = []
        left = iter(ends)

        def perform(_scenario, options, _backend, folder, *, before, **_):
            run.paces.append(options.pace)
            (folder / "logs").mkdir(parents=True)
            with Journal(folder / "journal.ndjson") as journal:
                head = describe_run("mine", command="", id="x", backend="process", seed=0)
                for record in (head, *before, next(left), RunEnded()):
                    journal.write(record)
            write_reports(folder)
            return load_result(folder)

        monkeypatch.setattr("straybit.search.scenarios.perform.perform", perform)
        said = []
        scenario, backend = (
            replace(SCENARIO, is_heavy=is_heavy),
            SimpleNamespace(has_few_cpus=has_few_cpus),
        )
        return perform_attempts(
            scenario, Settings(), backend, tmp_path / "run", say=said.append
        ), said

    return run


def test_a_sound_run_is_played_once(play, tmp_path):
    """There is one attempt, no message, and no extra folder."""
    result, said = play(SOUND)
    assert (result.trials, said) == ((SOUND,), [])
    assert not list((tmp_path / "run").glob("try-*"))


def test_a_stalled_run_is_played_again_and_kept(play, tmp_path):
    """The last attempt is in the run's folder.

    The earlier one is kept in its own folder and named in the log.
    """
    (tmp_path / "run").mkdir()
    (tmp_path / "run" / "mine.txt").write_text("not of the run")
    result, said = play(STALL, SOUND)
    kept = tmp_path / "run" / "try-1"
    assert result.trials == (SOUND,)
    assert load_result(kept).trials == (STALL,)
    assert (kept / "report.html").exists()
    assert (kept / "logs").is_dir()
    assert (tmp_path / "run" / "mine.txt").exists()
    assert said == [
        f"mine: no verdict, {STALL.why}; repeated at half speed; that attempt is kept in {kept}"
    ]
    assert [line.what for line in result.log] == [
        f"try-1 had no verdict, and was repeated at half speed: {STALL.why}"
    ]


def test_what_went_wrong_before_any_fault_is_played_again(play):
    """Either the machine was too slow for the load, or the failure will happen again."""
    unsteady = Error(what="the baseline run was not steady: 2 requests failed", host=True)
    result, said = play(unsteady, SOUND)
    assert result.trials == (SOUND,)
    assert [line.what for line in result.log] == [
        f"try-1 had no verdict, and was repeated at half speed: {unsteady.what}"
    ]
    assert len(said) == 1


def test_there_is_an_end_to_it(play, tmp_path):
    """After the third attempt, the run has no verdict."""
    result, said = play(*[STALL] * len(PACES))
    assert result.trials == (STALL,)
    assert result.verdict == "no-verdict"
    assert len(said) == len(result.log) == len(PACES) - 1 == 2
    assert play.paces == [1.0, 2.0, 4.0]
    assert sorted(path.name for path in (tmp_path / "run").glob("try-*")) == ["try-1", "try-2"]


@pytest.mark.parametrize(
    ("is_heavy", "has_few_cpus", "paces"),
    [(True, True, [2.0, 4.0]), (True, False, [1.0, 2.0]), (False, True, [1.0, 2.0])],
)
def test_a_heavy_scenario_begins_at_half_speed_on_a_small_machine(
    play, is_heavy, has_few_cpus, paces
):
    """The terminal and the run's log say so."""
    result, said = play(STALL, SOUND, is_heavy=is_heavy, has_few_cpus=has_few_cpus)
    assert play.paces == paces
    notes = [
        line
        for line in (*said, *(line.what for line in result.log))
        if "has too few processors" in line
    ]
    assert len(notes) == (2 if paces[0] == 2 else 0)


def test_what_is_invalid_for_another_reason_is_not_played_again(play):
    """Only a stall of the host is retried: a flip that never arrives is a finding."""
    lost = Trial(id="t1", outcome=Outcome.INVALID, why="the flip was not delivered")
    result, said = play(lost)
    assert (result.trials, said) == ((lost,), [])


@pytest.mark.parametrize(("slow", "tries"), [(True, len(PACES)), (False, 1)])
def test_a_cluster_that_is_too_slow_to_agree_is_started_again(tmp_path, slow, tries):
    """The backend's error says whether a slower attempt may help.

    It does not if a service crashed.
    """

    class Slow:
        clock = LIVE

        def start(self, *_, **__):
            error = BackendError(
                "the cluster did not reach agreement within 30 s: lb-1 lacks gossip-3"
            )
            error.slow = slow
            raise error

    result = perform_attempts(SCENARIO, Settings(), Slow(), tmp_path)
    assert len([*tmp_path.glob("try-*")]) == tries - 1
    assert result.reasons[0].startswith("BackendError: the cluster did not reach agreement")
    assert [line.what.split()[0] for line in result.log] == [
        f"try-{number}" for number in range(1, tries)
    ]
