"""The suite and the description that `straybit init --file` drafts."""

import ast
import dataclasses
import re
from dataclasses import replace

import pytest
from ruamel.yaml import YAML

from straybit.chaos.history.own_data import Place
from straybit.chaos.history.survey import Dataset, NodeSurvey, StoreSurvey
from straybit.engine.capture.messages import CapturedMessage
from straybit.stores.roles import match_roles
from straybit.targets.compose.description.description import Description, S3Settings
from straybit.targets.compose.description.stores import parse_store
from straybit.targets.compose.drafting.backup_jobs import find_backup_jobs
from straybit.targets.compose.drafting.data_places import DataPlace
from straybit.targets.compose.drafting.description import DescriptionDraft
from straybit.targets.compose.drafting.draft import SuiteDraft
from straybit.targets.compose.drafting.risks import list_risks
from straybit.targets.compose.drafting.seen import (
    SeenApplication,
    SuggestedBackup,
    TriedCaller,
    TriedCommand,
    TriedEndpoint,
    TriedStore,
    known_clusters,
)
from straybit.targets.compose.network.traffic import link_nodes
from straybit_faults.wire import Direction, Field, FieldClass

IMAGES = {"edge": "nginx", "blobs": "minio", "a": "node", "b": "node", "c": "node"}
PAIR = {"b:a": "turns"}
TRIO = {"b:a": "turns", "c:a": "turns"}
ETCD = dict.fromkeys("abc", "etcd")
KEYS = {"put": {"a": "put"}, "get": {"a": "get"}}
LINEARIZABLE = "\n    trial.expect_linearizable()"
ROT = """
    with cluster.trial(BitRot(node"""
FAILOVER = "\n        trial.expect_available()"
DATA = {"write": {"a": "put", "b": "put"}, "read": {"a": "get", "b": "get"}}


class Drafts:
    def __init__(self, links, *, description=(), programs=(), s3_ports=(), **facts):
        matches = {name: next(match_roles([line])) for name, line in dict(programs).items()}
        seen = SeenApplication(
            description=Description(**dict(description)),
            services=list(IMAGES),
            images=IMAGES,
            nodes=sorted({*matches, *(node for link in links for node in link_nodes(link))}),
            links=links,
            known=known_clusters(matches, links),
            s3={
                name: TriedEndpoint(S3Settings("KEY", "SECRET", port), "no keys")
                for name, port in dict(s3_ports).items()
            },
            **{"processes": {name: [line] for name, line in dict(programs).items()}, **facts},
        )
        draft = DescriptionDraft(seen, taken=description)
        suite = SuiteDraft(seen, draft)
        self.tests = suite.source()
        self.risks = list_risks(seen)
        self.budget_s = suite.recovery_budget_s
        self.omissions = " ".join(suite.omissions)
        self.description = draft.text("../compose.yaml")
        self.blanks = [re.match(r".*? in `[^:]*", blank)[0] for blank in draft.blanks()]
        ast.parse(self.tests)


def tried(kind, nodes, *, error="", **settings):
    settings = parse_store(kind, {"kind": kind, "nodes": list(nodes), **settings})
    return TriedStore(
        settings,
        error,
        is_rejected="login" in error,
        has_leader=len(nodes) > 1,
        candidates=len(nodes),
    )


def postgres_pair(*, error="", **facts):
    store = tried("postgres", "ab", error=error, user="$POSTGRES_USER", port={"a": 1, "b": 2})
    return Drafts(PAIR, programs={"a": "postgres", "b": "postgres"}, stores=[store], **facts)


def with_keys(links=TRIO, programs=ETCD, **facts):
    by_kind = {
        kind: [name for name in programs if programs[name] == kind] for kind in programs.values()
    }
    stores = [tried(kind, nodes) for kind, nodes in by_kind.items()]
    return Drafts(links, programs=programs, stores=stores, **facts)


def datagrams(*times, kind="ping", field_class=FieldClass.CHECKSUM):
    return [
        CapturedMessage(
            link="b:a",
            wire="memberlist",
            connection=0,
            direction=Direction.UP,
            kind=kind,
            identity="",
            data=bytes(40),
            fields=(Field("bytes", 0, 40, field_class),),
            at=at,
            udp_port=7946,
        )
        for at in times
    ]


