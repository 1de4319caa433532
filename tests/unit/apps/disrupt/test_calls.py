"""Which calls a run has, and the message at which each fault is aimed."""

from straybit.apps.disrupt.faults import CallFault, toxic_for
from straybit.apps.disrupt.planner import describe_gaps, plan_faults
from straybit.apps.disrupt.short_plan import find_stand_ins
from straybit.apps.disrupt.sites import BackgroundTraffic, find_hit, sites_in
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


def conversation(wire, *lines, link="app:server", at=0):
    """Each line is `> KINDS: IDENTITY` or `< KINDS: IDENTITY`, and may end in `= DATA`."""
    messages = []
    for line in lines:
        kinds, _, rest = line[2:].partition(": ")
        identity, _, data = rest.partition(" = ")
        for kind in kinds.split():
            message = CapturedMessage(
                link=link,
                wire=wire,
                connection=0,
                direction=Direction.UP if line[0] == ">" else Direction.DOWN,
                kind=kind,
                identity=identity,
                data=data.encode() or b"-",
                fields=(),
                is_empty=data == "*-1",
                at=at + len(messages),
                turn=len(messages),
            )
            messages.append(message)
    return messages


def query(text):
    return f"> query: {text}", f"< command_complete ready_for_query: {text}"


def names(run, idle=()):
    return [call.key[1:] for call in sites_in(run, BackgroundTraffic(idle))]


def test_a_commit_is_named_after_its_write_and_that_of_a_read_is_left_out():
    statements = ["BEGIN", "SELECT ... FROM user", "COMMIT", "BEGIN", "UPDATE stock", "COMMIT"]
    run = conversation("postgres", *(line for text in statements for line in query(text)))

    assert names(run) == [
        ("SELECT ... FROM user", "", False),
        ("UPDATE stock", "", False),
        ("COMMIT", "UPDATE stock", False),
    ]
    [*_, commit] = sites_in(run, BackgroundTraffic(()))
    aim = toxic_for(CallFault.REPLY_LOST, commit, run, ()).attributes
    assert (aim["after"], aim["ordinal"]) == ("UPDATE stock", 0)


def test_the_reply_that_is_lost_is_that_to_the_execution_of_a_prepared_statement():
    run = conversation(
        "postgres",
        "> parse describe sync: INSERT INTO invoice",
        "< parse_complete ready_for_query: INSERT INTO invoice",
        "> bind execute sync: INSERT INTO invoice",
        "< bind_complete command_complete ready_for_query: INSERT INTO invoice",
    )
    [call] = sites_in(run, BackgroundTraffic(()))

    toxic = toxic_for(CallFault.REPLY_LOST, call, run, ())
    assert (toxic.direction, toxic.attributes["message"]) == (Direction.DOWN, "command_complete")


def test_an_error_may_hit_a_write_while_it_is_prepared():
    """The refused preparation then stands for the write."""
    prepare = "> parse describe sync: INSERT INTO invoice"
    run = conversation(
        "postgres",
        prepare,
        "< parse_complete ready_for_query: INSERT INTO invoice",
        "> bind execute sync: INSERT INTO invoice",
        "< bind_complete command_complete ready_for_query: INSERT INTO invoice",
    )
    [call] = sites_in(run, BackgroundTraffic(()))
    assert toxic_for(CallFault.ERROR_AND_CLOSE, call, run, ()).attributes["message"] == "parse"

    run = conversation("postgres", prepare, "< error_response: INSERT INTO invoice = \0C57014\0")
    [hit] = sites_in(run, BackgroundTraffic(()))
    assert hit.is_like(call)


def test_the_default_plan_has_a_deadlock_for_a_test_that_talks_to_a_store():
    """A lost reply does not stand for it, and it hits the write that has the most to roll back."""
    statements = ["BEGIN", "UPDATE stock", "UPDATE cart", "COMMIT", "BEGIN", "UPDATE log", "COMMIT"]
    lines = (line for text in statements for line in query(text))
    calls = sites_in(conversation("postgres", *lines, link="test:db"), BackgroundTraffic(()))
    plan = plan_faults([calls], has_containers=True)
    tried = plan.keys() - find_stand_ins(plan, calls, is_command_judged=False).keys()
    assert [one.key.name for one in tried if one.fault is CallFault.DEADLOCK] == ["UPDATE cart"]


def test_only_the_poll_that_brings_a_job_is_disrupted():
    empty = ("> command: BRPOP jobs", "< reply: BRPOP jobs = *-1")
    run = conversation("resp", *empty, empty[0], "< reply: BRPOP jobs = a job for 19.99", *empty)
    [call] = sites_in(run, BackgroundTraffic(()))

    aim = toxic_for(CallFault.REPLY_LOST, call, run, ()).attributes
    assert (aim["ordinal"], aim["skip_empty"]) == (0, True)
    assert CallFault.REQUEST_LOST.spec.target(call) is None


def test_a_poll_that_is_disrupted_is_not_listed_as_left_out():
    poll = "> command: BRPOP jobs"
    idle = BackgroundTraffic(
        conversation("resp", poll, "< reply: BRPOP jobs = *-1", "> command: INCR beats")
    )
    calls = sites_in(conversation("resp", poll, "< reply: BRPOP jobs = a job for 19.99"), idle)

    [gap] = describe_gaps([calls], idle)
    assert gap.endswith("while no test runs: INCR beats from app.")


def test_health_checks_and_heartbeats_are_left_out():
    def request(name):
        return f"> request: {name}", f"< reply: {name}"

    idle = conversation("http1", *request("POST /beat"), *request("GET /healthz"))
    lines = [*request("GET /healthz"), *request("POST /beat"), *request("POST /orders")]

    assert names(conversation("http1", *lines), idle) == [("POST /orders", "", False)]


def test_a_write_is_no_health_check_whatever_its_name():
    run = conversation("http1", "> request: POST /orders/ready", "< reply: POST /orders/ready")

    assert names(run) == [("POST /orders/ready", "", False)]


def test_a_publication_is_one_call_with_its_confirmation():
    run = conversation(
        "amqp",
        "> method: method",
        "< method: method",
        "> publish header body: publish shop orders",
        "< ack: ack",
        "< deliver header body: deliver shop orders",
    )
    publication, delivery = sites_in(run, BackgroundTraffic(()))

    assert [reply.kind for reply in publication.replies] == ["ack"]
    assert toxic_for(CallFault.KILLED, delivery, run, ()).attributes["message"] == "body"


def test_a_request_that_was_cut_off_before_its_body_is_known_by_its_receipt():
    place = {"link": "a:b", "proxy": "a:b", "direction": Direction.UP}
    receipt = Receipt(message="request", identity="POST /orders/7", **place)

    assert find_hit([], receipt, "http1").key[:2] == ("a:b", "POST /orders/*")
