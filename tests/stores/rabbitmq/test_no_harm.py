"""straybit's messages reach no queue of the user, and raise no alarm."""

import json
import shlex

import pytest
from store_clusters import start_driven

from straybit.targets.cluster import cluster_of

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


def test_rabbitmq_drops_no_message_into_a_queue_of_the_user(project):
    """A policy for all queues has a dead-letter exchange. Its limits and the alarms count."""
    with start_driven(project, {"image": "straybit-store:rabbitmq"}, kind="rabbitmq") as system:
        cluster = cluster_of(system)
        (store,) = system.data.stores

        def control(*words):
            return cluster.exec("db", shlex.join(["rabbitmqctl", "--silent", *words]), within_s=60)

        with store.connection("db") as driver:
            dead = f"{driver.run.name}_dead"
            driver.create_topic(dead)
            policy = {"dead-letter-exchange": "", "dead-letter-routing-key": dead, "max-length": 5}
            control("set_policy", "all", r"_\d+$", json.dumps(policy))
            topic = store.topics.ensure(driver)
            driver.send(topic, [b"message"] * 50)
            assert driver._status_of(topic).messages == 5
            assert driver._status_of(dead).messages == 0
        assert "a policy's max-length on db" in store.room.review()

        control("clear_policy", "all")
        assert store.room.review() == ""
        control("set_disk_free_limit", "1000000GB")
        assert "disk_free_limit on db" in store.room.review()
        control("set_vm_memory_high_watermark", "absolute", "10MB")
        assert "vm_memory_high_watermark on db" in store.room.review()
