"""The way of an id, the cause of its loss, and the pace of the writes through an application."""

from types import SimpleNamespace

import pytest

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause
from straybit.causes.starts import no_restart_policy
from straybit.causes.wording import describe_advice
from straybit.causes.writes import job_redelivered_late
from straybit.chaos.checkers.culprits import stores_behind
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import TargetError
from straybit.chaos.history.operations import StoreLayout, TrialStage
from straybit.chaos.history.own_data import Place
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.records import ProbeResult, ProbeRound, WriteTrace
from straybit.chaos.history.survey import NodeRole, NodeSurvey, StoreSurvey
from straybit.chaos.history.visitor import APPLICATION
from straybit.chaos.workload.connections.backlog import MAX_BACKLOG_S, Backlog
from straybit.chaos.workload.values import make_key, value_of
from straybit.report.console.harm import summarize_harm
from straybit.targets.compose.description.copy_key import may_have_writes
from straybit.targets.compose.description.description import KEY, Description, description_in
from straybit.targets.compose.evidence.caller_advice import explain_caller
from straybit.targets.compose.evidence.remedies import explain_history
from straybit.targets.compose.network.traffic import TEST
from straybit.targets.compose.writes.causes import LostWrites
from straybit.targets.compose.writes.way import (
    FileRole,
    Holder,
    Hop,
    KeptFile,
    Way,
    find_carrying_links,
    without_logs,
)
from straybit_faults.disk.private.protocol import FileLoss

from ...chaos.histories import outage_history, outage_period, probe

ENQUEUED, DELIVERED = Hop("web", "queue", True), Hop("worker", "queue", False)
INSERTED = Hop("web", "db", True)
ROW = Holder("db", "the table notes")
UPLOADS = KeptFile("web", "/data/uploads", FileRole.FOLDER, Place.MOUNT)
LOG = KeptFile("web", "/data/access.log", FileRole.APPENDED, Place.MOUNT)
QUEUED = Way(hops=[ENQUEUED, DELIVERED], holders=[ROW])
IN_TABLE = Way(hops=[INSERTED, Hop("worker", "db", False)], holders=[ROW])
DIRECT = Way(hops=[INSERTED], holders=[ROW])


@pytest.mark.parametrize(
    ("way", "stopped", "hops", "more", "words"),
    [
        (QUEUED, ["worker"], [ENQUEUED, DELIVERED], {}, "So it acknowledges a job before it runs"),
        (QUEUED, ["worker", "queue"], [ENQUEUED], {}, "were waiting in queue for worker"),
        (QUEUED, ["worker", "queue"], [ENQUEUED, DELIVERED], {}, "Either it acknowledges"),
        (IN_TABLE, ["db"], [INSERTED], {"holders": {"a": [ROW]}}, "neither done nor waiting"),
        (IN_TABLE, ["db"], [INSERTED], {}, "were waiting in db for worker"),
        (QUEUED, ["web"], [], {}, "web had answered, but never sent them to queue"),
        (QUEUED, ["worker", "db"], [ENQUEUED, DELIVERED], {"harmed_stores": ["db"]}, None),
        (QUEUED, ["db"], [ENQUEUED, DELIVERED], {}, None),
        (DIRECT, ["web"], [INSERTED], {}, "answered before they were committed"),
        (DIRECT, ["db"], [INSERTED], {}, "which has kept straybit's own writes"),
        (DIRECT, ["db"], [INSERTED], {"harmed_stores": ["db"]}, None),
        (DIRECT, ["web"], None, {}, None),
        (DIRECT, ["web"], None, {"holders": {"a": [ROW]}, "is_unreadable": True}, None),
        (DIRECT, ["web"], [INSERTED], {"holders": {"a": [ROW]}}, "still in the table notes of db"),
        (Way(files=[LOG]), ["web"], None, {}, "never reached /data/access.log"),
        (Way(files=[LOG]), ["web"], None, {"files_with_last": [LOG]}, "still in /data/access.log"),
    ],
)
def test_a_cause_needs_its_evidence(way, stopped, hops, more, words):
    """Without any, the advice of the store follows, or none."""
    by_key = None if hops is None else {"a": hops}
    diagnosis = LostWrites(keys=["a"], way=way, stopped=stopped, hops=by_key, **more).diagnose()
    assert words in diagnosis.evidence if words else diagnosis is None


@pytest.mark.parametrize(("harmed", "has_remedy"), [([], True), (["queue"], False)])
def test_a_queue_that_loses_every_write_gets_only_the_remedy_of_its_store(harmed, has_remedy):
    """The short answer would otherwise tell one cause twice."""
    hops = {"a": [ENQUEUED]}
    lost = LostWrites(keys=["a"], way=QUEUED, stopped=["queue"], hops=hops, harmed_stores=harmed)
    assert bool(lost.diagnose().remedy) == has_remedy


