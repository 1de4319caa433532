"""Applications that take it badly when their connections are closed, or when a service restarts."""

import shlex

import pytest

from straybit import BitFlip, Compose, Kill, Restart, Toxic
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

LINKS = ["test -> web:8000", "web -> store:6379"]


def test_a_pool_that_fails_once_for_each_connection_is_waited_for(app):
    """Nothing is restarted, and the first requests afterwards succeed."""
    app.web["environment"] |= {"ON_CLOSE": "fail", "POOL": "4"}
    app.up()
    before = app.starts()
    assert app.links()[0] == LINKS
    assert [app.answers() for _ in range(4)] == [True] * 4
    assert app.starts() == before


@pytest.mark.parametrize("on_close", ["exit", "broken"])
def test_a_service_that_does_not_reconnect_is_restarted(app, on_close):
    """It works again afterwards, and its callee was left alone."""
    app.web["environment"]["ON_CLOSE"] = on_close
    app.up()
    store = app.starts()["store"]
    links, errors = app.links()
    assert links == LINKS
    assert "Restarting web: " in errors
    app.await_order()  # it has just been started, and has no healthcheck to wait for
    assert app.answers()
    assert app.starts()["store"] == store


def test_a_restarted_service_gets_the_time_to_listen(app):
    """It has no health check, and the test would fail many times while it starts."""
    app.web["environment"] |= {"ON_CLOSE": "exit", "START_S": "4"}
    app.up()
    assert app.links()[0] == LINKS


def test_tmpfs_is_only_emptied_with_permission(app):
    """The error names the option that allows it."""
    app.web["environment"]["ON_CLOSE"] = "broken"
    app.web["tmpfs"] = ["/scratch"]
    app.up()
    app.shell("web", "touch /scratch/file")
    _, errors = app.straybit("links", "--", *app.order, code=2)
    assert "--may-restart web" in errors
    assert app.shell("web", "ls /scratch") == "file"


def test_a_test_that_fails_anyway_disturbs_nothing(app):
    """No connection is closed before the test has passed."""
    app.web["environment"]["ON_CLOSE"] = "broken"
    app.up()
    before = app.starts()
    _, errors = app.straybit("follow", "--", "false", code=2)
    assert "The test does not pass without a fault" in errors
    assert (app.starts(), app.answers()) == (before, True)


def test_callers_are_restarted_if_the_kernel_cannot_close_connections(app, altered_image):
    """Without permission to empty its tmpfs, the link is named as one without a proxy."""
    app.web["tmpfs"] = ["/scratch"]
    app.up()
    env = altered_image("echo MAX_ROUNDS = 0 >> /opt/straybit/straybit_faults/attach/resets.py")
    output, errors = app.straybit("links", "--", *app.order, env=env)
    assert "web -> store:6379  no proxy is on this link" in output
    assert "Restarting" not in errors
    output, errors = app.straybit("links", "--may-restart=web", "--", *app.order, env=env)
    assert "web -> store:6379  4 messages" in output
    assert "Restarting web: the kernel cannot close its connections." in errors


def test_toxics_and_receipts_outlast_restarts(app):
    """A flip that was armed before its callee and its caller restarted still arrives."""
    app.description["traffic"] = shlex.join(app.order)
    app.up()
    ids = app.compose("ps", "--quiet")
    with start_target(Compose(app.file)) as system:
        with system.trial(BitFlip("web:store", value="19.99")) as trial:
            for fault in (Kill("store"), Restart("web")):
                with cluster_of(system).fault(fault):
                    pass
            trial.expect_outcome("SILENT")
        assert "99.99" in trial.record.why

        app.docker("restart", "--time=0", app.container("store"))  # behind straybit's back
        with system.trial(Toxic("latency", "web:store", latency=10)) as trial:
            trial.expect_outcome("MASKED")
    assert app.compose("ps", "--quiet") == ids
    assert app.answers()


def test_the_fallback_is_announced_and_loses_nothing(app, altered_image):
    """An image of 0.3 cannot attach. Services are only created again if they would be the same."""
    env = altered_image("rm -r /opt/straybit/straybit_faults/attach")
    app.web["environment"] |= {"STORE": "store", "STORE_URL": "redis://store"}
    app.web["labels"] = {"flavour": "${FLAVOUR:-plain}"}
    app.web["healthcheck"] = {
        "test": ["CMD", "bash", "-c", "</dev/tcp/127.0.0.1/8000"],
        "interval": "0.2s",
        "retries": 100,
    }
    app.services["store"] |= {"tmpfs": ["/data"], "ports": [f"127.0.0.2:{app.port}:6379"]}
    app.up()
    before = app.starts()
    _, errors = app.straybit("links", "--", *app.order, env=env, code=2)
    assert "Creating store again would empty its tmpfs" in errors
    allowed = ["links", "--may-restart=store", "--", *app.order]
    _, errors = app.straybit(*allowed, env={**env, "FLAVOUR": "other"}, code=2)
    assert "web is running with other settings" in errors
    assert app.starts() == before

    links, errors = app.links("--may-restart=store", env=env)
    assert links == LINKS
    assert "Cannot attach: the proxy's image is from an older version" in errors
    app.await_order()