def test_a_known_store_has_no_blanks():
    """It is a group by itself, and its tests use the leader."""
    drafts = postgres_pair()
    assert drafts.blanks == []
    lines = [
        "kind: postgres",
        "nodes: [a, b]",
        "port: {a: 1, b: 2}",
        'user: "$$POSTGRES_USER"',
        "synchronous_commit: default  # or off",
    ]
    assert "\n      ".join(["  stores:\n    postgres:", *lines]) in drafts.description
    assert "match your application" in drafts.description
    assert "groups" not in drafts.description
    for call in ("cluster.leader()", 'within="postgres"', "write=True"):
        assert call in drafts.tests


@pytest.mark.parametrize(
    ("error", "blank"), [("a rejects the login", "PASSWORD"), ("b is unhealthy", "`skip: true`")]
)
def test_a_driver_that_fails_is_named(error, blank):
    """The error is a comment, and no test needs the driver."""
    drafts = postgres_pair(error=error)
    assert drafts.blanks == [f"{blank} in `stores` of postgres"]
    assert f"# {error}\n    postgres:" in drafts.description
    assert ("password: PASSWORD" in drafts.description) == (blank == "PASSWORD")
    assert "write=True" not in drafts.tests
    assert "leader()" not in drafts.tests


def sentinel(error="", **facts):
    programs = {"a": "redis-server *:1", "b": "redis-server *:1", "c": "redis-sentinel *:2"}
    commands = {"healthy": {"c": TriedCommand("cli $X", error)}}
    return Drafts(
        TRIO, programs=programs, commands=commands, stores=[tried("redis", "ab")], **facts
    )


def test_a_node_without_data_keeps_its_command():
    """One that fails becomes a blank, with the error and the command as comments."""
    assert "    redis: [a, b, c]\n" in sentinel().description
    assert "  healthy:\n    c: |-\n      cli $$X\n" in sentinel().description
    drafts = sentinel("no\nsuch user")
    assert drafts.blanks == ["COMMAND in `healthy` of c"]
    assert "# no such user\n    #   cli $$X\n    c: COMMAND" in drafts.description


@pytest.mark.parametrize(
    ("program", "budget_s"),
    [("postgres", 30), ("minio server", 60), ("mongod", 60), ("consul agent", 90)],
)
def test_the_budget_allows_for_the_timers_of_the_store(program, budget_s):
    """The slowest store decides: Consul may take 30 s before it even tries to reconnect."""
    assert Drafts({}, programs={"a": "postgres", "b": program}).budget_s == budget_s


@pytest.mark.parametrize(("start_s", "budget_s"), [(4.0, 30), (41.0, 90)])
def test_the_budget_allows_for_the_start_of_the_application(start_s, budget_s):
    """It has twice that time, unless a store needs more."""
    assert Drafts({}, programs={"a": "postgres"}, start_s=start_s).budget_s == budget_s


def test_only_a_store_that_can_fail_over_must_do_so():
    """Two members of etcd have no majority without one, and nothing promotes a plain standby."""
    assert FAILOVER in with_keys().tests
    assert FAILOVER in sentinel().tests
    for drafts in (postgres_pair(), with_keys(PAIR, dict.fromkeys("ab", "etcd"))):
        assert FAILOVER not in drafts.tests
        assert "No test of a failover" in drafts.omissions


def test_a_full_copy_is_drafted_where_it_is_quick_and_safe():
    """Each omission has its reason."""
    assert 'follower("etcd")\n    with cluster.trial(Kill(node))' in with_keys().tests
    assert "Pause(node)) as trial:\n        trial.outrun" in with_keys(unkillable={"a": "x"}).tests
    slow = replace(tried("etcd", "abc"), why_no_copy_test="it is slow")
    for drafts, reason in [
        (Drafts(TRIO, programs=ETCD, stores=[slow]), "it is slow"),
        (with_keys(PAIR, dict.fromkeys("ab", "etcd")), "that takes 3 nodes"),
        (postgres_pair(), "its nodes take none by themselves"),
        (postgres_pair(error="b is unhealthy"), "it has no working driver"),
        (Drafts(PAIR), "straybit cannot tell"),
    ]:
        assert "  trial.outrun_log" not in drafts.tests
        assert re.search(f"No test of a full copy for [^:]+: {reason}", drafts.omissions)


def test_no_mode_is_guessed_after_a_failed_login():
    """The title of the process alone drafts no failover."""
    programs = dict.fromkeys("abc", "redis-server *:1 [cluster]")
    for error in ("", "a rejects the login"):
        drafts = Drafts(TRIO, programs=programs, stores=[tried("redis", "abc", error=error)])
        assert (FAILOVER in drafts.tests) == (not error)


