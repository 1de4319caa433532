"""The behaviour of a reference cluster that does not depend on a backend,
tested with fakes or on the simulator.
"""

import threading
from collections import Counter
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from straybit import BitFlip
from straybit.backends import BackendError
from straybit.targets.reference.beliefs import Entry, WrongValue
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.control import Announcement, ControlError, StoredObject, View
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_faults.client import ProxyError
from straybit_faults.clock import RemoteClock
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Region, Topology

SMALL = Topology((Region("eu", 3, 2),))


class Recorder:
    """Services, observers and anything else that a cluster closes: records the calls, in order."""

    def __init__(self):
        self.calls = []
        self.error = None
        self.paused = set()

    def named(self, name):
        """Something that reports its end under that name."""
        return SimpleNamespace(close=lambda: self.calls.append(f"close {name}"))

    def end(self):
        self.calls.append("stop services")
        if self.error:
            raise self.error

    def clean(self, keep):
        self.calls.append("keep data" if keep else "remove data")

    def pid(self, name):
        return len(name)

    def exits(self):
        return ("an exit",)

    def running(self, name):
        return name not in self.paused

    def __getattr__(self, does):
        """Record what is done to a service: `kill`, `pause` or `terminate`."""
        return lambda name: self.calls.append(f"{does} {name}")


@pytest.fixture
def recorder():
    return Recorder()


@pytest.fixture
def make(recorder, tmp_path):
    """Creates clusters whose services are recorded calls."""

    def make(spec=Spec(topology=SMALL), **how):  # noqa: B008 - frozen
        names = [service.name for service in SMALL.services()]
        how = {"proxy": SimpleNamespace(), **how}
        how["proxy"].clock = RemoteClock()
        return ReferenceCluster(
            spec,
            tmp_path,
            backend="none",
            services=recorder,
            controls={name: recorder.named(name) for name in names},
            endpoints={name: f"http://{name}" for name in names if name.startswith("lb")},
            observers=SimpleNamespace(
                catch_up=lambda: recorder.calls.append("read the logs"), gaps=Counter()
            ),
            **how,
        )

    return make


def no_answer():
    raise ControlError("it does not answer")


def silence(cluster):
    """Let no service answer."""
    for service in cluster.topology.services():
        cluster.control(service.name).view = no_answer


@pytest.fixture
def agreeing(make):
    """A cluster whose services agree about all members, and store nothing."""
    with make() as cluster:
        entries = {m.name: Entry(m.address, 1, 0, 1, 1) for m in SMALL.members()}
        for service in SMALL.services():
            said = Announcement(service.address, status=1, generation=1, heartbeats=1)
            view = View(
                service.name,
                1.0,
                "running",
                entries,
                originated=said if service.name in entries else None,
            )
            control = cluster.control(service.name)
            control.view, control.objects = lambda view=view: view, list
        yield cluster


def change_view(cluster, name, **changes):
    """Change fields of the view that a service reports."""
    view = replace(cluster.control(name).view(), **changes)
    cluster.control(name).view = lambda: view


def believe(cluster, holder, owner, **changes):
    """Change what `holder` believes about `owner`."""
    entries = cluster.control(holder).view().entries
    change_view(cluster, holder, entries={**entries, owner: replace(entries[owner], **changes)})


def test_closing_stops_the_services_and_then_removes_their_data(recorder, make):
    """Closing stops the services, closes what was kept and removes the data, only once."""
    with make() as cluster:
        made = [cluster.keep("a client", lambda: recorder.named("the client")) for _ in range(2)]
        assert made[0] is made[1]
        assert not cluster.closed
    assert cluster.closed
    cluster.close()
    assert (recorder.calls[0], recorder.calls[-1]) == ("stop services", "remove data")
    names = [service.name for service in SMALL.services()]
    assert sorted(recorder.calls[1:-1]) == sorted(
        ["read the logs", *(f"close {name}" for name in ("the client", *names))]
    )


def test_a_closed_cluster_has_no_threads(make):
    """Closing a cluster ends its threads, since many clusters may run in one process."""
    before = {*threading.enumerate()}
    with make() as cluster:
        cluster.side_by_side(str, ["lb-1", "lb-2"])
        workers = {
            thread for thread in threading.enumerate() if thread.name.startswith("straybit-control")
        } - before
        assert workers
    assert not [thread for thread in workers if thread.is_alive()]


@pytest.mark.parametrize(
    ("spec", "asked", "end"),
    [(True, None, "keep data"), (False, True, "keep data"), (True, False, "remove data")],
)
def test_data_is_kept_on_request(recorder, make, spec, asked, end):
    """The `keep` argument of `close` overrides the one in the spec."""
    make(Spec(topology=SMALL, keep=spec)).close(keep=asked)
    assert recorder.calls[-1] == end


@pytest.mark.parametrize(
    ("run", "known", "left"),
    [
        ("", "", "processes"),
        ("a-run", "", "containers of the run a-run"),
        ("a-run", "a network", "a network"),
    ],
)
def test_a_cluster_that_cannot_be_stopped_says_what_may_be_left(recorder, make, run, known, left):
    """Everything else is closed and removed all the same."""
    recorder.error = BackendError("lb-1 does not end")
    recorder.error.left = known
    with pytest.raises(BackendError, match="lb-1 does not end") as failed:
        make(run=run).close()
    assert failed.value.left == left
    assert recorder.calls[-1] == "remove data"


