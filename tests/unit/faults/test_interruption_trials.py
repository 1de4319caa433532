"""Toxics that interrupt a connection are faults of a trial, with flip ids that replay."""

from __future__ import annotations

from typing import Any

import pytest

from straybit import Outcome, Toxic
from straybit.chaos.faults.flips import check_flip, toxic_of
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_faults.flip import Flip, FlipIdError
from straybit_nodes.topology import Topology


def play(fault: Flip) -> Any:
    """Return the record of a trial on a new simulated cluster."""
    with SimBackend() as backend, backend.start(Topology.gossip_only(6)).trial(fault) as trial:
        pass
    return trial.record


@pytest.mark.parametrize(("kind", "more"), [("disconnect", {}), ("stall", {"delay": 50})])
def test_a_trial_is_valid_and_its_flip_id_replays(kind: str, more: dict[str, Any]) -> None:
    """The id in the receipt hits the same message again."""
    aim = {"wire": "gossip", "message": "state", "ordinal": 1, "min_size": 8}
    first = play(Toxic(kind, "gossip-1:gossip-2", **aim, **more))
    (receipt,) = first.receipts
    assert (first.outcome, receipt.ordinal) == (Outcome.MASKED, 1)
    assert receipt.flip.startswith(f"3/gossip-1:gossip-2/up/toxic/{kind}/")
    assert play(Flip.parse(receipt.flip)).receipts == first.receipts


@pytest.mark.parametrize("links", [[], ["lb-2:storage-2", "lb-3:storage-2"]])
def test_the_links_of_an_outage_survive_the_flip_id(links: list[str]) -> None:
    """The proxy gets a list and a boolean, not their text."""
    fault = Toxic("outage", "lb-1:storage-2", message="request", deliver=True, links=links)
    attributes = toxic_of(Flip.parse(str(fault)), Topology()).attributes
    assert (list(attributes["links"]), attributes["deliver"]) == (links, True)


@pytest.mark.parametrize(
    ("kind", "more", "says"),
    [
        ("outage", {"links": ["lb-1:nobody"]}, "no link lb-1:nobody"),
        ("reset_peer", {}, "disconnect"),
    ],
)
def test_impossible_faults_are_refused(kind: str, more: dict[str, Any], says: str) -> None:
    """The trial refuses them before anything is armed."""
    with pytest.raises(FlipIdError, match=says):
        check_flip(Toxic(kind, "lb-1:storage-2", message="request", **more), Topology())
