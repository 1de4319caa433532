"""What trials see of a compose application whose containers are only lists."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from straybit import BitFlip
from straybit.backends import BackendError
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.states import compare_states
from straybit.chaos.trial.trial import Trial
from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.target import Answer
from straybit.targets.compose.containers.restarts import Restarts
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.unread_logs import UnreadLogs
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.system.nodes import ComposeNodes
from straybit.targets.compose.system.present_test import PresentTest
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.clock import RemoteClock

from ....chaos.conftest import FakeCluster

FLIP = BitFlip("web:queue", value="19.99")
WRONG = Answer(request="", wrong="billed 99.99")
LOST = Answer(request="the traffic", lost=True)


def host_of(shop):
    return Mock(
        services=shop,
        s3_endpoints=S3Endpoints(),
        driven=[],
        test=PresentTest(),
        try_uploads=list,
        visits={},
        driver_probe=lambda _: None,
        callers=Mock(probes=lambda since: []),
    )


class Shop(ComposeServices):
    """Each run of the traffic bills the waiting orders and one more,
    and gets the next of `answers`.
    """

    def __init__(self):
        self.application = SimpleNamespace(model={"services": {}})
        self.proxies = SimpleNamespace(close_gaps=set, callers=list)
        self.restarts = Restarts(self, self.proxies, print)
        self.unread_logs = UnreadLogs(self)
        self.description = Description(reset={"db": "reset"}, state={"db": "state"})
        self.names, self.rows, self.waiting, self.answers = [], [], [], []
        self.container_id = "1"
        self._covers_replicas = False
        self.leaving = set()
        self.limits = SimpleNamespace(reached=lambda _: [])

    def inspect(self, name):
        return ContainerDetails(id=self.container_id)

    def shell(self, service, command, key="state"):
        if command == "reset":
            self.rows = []
        return "\n".join(self.rows)

    def send(self):
        self.rows, self.waiting = [*self.rows, *self.waiting, "19.99"], []
        return [self.answers.pop(0)] if self.answers else []


@pytest.fixture
def shop(monkeypatch, tmp_path):
    """The services."""
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    return Shop()


@pytest.fixture
def system(shop):
    """The system at the beginning of a trial."""
    system = ComposeSystem(host_of(shop), shop.send)
    system.learn()
    assert system.prepare([FLIP]) == []
    return system


def log_in_turn(shop, lines):
    """Let `db` log the next of these lines before each look at its log."""
    remaining = iter(lines)
    shop.clock = RemoteClock()
    shop.unread_logs.take = lambda _: [("db", 0.0, next(remaining, ""))]


def test_one_late_complaint_of_a_start_becomes_part_of_the_baseline(shop):
    """A store may still be electing its leader. Only other complaints are then detections."""
    election = "error: no leader yet"
    log_in_turn(shop, ["", "", election, "", "", election, "error: bad checksum"])
    system = ComposeSystem(host_of(shop), shop.send)
    system.learn()
    assert system.notices() == []
    assert [notice.about for notice in system.notices()] == ["error: bad checksum"]


@pytest.mark.parametrize("pause", [[], [""]])
def test_a_service_with_ever_new_complaints_is_refused(shop, pause):
    """Every flip would seem detected. One quiet run does not show that they have ended."""
    log_in_turn(shop, ["", "", "error: no leader yet", *pause, "error: the disk is slow"])
    with pytest.raises(TargetError, match="db complains without any fault .*the disk is slow"):
        ComposeSystem(host_of(shop), shop.send).learn()


def test_a_service_without_a_log_is_refused_if_it_has_notices(shop, system):
    """Its pattern could never match."""
    shop.without_log = lambda: ["db"]
    system.learn()
    shop.description = Description(notices={"db": "bad crc"})
    with pytest.raises(BackendError, match="`notices` in x-straybit needs the log of db"):
        system.learn()


def test_the_log_of_a_bystander_is_not_missed(shop, system):
    """Neither is any log if the check is that of a client."""
    shop.without_log = lambda: ["db", "queue", "cron"]
    system.backend.used_links = lambda: ["worker:db"]
    assert system.missing_logs(["queue..5672"]) == ["db", "queue"]
    assert system.missing_logs(["queue"], "md5") == []


def test_the_error_of_a_state_command_is_kept(shop, system):
    """The server has answered, so it must not be called silent."""

    def refuse(*_, **__):
        raise BackendError("`state` failed in db: LOADING")

    shop.shell = refuse
    reading = compare_states(system.golden(), system.state())
    assert reading.problems == ("db cannot be checked: `state` failed in db: LOADING",)


def test_an_order_that_is_billed_twice_is_damage(shop, system):
    """A line too many counts if only the traffic can have left it,
    also after a fault before the trial.
    """
    system.steady()
    system.note_disturbance()
    system.prepare([FLIP])
    shop.waiting = ["19.99"]
    system.drive("web:queue")
    assert system.state() == {"db": {"a line too many": "19.99"}}


def test_an_order_that_waited_for_a_killed_service_is_no_damage(shop, system):
    """What a test orders during a fault may be billed after the next reset."""
    system.note_disturbance()
    shop.waiting = ["19.99"]
    assert (system.steady(), system.state()) == ([], {"db": {}})


@pytest.mark.parametrize(
    ("answers", "damage"),
    [([WRONG], [WRONG]), ([LOST], []), ([LOST, WRONG], []), ([LOST, WRONG, WRONG], [WRONG])],
)
def test_a_wrong_answer_during_the_recovery_is_damage(shop, system, answers, damage):
    """A wrong answer after the fault counts for that trial,
    unless an unfinished run may have caused it.
    """
    system.drive("web:queue")
    shop.answers = [*answers]
    while system.steady():
        pass
    assert [*system.reread()] == damage
    system.prepare([FLIP])
    assert [*system.reread()] == []


def test_a_wrong_value_that_a_service_writes_to_its_database_has_not_spread(shop):
    """The outcome is SILENT, although the database did not receive the flipped message itself."""
    backend = FakeCluster()
    backend.services, backend.recognise = shop, Mock()
    backend.count_s3_servers, backend.driven = Mock(), []
    backend.writes, backend.hindrances = Mock(), Mock()
    backend.callers, backend.own_data = Mock(probes=lambda since: []), Mock(watch=list)
    backend.driver_probe = lambda _: None
    backend.visits, backend.learn_visited_links = {}, Mock()
    backend.s3_endpoints = S3Endpoints()
    backend.test, backend.try_uploads = PresentTest(), list

    def send():
        backend.proxy.flow()
        shop.rows.append("99.99" if backend.proxy.book else "19.99")
        return []

    backend.logs = Mock(split=lambda node, since: ([], []))
    system = ComposeSystem(backend, send)
    system.learn()
    system.prepare, system.felt = (
        Mock(return_value=[]),
        Mock(return_value=None),
    )  # this proxy records no traffic
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)
    record = Trial(system, flip, raises=False).play()
    assert (record.outcome, record.why) == ("SILENT", "db holds a wrong line = 99.99")


@pytest.fixture
def replica(shop):
    """The system of a node whose traffic overwrites one value, and whose `state` greps for it."""
    shop.description = Description(state={"db": "grep"}, groups={"nodes": ("db",)})

    def grep(service, command):
        if shop.rows != ["19.99"]:
            raise EngineError("'grep' failed in db")
        return "19.99"

    def put():
        shop.rows = ["19.99"]
        return []

    shop.shell = grep
    return ComposeNodes(host_of(shop), put)


def test_the_traffic_does_not_overwrite_what_makes_state_fail(shop, replica):
    """The node's state stays unknown, so the trial cannot end as harmless."""
    replica.learn()
    replica.prepare([FLIP])
    shop.rows = ["99.99"]
    replica.state()
    replica.steady()
    assert shop.rows == ["99.99"]
    assert compare_states(replica.golden(), replica.state()).unresponsive == ("db",)


