"""The keys of `x-straybit` that describe a cluster."""

from types import SimpleNamespace

import pytest

from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.targets.compose.containers.shells import split_plain_command
from straybit.targets.compose.description.description import Description, description_in
from straybit.targets.compose.evidence.log_notices import LogNotices
from straybit_faults.clock import RemoteClock


def read(**keys):
    services = {name: {} for name in ("lb", "node-1", "node-2")}
    return description_in({"services": services, "x-straybit": keys}, Description())


def test_a_group_stands_for_its_services():
    """A service's own entry wins, wherever it stands."""
    description = read(
        groups={"nodes": ["node-1", "node-2"]},
        healthy={"node-2": "own", "nodes": "test $$X"},
        may_restart=["nodes"],
    )
    assert description.healthy == {"node-1": "test $X", "node-2": "own"}
    assert description.may_restart == ("node-1", "node-2")


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ({"health": {}}, "no key 'health'; did you mean 'healthy'"),
        ({"s3": {"lb": {"secret-key": "x"}}}, "s3.lb has no key .* did you mean 'secret_key'"),
        ({"s3": ["lb"]}, "Write `s3: {lb: {access_key"),
        ({"healthy": "true"}, "Write `healthy: {node-1: COMMAND}`"),
        ({"healthy": {"node1": "true"}}, "did you mean 'node-1'"),
        ({"traffic": {"node1": "true"}}, "did you mean 'node-1'"),
        ({"groups": {"eu": ["node1"]}}, "did you mean 'node-1'"),
        ({"groups": {"lb": ["node-1"]}}, "is the name of a service"),
        ({"groups": {"eu": []}}, "has no services"),
        ({"checks": {"crc": "("}}, "not a regular expression"),
        ({"checks": {"crc": "bad crc|"}}, "matches any line"),
    ],
)
def test_a_mistake_is_refused_with_what_to_write(keys, message):
    """Nothing in the file is ignored."""
    with pytest.raises(TargetError, match=message):
        read(**keys)


def notices_for(lines, **keys):
    services = SimpleNamespace(
        clock=RemoteClock(),
        description=read(**keys),
        names=["node-1"],
        unread_logs=SimpleNamespace(take=lambda _: [("node-1", 0.0, line) for line in lines]),
    )
    return LogNotices(services)


@pytest.mark.parametrize(
    ("keys", "checks"),
    [
        ({}, ["node-1"]),
        ({"only_checks": True}, []),
        ({"checks": {"crc": "sum is off"}}, ["crc"]),
        ({"checks": {"crc": "sum is off"}, "notices": {"node-1": "peer"}}, ["crc", "node-1"]),
    ],
)
def test_named_checks_replace_the_default_words(keys, checks):
    """A warning about a peer is then no detection, unless `notices` asks for it."""
    notices = notices_for(["the sum is off", "warning: a peer has failed"], **keys).take()
    assert [notice.by for notice in notices] == checks


def test_a_check_that_fires_without_a_fault_is_refused():
    """It would detect every flip."""
    with pytest.raises(TargetError, match="matches a line of node-1 without any fault"):
        notices_for(["checksum ok"], checks={"crc": "checksum"}).learn()


def test_a_plain_command_needs_no_shell():
    """Quotes work as they do in one."""
    assert split_plain_command("/tool get 'a|b' \"c;\"\n", "db") == ["/tool", "get", "a|b", "c;"]


@pytest.mark.parametrize("command", ["tool | grep ok", 'tool "$X"', "tool; false", "tool\nfalse"])
def test_shell_syntax_is_not_passed_on_as_arguments(command):
    """The program might ignore them, and a failing check would pass."""
    with pytest.raises(EngineError, match="db has no `sh`"):
        split_plain_command(command, "db")
