"""From the bytes of a connection to its calls, its transactions, and the plan of `disrupt`."""

from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from straybit.apps.disrupt.choice import Choice, choose, select
from straybit.apps.disrupt.executed import ExecutedWrites
from straybit.apps.disrupt.faults import CallFault, toxic_for
from straybit.apps.disrupt.gate import DisruptGate
from straybit.apps.disrupt.history import DisruptHistory, Reading
from straybit.apps.disrupt.link_plan import plan_link_faults
from straybit.apps.disrupt.model import Observation, PlannedFault
from straybit.apps.disrupt.observer import RunObserver
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.planner import plan_faults
from straybit.apps.disrupt.results import OrderVerdict
from straybit.apps.disrupt.rules.differences import deviations_in
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.apps.disrupt.short_plan import find_stand_ins
from straybit.apps.disrupt.sites import BackgroundTraffic, CallKey, all_sites_in, sites_in
from straybit.apps.disrupt.steps import StepLayout, find_layout, writing_reads_in
from straybit.apps.follow.route.choice import values_of
from straybit.engine.capture.calls import ReplyStatus
from straybit.engine.capture.messages import Capture, TrafficReader
from straybit.engine.capture.run_index import index_of, is_rolled_back, replies_to
from straybit.engine.state.masking import RowMasker
from straybit.engine.state.rows import RowChange
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

LINK = "test:db"


def capture(wire, *chunks):
    """Return the messages in chunks that the client and the server send by turns."""
    events = [
        TrafficEvent(
            seq=number,
            t=float(number),
            proxy=LINK,
            connection=0,
            event="data",
            direction=Direction.DOWN if number % 2 else Direction.UP,
            data=chunk,
        )
        for number, chunk in enumerate(chunks)
    ]
    return TrafficReader({LINK: wire}).read(events).messages


def frame(kind, body):
    return kind + (len(body) + 4).to_bytes(4) + body


def query(sql, status=b"T", *, tag=b"OK", rows=b""):
    return frame(b"Q", sql + b"\0"), rows + frame(b"C", tag + b"\0") + frame(b"Z", status)


def transaction(*statements, end=b"COMMIT", tag=b"COMMIT"):
    chunks = [chunk for sql in (b"BEGIN", *statements) for chunk in query(sql)]
    return capture("postgres", *chunks, *query(end, b"I", tag=tag))


def steps_of(run, idle=()):
    return sites_in(run, BackgroundTraffic(idle))


def plan_of(run):
    return plan_faults([steps_of(run)], has_containers=False)


@pytest.mark.parametrize(
    ("statements", "after"),
    [
        ([b"SELECT charge(1999)"], "SELECT ..."),
        ([b"UPDATE stock", b"SELECT audit()"], "UPDATE stock"),
        ([b"UPDATE stock", b"SAVEPOINT a", b"ROLLBACK TO a"], "UPDATE stock"),
        ([b"UPDATE stock", b"BEGIN"], "UPDATE stock"),
    ],
)
def test_the_commit_of_a_possible_write_is_disrupted(statements, after):
    """Neither a function, a savepoint nor a second BEGIN hides it."""
    assert steps_of(transaction(*statements))[-1].key == CallKey(LINK, "COMMIT", after)


def test_a_health_check_does_not_hide_a_function_with_its_name():
    """Both are called `SELECT ...`, but only one may write."""
    idle = capture("postgres", *query(b"SELECT 1"))
    run = capture("postgres", *query(b"SELECT 1"), *query(b"SELECT charge(1999)"))
    (step,) = steps_of(run, idle)
    assert toxic_for(CallFault.REQUEST_LOST, step, run, ()).attributes["ordinal"] == 1


@pytest.mark.parametrize(("condition", "is_job"), [(b"due < '12:01'", True), (b"owner = 7", False)])
def test_only_the_same_query_as_an_idle_one_is_a_poll(condition, is_job):
    """Another query of that table is an ordinary read, however many rows it gets."""
    rows = frame(b"T", b"\0\1id\0" + bytes(18)) + frame(b"D", b"\0\1\0\0\0\4" + b"1999")
    idle = capture("postgres", *query(b"SELECT id FROM task WHERE due < '12:00'"))
    run = capture("postgres", *query(b"SELECT id FROM task WHERE " + condition, rows=rows))
    assert [site.key.is_delivery for site in steps_of(run, idle)] == [is_job]


