"""Each rule for logs and queues finds its planted defect, and spares its correct twin."""

import msgspec
import pytest

from straybit import BitRot, InvalidTrial, Kill, Step, Storm, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data, record_data, require_promise
from straybit.chaos.checkers.data.messages import MessageFindings
from straybit.chaos.checkers.data.protocol import Promise
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.checkers.risks import find_risks
from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.rot import ReadResult, RotRead

from .broker import BareQueue, Broker, Log, Queue, RefusedFile, RejectedFile
from .memory import NODES, replicas, store_of, with_stores

both = pytest.mark.parametrize("client", [Log, Queue])


@pytest.fixture
def broker(simulated):
    return Broker(simulated)


def hold(broker, action=lambda: None):
    with broker.cluster.trial(Kill("gossip-1")) as trial:
        trial.watch(1)
        action()
        trial.watch(1)
    return trial


def run(broker, client, action=lambda: None):
    with broker.serve(client):
        return hold(broker, action)


def with_sends(broker, client, *sends):
    return run(broker, client, lambda: broker.next_sends.extend(sends))


def expect_everything(trial):
    trial.expect_recovered()
    trial.expect_no_duplicates()
    trial.expect_in_order()


# -- harm ------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("client", "fate"), [(Log, "is missing in the replicas on"), (Queue, "reached no consumer")]
)
def test_a_message_that_was_only_acknowledged_is_lost(broker, client, fate):
    """The test expects nothing."""
    with pytest.raises(TrialFailed, match=rf"1 of \d+ acknowledged messages {fate}"):
        with_sends(broker, client, lambda _: broker.skip_offset())


def test_a_consumed_message_that_one_copy_lacks_is_lost(broker):
    """The consumers alone would hide that."""
    with pytest.raises(TrialFailed, match="is missing in the replica on gossip-3:"):
        run(broker, Log, lambda: broker.copies["gossip-3"].pop(20))


def test_a_stored_message_that_the_group_skips_is_lost(broker):
    """The log alone would hide that."""

    def skip(value):
        offset = broker.append(value)
        del broker.waiting[offset, value]
        return offset

    with pytest.raises(TrialFailed, match=r"1 of \d+ .* reached no consumer"):
        with_sends(broker, Log, skip)


def test_a_loss_in_a_drained_queue_does_not_wait_for_the_budget(broker):
    """That of RabbitMQ is two minutes."""
    broker.cluster._trials.budgets = {"recovered": 120}
    began = broker.clock.now()
    with pytest.raises(TrialFailed, match="reached no consumer"):
        with_sends(broker, Queue, lambda _: None)
    assert broker.clock.now() - began < 20


def test_a_queue_always_has_something_to_lose(broker):
    """Consumers that kept up would have left it empty."""

    def forget_when_idle():
        broker.is_accepting = False
        broker.clock.pause(1)
        broker.waiting.clear()
        broker.is_accepting = True

    with pytest.raises(TrialFailed, match="reached no consumer"):
        run(broker, Queue, forget_when_idle)


@both
def test_a_changed_message_is_told_once(broker, client):
    """It is not also missing."""
    with pytest.raises(TrialFailed, match="1 value that nobody sent: 'sbdata.*!'") as failure:
        with_sends(broker, client, lambda value: broker.append(value[:-1] + b"!"))
    assert "acknowledged messages" not in str(failure.value)


def test_a_value_that_nobody_sent_is_found_in_one_copy(broker):
    """No consumer gets it."""
    with pytest.raises(TrialFailed, match="nobody sent: 'hello', in the replica on gossip-2"):
        run(broker, Log, lambda: broker.copies["gossip-2"].update({broker.skip_offset(): b"hello"}))


@pytest.mark.parametrize("node", ["gossip-1", "gossip-2", "gossip-3"])
def test_a_changed_copy_in_a_queue_is_consumed_where_the_flip_arrived(broker, node):
    """Any other node would deliver the right value."""
    damaged = set()

    class OwnCopy(Queue):
        def receive(self, topic):
            values = [value for _, value in super().receive(topic)]
            return [b"wrong" if (self.node, value) in damaged else value for value in values]

    def flip():
        damaged.add((node, max(broker.waiting)[1]))
        (workload,) = broker.cluster._workloads.current
        workload.follow_flip(node)

    with pytest.raises(TrialFailed, match="nobody sent: 'wrong', in a delivery"):
        run(broker, OwnCopy, flip)


