"""A driver sends many messages with one request. tests/planted has the rules for single ones."""

from straybit.chaos.checkers.messages.promises import check_order
from straybit.chaos.checkers.messages.topic import TopicFindings
from straybit.chaos.checkers.messages.wording import describe_harm
from straybit.chaos.history.operations import (
    LoggedMessage,
    Operation,
    ReadLog,
    Receive,
    Send,
    StoreLayout,
    TrialStage,
)


def topic_with(sent, stored):
    def operation(event, request, offsets, **more):
        messages = tuple(LoggedMessage(key, 0, offset) for key, offset in offsets.items())
        times = {"began": event, "ended": event, "invoked": event, "completed": event + 1}
        return Operation(node="a", request=request, messages=messages, **times, **more)

    log = [
        operation(1, Send(next(iter(sent))), sent),
        operation(3, Receive(), sent),
        operation(6, ReadLog(6), stored, stage=TrialStage.RECOVERY, is_end=True),
    ]
    return TopicFindings(StoreLayout(last_audit=5), log)


def test_the_lost_message_of_a_batch_is_named():
    """The user will look for it in the broker."""
    (line,) = describe_harm(topic_with({"sbkey1": 0, "sbkey2": 1}, {"sbkey1": 0}), fault_at=0)
    assert line.startswith("1 of 2 acknowledged messages is missing")
    assert line.endswith("sbdata2")


def test_the_messages_of_one_batch_have_no_order():
    """None of them waited for the acknowledgement of another."""
    topic = topic_with({"sbkey1": 1, "sbkey2": 0}, {"sbkey2": 0, "sbkey1": 1})
    assert check_order([topic], fault_at=0).verdict == "held"


def test_a_delivery_after_the_budget_does_not_count():
    """In a storm, new consumers take over from those that did not resume."""
    topic = topic_with({"sbkey1": 0}, {"sbkey1": 0})
    topic.layout.overdue_from = 2
    assert topic.undelivered == {"sbkey1"}


def test_an_empty_log_keeps_no_promise():
    """There is nothing to compare."""
    assert check_order([topic_with({"sbkey1": 0}, {})], fault_at=0).verdict == "not checked"