def test_a_longer_id_than_a_timer_got_is_no_job():
    """A poll of a table gets no values while no test runs."""

    def next_id(number):
        head = frame(b"T", b"\0\1id\0" + bytes(18))
        row = frame(b"D", b"\0\1" + len(number).to_bytes(4) + number)
        return capture("postgres", *query(b"SELECT nextval('ids')", rows=head + row))

    assert steps_of(next_id(b"100"), idle=next_id(b"99")) == []


def observe(run, idle=()):
    observer = RunObserver(RowMasker(), BackgroundTraffic(idle), StepLayout())
    return observer.add_run(Observation(at=run[-1].at, messages=run))


@pytest.mark.parametrize("reply", ['\r\n{"id": "%s"}', "Location: /carts/%s\r\n\r\n" + " " * 18])
def test_an_id_from_the_application_is_not_expected_to_come_back(reply):
    """A test that ends after its first step never sends that id, and the row is still right."""

    def run(number, *, pays=True):
        owner, cart = f"owner00{number}", f"cart000{number}"
        chunks = [f"POST /{owner} HTTP/1.1\r\n\r\n"]
        chunks += ["HTTP/1.1 201 OK\r\nContent-Length: 18\r\n" + reply % cart]
        if pays:
            chunks += [f"POST /pay/{cart} HTTP/1.1\r\n\r\n", "HTTP/1.1 204 OK\r\n\r\n"]
        record = observe(capture("http1", *map(str.encode, chunks))).record
        row = RowChange("db", "cart", cart, None, {"id": cart, "owner": owner})
        record.readings.append(Reading(1.0, (row,)))
        return record

    usual = UsualRun(DisruptHistory(budget_s=5, baseline=[run(1), run(2), run(3)]))
    assert [one.column.name for one in usual.quantities if one.value] == ["owner"]
    assert deviations_in(usual, run(4, pays=False), done=1, tried=1) == []


def test_no_write_in_a_timers_pipeline_is_expected_of_the_test():
    """Otherwise a run without a heartbeat would seem to lack a write."""
    commands = b"*2\r\n$4\r\nINCR\r\n$5\r\nbeats\r\n*2\r\n$4\r\nINCR\r\n$5\r\ntoday\r\n"
    heartbeat = capture("resp", commands, b":1\r\n:1\r\n")
    assert len(observe(heartbeat).record.writes) == 2
    assert observe(heartbeat, idle=heartbeat).record.writes == []


@pytest.mark.parametrize(("written_at", "steps"), [(0.5, ("GET /redeem",)), (1.5, ())])
def test_a_get_is_a_step_if_its_service_writes_while_it_answers(written_at, steps):
    """The request comes at the time 0, and its reply at 1."""
    get = capture("http1", b"GET /redeem HTTP/1.1\r\n\r\n", b"HTTP/1.1 204 OK\r\n\r\n")
    update = capture("postgres", *query(b"UPDATE coupon", b"I"))
    run = observe(
        [replace(message, link="test:web") for message in get]
        + [replace(message, link="web:db", at=written_at) for message in update]
    )
    reads = frozenset(read.name for read in writing_reads_in(run.record, run.attempts))
    assert find_layout([run.attempts], reads, is_command_judged=False).names == steps


def test_a_timer_does_not_hide_another_write_to_its_table():
    """Both are called `UPDATE account`."""
    idle = capture("postgres", *query(b"UPDATE account SET seen = 1"))
    run = capture("postgres", *query(b"UPDATE account SET cents = cents - 1999"))
    assert (len(steps_of(idle, idle)), len(steps_of(run, idle))) == (0, 1)


def test_the_server_says_what_was_rolled_back():
    """A COMMIT may roll back, and a ROLLBACK does not undo what autocommit has stored."""
    failed = transaction(b"UPDATE stock", tag=b"ROLLBACK")
    assert is_rolled_back(failed[3], failed)
    stored = capture("postgres", *query(b"UPDATE stock", b"I"), *query(b"ROLLBACK", b"I"))
    assert not is_rolled_back(stored[0], stored)


@pytest.mark.parametrize("fault", [CallFault.REPLY_LOST, CallFault.REPLY_LATE])
def test_a_fault_on_a_reply_begins_before_its_rows(fault):
    """A client that stops at the first row meets the fault as well."""
    rows = frame(b"T", b"\0\1cents\0" + bytes(18)) + frame(b"D", b"\0\1\0\0\0\4" + b"1999")
    run = capture("postgres", *query(b"SELECT cents FROM price", rows=rows))
    (step,) = steps_of(run)
    assert toxic_for(fault, step, run, ()).attributes["message"] == "row_description"


