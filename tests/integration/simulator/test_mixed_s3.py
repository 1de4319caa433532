"""The mixed workload on the model of S3."""

import pytest

from straybit import Kill, TrialFailed
from straybit.chaos.cluster import with_workload
from straybit.chaos.history.operations import DataModel, Origin
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.topology import Region, Topology


@pytest.fixture
def model(cluster):
    running = cluster(Topology((Region("eu", 3, 1),)))
    with with_workload(running):
        yield running


def test_the_model_takes_every_kind_of_operation(model):
    """Its reads and listings are fresh while a node is down."""
    with model.trial(Kill("storage-1"), workload="mixed") as trial:
        trial.watch(6)
    trial.expect_recovered()
    trial.expect_fresh_reads()
    trial.expect_fresh_listings()
    sent = [one.request for one in trial.history.log if one.origin is Origin.MIXED and one.is_ok]
    kinds = {getattr(request, "how", "") or type(request).__name__ for request in sent}
    assert kinds == {"Get", "Put", "PutIf", "Delete", "List", "COPY", "multipart upload"}
    assert not any(layout.left_out for layout in trial.history.layouts_of(DataModel.MIXED))


def test_cached_listings_break_only_their_promise(model, monkeypatch):
    """Each page is kept for good."""
    pages = {}
    read_page = Coordinator.page

    async def cached(self, bucket, query):
        return pages.setdefault(query.prefix, await read_page(self, bucket, query))

    with model.trial(workload="mixed") as trial:
        monkeypatch.setattr(Coordinator, "page", cached)
        trial.watch(2)
    trial.expect_fresh_reads()
    with pytest.raises(TrialFailed, match=r"fresh listings was broken .* LIST through lb"):
        trial.expect_fresh_listings()
