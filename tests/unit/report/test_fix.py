"""The fix of a run follows from the fields of its causes."""

from msgspec.structs import replace

from straybit.causes import starts, stops, volumes
from straybit.causes.changes import CarryFolder, HostName, InitProcess, NamedVolume, RestartPolicy
from straybit.causes.fix import Fix
from straybit.causes.records import Remedy
from straybit.journal.records import Finding, PytestResult, SuiteTest
from straybit.journal.unsaved import UnsavedData, UserContainer
from straybit.report.console.failure import record_cause
from straybit.report.facts import OWN_DEFENCES
from straybit.report.suite.fix import find_fix
from straybit.targets.compose.patching.patch import patch_files

VOLUME = NamedVolume("web", "/data", "web-data")
CARRY = CarryFolder("web", "/data")
NO_VOLUME = volumes.data_in_no_volume(
    "web", "/data", place="in no volume", remedy=Remedy("add it.", (VOLUME,), (CARRY,))
)
NO_POLICY = starts.no_restart_policy(["web"])
NO_HANDLER = stops.signal_not_handled("web", "web", signal="SIGTERM", program="serve")
RUN = [("lost writes", [NO_HANDLER, NO_POLICY]), ("lost old data", [NO_VOLUME])]


def failed(risk, causes, **facts):
    finding = Finding(sentence=risk, risks=(risk,), explanations=tuple(map(record_cause, causes)))
    return SuiteTest(
        id=risk,
        status="failed",
        results=(PytestResult(status="failed", finding=finding),),
        uses_straybit=True,
        defended=OWN_DEFENCES,
        **facts,
    )


def test_each_change_comes_once_and_the_worst_first():
    """The same causes may fail several tests."""
    fix = find_fix([failed(*one) for one in RUN * 2])
    assert fix == Fix((VOLUME, RestartPolicy("web"), InitProcess("web")), (CARRY,))


def test_rewording_every_cause_changes_no_patch():
    """Even words that name other settings do not."""

    def reword(cause):
        words = "give db `restart: always`."
        return replace(cause, evidence=words, remedy=replace(cause.remedy, text=words))

    files = {"compose.yaml": b"services:\n  web:\n    image: a\n  db:\n    image: b\n"}
    usual = find_fix([failed(*one) for one in RUN])
    reworded = find_fix([failed(risk, map(reword, causes)) for risk, causes in RUN])
    assert reworded == usual
    assert (
        patch_files(files, reworded.changes).diff == patch_files(files, usual.changes).diff != b""
    )


def test_a_service_that_is_replaced_keeps_the_host_name_of_its_data():
    """No test needs to have failed for that. Other services stay as they are."""
    containers = (
        UserContainer(service=name, name=f"shop-{name}-1", needed_host_name="a1")
        for name in ("web", "broker")
    )
    test = failed("no recovery", [NO_POLICY], unsaved=UnsavedData(containers=tuple(containers)))
    assert find_fix([test]).changes == (RestartPolicy("web"), HostName("web", "a1"))


def test_a_fix_without_a_change_lacks_its_steps():
    """The patch may have refused it."""
    fix = Fix((VOLUME, RestartPolicy("db")), (CARRY,))
    assert fix.limited_to([RestartPolicy("db")]) == Fix((RestartPolicy("db"),))


def test_two_folders_never_share_a_volume():
    """The remedies of two failures know nothing of each other."""
    other = replace(VOLUME, point="/data.")
    fix = Fix.merge([Fix((VOLUME,)), Fix((other,)), Fix((VOLUME, other))])
    assert fix.changes == (VOLUME, replace(other, name="web-data-2"))
