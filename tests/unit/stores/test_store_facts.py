"""The files that describe known stores."""

import re
import subprocess

import pytest

import straybit
from straybit.backends.containers.details import Config, ContainerDetails
from straybit.stores.catalog import known_kinds, known_stores
from straybit.stores.roles import RoleMatch, match_roles
from straybit.targets.compose.containers.programs import guess_store
from straybit.targets.compose.description.stores import parse_store


@pytest.mark.parametrize(
    ("line", "store", "role", "port"),
    [
        ("redis-server *:6380", "redis", "servers", "6380"),
        ("/usr/bin/valkey-server 0.0.0.0:7000 [cluster]", "redis", "servers", "7000"),
        ("redis-sentinel *:26379 [sentinel]", "redis", "sentinels", "26379"),
        ("/usr/lib/postgresql/15/bin/postgres -D /data", "postgres", "servers", None),
        ("mongod --replSet rs0 --port 27018", "mongo", "members", "27018"),
        ("java -Dx org.opensearch.bootstrap.OpenSearch -Ehttp.port=1", "opensearch", "nodes", "1"),
        ("java -m x/org.elasticsearch.bootstrap.Elasticsearch", "elasticsearch", "nodes", None),
        ("/usr/local/bin/etcd", "etcd", "members", None),
        ("minio server --console-address :9001 /data", "minio", "servers", "9000"),
        ("/garage -c /etc/other.toml server", "garage", "nodes", None),
        ("/usr/bin/weed -logtostderr=true volume -port=8081", "seaweedfs", "volumes", "8081"),
    ],
)
def test_a_store_is_recognised_by_its_program(line, store, role, port):
    """It need not be the container's first process."""
    matches = match_roles(["/sbin/docker-init -- sh /start.sh", line])
    found = [(one.store.group, one.role.name, one.variables.get("port")) for one in matches]
    assert (store, role, port) in found


@pytest.mark.parametrize(
    "line",
    [
        "postgres_exporter",
        "sh -c redis-server x",
        "etcd grpc-proxy start",
        "mongos",
        "weed filer.sync",
    ],
)
def test_a_similar_program_is_no_store(line):
    """Nothing is written to it."""
    assert list(match_roles([line])) == []


@pytest.mark.parametrize("store", known_stores(), ids=lambda store: store.group)
def test_every_command_is_a_valid_script(store):
    """That includes the clients and the roles that no cluster of the tests has."""
    variables = dict.fromkeys(["program", "service", "family", "config_file"], "x") | store.defaults
    scripts = []
    for role in store.roles:
        templates = role.commands.values()
        for client in store.clients:
            for count in (1, 3):
                match = RoleMatch(store, role, variables).with_variables(count=count, keepers=count)
                match = match.with_variables(client=match.render(client))
                scripts += map(match.render, [store.login, role.login, *templates])
    for script in set(scripts):
        assert subprocess.run(["sh", "-n", "-c", script], check=False).returncode == 0, script


@pytest.mark.parametrize("store", known_stores(), ids=lambda store: store.group)
def test_every_login_suits_its_driver(store):
    """A store that keeps data has a driver, or speaks S3."""
    for choices in store.logins:
        login = dict.fromkeys(choices, "$NAME")
        assert (
            parse_store("store", {"kind": store.kind, "tls": True, **login}).texts().items()
            >= login.items()
        )
    has_data = any(role.files for role in store.roles)
    assert has_data == (store.kind in known_kinds() or store.s3_keys is not None)


@pytest.mark.parametrize("store", known_stores(), ids=lambda store: store.group)
def test_every_check_has_a_pattern(store):
    """None of them matches just any line."""
    used = {store.message_check}
    used.update(files.check for role in store.roles for files in role.files)
    assert used - {""} <= store.checks.keys()
    assert not any(re.search(pattern, "") for pattern in store.checks.values())


@pytest.mark.parametrize("store", known_stores(), ids=lambda store: store.group)
def test_every_weakness_names_real_faults(store):
    """With a misspelt one, it would never be shown."""
    names = {name for one in store.weaknesses for name in one.faults}
    assert names <= {*straybit.__all__, "outrun_log"}


@pytest.mark.parametrize(
    ("image", "command", "group"),
    [
        ("hashicorp/consul:1.20", "docker-entrypoint.sh agent -server", "consul"),
        ("registry.test:5000/minio@sha256:00", "server /data", "minio"),
        ("shop-storage", "/usr/bin/weed server", "seaweedfs"),
        ("prom/consul-exporter", "consul_exporter --consul.server=consul:8500", None),
    ],
)
def test_a_store_is_guessed_before_it_starts(image, command, group):
    """Its image or its command names it."""
    store = guess_store(ContainerDetails(config=Config(image=image, cmd=tuple(command.split()))))
    assert (store and store.group) == group