@pytest.mark.parametrize(
    ("command", "reply", "is_job"),
    [
        (b"LPOP jobs", b"$1\r\n7", True),
        (b"LPOP jobs", b"$0\r\n", True),
        (b"LPOP jobs", b"$-1", False),
        (b"LPOP jobs", b"_", False),
        (b"LPOP jobs", b"-WRONGTYPE not a list", False),
        (b"BRPOP jobs 1", b"*-1", False),
        (b"XREADGROUP GROUP a b STREAMS jobs 0", b"*1\r\n*2\r\n$4\r\njobs\r\n*0", False),
    ],
)
def test_the_wire_says_whether_a_fetch_brings_a_job(command, reply, is_job):
    """The size of the reply does not matter."""
    steps = steps_of(capture("resp", command + b"\r\n", reply + b"\r\n"))
    assert [step.key.is_delivery for step in steps] == [True] * is_job


def test_a_call_without_a_reply_gets_only_the_faults_of_a_request():
    """Of two equal calls, only the first has a reply to lose."""
    run = capture("turns", b"order 7\n", b"stored\n", b"bye\n")
    (connection,) = index_of(run).connections()
    assert [call.status for call in connection.calls] == [ReplyStatus.SUCCESS, ReplyStatus.MISSING]
    on_last = {planned.fault for planned in plan_of(run) if planned.is_last}
    assert on_last == {CallFault.REQUEST_LOST, CallFault.DOWN}


def test_equal_commands_in_a_pipeline_get_their_own_replies():
    """The error of the second does not count for the first."""
    run = capture("resp", b"INCRBY n 1\r\nINCRBY n x\r\n", b":1\r\n-ERR no number\r\n")
    assert [replies_to(request, run) for request in run[:2]] == [[run[2]], [run[3]]]


def test_a_wire_that_says_nothing_has_writes_with_replies():
    """Its operations are unknown, and a reply follows its request."""
    (step,) = steps_of(capture("framed", b"\0\0\0\3GET", b"\0\0\0\2OK"))
    assert (step.operation.kind, step.is_write, len(step.replies)) == ("unknown", True, 1)


@pytest.mark.parametrize(
    ("run", "former", "present"),
    [
        (transaction(b"UPDATE stock", end=b"COMMIT;"), "COMMIT;", ("COMMIT;", "UPDATE stock")),
        (capture("resp", b"STRLEN a\r\nINCR b\r\n", b":1\r\n:1\r\n"), "STRLEN a", ("INCR b",)),
    ],
)
def test_a_renamed_call_answers_to_its_former_name(run, former, present):
    """`--repeat`, `--only` and baselines from version 0.5 still find it."""
    former_id = PlannedFault(CallKey(LINK, former), CallFault.REPLY_LOST).id
    options = DisruptOptions(test=["true"], repeat=[former_id], only=[former])
    (planned,) = select(plan_of(run), options)
    assert planned.key == CallKey(LINK, *present)

    lost = SimpleNamespace(id=former_id, verdict=OrderVerdict.LOST, step="", rule="")
    gate = DisruptGate(SimpleNamespace(disruptions=[lost], is_of_0_4=False), Choice([planned]))
    assert not gate.is_regression(planned, lost)


@pytest.mark.parametrize(
    ("run", "name"),
    [
        (capture("postgres", *query(b"BEGIN;"), *query(b"UPDATE stock")), "BEGIN;"),
        (capture("resp", b"ZPOPMIN jobs\r\n", b"*1\r\n$1\r\n7\r\n"), "ZPOPMIN jobs"),
    ],
)
def test_a_request_without_data_can_still_be_repeated(run, name):
    """Version 0.4 took these for writes, and gave them ids."""
    former = PlannedFault(CallKey(LINK, name), CallFault.REQUEST_LOST)
    unplanned = plan_faults([all_sites_in(run, BackgroundTraffic(()))], has_containers=False)
    options = DisruptOptions(test=["true"], repeat=[former.id])
    assert choose(list(plan_of(run)), {}, options, unplanned=unplanned).chosen == [former]


def short_plan(run, **arguments):
    plan = plan_of(run)
    stand_ins = find_stand_ins(plan, steps_of(run), is_command_judged=True)
    return choose(list(plan), stand_ins, DisruptOptions(test=["true"]), **arguments)