def test_all_services_without_a_policy_are_named_in_one_phrase():
    """The remedy names them in the same way."""
    diagnosis = no_restart_policy(["db", "queue", "web"])
    assert diagnosis.evidence.startswith("db, queue and web have no `restart` policy")
    assert diagnosis.remedy.text.startswith("give db, queue and web `restart: unless-stopped`")


@pytest.mark.parametrize(
    ("is_empty", "words"),
    [(True, "without a sync. Some file systems"), (False, "but does not sync the folder")],
)
def test_a_lost_rename_is_told_from_lost_content(is_empty, words):
    """An application that syncs the file, but not its folder, gets the earlier version back."""
    notes = KeptFile("web", "/data/notes", FileRole.RENAMED, Place.MOUNT)
    losses = {"web": [FileLoss(notes.path, 110, is_empty=is_empty)]}
    lost = LostWrites(keys=["a"], way=Way(files=[notes]), stopped=["web"], losses=losses)
    assert words in lost.diagnose().evidence


@pytest.mark.parametrize(
    ("role", "has_shrunk", "kind", "remedy"),
    [
        (FileRole.REWRITTEN, False, CauseKind.OVERWRITTEN_IN_PLACE, "write to a temporary file"),
        (FileRole.APPENDED, False, CauseKind.UNSYNCED_FILE, "call fsync on the file"),
        (FileRole.EDITED, False, CauseKind.UNSYNCED_FILE, "call fsync on the file"),
        (FileRole.EDITED, True, CauseKind.OVERWRITTEN_IN_PLACE, "write to a temporary file"),
    ],
)
def test_an_overwritten_file_is_told_from_one_that_lacks_a_sync(role, has_shrunk, kind, remedy):
    """The power failure has done the same to each, but a sync does not mend an overwritten one."""
    notes = KeptFile("web", "/data/notes", role, Place.MOUNT)
    cause = LostWrites(
        keys=["a"],
        way=Way(files=[notes]),
        stopped=["web"],
        losses={"web": [FileLoss(notes.path, 110)]},
        shrunk=[notes] * has_shrunk,
    ).diagnose()
    assert cause.kind is kind
    assert cause.remedy.text.startswith(remedy)


@pytest.mark.parametrize("uses_celery", [True, False])
def test_celery_is_only_named_if_the_worker_runs_it(uses_celery):
    """Both causes in a worker have a setting there."""
    hops = {"a": [ENQUEUED, DELIVERED]}
    lost = LostWrites(
        keys=["a"], way=QUEUED, stopped=["worker"], hops=hops, uses_celery=uses_celery
    )
    assert ("Celery" in lost.diagnose().remedy.text) == uses_celery
    assert ("Celery" in job_redelivered_late(uses_celery=uses_celery).evidence) == uses_celery


@pytest.mark.parametrize(
    ("roles", "remedy"),
    [
        (["leader"], "let it connect again."),
        (["unknown", "unknown"], "let it connect again."),
        (["leader", "follower"], "let it connect again and look for the current leader."),
    ],
)
def test_a_leader_is_only_named_if_the_store_has_one(roles, remedy):
    """A single server may call itself the leader, and the nodes of some clusters are all equal."""
    nodes = {f"db{number}": NodeSurvey(role=NodeRole(role)) for number, role in enumerate(roles)}
    history = outage_history(surveys=[StoreSurvey(name="db", nodes=nodes)])
    assert explain_caller(history, APPLICATION).remedy.text.endswith(remedy)


def test_a_link_carries_a_write_in_any_protocol():
    """A broker need not be known. What the test itself sends is left out."""
    id = value_of(make_key(1, 1))
    sent = {"worker:broker": id, "cron:broker": b"ping", f"{TEST}:web": id}
    events = [SimpleNamespace(proxy=link, data=data) for link, data in sent.items()]
    assert find_carrying_links(events) == {("worker", "broker")}


def test_a_folder_stands_for_those_below_it():
    """Each upload also leaves a preview."""
    previews = UPLOADS._replace(path="/data/uploads/previews")
    assert Way(files=[previews, UPLOADS]).describe() == "to new files in /data/uploads of web"


def test_only_the_files_of_a_write_are_named():
    """A log has the id, too, and a temporary file has lost more."""
    files = without_logs([LOG, UPLOADS], has_holders=True)
    paths = ["/data/uploads.tmp", LOG.path, "/data/uploads/a"]
    lost = LostWrites(
        keys=["a"],
        way=Way(holders=[ROW], files=files),
        stopped=["web"],
        holders={"a": [ROW]},
        losses={"web": [FileLoss(path, 10) for path in paths]},
    )
    assert lost.diagnose().evidence == (
        "the row is still in the table notes of db, but its file is empty, "
        "since web never synced it: /data/uploads/a."
    )