def test_a_coordinator_gets_one_test():
    """The leader is cut off from it, too. Without a volume, it could not be rolled back."""
    drafts = with_keys(
        {"b:a": "turns", "a:c": "http1"},
        {"a": "postgres", "b": "postgres", "c": "etcd"},
        processes={"a": ["/usr/bin/python3 /usr/bin/patroni /patroni.yml"]},
        with_volumes=["a", "b"],
        holders=["a"],
    )
    assert f'Isolate(node), workload="mixed") as trial:{FAILOVER}' in drafts.tests
    assert drafts.tests.count('Kill("c")') == 1
    assert 'DownAndUp(["a", "b", "c"])' in drafts.tests, "the store's own test needs it, too"
    assert drafts.tests.count('"c"') == 2
    assert "cluster.leader()" not in drafts.tests  # that could be the coordinator
    assert "c has no volume" in drafts.omissions
    assert drafts.budget_s == 90


def test_two_checks_with_one_name_are_both_kept():
    """PostgreSQL and etcd each have a `wal-crc`."""
    programs = {"a": "postgres", "b": "postgres", "c": "etcd", "edge": "etcd"}
    description = with_keys({"b:a": "turns", "edge:c": "turns"}, programs).description
    assert ' wal-crc: "incorrect resource manager' in description
    assert 'etcd-wal-crc: "crc mismatch"' in description


def test_each_store_gets_its_own_leader():
    """The tests name the group when there are several."""
    programs = {"a": "postgres", "b": "postgres", "c": "etcd", "edge": "etcd"}
    drafts = with_keys({"b:a": "turns", "edge:c": "turns"}, programs)
    for group in ("postgres", "etcd"):
        assert f"    {group}:\n      kind: {group}\n" in drafts.description
        assert f'cluster.leader("{group}")' in drafts.tests


def test_servers_that_do_not_talk_are_not_replicas():
    """Each gets its own test, under its own name."""
    drafts = Drafts({}, programs={"a": "postgres", "b": "postgres"})
    assert "groups" not in drafts.description
    assert "comes_back_in_a(" in drafts.tests
    assert "comes_back_in_b(" in drafts.tests
    assert "Isolate" not in drafts.tests


def test_an_unknown_store_gets_blanks_and_no_placeholder_for_a_check():
    """Its tests name a node, and need no log line."""
    drafts = Drafts({"a#1:a#2": "turns"})
    assert drafts.blanks == [f"COMMAND in `{key}` of peers" for key in ("healthy", "write", "read")]
    assert "only_checks: true" in drafts.description
    assert "# leader: {peers: COMMAND}" in drafts.description
    assert 'node = "a#2"' in drafts.tests
    assert "write=True" not in drafts.tests


def test_a_healthcheck_replaces_healthy():
    """That goes for each service by itself, and for a known command that has failed."""
    assert Drafts(PAIR, with_healthcheck=["a"]).blanks[0] == "COMMAND in `healthy` of b"
    assert sentinel("no", with_healthcheck=["c"]).blanks == []


def test_what_the_compose_file_has_is_used_and_left_out():
    """A test does not ask for a check that the user's own `checks` lack."""
    drafts = postgres_pair(
        description={"groups": {"ring": ("b", "a")}, "checks": {"x": "y"}, **DATA}
    )
    for key in ("groups", "checks", "write", "read"):
        assert f"{key}:" not in drafts.description
    assert "  stores:\n    ring:" in drafts.description
    assert 'BitFlip("ring:ring", write=True)' in drafts.tests
    assert "wal-crc" not in drafts.tests


def test_the_tests_that_tell_most_come_first():
    """The roll must still see the data in memory, which the move to private disks would drop."""
    tests = with_keys(with_volumes=["a", "b", "c"], holders=["a"]).tests
    faults = re.findall(r"(?m)^ +with cluster\.trial\((\w+)", tests)
    assert faults[:4] == ["Kill", "Isolate", "RollingRestart", "PowerLoss"]
    assert faults[-2:] == ["Storm", "BitFlip"]


def test_the_mixed_workload_meets_a_partition_before_any_damage():
    """etcd documents linearizability, so its test asserts that."""
    drafts = with_keys(with_volumes=["a", "b", "c"], holders=["a"])
    _, after = drafts.tests.split('Isolate(node, within="etcd"), workload="mixed"')
    for call in (LINEARIZABLE, "BitRot(", "write=True"):
        assert call in after