def test_unknown_names_are_refused_with_those_there_are(make):
    """Unknown names are refused for control ports and balancers,
    and the error lists the balancers.
    """
    with make() as cluster:
        assert cluster.endpoint("lb-2") == "http://lb-2"
        with pytest.raises(
            ValueError, match=r"'gossip-1' is not a balancer of this cluster; it has lb-1, lb-2"
        ):
            cluster.endpoint("gossip-1")
        for use in (cluster.control, cluster.pid, cluster.pause):
            with pytest.raises(ValueError, match="gossip-9"):
                use("gossip-9")


def test_what_runs_is_asked_of_the_backend(recorder, make):
    """A paused balancer is out of service,
    and the proxy has a process although it is not a service.
    """
    with make() as cluster:
        recorder.paused = {"lb-1", "gossip-2"}
        assert cluster.endpoints() == {"lb-2": "http://lb-2"}
        assert {s.name for s in SMALL.services()} - {
            s.name for s in cluster.services()
        } == recorder.paused
        assert (cluster.pid("proxy"), cluster.pid("lb-1"), cluster.exits()) == (5, 4, ("an exit",))
        assert (cluster.server("storage-2"), cluster.server("client")) == ("gossip-2", "client")


@pytest.mark.parametrize("ends", ["kill", "pause", "terminate"])
def test_what_a_service_said_before_it_ended_is_remembered(recorder, make, ends):
    """A service's last announcement is remembered,
    so it does not count as damage when others repeat it.
    """
    last_words = Announcement(
        address=7, status=1, generation=2, heartbeats=3, earlier=frozenset({(2, 1)})
    )
    cluster = make()
    cluster.control("gossip-2").view = lambda: View(
        "gossip-2", 1.0, "running", {}, originated=last_words
    )
    getattr(cluster, ends)("gossip-2")
    assert (dict(cluster.said), recorder.calls) == ({"gossip-2": last_words}, [f"{ends} gossip-2"])


def test_a_service_that_is_away_disagrees_unless_that_is_tolerated(recorder, agreeing):
    """A paused or stopped service counts as a disagreement unless that is tolerated,
    and its view is ignored.
    """
    assert agreeing.disagreements() == agreeing.away() == ()
    recorder.paused = {"storage-1"}
    change_view(agreeing, "storage-2", state="stopped", entries={})
    assert (
        agreeing.disagreements()
        == agreeing.away()
        == ("storage-1 is not in service", "storage-2 is stopped")
    )
    others = {service.name for service in SMALL.services()} - {"storage-1", "storage-2"}
    assert agreeing.disagreements(tolerate_away=True) == agreeing.disagreements(others) == ()


def test_only_the_named_members_are_expected(agreeing):
    """A member must have announced itself and be in every view,
    unless the check is limited to other services.
    """
    change_view(agreeing, "lb-2", originated=None, entries={})
    own = {"gossip-1": agreeing.control("gossip-1").view().entries["gossip-1"]}
    change_view(agreeing, "gossip-1", entries=own)
    assert {"lb-2 has not announced itself yet", "gossip-1's view lacks gossip-2"} <= set(
        agreeing.disagreements()
    )
    assert agreeing.disagreements(["gossip-1"]) == ()


def test_a_version_ahead_of_an_owner_that_answers_is_wrong(agreeing):
    """Only an owner that does not answer may have counted more heartbeats than it reported."""
    believe(agreeing, "lb-1", "gossip-2", version=2)
    assert agreeing.wrong() == (WrongValue("lb-1", "gossip-2", "version", 2),)
    agreeing.control("gossip-2").view = no_answer
    assert agreeing.wrong() == ()


def test_a_paused_service_is_judged_by_its_last_view(recorder, agreeing):
    """A wrong value counts while its holder is paused; once it resumes, only new answers count."""
    believe(agreeing, "lb-1", "gossip-2", address=7)
    agreeing.pause("lb-1")
    recorder.paused, agreeing.control("lb-1").view = {"lb-1"}, no_answer
    assert agreeing.wrong() == (WrongValue("lb-1", "gossip-2", "address", 7),)
    agreeing.unpause("lb-1")
    recorder.paused = set()
    assert agreeing.wrong() == ()


def test_gaps_in_a_log_count_as_unwritten_lines(agreeing):
    """Lines that are missing from a service's log are added to those that it could not write."""
    change_view(agreeing, "gossip-2", unwritten=3)
    agreeing.observers.gaps["gossip-2"] = 2
    assert [view.unwritten for view in agreeing.views(["gossip-1", "gossip-2"]).values()] == [0, 5]


