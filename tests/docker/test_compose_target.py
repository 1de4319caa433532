"""A compose file as the target of trials."""

import importlib
import json
import os
import re
import signal
import subprocess
import sys
from contextlib import closing

import pytest

from straybit import BitFlip, Compose, InvalidTrial, Kill, Pause, SlowDisk, Toxic, TrialFailed
from straybit.backends import BackendError
from straybit.report.values import change_of
from straybit.search.campaign.diff import read_map
from straybit.target import Answer
from straybit.targets.cluster import cluster_of
from straybit.targets.reference.clusters import Clusters
from straybit.targets.start import start_target
from straybit_faults.flip import FlipIdError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]


def shown(shop):
    """What `docker compose ps` shows."""
    words = ["docker", "compose", "ps", "--all", "--format", "{{.Name}} {{.State}} {{.Ports}}"]
    return subprocess.run(words, cwd=shop, capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize(
    ("tests", "count"),
    [
        pytest.param(["test_shop.py"], 5, id="once"),
        pytest.param(["test_shop.py"] * 3, 15, id="three times in a row", marks=pytest.mark.proof),
    ],
)
def test_the_trials_of_the_example_pass(shop, things, tmp_path, tests, count):
    """The example's trials pass on the running application, and leave it unchanged."""
    before = shown(shop)
    words = [sys.executable, "-m", "pytest", "--keep-duplicates", *tests, "--durations=0"]
    words += ["--reruns=2", "--only-rerun=InvalidTrial", f"--straybit-report={tmp_path}"]
    done = subprocess.run(words, cwd=shop, capture_output=True, text=True, check=False)
    print(done.stdout, done.stderr)
    assert (done.returncode, f" {count} passed" in done.stdout) == (0, True)
    assert (shown(shop), things("straybit-straybit-shop")) == (before, [])


class TestOnOneApplication:
    """Each test gets it back as good as new."""

    @pytest.fixture(scope="class")
    @classmethod
    def straybit_systems(cls, shop):
        with closing(Clusters()) as systems:
            yield systems

    @pytest.fixture
    def straybit_target(self, shop):
        return shop / "trials.yaml"

    def test_a_wrong_price_is_stored_and_its_place_is_named(self, cluster):
        """A flipped price on the unprotected link to the database is stored,
        and the record says where.
        """
        with cluster.trial(BitFlip("worker:db", value="19.99")) as trial:
            trial.budgets["recovered"] = 1.0  # it never recovers
            trial.expect_outcome("SILENT")
        (receipt,) = trial.record.receipts
        assert (receipt.identity, receipt.field, change_of(receipt).after) == (
            "INSERT INTO invoice",
            "param2",
            "99.99",
        )
        assert re.fullmatch(r"db holds a wrong line = \d+\|99.99", trial.record.why)
        assert trial.record.sticky
        with pytest.raises((TrialFailed, InvalidTrial), match="was not detected"):
            trial.expect_detected(within_s=2)

    def test_a_crash_is_seen_although_the_engine_restarts_the_service(self, cluster):
        """A worker that crashes on `q9.99`,
        which is not JSON, makes the trial CRASH although it is restarted.
        """
        with cluster.trial(
            BitFlip("worker:queue", direction="down", value="19.99", bit=6)
        ) as trial:
            trial.expect_outcome("CRASH")
        assert 'the last log line of worker: "json.decoder.JSONDecodeError' in trial.record.why
        trial.expect_recovered(within_s=10)

    def test_controls_on_two_proxies_report_nothing(self, cluster):
        """Controls on two proxies, one aimed at a field of a recognised protocol, are MASKED."""
        by_field = BitFlip(
            "web:queue", message="command", identity="LPUSH *", field="arg2", bit=0, control=True
        )
        with cluster.trial(by_field, BitFlip("worker:db", value="19.99", control=True)) as trial:
            trial.expect_outcome("MASKED")
        assert (len({receipt.seq for receipt in trial.record.receipts}), trial.record.unread) == (
            2,
            (),
        )

    @pytest.mark.proof
    def test_a_value_that_never_comes_proves_nothing(self, cluster):
        """A trial is invalid if no message contains the value to flip."""
        with (
            pytest.raises(InvalidTrial, match="no message matched"),
            cluster.trial(BitFlip("web:db", value="77.77")),
        ):
            pass

    @pytest.mark.proof
    def test_the_application_works_again_after_its_database_was_killed(self, cluster):
        """Killing the database ends the trial as CRASH:
        the worker loses its connection and exits at the next order.
        """
        with cluster.trial(Toxic("noop", "web:queue")) as trial:
            with cluster.fault(Kill("db")):
                assert cluster.steady() == ["db is exited"]
            trial.expect_outcome("CRASH")

    def test_a_fault_of_a_service_has_a_receipt(self, cluster):
        """The receipt of a pause says "paused", and the engine agrees."""
        with cluster.fault(Pause("worker")) as receipt:
            assert (receipt.after, cluster.steady()) == ("paused", ["worker is paused"])

    def test_what_cannot_be_done_is_refused(self, cluster, straybit_target, monkeypatch):
        """An unknown link or service,
        an unsupported fault and a second run on the application are refused.
        """
        with pytest.raises(FlipIdError, match="there are test:web, web:db"):
            cluster.trial(BitFlip("wbe:db", value="1"))
        for fault, words in ((Kill("wroker"), "worker"), (SlowDisk("db", 1), "Use Kill")):
            with pytest.raises(FlipIdError, match=words), cluster.fault(fault):
                pass
        monkeypatch.setattr("straybit.targets.compose.containers.ownership.LOCK_TIMEOUT_S", 0.0)
        with (
            pytest.raises(BackendError, match="another run of straybit"),
            start_target(Compose(straybit_target)),
        ):
            pass


@pytest.mark.proof
def test_a_function_can_send_the_traffic(shop, monkeypatch):
    """A traffic function can drive a trial and report a wrong answer."""
    monkeypatch.syspath_prepend(shop)
    order = importlib.import_module("order")

    def buy():
        price = order.billed(order.place())
        return [Answer(request="", wrong="" if price == 19.99 else f"billed {price}")]

    with start_target(Compose(shop / "trials.yaml", traffic=buy)) as system:
        with system.trial(BitFlip("web:db", direction="down", value="19.99")) as trial:
            trial.expect_outcome("SILENT")
    assert trial.record.why == "billed 99.99"


@pytest.mark.proof
def test_commands_take_a_compose_file(shop, straybit, tmp_path):
    """`replay`, whose report names the message, and `campaign` accept a compose file."""
    file = shop / "trials.yaml"
    done = straybit(
        "replay", BitFlip("web:queue", value="19.99"), "--target", file, "--out", tmp_path / "one"
    )
    assert "outcome: detected (detected by worker" in done.stdout, done.stderr
    assert all(
        text in (tmp_path / "one" / "report.html").read_text()
        for text in ("LPUSH orders", "arg2", "backend docker")
    )
    # Few trials: most of them crash the worker, and the engine doubles its delay with each restart.
    options = ["--sample=test:web/request", "--field=body", "--margin=49%"]
    done = straybit("campaign", file, *options, "--out", tmp_path / "map", timeout=250)
    assert done.returncode == 1, done.stderr
    found = read_map(tmp_path / "map" / "map.json")
    assert (found.tried > 3, found.invalid, found.detected.control_detected) == (True, 0, 0)


HOLD = """
import sys
from straybit import Compose, Kill, Pause
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target
with start_target(Compose("compose.yaml")) as shop, cluster_of(shop).fault(Pause("db")), cluster_of(shop).fault(Kill("queue")):
    print(flush=True)
    sys.stdin.read()
"""


@pytest.mark.proof
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_faults_are_undone_if_the_run_is_killed(shop, things, number):
    """A paused service goes on, and a killed one runs again."""
    before, pipe = shown(shop), subprocess.PIPE
    with subprocess.Popen(
        [sys.executable, "-c", HOLD], cwd=shop, stdin=pipe, stdout=pipe, stderr=pipe
    ) as process:
        assert process.stdout.readline()
        assert things("straybit-straybit-shop")
        os.kill(process.pid, number)
        process.stderr.read()  # the process that undoes everything writes there, too
    assert (shown(shop), things("straybit-straybit-shop")) == (before, [])
    subprocess.run([sys.executable, "order.py"], cwd=shop, check=True)


@pytest.mark.proof
def test_an_application_that_is_down_is_started_and_removed(engine, tmp_path, monkeypatch):
    """An application that is down is started and removed, even with replicas,
    aliases and shared networks.
    """
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "straybit-odd")
    idle = {
        "image": "redis:7-alpine",
        "command": "sleep 300",
        "init": True,
        "environment": {"URL": "redis://store"},
    }
    services = {
        "db": {"image": "redis:7-alpine", "networks": {"default": {"aliases": ["store"]}}},
        "many": {**idle, "scale": 2},
        "pod": idle,
        "side": {**idle, "network_mode": "service:pod"},
    }
    calls = (
        f"docker exec straybit-odd-{name} redis-cli -h store echo 19.99"
        for name in ("many-2", "side-1")
    )
    rest = {
        "networks": {"default": {"internal": True}},
        "x-straybit": {"copy": False, "traffic": " && ".join(calls)},
    }
    (tmp_path / "compose.yaml").write_text(json.dumps({"services": services, **rest}))
    with start_target(Compose(tmp_path / "compose.yaml")) as system:
        with system.trial(
            BitFlip("many:db", value="19.99"), BitFlip("pod:db", value="19.99")
        ) as trial:
            trial.expect_outcome("SILENT")
        with cluster_of(system).fault(Pause("many")):
            assert system.steady() == ["many is paused", "many#2 is paused"]
    assert engine.containers("com.docker.compose.project=straybit-odd") == []