def test_no_two_tests_have_the_same_outage():
    """The overwrites meet the one partition, or the kill of a single server."""
    for drafts in (with_keys(), postgres_pair(), with_keys({}, {"a": "etcd"})):
        assert drafts.tests.count("Isolate(node") <= 1
        assert drafts.tests.count("Kill(node)") - drafts.tests.count("trial.outrun_log()  #") == 1
        assert drafts.tests.count('workload="mixed"') == 1
        assert "also=" not in drafts.tests


@pytest.mark.parametrize(
    "facts",
    [
        pytest.param({"programs": dict.fromkeys("abc", "postgres")}, id="no promise"),
        pytest.param({"description": KEYS}, id="the user's commands"),
        pytest.param({"programs": ETCD | {"blobs": "postgres"}}, id="another store"),
        pytest.param({"s3_ports": {"blobs": 9000}}, id="S3 too"),
        pytest.param({"links": PAIR, "programs": dict.fromkeys("ab", "etcd")}, id="no majority"),
    ],
)
def test_a_promise_that_may_not_apply_is_only_a_comment(facts):
    """It would fail a correct store, or have no verdict."""
    tests = with_keys(**facts).tests
    assert "# If your store promises more" in tests
    assert LINEARIZABLE not in tests


@pytest.mark.parametrize(("kind", "program"), [("postgres", "postgres"), ("mysql", "mariadbd")])
def test_a_single_sql_server_gets_both_overwrites_and_transactions(kind, program):
    """Its only outage is a kill, and it has no storm."""
    tests = Drafts({}, programs={"a": program}, stores=[tried(kind, "a")]).tests
    assert re.findall(r"Kill\(node\)(.*)\) as", tests) == [', workload=["mixed", "transactions"]']
    assert tests.count("expect_isolation") == 1


def test_a_single_server_gets_the_mixed_workload_with_a_kill():
    """S3 needs no commands for it."""
    server = {"programs": {"blobs": "minio server"}, "s3_ports": {"blobs": 9000}}
    assert 'Kill(node), workload="mixed"' in Drafts({}, **server).tests
    assert "neither cut off nor killed" in Drafts({}, unkillable={"blobs": "x"}, **server).omissions


def test_the_users_put_gets_no_drafted_delete():
    """That would acknowledge the delete of another key."""
    assert "delete" not in Drafts(PAIR, description=KEYS).description


def test_an_unknown_store_gets_the_mixed_test_once_it_has_the_commands():
    """Until then, comments show where they go."""
    drafts = Drafts(PAIR)
    assert "  # put:\n  #   peers: |-\n  #     COMMAND\n" in drafts.description
    assert "mixed" not in drafts.tests
    assert "mixed" in Drafts(PAIR, description=KEYS).tests


def test_a_balancer_changes_the_uploads():
    """The keys are the only blanks."""
    drafts = Drafts({"edge:blobs": "http1"}, s3_ports={"edge": 80})
    assert 'FaultyBalancer("edge")' in drafts.tests
    assert 'node = "blobs"' in drafts.tests
    assert drafts.blanks == ["KEY and SECRET in `s3` of edge"]


def test_a_server_without_a_balancer_gets_a_flip_on_its_own_port():
    """The tests that don't fit are named."""
    links = {"test:blobs": "http1", "test:blobs..9000": "http1"}
    drafts = Drafts(links, s3_ports={"blobs": 9000})
    assert 'BitFlip("test:blobs..9000"' in drafts.tests
    assert "No test of a kill" in drafts.omissions


def test_an_idle_application_gets_no_suite():
    """A suite without tests would pass."""
    assert Drafts({"test:edge": "http1"}).tests == ""


def test_a_checksum_must_be_detected_only_if_its_line_is_known():
    """Otherwise the test asserts that nothing wrong is stored."""
    seen = datagrams(0, 4)
    assert (
        'by="gossip-crc"'
        in Drafts(PAIR, messages=seen, description={"checks": {"gossip-crc": "x"}}).tests
    )
    assert "test_a_flipped_bit_does_no_harm" in Drafts(PAIR, messages=seen).tests


def test_a_checksum_that_was_only_sent_briefly_is_not_flipped():
    """It may never come again."""
    drafts = Drafts(PAIR, messages=datagrams(0, 0.5))
    assert "BitFlip" not in drafts.tests
    assert "No test of a CRC" in drafts.omissions


def test_encrypted_gossip_gets_a_flip_behind_its_header():
    """Such peers are asked for their state, and not for writes."""
    seen = datagrams(0, 4, kind="datagram", field_class=FieldClass.PAYLOAD)
    drafts = Drafts({"b:a": "datagram"}, messages=seen, with_healthcheck=["a", "b"])
    assert 'BitFlip("peers:peers", message="datagram"' in drafts.tests
    assert 'field="bytes", bit=160' in drafts.tests
    assert drafts.blanks == ["COMMAND in `state` of peers"]


