"""straybit's index stays out of the user's way."""

import pytest
from store_clusters import start_driven

from straybit.targets.cluster import cluster_of

from .rest import CURL, PATIENTLY, put

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


def test_straybits_index_is_in_no_search_or_alias_of_the_user(project):
    """It also heeds the watermark that would make all indices read-only."""
    environment = ["discovery.type=single-node", "DISABLE_SECURITY_PLUGIN=true"]
    service = {"image": "straybit-store:opensearch", "environment": environment}
    with start_driven(project, service, kind="opensearch") as system:
        (store,) = system.data.stores
        search = f"{CURL['opensearch']}/_search {PATIENTLY}"
        cluster_of(system).exec("db", f"{CURL['opensearch']}/_refresh?expand_wildcards=all")
        assert "sbdata" not in cluster_of(system).exec("db", search)

        def review_after(path, body):
            put(project, "opensearch", path, body, "db")
            return store.room.review()

        assert review_after("_template/a", {"index_patterns": ["o*"], "aliases": {"a": {}}}) == ""
        disk = "cluster.routing.allocation.disk"
        settings = {f"{disk}.watermark.{name}": "1pb" for name in ("low", "high", "flood_stage")}
        assert (
            review_after("_cluster/settings", {"transient": {f"{disk}.threshold_enabled": True}})
            == ""
        )
        assert "flood_stage on db" in review_after("_cluster/settings", {"transient": settings})

        legacy = {"index_patterns": ["*"], "aliases": {"old": {}}}
        assert "to the alias old" in review_after("_template/b", legacy)
        composable = {"index_patterns": ["s*"], "template": {"aliases": {"new": {}}}}
        assert "to the alias new" in review_after("_index_template/c", composable)