def test_a_node_whose_state_is_empty_is_refused(shop, replica):
    """Any flip would seem contained."""
    shop.shell = lambda service, command: "\n"
    with pytest.raises(TargetError, match="`state` prints nothing in db"):
        replica.learn()


@pytest.fixture
def start_run(shop):
    """Return a function that attaches to a node without a `reset`, whose traffic sets a price."""
    shop.description = Description(state={"db": "state"}, groups={"nodes": ("db",)})
    shop.rows = ["apples"]

    def put():
        shop.rows = sorted({*shop.rows, "19.99"})
        return []

    def start():
        system = ComposeSystem(host_of(shop), put)
        system.learn()
        return system

    return start


def test_the_traffic_does_not_rewrite_a_lost_line(shop, start_run):
    """It runs again once the node has got the line back by itself."""
    system = start_run()
    system.prepare([FLIP])
    system.note_disturbance()
    shop.rows = ["apples"]
    system.drive("web:queue")
    assert system.steady() == ["db has lost a line: 19.99"]
    assert shop.rows == ["apples"]
    shop.rows.append("19.99")
    assert (system.state(), system.steady()) == ({"db": {}}, [])


@pytest.mark.parametrize(
    ("rows", "damage"),
    [(["19.99", "apples", "pears"], "holds a wrong line"), (["19.99"], "lacks a line")],
)
def test_a_later_run_knows_of_the_damage_in_its_baseline(shop, start_run, rows, damage):
    """A new container has none, and neither has one whose data was repaired."""
    system = start_run()
    shop.rows = rows
    system.remember_damage()
    assert damage in start_run().tainted_baseline
    shop.container_id = "2"
    assert not start_run().tainted_baseline
    shop.container_id = "1"
    shop.rows = ["apples"]
    assert not start_run().tainted_baseline


def test_without_traffic_no_reset_runs_during_a_fault(shop):
    """Its writes could wait in a queue, and replace what a node loses when it rejoins."""
    system = ComposeSystem(host_of(shop), None)
    system.learn()
    shop.reset = Mock()
    *_, traffic = system.health_probes(is_disrupted=True)
    traffic.run()
    system.note_disturbance()
    traffic.run()
    shop.reset.assert_called_once()


@pytest.fixture
def undescribed(shop):
    """The system of a compose file that names neither traffic nor data."""
    shop.description = Description()
    return ComposeNodes(host_of(shop), None)


def test_trials_that_cannot_see_damage_say_so_once(undescribed, caplog):
    """An earlier test with clients does not use up the warning."""
    undescribed.backend.test = PresentTest(brings_clients=True)
    undescribed.announce_limits([], aftershock=False)
    undescribed.note_disturbance()
    assert "damage cannot be seen" not in caplog.text

    undescribed.backend.test = PresentTest()
    undescribed.announce_limits([], aftershock=False)
    undescribed.announce_limits([], aftershock=False)
    assert caplog.text.count("damage cannot be seen") == 1


def test_a_fault_outside_a_trial_also_says_that_damage_cannot_be_seen(undescribed, caplog):
    """`expect_recovery` is as blind as a trial."""
    undescribed.note_disturbance()
    assert "damage cannot be seen" in caplog.text
