"""The traffic that makes messages flow on each link, and what its clients saw."""

import pytest

from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.generators import small_objects
from straybit.chaos.workload.s3_clients import Reply
from straybit.chaos.workload.traffic import GeneratedTraffic
from straybit.targets.reference.traffic import balancers_for, key_space
from straybit_faults.flip import Link


def traffic_through(cluster, *balancers):
    """Return traffic that writes and reads new keys through these balancers in turn."""
    traffic = GeneratedTraffic(cluster.clock.now)
    space = traffic.add(key_space(cluster, balancers, name="t"))
    traffic.generators.append(small_objects(space))
    return traffic


def answers_of(traffic):
    history = TrialHistory(budgets={}, log=traffic.log.operations())
    return [judged.answer for judged in all_answers(history)]


def steps(traffic, count=2):
    """Return what clients got in that many steps."""
    for _ in range(count):
        traffic.step()
    return answers_of(traffic)


def reread(traffic):
    """Return what clients get when they read everything back."""
    earlier = len(answers_of(traffic))
    traffic.read_back(TrialStage.RECOVERY)
    return answers_of(traffic)[earlier:]


@pytest.mark.parametrize("link", ["gossip-1:gossip-2", "gossip-4:lb-2", "lb-1:gossip-1"])
def test_members_talk_to_each_other(cluster, link):
    """Links between members, including balancers, carry gossip, so no client is needed."""
    assert balancers_for(cluster, Link.parse(link)) == []


@pytest.mark.parametrize(
    ("link", "balancers"),
    [
        ("client:lb-2", ["lb-2"]),
        ("lb-3:storage-5", ["lb-3"]),
        ("storage-4:storage-6", ["lb-2", "lb-3"]),
        ("storage-1:storage-2", ["lb-1"]),
        ("storage-7:gossip-7", ["lb-2", "lb-3"]),
    ],
)
def test_clients_talk_through_the_link(cluster, link, balancers):
    """For a balancer's link, clients use that balancer;
    between servers, those of the region in turn.
    """
    assert balancers_for(cluster, Link.parse(link)) == balancers


def test_each_step_writes_a_fresh_key_and_reads_it(cluster, world):
    """Answers name the requests as receipts do, and include the ledger's verdict."""
    found = steps(traffic_through(cluster, "lb-2", "lb-3"))
    assert [a.request for a in found] == [
        f"{method} /straybit-trial/t/{n}" for n in (0, 1) for method in ("PUT", "GET")
    ]
    assert {bucket for _, _, bucket, _ in world.calls} == {"straybit-trial"}
    assert {(a.wrong, a.lost) for a in found} == {("", False)}
    assert [a.link for a in found] == ["client:lb-2", "client:lb-2", "client:lb-3", "client:lb-3"]


def test_what_a_client_noticed_is_in_its_answer(cluster, world):
    """A checksum that does not match, for example."""
    world.say(
        "t/0", Reply(False, 0, noticed_by="client:checksum"), Reply(True, noticed_by="client:etag")
    )
    put, get = steps(traffic_through(cluster, "lb-1"), 1)
    assert (put.noticed_by, put.lost, get.noticed_by) == ("client:checksum", False, "client:etag")


def test_refused_and_unanswered_writes(cluster, world):
    """After a 4xx the value must not be stored.

    A write without a reply may or may not be stored.
    """
    traffic = traffic_through(cluster, "lb-1")
    world.say("t/0", Reply(False, 400, "BadDigest"))
    world.say("t/1", Reply(False, 0, "gone"))
    assert [(a.wrong, a.lost) for a in steps(traffic)] == [
        ("", False),
        ("", False),
        ("", True),
        ("", False),
    ]
    world.objects["t/0"] = world.objects["t/1"] = b"something else"
    assert [a.wrong for a in reread(traffic)] == [
        "was answered with other bytes than were written"
    ] * 2


@pytest.mark.parametrize(
    ("status", "code", "noticed_by", "lost"),
    [
        (405, "MethodNotAllowed", "http:405:MethodNotAllowed", False),
        (404, "NoSuchBucket", "http:404:NoSuchBucket", False),
        (502, "BadGateway", "http:502:BadGateway", False),
        (400, "BadDigest", "", False),  # the node logs its defence
        (400, "400", "", True),  # the node could not read the request, and logs that
        (503, "SlowDown", "", True),
    ],
)
def test_an_error_is_an_effect(cluster, world, status, code, noticed_by, lost):
    """The client of a write that was refused has noticed something, or got no answer."""
    world.say("t/0", Reply(False, status, code))
    put, get = steps(traffic_through(cluster, "lb-1"), 1)
    assert (put.noticed_by, put.lost) == (noticed_by, lost)
    assert (get.noticed_by, get.lost, get.wrong) == ("", False, "")


def test_every_key_is_read_again_through_every_balancer(cluster, world):
    """After the fault each key is read through each balancer."""
    traffic = traffic_through(cluster, "lb-2", "lb-3")
    steps(traffic, 1)
    del world.objects["t/0"]
    assert [a.wrong for a in reread(traffic)] == ["was answered as if it were not there"] * 2