def flip_towards(broker, node):
    """Do what a flip of a write does to the workload, and change nothing."""
    (workload,) = broker.cluster._workloads.current
    workload.topic.run = workload.store.new_run()
    workload.write_for_flip()
    workload.follow_flip(node)


def test_a_flip_has_no_verdict_if_other_nodes_deliver_its_message(broker):
    """Their copies are intact, whatever its receiver has stored."""

    class SilentOnOneNode(Queue):
        def receive(self, topic):
            return [] if self.node == "gossip-2" else super().receive(topic)

    with pytest.raises(InvalidTrial, match="the replica on gossip-2 was not checked"):
        run(broker, SilentOnOneNode, lambda: flip_towards(broker, "gossip-2"))


def test_a_flip_is_harmless_if_its_receiver_delivers_the_right_messages(broker):
    """That includes those whose sends have timed out."""

    def store_and_time_out(value):
        broker.append(value, after_s=0.5)
        raise TimeoutError

    def flip():
        broker.next_sends += [store_and_time_out] * 3
        flip_towards(broker, "gossip-2")

    run(broker, Queue, flip).expect_recovered()


def test_two_values_at_one_offset_are_harm_without_any_loss(broker):
    """A consumer has got a message that was never committed."""

    def show_uncommitted(value):
        broker.append(value, offset=broker.next_offset)
        raise TimeoutError

    with pytest.raises(TrialFailed, match="1 offset had two values"):
        with_sends(broker, Log, show_uncommitted)


@both
def test_consumers_that_never_resume_fail_the_test(broker, client):
    """Their messages are not called lost."""
    with pytest.raises(TrialFailed, match="consumers did not resume.*still has a backlog"):
        run(broker, client, lambda: setattr(broker, "is_delivering", False))


def test_without_the_brokers_word_a_loss_is_not_certain(broker):
    """The test still fails."""
    with pytest.raises(TrialFailed, match=r"may also be lost \(the client has no is_drained"):
        with_sends(broker, BareQueue, lambda _: None)


def test_a_copy_that_cannot_be_read_is_neither_lost_nor_intact(broker):
    """That node has not recovered."""
    with pytest.raises(TrialFailed, match="did not recover.*gossip-2 cannot be read"):
        run(broker, Log, lambda: broker.copies.pop("gossip-2"))


@both
def test_a_repair_by_hand_finds_a_loss(broker, client):
    """The workload begins with the kill."""
    cluster = broker.cluster
    with broker.serve(client):
        cluster.kill("gossip-1")
        broker.next_sends.append(lambda _: broker.skip_offset())
        broker.clock.pause(1)
        with pytest.raises(TrialFailed, match=r"1 of \d+ acknowledged messages"):
            with cluster.expect_recovery(within_s=5):
                cluster.restart("gossip-1")


def test_harm_is_not_blamed_on_the_next_trial(broker):
    """Both trials use one topic."""
    with broker.serve(Log):
        with pytest.raises(TrialFailed, match="nobody sent"):
            hold(broker, lambda: broker.append(b"hello"))
        expect_everything(hold(broker))


# -- bit rot that is detected ----------------------------------------------------------------------

refusals = pytest.mark.parametrize(
    ("client", "damage"), [(Log, RejectedFile), (Queue, RefusedFile)]
)


def rot(broker, client, damage, effect=lambda: None, *, nodes=NODES):
    broker.cluster._site.disks.damage = lambda aim: damage(broker, aim.host, effect)
    with broker.serve(client, nodes), broker.cluster.trial(BitRot("gossip-1")) as trial:
        pass
    return trial


@refusals
@pytest.mark.parametrize(
    ("switch", "problem"),
    [("is_delivering", "the consumers did not resume"), ("is_accepting", "no new message is ack")],
)
def test_a_detection_does_not_excuse_a_broker_that_stalls(broker, client, damage, switch, problem):
    """Two nodes have intact files."""
    with pytest.raises(TrialFailed, match=problem):
        rot(broker, client, damage, lambda: setattr(broker, switch, False))