def test_bit_rot_goes_to_a_node_that_has_the_data():
    """The test needs no permission, so it cannot skip itself."""
    drafts = postgres_pair(with_volumes=["a", "b", "edge"], holders=["a"])
    assert f'node = "a"{ROT}, path="base/*")' in drafts.tests
    assert "pytest.skip" not in drafts.tests


def test_a_draft_in_place_only_attaches():
    """It says why the tests of disks and of new containers are missing."""
    drafts = postgres_pair(with_volumes=["a", "b"], holders=["a"], description={"copy": False})
    assert "Kill(" in drafts.tests
    assert not re.search("BitRot|PowerLoss|DownAndUp", drafts.tests)
    for faults in ("a power failure or bit rot", "`down` and `up`"):
        assert f"No test of {faults} for postgres: that needs a copy" in drafts.omissions


def test_the_users_own_read_gets_a_warning():
    """It may ask another node than the one with the bit rot."""
    drafts = Drafts(PAIR, description=DATA, with_volumes=["a", "b"], holders=["b"])
    assert "If `read` asks a leader" in drafts.tests


def test_a_single_server_beside_a_cluster_gets_bit_rot():
    """It need not be a known store."""
    links = {"edge:blobs": "http1", **PAIR}
    drafts = Drafts(links, s3_ports={"edge": 80}, with_volumes=["blobs"], holders=["blobs"])
    assert f'node = "blobs"{ROT})' in drafts.tests


def test_all_nodes_with_data_lose_power():
    """A replica that kept running would hide the loss."""
    assert 'PowerLoss("postgres")' in postgres_pair(with_volumes=["a", "b"], holders=["a"]).tests
    assert "No test of a power failure" in postgres_pair(why_no_rot={"b": "a bind mount"}).omissions


def test_bit_rot_prefers_the_leader():
    """A standby of PostgreSQL would overwrite the page from its log, and pass without checksums."""
    drafts = postgres_pair(with_volumes=["a", "b"], holders=["a", "b"])
    assert "no_client(cluster):\n    node = cluster.leader()" in drafts.tests


@pytest.mark.parametrize(
    ("facts", "fault", "reason"),
    [
        ({"with_volumes": ["a", "b"]}, "BitRot", "no data"),
        ({"with_volumes": ["a"], "holders": ["a"]}, "BitRot", "b has no volume"),
        ({"holders": ["a"], "why_no_rot": {"a": "a bind mount"}}, "BitRot", "a bind mount"),
        ({"unkillable": {"a": "it has a tmpfs"}}, "Kill", "it has a tmpfs"),
    ],
)
def test_a_fault_that_would_be_refused_is_not_drafted(facts, fault, reason):
    """The user is told why."""
    drafts = postgres_pair(**facts)
    assert fault not in drafts.tests
    assert reason in drafts.omissions


def test_clean_restarts_are_drafted_unless_a_stop_would_destroy_something():
    """They come as a roll."""
    tests = with_keys().tests
    assert 'RollingRestart("etcd")' in tests

    drafts = with_keys(unkillable={"b": "it has a tmpfs"})
    assert "Restart" not in drafts.tests
    assert "No test of a rolling restart for etcd: it has a tmpfs." in drafts.omissions


def test_the_risks_come_worst_first():
    """A safe twin has none."""

    def risks(fsync, datasets, **facts):
        node = NodeSurvey(settings={"fsync": fsync, "synchronous_commit": "on"})
        survey = StoreSurvey(name="db", nodes=dict.fromkeys("ab", node), datasets=datasets)
        stores = [replace(tried("postgres", "ab"), survey=survey)]
        return Drafts(PAIR, programs=dict.fromkeys("ab", "postgres"), stores=stores, **facts).risks

    weak = (
        Dataset("table", "alone", copies=1),
        Dataset("table", "orders", settings={"synchronous_commit": "off"}),
        *(Dataset("table", name, "is unlogged") for name in "wxyz"),
    )
    assert risks("on", (Dataset("table", "orders", copies=2),)) == []
    assert [line.partition(": ")[2] for line in risks("off", weak, unmounted=[("b", "/srv")])] == [
        "b keeps its data in /srv, which is in no volume.",
        "in db, the table w is unlogged (also x, y, and more).",
        "in db, `synchronous_commit` is off for the table orders.",
        "`fsync` is off on a, b.",
        "in db, the table alone is on only one node.",
    ]


