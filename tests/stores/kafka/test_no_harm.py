"""straybit's messages reach no consumer of the user."""

import json
from contextlib import closing

import pytest
from drafting import prepare

from straybit import Compose
from straybit.backends.clock import LIVE
from straybit.stores.kafka.driver import GroupMember
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


def test_a_kafka_consumer_with_a_pattern_stops_the_writes(project):
    """It shows only once it has found a topic of straybit."""
    stores = {"kafka": {"kind": "kafka", "nodes": ["a", "b", "c"], "port": 19092}}
    description = json.dumps({"copy": False, "stores": stores})
    project.start(f"{prepare(project, 'kafka')}x-straybit: {description}")
    with start_target(Compose(project.compose_file)) as system:
        (store,) = system.data.stores
        assert store.room.review() == ""
        with store.connection("a") as driver:
            topic = store.topics.ensure(driver)
            with closing(Mirror.through(driver.node, topic, timeout_ms=10_000)) as mirror:
                mirror._consumer.unsubscribe()
                mirror._consumer.subscribe(pattern=".*")

                def is_noticed():
                    mirror.poll()
                    return "the consumer group mirror subscribes" in store.room.review()

                assert LIVE.wait_until(is_noticed, 60)


class Mirror(GroupMember):
    def _options(self):
        return super()._options() | {"group_id": "mirror"}