@refusals
def test_a_broker_that_goes_on_beside_the_damage_passes(broker, client, damage):
    """Nobody repairs the file."""
    assert rot(broker, client, damage).record.outcome == "DETECTED"


def test_the_other_nodes_have_the_budget_to_take_over(broker):
    """The probes give up as soon as the damaged node has exited."""
    broker.cluster._trials.budgets = {"recovered": 30}
    elected_at = 0

    def elect():
        nonlocal elected_at
        elected_at = broker.clock.now() + 10

    class Electing(Queue):
        def send(self, topic, value):
            broker.is_accepting = broker.clock.now() >= elected_at
            return super().send(topic, value)

        def receive(self, topic):
            broker.is_delivering = not elected_at or broker.clock.now() >= elected_at + 10
            return super().receive(topic)

    assert rot(broker, Electing, RefusedFile, elect).record.outcome == "DETECTED"


@pytest.mark.parametrize(
    ("result", "risks"),
    [(ReadResult.MISSING, ["lost writes"]), (ReadResult.WRONG, ["lost writes", "wrong data"])],
)
def test_a_message_that_bit_rot_drops_is_no_wrong_data(broker, result, risks):
    """A test that accepts the loss must still fail on a changed message."""

    class Dropped(RejectedFile):
        def read(self):
            return [RotRead(self.node, result)]

    with pytest.raises(TrialFailed):
        rot(broker, Log, Dropped, broker.copies["gossip-1"].popitem)
    assert find_risks(TrialFindings(broker.cluster._trials.made[-1].history)) == risks


def test_a_single_node_may_refuse_to_start(broker):
    """As with any store, that is the right answer to a damaged file."""

    def stop():
        broker.is_accepting = broker.is_delivering = False

    assert rot(broker, Queue, RefusedFile, stop, nodes=NODES[:1]).record.outcome == "DETECTED"


# -- promises --------------------------------------------------------------------------------------


def test_a_value_at_two_offsets_fails_only_on_request(broker):
    """It is reported anyway."""
    trial = with_sends(broker, Log, lambda value: min(broker.append(value), broker.append(value)))

    trial.expect_in_order()
    with pytest.raises(TrialFailed, match=r"for 1 message: \w+ is at offset \d+ and at offset"):
        trial.expect_no_duplicates()
    check = record_data(trial.history, zero=0, outcome=trial.record.outcome)
    assert [promise.verdict for promise in check.promises] == ["broken", "held"]


def overtake(broker, *, others, is_acknowledged=True):
    """Store a message before those of some earlier sends. The three producers take turns."""

    def send(value):
        offset = broker.append(value, offset=gap)
        if not is_acknowledged:
            raise TimeoutError
        return offset

    gap = broker.skip_offset()
    broker.next_sends += [*[broker.append] * others, send]


def test_a_message_that_overtakes_fails_only_on_request(broker):
    """The earlier one had been acknowledged."""
    trial = run(broker, Log, lambda: overtake(broker, others=3))

    trial.expect_no_duplicates()
    with pytest.raises(TrialFailed, match="order was broken for 1 message"):
        trial.expect_in_order()


def test_other_producers_have_no_order(broker):
    """The overtaken message came through another node."""
    expect_everything(run(broker, Log, lambda: overtake(broker, others=1)))


def test_a_failed_send_has_no_order(broker):
    """It arrives, and is no value that nobody sent."""
    expect_everything(run(broker, Log, lambda: overtake(broker, others=3, is_acknowledged=False)))


def test_partitions_have_their_own_offsets(broker):
    """The same number in another partition is neither a conflict nor out of order."""
    numbers = [0, 0]

    def next_place():
        partition = int(sum(numbers) % 5 == 0)
        numbers[partition] += 1
        return partition, numbers[partition]

    broker.skip_offset = next_place
    expect_everything(run(broker, Log))