def test_the_short_plan_tries_the_commit_and_one_statement_of_a_transaction():
    """The lost reply to the commit comes first, and its lost request stands for the others."""
    choice = short_plan(transaction(b"UPDATE a", b"UPDATE b", b"UPDATE c"))
    losses = [one for one in choice.chosen if "lost" in one.fault]
    assert [(one.key.name, one.fault) for one in losses] == [
        ("COMMIT", "reply lost"),
        ("COMMIT", "request lost"),
        ("UPDATE c", "request lost"),
    ]
    assert choice.describe_class(losses[1]) == "5 more that roll back the same transaction"


def test_an_entry_of_the_baseline_joins_the_plan_unless_its_class_is_proven():
    """A lost statement ends like a lost commit, but a late one need not end like a late commit."""
    lost = PlannedFault(CallKey(LINK, "UPDATE a"), CallFault.REQUEST_LOST)
    late = PlannedFault(CallKey(LINK, "UPDATE a"), CallFault.REPLY_LATE)
    choice = short_plan(transaction(b"UPDATE a", b"UPDATE b"), baseline_ids={lost.id, late.id})
    assert late in choice.chosen
    assert lost not in choice.chosen


@pytest.mark.parametrize(("end", "count"), [(b"COMMIT", 1), (b"ROLLBACK", 0)])
def test_a_write_is_executed_once_its_transaction_commits(end, count):
    """The transaction may end in a later capture."""
    run = transaction(b"UPDATE stock", end=end, tag=end)
    executed = ExecutedWrites()
    assert executed.add(run[:6]) == []
    assert len(executed.add(run[6:])) == count


@pytest.mark.parametrize(("body", "count"), [(b"hello", 1), (b"", 0)])
def test_an_upload_is_not_executed_before_its_body_comes(body, count):
    """`100 Continue` is no result."""
    head = b"PUT /a HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 5\r\n\r\n"
    run = capture("http1", head, b"HTTP/1.1 100 Continue\r\n\r\n", body)
    assert len(ExecutedWrites().add(run)) == count


def test_a_passengers_fare_is_no_password():
    """`follow` chooses an amount unless its name is that of a secret."""
    body = b'{"passenger_fare": 19.99, "passcode": 4711, "password": 3.14}'
    request = b"POST /tickets HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)
    run = Capture(capture("http1", request, b"HTTP/1.1 204 OK\r\n\r\n"))
    assert values_of([run, run]) == ["19.99"]


def test_a_pop_after_multi_brings_its_job_with_the_commit():
    """`QUEUED` is no job, so the reply that can lose one is that to EXEC."""
    run = capture(
        "resp",
        *(b"*1\r\n$5\r\nMULTI\r\n", b"+OK\r\n"),
        *(b"*2\r\n$4\r\nRPOP\r\n$4\r\njobs\r\n", b"+QUEUED\r\n"),
        *(b"*1\r\n$4\r\nEXEC\r\n", b"*1\r\n$1\r\n7\r\n"),
    )
    assert [site.key for site in steps_of(run)] == [CallKey(LINK, "EXEC", "RPOP jobs")]


def test_a_pipelined_pop_after_multi_is_not_taken_for_a_poll():
    """The pipeline is one site, which must stay in the plan."""
    commands = b"*1\r\n$5\r\nMULTI\r\n*2\r\n$4\r\nRPOP\r\n$4\r\njobs\r\n*1\r\n$4\r\nEXEC\r\n"
    run = capture("resp", commands, b"+OK\r\n+QUEUED\r\n*1\r\n$1\r\n7\r\n")
    idle = capture("resp", commands, b"+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n")

    assert not steps_of(idle, idle)
    assert [site.key for site in steps_of(run, idle)] == [CallKey(LINK, "EXEC", is_delivery=True)]


def test_a_consumer_loses_its_jobs_repeatedly_rather_than_its_heartbeat():
    """That heartbeat begins a transaction, which is preferred on other links."""
    run = capture(
        "resp",
        *(b"*2\r\n$4\r\nRPOP\r\n$4\r\njobs\r\n", b"$1\r\n7\r\n"),
        *(b"*1\r\n$5\r\nMULTI\r\n", b"+OK\r\n"),
    )
    calls = all_sites_in([replace(one, link="worker:db") for one in run], BackgroundTraffic(()))
    (planned,) = plan_link_faults([calls], resends=False)
    assert (planned.fault, planned.key.name) == (CallFault.REPEATED, "RPOP jobs")