COPY = {"copy": True}
WEB = TriedCaller(ports=[80], pages=["80/"], address="http://localhost:8080")


def test_an_application_is_rebooted_and_replaced_as_a_whole():
    """Those tests take the place of the stores' own. Only a service with a caller is updated."""
    callers = {"edge": WEB, "b": TriedCaller({"a": ("read",)}, ports=[8000])}
    facts = {"callers": callers, "callees": ["a", "b"], "with_volumes": ["a"], "holders": ["a"]}
    drafts = with_keys({}, {"a": "postgres"}, description=COPY, **facts)
    faults = re.findall(r"(?m)^ +with cluster\.trial\((\w+\(.*?\))", drafts.tests)
    assert faults == [
        "Reboot(stores_late_s=seconds)",
        "DownAndUp()",
        "OrderlyReboot()",
        'Update("b")',
        "Kill(node)",
        'BitRot(node, path="base/*")',
    ]
    assert "trial.watch(8)" in drafts.tests
    assert any("nothing would come back" in risk for risk in drafts.risks)

    in_place = with_keys({}, {"a": "postgres"}, description={"copy": False}, **facts)
    assert "Reboot" not in in_place.tests
    assert "a reboot or an update: those need a copy" in in_place.omissions


@pytest.mark.parametrize(
    ("links", "programs", "facts", "has_roll"),
    [
        pytest.param({}, {"a": "postgres"}, {"callers": {"edge": WEB}}, False, id="a database"),
        pytest.param({}, {"a": "postgres"}, {}, True, id="no reboot"),
        pytest.param(TRIO, ETCD, {"callers": {"edge": WEB}}, True, id="a cluster"),
        pytest.param({}, {"a": "nats-server"}, {"callers": {"edge": WEB}}, True, id="a broker"),
        pytest.param({}, {"a": "nats-server"}, {"with_policy": ["a"]}, False, id="no clients"),
    ],
)
def test_the_orderly_reboot_covers_the_restart_of_a_single_server(links, programs, facts, has_roll):
    """A broker's clients may take its goodbye for final, which only a restart shows."""
    store = tried(programs["a"].removesuffix("-server"), programs)
    tests = Drafts(links, description=COPY, programs=programs, stores=[store], **facts).tests
    assert ("def test_a_rolling_restart" in tests) == has_roll
    assert has_roll or "OrderlyReboot()" in tests


def test_a_service_without_a_policy_is_a_risk():
    """The others would come back without it."""
    drafts = with_keys({}, {"a": "postgres"}, callers={"edge": WEB}, with_policy=["edge"])
    assert drafts.risks == ["A reboot leaves a down, for lack of a `restart` policy."]
    assert not with_keys({}, {"a": "postgres"}, callers={"b": WEB}, with_policy="ab").risks


def test_callers_must_follow_while_the_leader_is_dead():
    """Without any, that call would be an error."""
    assert "callers=True" in with_keys(callers={"edge": WEB}).tests
    assert "callers=True" not in with_keys().tests


def test_one_service_is_enough():
    """It needs no blank, and the commands of the visitor are a comment."""
    drafts = Drafts({}, description=COPY, callers={"edge": WEB})
    assert len(functions_in(drafts.tests)) == 5
    assert drafts.blanks == []
    description = YAML(typ="safe").load(uncommented(drafts.description, "# prepare:"))["x-straybit"]
    assert description["callers"] == {"edge": {"get": "80/", "ports": [80]}}
    assert "http://localhost:8080" in description["healthy"]["visitor"]


def test_bit_rot_of_an_application_is_no_gap():
    """`write` and `read` through it would not make that test possible."""
    drafts = Drafts({}, description=COPY, callers={"edge": WEB}, with_volumes=["edge"])
    assert "No test of bit rot for edge" in drafts.tests.partition("straybit_not_applicable")[2]
    assert "straybit_not_tested" not in drafts.tests


@pytest.mark.parametrize(
    ("wire", "own_ports", "are_peers"),
    [("http1", [], False), ("http1", [9100], False), ("http1", [80], True), ("turns", [81], True)],
)
def test_a_worker_is_no_peer_of_its_api(wire, own_ports, are_peers):
    """They have the same image. A port for metrics makes no difference."""
    drafts = Drafts({"b:a": wire}, ports={"a": [80], "b": own_ports})
    assert ("peers: [a, b]" in drafts.description) == are_peers


