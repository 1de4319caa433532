"""The short answer of a run tells each cause once, the worst first, and claims only what held."""

from msgspec.structs import replace

from straybit.causes.changes import RestartPolicy
from straybit.causes.kinds import CauseKind
from straybit.causes.starts import no_restart_policy
from straybit.chaos.errors import TrialFailed
from straybit.journal.attempts import AttemptSummary
from straybit.journal.records import Explanation, Finding, PytestResult, SuiteTest
from straybit.journal.unsaved import UnsavedData, UnsavedPath
from straybit.report.console.answer import render_answer
from straybit.report.console.failure import describe_finding
from straybit.report.facts import OWN_DEFENCES
from straybit.report.suite.answer import find_answer

UNSAVED = Explanation(
    key="unsaved", cause="Likely cause: it saves nothing.", remedy="To prevent it: save."
)
NO_POLICY = Explanation(key="policy", cause="Likely cause: web has no policy.")


def ran(name, status, phrase, finding=None, *, message="", kind="Kill", **cells):
    summary = AttemptSummary(
        status=status, faults=(kind,), phrases=(phrase,), **{"data": "intact", **cells}
    )
    return SuiteTest(
        id=f"test_chaos.py::{name}",
        status=status,
        results=(PytestResult(status=status, message=message, finding=finding),),
        uses_straybit=True,
        defended=OWN_DEFENCES,
        summary=summary,
    )


def failed(name, risk, *explanations, kind="Kill"):
    finding = Finding(sentence=f"After {name}.", risks=(risk,), explanations=explanations)
    return ran(name, "failed", f"the {name}", finding, kind=kind)


def lines_of(tests, gaps=(), **options):
    answer = find_answer(tests, gaps, **options)
    return [line.text for line in render_answer(answer, width=None) if line.text]


def test_one_cause_is_told_once_and_the_worst_comes_first():
    """Bit rot is rare, so it comes last, whatever it does."""
    tests = [
        failed("rot", "wrong data", kind="BitRot"),
        failed("kill", "lost writes", UNSAVED),
        failed("reboot", "no recovery", NO_POLICY, UNSAVED),
        failed("down", "lost old data", UNSAVED),
    ]
    assert lines_of(tests) == [
        "What to change, worst first:",
        "  1. After down.",
        "     Likely cause: it saves nothing.",
        "     To prevent it: save.",
        "     Seen in down, reboot and kill.",
        "  2. After reboot.",
        "     Likely cause: web has no policy.",
        "     Seen in reboot.",
        "  3. After rot.",
        "     Seen in rot.",
    ]


def test_a_fault_is_only_safe_if_no_test_of_it_says_otherwise():
    """A pass without data does not claim that data survived."""
    tests = [
        ran("first", "passed", "the kill"),
        failed("kill", "lost writes"),
        ran("update", "passed", "the update"),
        ran("empty", "passed", "a reboot", data="no data yet"),
        ran("busy", "error", "the roll", message="the machine was busy"),
        ran("power", "xfailed", "the cut", message="an accepted risk: 3 writes are missing"),
    ]
    assert lines_of(tests)[3:] == [
        "No verdict:",
        "  busy: the machine was busy",
        "Accepted:",
        "  power: an accepted risk: 3 writes are missing",
        "Passed, with a caveat:",
        "  All worked again after a reboot (data: no data yet).",
        "Shown to be safe:",
        "  No data was lost, and all worked again, after the update.",
    ]


def test_refused_data_needs_a_backup():
    """The test passes, since the server has noticed the damage. That does not make it safe."""
    cells = {"data": "some unreadable", "setbacks": ("node stays down",), "has_unread_data": True}
    assert lines_of([ran("rot", "passed", "the rot", **cells)]) == [
        "Needs a backup:",
        "  No wrong data was returned after the rot (node stays down; data: some unreadable). "
        "Only a backup brings that data back.",
    ]


def test_only_the_first_gaps_are_in_the_short_answer():
    """It says how many others there are."""
    tests, gaps = [ran("kill", "passed", "the kill")], [f"gap {number}" for number in range(18)]
    assert lines_of(tests, gaps)[-2:] == ["  gap 5", "  The report has 12 more."]
    assert lines_of(tests, gaps, is_complete=True)[-1] == "  gap 17"


def test_a_finding_has_the_fields_of_its_causes():
    """A line of a user's log that only looks like a cause is none."""
    failure = TrialFailed("web did not work again")
    failure.add_advice("Likely cause: quoted from a log", no_restart_policy(["web"]))
    (cause,) = describe_finding(failure).explanations
    assert (cause.kind, cause.services) == (CauseKind.NO_RESTART_POLICY, ("web",))
    assert cause.changes == (RestartPolicy("web"),)
    assert cause.cause.startswith("Likely cause: web has no `restart` policy")
    assert cause.remedy.startswith("To prevent it: give web `restart: unless-stopped`")


def test_a_restore_does_not_claim_that_nothing_was_lost():
    """The writes after its backup are."""
    (_, line) = lines_of([ran("backup", "passed", "the loss", kind="Disaster")])
    assert line.startswith("  The data from before the backup was back")


def test_the_steps_that_keep_the_data_come_once_and_are_never_wrapped():
    """A command that is split in two would let the next one run after a failure."""
    path = UnsavedPath(service="web", container="shop-web-1", path="/srv/all of the uploads")
    tests = [failed("kill", "lost writes", UNSAVED), failed("reboot", "no recovery", NO_POLICY)]
    answer = find_answer([replace(one, unsaved=UnsavedData(paths=(path,))) for one in tests], [])
    lines = [line.text.strip() for line in render_answer(answer, width=40)]
    save = "docker cp 'shop-web-1:/srv/all of the uploads' - > saved-data/web-1.tar &&"
    assert lines.count("Before the next `up`:") == lines.count(save) == 1