def test_no_service_is_blamed_alone_for_a_shared_folder():
    """The worker may only read it."""
    way = Way(files=[UPLOADS._replace(container="worker")])
    losses = {name: [FileLoss("/data/uploads/a", 10)] for name in ("worker", "web")}
    lost = LostWrites(keys=["a"], way=way, stopped=["web", "worker"], losses=losses)
    assert "since worker or web never synced them" in lost.diagnose().evidence


def test_a_rush_leaves_the_workers_a_limited_backlog():
    """They finish one write in a second."""
    backlog = Backlog(delay_s=1, rate=1)
    count = 0
    while not backlog.excess_s(0):
        backlog.add(0)
        count += 1
    assert 1 < count <= MAX_BACKLOG_S
    assert not backlog.is_done(count)
    assert backlog.is_done(2 * count)


def describe(**keys):
    return description_in({"services": {"web": {}}, KEY: keys}, Description())


def test_a_plain_command_is_the_visitors():
    """Each of its pairs needs both commands."""
    assert describe(write="a $$ID", read="b").write == {"visitor": "a $ID"}
    with pytest.raises(TargetError, match="`write` has visitor/post, so `read` needs that, too"):
        describe(write={"visitor": "a", "visitor/post": "a"}, read="b")


@pytest.mark.parametrize(
    ("own", "shared", "has_writes"),
    [
        ("  copy: true\n  # write: curl", "", False),
        ("  write: curl", "", True),
        ("  copy: true", "x-straybit: {write: curl}", True),
        ("  copy: [", "", True),
    ],
)
def test_the_tests_with_writes_are_only_left_out_if_there_are_none(
    tmp_path, own, shared, has_writes
):
    """A description that cannot be read gets its error from them."""
    (tmp_path / "compose.yaml").write_text(f"services: {{}}\n{shared}")
    (tmp_path / "straybit.yaml").write_text(f"x-straybit-for: compose.yaml\nx-straybit:\n{own}")
    assert may_have_writes(tmp_path / "straybit.yaml") == has_writes


def test_what_keeps_a_service_down_is_explained_first():
    """The failure's first sentence is about that, and not about the writes."""
    obstacle = no_restart_policy(["db"])
    trace = WriteTrace(advice={"the application": ("Its files are gone.",)})
    history = outage_history(faults=[outage_period(obstacle=obstacle)], write_trace=trace)
    advice = explain_history(history, [Risk.NO_RECOVERY], processes={}, groups={})
    assert list(advice) == [obstacle, "Its files are gone."]


def test_a_store_is_not_blamed_for_the_late_writes_of_the_application():
    """Its own writes were refused during the outage, as is to be expected."""
    refusal = Problem(ProblemKind.FAILED_REQUEST, "no connection", "b", store="b")
    late = StoreLayout(
        name=APPLICATION, writers=("visitor",), late={"key": "a queue still holds them"}
    )
    history = outage_history(
        probes=[probe(0.0, 0.5, refusal), probe(0.5, 1.0)],
        workloads=[StoreLayout(name="b", writers=("b",)), late],
    )
    assert stores_behind(TrialFindings(history), [Risk.LATE_RECOVERY]) == [APPLICATION]


def test_an_application_is_only_blamed_if_its_store_has_its_data():
    """It then gets the advice for a caller, and not that for a proxy."""
    assert "let it connect again" in explain_caller(outage_history(), APPLICATION).remedy.text
    left = Cause(kind=CauseKind.DATA_LEFT_BEHIND, services=("b",), evidence="")
    emptied = outage_period(diagnosis=left)
    assert explain_caller(outage_history(faults=[emptied]), APPLICATION) is None


@pytest.mark.parametrize(
    ("kind", "words", "remedy"),
    [
        (ProblemKind.UNSUBSCRIBED, "web had not renewed its subscription", "callers.web.requests"),
        (ProblemKind.FAILED_REQUEST, "web did not work again", "let it connect again"),
    ],
)
def test_a_lost_subscription_is_no_outage_of_its_service(kind, words, remedy):
    """Its other requests succeed, and it may be able to do without."""
    failure = ProbeResult("callers", 50.0, 51.0, (Problem(kind, "a line", "web"),), dependent="web")
    probes = [ProbeRound(TrialStage.RECOVERY, (failure,))]
    history = outage_history(probes=probes, dependents=("web",))
    assert summarize_harm(TrialFindings(history), [Risk.NO_RECOVERY]).endswith(words)
    assert remedy in " ".join(describe_advice([explain_caller(history, "web")]))