@pytest.mark.parametrize("promise", ["expect_no_duplicates", "expect_in_order"])
def test_a_queue_cannot_show_the_promises(broker, promise):
    """That is no pass."""
    with pytest.raises(InvalidTrial, match="not checked: a queue has no offsets"):
        getattr(run(broker, Queue), promise)()


def test_a_promise_names_the_store_that_it_has_skipped(broker):
    """Reads by key cannot show a duplicate. A test that did not ask is not told so."""
    with broker.serve(Log):
        (log,) = broker.cluster._workloads.stores()
        with with_stores(broker.cluster, database := store_of(replicas(broker.clock), name="db")):
            broker.cluster._workloads.stores = lambda: (log, database)
            trial = hold(broker)

    assert "not checked" not in describe_data(trial.history)
    trial.expect_no_duplicates()
    assert "expect_no_duplicates on db was not checked" in describe_data(trial.history)


def test_a_promise_about_keys_names_what_it_needs(broker):
    """A broker has none."""
    with pytest.raises(UnsupportedError, match="needs a store with keys"):
        run(broker, Log).expect_fresh_reads()


# -- correct brokers that look wrong ---------------------------------------------------------------


@both
def test_a_message_may_come_after_all_later_ones_and_a_silence(broker, client):
    """Neither a marker nor a pause is the end, and deliveries have no order."""
    trial = with_sends(broker, client, lambda value: broker.append(value, after_s=7))

    assert "reached a consumer" in describe_data(trial.history)
    with pytest.raises(TrialFailed, match="the consumers had not caught up"):
        trial.expect_recovered(within_s=4)
    if client is Log:
        trial.expect_in_order()


def test_consumers_that_take_one_message_at_a_time_keep_up_with_a_load(broker):
    """A backlog of straybit's own making would look like a late recovery."""

    class OneByOne(Queue):
        rate = 1000
        prefetch = 1

    run(broker, OneByOne).expect_recovered()


def test_a_redelivery_is_no_duplicate(broker):
    """All messages come again, at their offsets."""
    copy = broker.copies["gossip-1"]
    trial = run(broker, Log, lambda: broker.waiting.update(dict.fromkeys(copy.items(), 0)))

    expect_everything(trial)
    *sends, deliveries = record_data(trial.history, zero=0).lanes
    assert deliveries.kind == "deliveries"
    assert deliveries.acknowledged > sum(lane.acknowledged for lane in sends) > 0


def test_a_send_that_timed_out_is_not_owed(broker):
    """It leaves a gap between the offsets."""

    def time_out(_):
        broker.skip_offset()
        raise TimeoutError

    expect_everything(with_sends(broker, Log, time_out))


def test_a_delivery_counts_although_its_acknowledgement_failed(broker):
    """The broker has got that, and so delivers nothing again."""

    class Unanswered(Queue):
        def receive(self, topic):
            self.received = list(broker.waiting)
            return self.received

        def acknowledge(self, topic):
            super().acknowledge(topic)
            raise TimeoutError

    run(broker, Unanswered).expect_recovered()


def test_a_probe_after_the_audit_does_not_replace_it(broker):
    """Bit rot reads a few messages once more at the end of its trial."""
    with broker.serve(Log):
        hold(broker)
        (topic,) = broker.cluster._workloads.current.unique_values()
        reading, _ = topic.probe("gossip-1", topic.acknowledged[:3])

    assert reading.is_complete
    assert topic.findings().intact == set(topic.acknowledged)


def test_a_pass_needs_messages_from_during_or_after_the_fault(broker):
    """Without them, the same history has no verdict."""
    history = run(broker, Log).history
    began = history.periods[0].began
    log = [one for one in history.log if not (one.key and one.began >= began)]
    keys = {one.key for one in log}
    log = [
        msgspec.structs.replace(one, messages=tuple(m for m in one.messages if m.key in keys))
        for one in log
    ]

    history = msgspec.structs.replace(history, log=log)
    record = judge_history(history)

    assert record.outcome == "INVALID"
    assert "acknowledged no message during or after the fault" in record.why
    with pytest.raises(InvalidTrial, match="no message was acknowledged during or after"):
        require_promise(Promise.IN_ORDER, history)


