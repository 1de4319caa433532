"""Where faults are planned: in each step, and while a worker holds a job from a table."""

import pytest
from msgspec.structs import asdict, replace

from straybit.apps.disrupt.choice import Choice, choose, select
from straybit.apps.disrupt.errors import DisruptError
from straybit.apps.disrupt.faults import CallFault, toxic_for
from straybit.apps.disrupt.gate import DisruptGate
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.planner import plan_faults
from straybit.apps.disrupt.results import Disruption, DisruptReport, OrderVerdict, describe_plan
from straybit.apps.disrupt.short_plan import find_stand_ins
from straybit.apps.disrupt.sites import CallKey
from straybit.apps.disrupt.starts import StartWatch
from straybit.apps.disrupt.table_queues import find_bookkeeping
from straybit.engine.state.rows import RowChange

from .test_steps import capture, frame, query, steps_of, transaction

CLAIM = b"UPDATE jobs SET status = 'doing', attempts = attempts + 1 RETURNING id, title"
FINISH = b"UPDATE jobs SET status = 'done' WHERE id = 7"
STORE = b"INSERT INTO posts VALUES ('a')"
COLUMNS = frame(b"T", b"\0\2id\0" + bytes(18) + b"title\0" + bytes(18))
JOB = COLUMNS + frame(b"D", b"\0\2" + b"\0\0\0\x017" + b"\0\0\0\1a")


def in_order(*connections):
    """Return the messages of one connection after another."""
    return [
        replace(message, link=link, connection=number, at=100.0 * number + message.at)
        for number, (link, messages) in enumerate(connections)
        for message in messages
    ]


def post(status=204):
    reply = b"HTTP/1.1 %d X\r\nContent-Length: 0\r\n\r\n" % status
    return "test:web", capture("http1", b"POST /posts HTTP/1.1\r\n\r\n", reply)


def sql(caller, statement, rows=b""):
    return f"{caller}:db", capture("postgres", *query(statement, b"I", rows=rows))


def claim(rows):
    chunks = [*query(b"BEGIN"), *query(CLAIM, rows=rows), *query(b"COMMIT", b"I")]
    return "worker:db", capture("postgres", *chunks)


def default_plan(run, idle=()):
    calls = steps_of(run, idle)
    plan = plan_faults([calls], has_containers=True)
    stand_ins = find_stand_ins(plan, calls, is_command_judged=False)
    choice = choose(list(plan), stand_ins, DisruptOptions(test=["true"]))
    return {planned: plan[planned] for planned in choice.chosen}


def lost_replies(plan, name):
    return [one for one in plan if (one.key.name, one.fault) == (name, "reply lost")]


THREE_STEPS = in_order(*[post(), sql("web", STORE)] * 3)


def test_an_equal_write_is_tried_in_each_step():
    """The first and the last one keep the ids that they had in version 0.5."""
    plan = default_plan(THREE_STEPS)
    first, last, middle = lost_replies(plan, "INSERT INTO posts")

    key = CallKey("web:db", "INSERT INTO posts")
    assert first.id == PlannedFault(key, CallFault.REPLY_LOST).id
    assert last.id == first.id.replace("-reply", "-last-reply")
    assert middle.id == first.id.replace("-reply", "-step-2-reply")
    assert toxic_for(middle.fault, plan[middle], THREE_STEPS, ()).attributes["ordinal"] == 1


def test_a_loop_in_one_step_adds_no_place():
    """Its first and its last write are enough."""
    plan = default_plan(in_order(post(), *[sql("web", STORE)] * 5))
    assert len(lost_replies(plan, "INSERT INTO posts")) == 2


def test_a_worker_that_lags_behind_is_tried_in_each_job():
    """All three jobs are done after the last step."""
    run = in_order(*[post()] * 3, *[claim(JOB), sql("worker", STORE)] * 3)
    plan = default_plan(run, idle=in_order(claim(COLUMNS)))
    assert [one.place for one in lost_replies(plan, "INSERT INTO posts")] == ["", "", "job 2"]


@pytest.mark.parametrize(("version", "fails"), [(1, [True, True, False]), (2, [True] * 3)])
def test_a_finding_at_a_new_place_only_warns_against_an_older_baseline(version, fails):
    """The places that the baseline could have tried still fail."""
    faults = lost_replies(default_plan(THREE_STEPS), "INSERT INTO posts")
    baseline = DisruptReport(budget_s=5, disruptions=(), plan_version=version)
    gate = DisruptGate(baseline, Choice(faults))
    lost = Disruption(**asdict(describe_plan(faults[0])), verdict=OrderVerdict.LOST)
    assert [gate.is_regression(planned, lost) for planned in faults] == fails