def test_a_service_without_a_check_is_only_drafted_with_a_policy():
    """Otherwise it may be a job, which the tests would miss once it has finished."""
    callers = {"b": TriedCaller(), "c": TriedCaller()}
    drafts = with_keys({}, {"a": "postgres"}, callers=callers, with_policy=["b"])
    assert YAML(typ="safe").load(drafts.description)["x-straybit"]["callers"] == {"b": {}}


def test_a_service_that_only_has_to_run_is_not_killed():
    """No probe would tell that it works again, so that test could have no verdict."""
    callers = {"edge": WEB, "b": TriedCaller()}
    facts = {"callers": callers, "with_policy": "b", "ports": {"edge": [80]}}
    drafts = with_keys({"b:edge": "http1"}, {"a": "postgres"}, description=COPY, **facts)
    assert re.findall(r'Kill\("(\w+)"\)', drafts.tests) == ["edge"]
    assert "No test of a kill or a partition for b" in drafts.omissions


@pytest.mark.parametrize(("place", "is_filled"), [(Place.MOUNT, True), (Place.LAYER, False)])
def test_a_folder_that_was_not_written_during_init_is_filled(place, is_filled):
    """The uploads of an idle application are in one."""
    uploads = DataPlace(service="edge", kind="folder", path="/up", place=place, files=1, size=1)
    facts = {"callers": {"edge": WEB}, "ports": {"edge": [80]}, "data_places": [uploads]}
    assert ('FullDisk("edge")' in Drafts({}, description=COPY, **facts).tests) == is_filled


def uncommented(text, start):
    """Return a text without the `#` of the lines from `start` up to the next blank one."""
    before, _, rest = text.partition(start)
    block, _, after = (start + rest).partition("\n\n")
    return before + re.sub(r"(?m)^( *)# ?", r"\1", block) + "\n\n" + after


def functions_in(source):
    return [node.name for node in ast.parse(source).body if isinstance(node, ast.FunctionDef)]


def draft_backup(suggestion):
    store = dataclasses.replace(tried("etcd", "a"), backup=suggestion)
    return Drafts({}, programs={"a": "etcd"}, stores=[store])


def test_the_usual_backup_is_a_comment():
    """Without the `#`, compose turns these lines into the suggested commands."""
    drafts = draft_backup(SuggestedBackup(backup="save $A\nmv", restore_files={"a": "load $B"}))
    assert "backups" not in YAML(typ="safe").load(drafts.description)["x-straybit"]
    assert drafts.blanks == []
    description = YAML(typ="safe").load(uncommented(drafts.description, "# backups:"))
    assert description["x-straybit"]["backups"] == {
        "a": {"folder": "/backups", "backup": "save $$A\nmv", "restore_files": {"a": "load $$B"}}
    }


def test_commands_that_do_not_fit_are_left_out():
    """The comment says why."""
    description = draft_backup(SuggestedBackup(why_none="its settings are in a file")).description
    assert "The usual commands do not fit a: its settings are in a file." in description
    assert "etcdctl" not in description


def test_a_backup_of_everything_covers_each_store():
    """None is left as a comment."""
    drafts = postgres_pair(backed_up=["everything"])
    assert '\n    with cluster.trial(Disaster("everything"))' in drafts.tests
    assert "No test of a backup" not in drafts.omissions


def test_the_tests_of_a_backup_wait_for_its_commands():
    """They are a comment with its own imports, and each run says that they are missing."""
    drafts = postgres_pair()
    assert "No test of a backup for postgres: `backups` has no commands" in drafts.omissions
    assert "Disaster" not in ast.unparse(ast.parse(drafts.tests))
    start = drafts.tests.partition("remove the `#` below.\n")[2].partition("\n\n")[0]
    source = uncommented(drafts.tests, start)
    assert "\nimport pytest\n" in source
    assert "\nfrom straybit import Disaster\n" in source
    assert functions_in(source)[-4:] == [
        "test_the_backup_restores",
        "test_an_interrupted_backup_fails_or_restores",
        "test_a_storm_does_no_harm",
        "test_a_changed_write_is_not_stored",
    ]


def test_a_described_backup_is_tested():
    """The tests of another store stay a comment, and have other names."""
    drafts = with_keys({}, {"a": "etcd", "b": "postgres"}, backed_up=["a"])
    assert "from straybit import Disaster, " in drafts.tests
    assert "test_the_backup_restores" in functions_in(drafts.tests)
    assert '\n    with cluster.trial(Disaster("a", interrupt=interrupt))' in drafts.tests
    assert "# def test_the_backup_restores_in_b(cluster):" in drafts.tests
    assert re.findall(r"No test of a backup for (\w+)", drafts.omissions) == ["b"]


