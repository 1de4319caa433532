"""What `init` finds in the command lines and files of Kafka's images."""

import re

import pytest

from straybit.stores.catalog import known_stores
from straybit.stores.logins import find_logins, search_configs
from straybit.stores.references import LoginSource, resolve
from straybit.stores.roles import store_in
from straybit.targets.compose.description.stores import parse_store
from straybit.targets.compose.drafting.listeners import ports_to_try

KAFKA = next(store for store in known_stores() if store.kind == "kafka")
JVM = "-Xmx1G -Dlog4j.configuration=file:/etc/kafka/log4j.properties -cp /libs/kafka.jar"


def with_file(text):
    return LoginSource({}, read_file=lambda _: text)


@pytest.mark.parametrize(
    ("start", "config"),
    [
        (f"/opt/java/openjdk/bin/java {JVM} kafka.Kafka", "/opt/kafka/config/server.properties"),
        ("/opt/kafka/kafka.Kafka start --config", "/opt/kafka/config/server.properties"),
        (f"java {JVM} kafka.Kafka", "/etc/kafka/kafka.properties"),
        (f"java {JVM} kafka.Kafka", "/opt/bitnami/kafka/config/server.properties"),
    ],
    ids=["apache", "native", "confluent", "bitnami"],
)
def test_a_broker_is_recognised_with_its_file(start, config):
    """The file of its logger is not taken for that."""
    line = f"{start} {config}"
    assert store_in([line]) == KAFKA
    assert re.findall(KAFKA.config, line) == [config]


@pytest.mark.parametrize(
    "main",
    [
        "org.apache.zookeeper.server.quorum.QuorumPeerMain",
        "org.apache.kafka.connect.cli.ConnectDistributed",
        "kafka.docker.KafkaDockerWrapper setup",
    ],
)
def test_another_program_of_the_image_is_no_broker(main):
    """It has the same class path."""
    assert store_in([f"java {JVM} {main} /etc/kafka/other.properties"]) is None


def test_listeners_are_matched_by_name():
    """Their order and ports may differ, and an advertised port is not in the container."""
    files = {
        "a": "listeners=OLD://:1\nlisteners=CONTROLLER://:9093,IN://a:9092,OUT://[::]:29091",
        "b": "listeners=OUT://0.0.0.0:29092, IN://:9092\nadvertised.listeners=OUT://localhost:2",
    }
    lists = {name: search_configs(KAFKA.listeners, with_file(files[name]), ["f"]) for name in files}
    assert ports_to_try(lists) == [{"a": 9092, "b": 9092}, {"a": 29091, "b": 29092}]


@pytest.mark.parametrize(
    "text",
    [
        'ssl.key.password=x\nsasl.jaas.config=Scram required username="shop" password="tulip";',
        'listener.name.out.plain.sasl.jaas.config=Plain required user_shop="tulip";',
        'Client { username="x" password="x"; };\nKafkaServer {\nusername="shop"\npassword="tulip";',
    ],
)
def test_a_login_is_found_in_jaas(text):
    """The description gets the place of the password."""
    sources = [with_file(text)]
    _, login = find_logins(KAFKA, sources, ["/file"])
    assert "tulip" not in str(login)
    assert [resolve(login[key], sources) for key in ("user", "password")] == ["shop", "tulip"]


@pytest.mark.parametrize(("nodes", "copies", "in_sync"), [(1, 1, 1), (2, 2, 1), (5, 3, 2)])
def test_the_default_topic_fits_the_cluster(nodes, copies, in_sync):
    """If it has several copies, it takes messages without one of them."""
    settings = parse_store("kafka", {"kind": "kafka"}).for_nodes(nodes)
    assert (settings.replication_factor, settings.min_insync_replicas) == (copies, in_sync)