def test_calls_of_functions_are_shown_whole_and_without_data():
    """Each is a place of its own, and `--only` finds it by its name."""
    statements = [b"SELECT put('hunter2')", b"SELECT /* x */\n pay(1999)", b"SELECT ack($$a$$)"]
    plan = default_plan(in_order(post(), *(sql("web", one) for one in statements)))
    faults = lost_replies(plan, "SELECT ...")

    labels = [describe_plan(planned).label for planned in faults]
    assert labels == ["SELECT put(?)", "last SELECT ack(?)", "SELECT pay(?) (step 1, statement 2)"]
    assert select(faults, DisruptOptions(test=["true"], only=["pay"])) == faults[2:]


def test_quick_faults_come_before_those_that_wait():
    """That also holds for a quick fault on the test's own request."""
    faults = [planned.fault for planned in default_plan(THREE_STEPS)]
    assert faults[-2:] == ["down", "reply late"]


def test_an_unknown_repeat_is_refused_beside_a_known_one():
    """Otherwise its fix would seem to be checked."""
    plan = list(default_plan(THREE_STEPS))
    with pytest.raises(DisruptError, match="does not cause gone"):
        choose(plan, {}, DisruptOptions(test=["true"], repeat=["gone", plan[0].id]))


def test_a_worker_is_killed_before_each_write_of_its_job():
    """The claim is committed by then, and the write does not arrive."""
    run = in_order(post(), claim(JOB), sql("worker", STORE), sql("worker", FINISH))
    plan = default_plan(run, idle=in_order(claim(COLUMNS)))
    kills = [site for planned, site in plan.items() if planned.kills_caller]

    assert [site.key.name for site in kills] == ["INSERT INTO posts", "UPDATE jobs"]
    assert {site.victim for site in kills} == {"worker"}
    assert not toxic_for(CallFault.KILLED, kills[0], run, ()).attributes["deliver"]


def test_a_heartbeat_does_not_hide_the_kill_before_an_acknowledgement():
    """Both are functions, so their commits look alike."""
    heartbeat = ("worker:db", transaction(b"SELECT beat()"))
    run = in_order(post(), claim(JOB), ("worker:db", transaction(b"SELECT finish(7)")))
    plan = default_plan(run, idle=in_order(claim(COLUMNS), heartbeat))
    assert [one.statement for one in plan if one.kills_caller] == ["SELECT finish(?)"]


def bookkeeping(run, idle, *tables):
    rows = [("jobs", {"id": "7", "title": "a", "status": "done", "attempts": "1"})]
    rows += [(table, {"id": "7", "job_id": "7"}) for table in tables]
    changes = [RowChange("db", table, str(n), None, row) for n, (table, row) in enumerate(rows)]
    return set(map(str, find_bookkeeping(steps_of(run, idle), changes)))


@pytest.mark.parametrize(
    ("work", "tables", "expected"),
    [
        ([sql("worker", STORE)], ["posts", "posts"], {"jobs"}),
        ([sql("worker", STORE)], ["posts", "events", "events"], {"jobs", "events"}),
        ([], [], {"jobs.attempts"}),
        ([sql("worker", STORE), sql("web", FINISH)], ["posts"], {"jobs.attempts"}),
    ],
    ids=["a queue", "a trigger's log", "the job's row is its result", "a request edits it"],
)
def test_only_the_bookkeeping_of_a_queue_is_left_out(work, tables, expected):
    """The results are compared, although they refer to their job."""
    run = in_order(post(), claim(JOB), *work, sql("worker", FINISH))
    assert bookkeeping(run, in_order(claim(COLUMNS)), *tables) == expected


def test_a_queue_behind_functions_is_found_without_an_idle_poll():
    """The worker is notified, and the columns of its job show the table."""
    notification = capture("postgres", b"", frame(b"A", bytes(4) + b"jobs\0\0"))
    fetch = sql("worker", b"SELECT id, title FROM fetch_job()", JOB)
    run = in_order(post(), ("worker:db", notification), fetch, sql("worker", STORE))
    assert bookkeeping(run, (), "posts") == {"jobs"}


def test_a_service_has_started_once_it_does_its_usual_work():
    """Neither a migration nor a 503 shows that."""
    watch = StartWatch(in_order(post(), sql("web", STORE), sql("worker", CLAIM)))
    watch.launch(["web", "worker", "unused"], at=-1.0)

    watch.add(in_order(post(503), sql("web", STORE), sql("worker", b"CREATE TABLE jobs ()")))
    assert watch.starting == ["web", "worker"]
    watch.add(in_order(post(500), sql("worker", CLAIM)))
    assert watch.starting == []