def place_of(kind, path, place=Place.MOUNT, **more):
    return DataPlace(service="b", kind=kind, path=path, place=place, files=1, size=1, **more)


def with_files(*places, **facts):
    return Drafts({}, callers={"b": TriedCaller(ports=[80])}, data_places=places, **facts)


def drafted_backups(drafts):
    description = YAML(typ="safe").load(uncommented(drafts.description, "# backups:"))
    return description["x-straybit"]["backups"]


def test_sqlite_and_files_get_the_test_of_a_backup():
    """The backups themselves, a cache and the mount of a single file need none."""
    drafts = with_files(
        place_of("sqlite", "/data/app.db"),
        place_of("folder", "/uploads"),
        place_of("sqlite", "/backups/app.db"),
        place_of("folder", "/cache", is_data=False),
        place_of("folder", "/app.conf", is_single_file=True),
    )
    subject = "the SQLite file /data/app.db of b and the files in /uploads of b"
    assert f"No test of a backup for {subject}: " in drafts.omissions
    assert '#     with cluster.trial(Disaster("everything"))' in drafts.tests
    assert "The commands need sqlite3 and tar in the image of b." in drafts.description
    assert list(drafted_backups(drafts)["everything"]) == ["folder", "backup", "restore_files"]


def test_a_single_server_is_backed_up_before_the_files():
    """One entry has both, since the disaster of everything takes both."""
    usual = SuggestedBackup(backup="save", restore="load")
    store = dataclasses.replace(tried("etcd", "a"), backup=usual)
    drafts = with_files(place_of("folder", "/uploads"), programs={"a": "etcd"}, stores=[store])
    ((name, entry),) = drafted_backups(drafts).items()
    assert (name, list(entry["backup"])) == ("everything", ["a", "b"])
    assert entry["restore"] == {"a": "load"}


def test_files_in_no_volume_get_no_commands():
    """No restore could reach them."""
    drafts = with_files(place_of("folder", "/uploads", Place.LAYER))
    assert "First give the files in /uploads of b a named volume." in drafts.description
    assert drafted_backups(drafts)["everything"]["backup"] == {"b": "COMMAND"}


def test_a_described_backup_of_everything_covers_the_files():
    """Its tests are no comment."""
    drafts = with_files(place_of("sqlite", "/data/app.db"), backed_up=["everything"])
    assert "No test of a backup" not in drafts.omissions
    assert "test_the_backup_restores" in functions_in(drafts.tests)


def test_a_broker_gets_no_backup():
    """The test does not support one."""
    drafts = Drafts({}, programs={"a": "nats-server"}, stores=[tried("nats", "a")])
    assert "backup" not in drafts.description + drafts.tests


@pytest.mark.parametrize(
    ("name", "service", "is_job"),
    [
        ("db-backup", {}, True),
        ("job", {"image": "restic/restic"}, True),
        ("job", {"command": ["sh", "-c", "pg_dump shop"], "entrypoint": None}, True),
        ("job", {"entrypoint": ["etcdctl", "snapshot", "save", "a.db"]}, True),
        ("job", {"volumes": [{"source": "/shop/dumps", "target": "/out"}]}, True),
        ("job", {"volumes": [{"target": "/backups"}]}, True),
        ("web", {"volumes": [{"source": "/backup/shop/html", "target": "/html"}]}, False),
        ("web", {"command": ["tcpdump"]}, False),
    ],
)
def test_a_backup_job_is_recognised(name, service, is_job):
    """Its name, image, command or mounts give it away."""
    assert find_backup_jobs({"services": {name: service}}) == [name] * is_job


def test_a_backup_job_is_named():
    """A standby that begins with pg_basebackup is none."""
    description = postgres_pair(backup_jobs=["b", "nightly"]).description
    assert "Your backup job may be nightly. " in description
    assert "backup: {nightly: COMMAND}" in description


@pytest.mark.parametrize(("image", "is_risk"), [("postgres:alpine", True), ("postgres:16", False)])
def test_a_store_without_a_version_in_its_tag_is_a_risk(image, is_risk):
    """The tag of an application does not matter."""
    risks = with_keys({}, {"a": "postgres"}, written_images={"a": image, "b": "shop"}).risks
    assert [f"the tag of {image} has no version" in risk for risk in risks] == [True] * is_risk