def test_a_node_whose_copy_was_not_read_is_a_gap(broker):
    """A complete run has none."""
    history = run(broker, Log).history
    assert MessageFindings(history).find_gaps() == {}
    history.workloads[0].left_down = ("gossip-1",)
    assert MessageFindings(history).find_gaps() == {"reads through gossip-1": "it was left down"}


# -- what is said and stored -----------------------------------------------------------------------


def test_copies_are_named_only_if_the_client_reads_them(broker):
    """Three clients may all ask the leader."""

    class ThroughLeader(Log):
        reads_own_copy = False

    own = describe_data(run(broker, Log).history)
    other = describe_data(run(Broker(broker.cluster), ThroughLeader).history)

    assert own.endswith("are in the replicas on gossip-1, gossip-2, gossip-3")
    assert other.endswith("are in the log; the client does not say whose replica it reads")


def test_a_stored_history_gives_the_same_findings(broker):
    """It has every message."""
    history = run(broker, Log).history
    stored = msgspec.json.decode(msgspec.json.encode(history), type=TrialHistory)
    assert record_data(stored, zero=0) == record_data(history, zero=0)


@pytest.mark.parametrize(
    ("method", "result", "message"),
    [
        ("send", "1-0", "an offset is a number"),
        ("receive", [], "the consumers lack 6 of 6"),
        ("read_log", [b"value"], "pairs of offset and value"),
        ("read_log", [], "a read through gossip-1 lacks"),
    ],
)
def test_a_wrong_client_is_an_error_before_any_fault(broker, method, result, message):
    """It is not the broker's failure."""
    with pytest.raises(TargetError, match=message):
        run(broker, type("Wrong", (Log,), {method: lambda *_: result}))


# -- storms ----------------------------------------------------------------------------------------


def storm(broker, client, *, at_offset=None, action=None):
    append = broker.append

    def append_and_act(value):
        if (offset := append(value)) == at_offset:
            action()
        return offset

    broker.append = append_and_act
    plan = Storm(plan=[Step(Kill("gossip-1"), for_s=2)], rounds=4)
    with broker.serve(client), broker.cluster.trial(plan) as trial:
        pass
    return trial


@both
def test_a_storm_checks_each_message_in_one_round(broker, client):
    """None falls between two rounds."""
    trial = storm(broker, client)
    only_to_try_the_client = 6 if client is Log else 16

    histories = (trial._rounds.history_of(round_.number) for round_ in trial.record.rounds)
    intact = sum(record_data(history, zero=0).intact for history in histories)
    assert intact == broker.next_offset - only_to_try_the_client
    if client is Log:
        expect_everything(trial)


def test_the_load_of_a_storm_pauses_for_each_audit(broker):
    """Otherwise, a slow audit would make the next one slower."""
    sent_during_reads = []

    class SlowReader(Log):
        rate = 150

        def read_log(self, topic):
            before = broker.next_offset
            broker.clock.pause(1)
            sent_during_reads.append(broker.next_offset - before)
            return super().read_log(topic)

    trial = storm(broker, SlowReader)

    assert max(sent_during_reads) < 50
    assert trial.record.rounds[-2].succeeded > 2 * 2 * 150


def test_a_storm_finds_the_loss_of_an_earlier_rounds_message(broker):
    """Its last round reads the log from the start."""
    with pytest.raises(TrialFailed, match=r"Round 6 .* 1 of \d+ .* in the replica on gossip-2"):
        storm(broker, Log, at_offset=250, action=lambda: broker.copies["gossip-2"].pop(10))


def test_a_storm_finds_a_duplicate_of_an_earlier_rounds_message(broker):
    """That is no value that nobody sent."""
    copy = broker.copies["gossip-1"]
    trial = storm(broker, Log, at_offset=250, action=lambda: broker.append(copy[10]))

    with pytest.raises(TrialFailed, match="is at offset 10 and at offset 251"):
        trial.expect_no_duplicates()


def test_a_storm_finds_a_loss_in_a_queue(broker):
    """The producers rest while the broker is asked."""
    with pytest.raises(TrialFailed, match="reached no consumer"):
        storm(broker, Queue, at_offset=250, action=broker.waiting.clear)