def test_what_a_test_left_behind_is_listed(agreeing):
    """Silent services, changed settings and buckets are traces,
    except for the buckets of trials and probes.
    """
    assert list(agreeing.traces()) == []
    agreeing.control("lb-1").view = agreeing.control("storage-1").objects = no_answer
    change_view(agreeing, "storage-2", changed=("its disk has 0 bytes free",))
    stored = [
        StoredObject(bucket, key, 0, "", 0, 0)
        for bucket in ("photos", "straybit-trial")
        for key in ("", "k")
    ]
    agreeing.control("storage-3").objects = lambda: stored
    assert list(agreeing.traces()) == [
        "it does not answer",
        "it does not answer",
        "storage-2: its disk has 0 bytes free",
        "storage-3 keeps the bucket photos",
    ]


def test_a_client_has_the_keys_and_the_deadline_of_its_cluster(make, monkeypatch):
    """A client signs with the keys that the nodes require,
    and waits as long as the cluster's rules say.
    """
    monkeypatch.setattr(
        "straybit.targets.reference.cluster.S3",
        lambda url, _, **how: SimpleNamespace(url=url, **how),
    )
    client = make(Spec(topology=SMALL, rules=Rules(deadline_s=2.0), keys=("access", "secret"))).s3(
        "lb-2"
    )
    assert (client.url, client.deadline_s, client.keys) == (
        "http://lb-2",
        2.0,
        ("access", "secret"),
    )


@pytest.fixture
def simulated():
    """Two simulated gossip nodes, started without any options."""
    with SimBackend() as backend:
        yield backend.start(Topology.gossip_only(2))


def test_members_count_heartbeats_by_default(simulated):
    """Timers are on unless a cluster is started without them."""
    before = simulated.said["gossip-1"].heartbeats
    simulated.clock.pause(2 * simulated.spec.rules.heartbeat_interval_s)
    assert simulated.control("gossip-1").view().originated.heartbeats > before


def test_a_trial_has_seed_0_and_no_aftershock_by_default(simulated):
    """The replay command of a plain trial names seed 0.

    A trial with an aftershock would have no such command.
    """
    with simulated.trial(
        BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62, control=True)
    ) as trial:
        pass
    assert " --seed 0" in trial.record.replay


def test_a_member_that_left_is_away_and_leaves_a_trace(simulated):
    """A member that leaves stops, and announces a status that a new cluster would not have."""
    simulated.control("gossip-2").leave()
    assert simulated.away() == ("gossip-2 is stopped",)
    assert list(simulated.traces()) == ["gossip-2 announces status 254"]


def test_owners_are_asked_once_if_nothing_is_wrong(agreeing):
    """A check of a healthy cluster costs one call to each service."""
    control = agreeing.control("gossip-2")
    control.view = Mock(wraps=control.view)
    assert (agreeing.wrong(), control.view.call_count) == ((), 1)


@pytest.mark.parametrize("answers_again", [True, False])
def test_an_owner_is_asked_again_before_a_value_counts_as_wrong(make, answers_again):
    """An owner is asked again, even if it no longer answers,
    since it may have announced a new value meanwhile.
    """
    cluster, asked = make(), Counter()
    owner = cluster.topology.service("gossip-2")

    def view(name):
        asked[name] += 1
        if name == "gossip-2" and asked[name] > 1 and not answers_again:
            raise ControlError("gossip-2 does not answer")
        said = Announcement(address=owner.address, status=1, generation=1, heartbeats=asked[name])
        entries = {"gossip-2": Entry(owner.address, 1, 0, 1, 2)}
        return View(name, 1.0, "running", entries, originated=said if name == "gossip-2" else None)

    for service in cluster.topology.services():
        cluster.control(service.name).view = lambda name=service.name: view(name)
    assert cluster.wrong() == ()
    assert asked["gossip-2"] == 2


def test_a_service_that_does_not_answer_is_a_reason_to_begin_no_trial(make):
    """A service that does not answer is a reason for doubt, because its state is unknown."""

    class Proxy:
        def doubts(self):
            return ()

    cluster = make(proxy=Proxy())
    silence(cluster)
    assert "it does not answer" in cluster.doubts()


def test_a_service_that_was_silent_before_it_was_paused_believed_nothing_wrong(make):
    """A paused service is judged by its last answer,
    so one that never answered holds nothing wrong.
    """
    cluster = make()
    silence(cluster)
    cluster.pause("gossip-1")
    assert cluster.wrong() == ()


def test_a_proxy_that_does_not_answer_is_a_reason_to_begin_no_trial(make):
    """A proxy that does not answer is a reason for doubt, because toxics may be left on it."""

    class Gone:
        def doubts(self):
            raise ProxyError("the proxy does not answer")

    assert make(proxy=Gone()).doubts() == ("the proxy does not answer",)


def test_a_stall_is_as_long_as_most_of_a_timeout(make):
    """The stall threshold is 60% of the connect timeout, so it grows with slow motion."""
    with make() as cluster:
        assert cluster.watch_host().stall_s == pytest.approx(
            0.6 * cluster.spec.rules.connect_timeout_s
        )


def test_a_second_proxy_in_front_is_known(make):
    """A cluster knows if a second proxy is in front,
    which hides whether a caller received a reply.
    """
    with make() as alone, make(network=SimpleNamespace()) as both:
        assert (alone.fronted, both.fronted) == (False, True)
