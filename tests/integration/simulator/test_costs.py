"""Where a trial on the model may save time and requests, and where it must not."""

import asyncio
from types import SimpleNamespace

import pytest

from straybit import BitFlip, Toxic, TrialFailed
from straybit.chaos.cluster import with_workload
from straybit.chaos.history.operations import Origin, Put
from straybit.chaos.history.problems import reported
from straybit_nodes.gossip.core import Core
from straybit_nodes.topology import Topology

LINK = "gossip-1:gossip-2"
FLIP = BitFlip(LINK, message="state", field="version", bit=62)


def test_one_refused_message_does_not_end_a_toxic(cluster):
    """A later one passes the check."""
    model = cluster(Topology.gossip_only(3), defences=["value-bounds"], recovered_s=0.5)
    toxic = Toxic("bitflip", LINK, message="state", field="version", every=1)
    with pytest.raises(TrialFailed), model.trial(toxic) as trial:
        pass
    assert trial.record.detected_by == ("value-bounds",)
    assert trial.record.outcome == "SPREAD"


def test_a_refused_flip_still_gets_time_to_spread(cluster, monkeypatch):
    """This node logs a refusal, and believes the entry most of a second later."""
    merge = Core._merge

    def believe_later(self, entries, *rest):
        is_whole = merge(self, entries, *rest)
        for entry in () if is_whole else entries:
            asyncio.get_running_loop().call_later(0.8, self.view.put, entry)
        return is_whole

    monkeypatch.setattr(Core, "_merge", believe_later)
    model = cluster(Topology.gossip_only(3), defences=["entry-digest"], recovered_s=0.5)
    with pytest.raises(TrialFailed), model.trial(FLIP) as trial:
        trial.expect_detected(by="entry-digest")
    assert trial.record.outcome == "NOTICED"


PROBE = "straybit.targets.reference.system.find_problems"


def count_late_writes(model, monkeypatch, *, probe_s, problems=()):
    """Return how often the workload writes through one balancer after a flip is removed."""
    results = iter(problems)

    def probe(*_, **__):
        model.clock.pause(probe_s)
        return reported(next(results, ()))

    monkeypatch.setattr(PROBE, probe)
    with with_workload(model), model.trial(FLIP) as trial:
        pass
    late = [one for one in trial.history.log if one.began >= trial.history.reverted]
    writes = [one for one in late if one.origin is Origin.WORKLOAD and isinstance(one.request, Put)]
    return sum(write.node == "lb-1" for write in writes)


def test_a_store_that_only_the_workload_probes_gets_no_rest(cluster, monkeypatch):
    """Each round waits for new writes through a test's own clients."""
    model = cluster(Topology.gossip_only(3), defences=["gossip-crc"])
    monkeypatch.setattr(PROBE, lambda *_, **__: model.clock.pause(0.4) or ())
    data = {}
    client = SimpleNamespace(write=data.__setitem__, read=lambda _: dict(data))
    with with_workload(model, {"gossip-1": client}), model.trial(FLIP) as trial:
        pass
    trial.expect_recovered()


def test_slow_probes_do_not_multiply_the_writes(cluster, monkeypatch):
    """There are as many as beside quick probes. They go on after a probe has failed."""
    model = cluster(defences=["gossip-crc"])
    quick = count_late_writes(model, monkeypatch, probe_s=0)
    slow = count_late_writes(model, monkeypatch, probe_s=0.4)
    relapsing = count_late_writes(model, monkeypatch, probe_s=0.4, problems=[(), (), ["down"]])
    assert 3 <= quick <= slow <= quick + 1 < relapsing
