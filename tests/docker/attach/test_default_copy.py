"""A description that was written by hand runs on a copy, unless it says `copy: false`."""

import os
import subprocess

import pytest

from straybit import BitFlip, Compose, Kill
from straybit.backends.containers.engine import EngineError
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]


@pytest.fixture
def app(app):
    """The application, without `copy: false`."""
    del app.description["copy"]
    return app


def order_from_copy():
    retries = ["--retry", "15", "--retry-all-errors", "--retry-delay", "1"]
    url = f"http://{os.environ['STRAYBIT_WEB_8000']}/price"
    subprocess.run(["curl", "-sSf", "-m3", "-d19.99", *retries, url], check=True)


def test_the_running_original_is_untouched(app):
    """A function sends the traffic. The permissions of older versions change nothing."""
    app.description |= {
        "reset": {"store": "redis-cli flushall"},
        "state": {"store": "redis-cli get price"},
        "may_restore": ["store"],
        "copy_mounts": {"web": ["/web.py"]},
    }
    app.up()
    app.shell("store", "redis-cli set price precious")
    before = app.starts()

    with start_target(Compose(app.file, traffic=order_from_copy)) as system:
        with system.trial(BitFlip("web:store", value="19.99")) as trial:
            trial.expect_outcome("SILENT")
        with cluster_of(system).fault(Kill("store")):
            assert "store is exited" in system.steady()

    assert app.starts() == before
    assert app.shell("store", "redis-cli get price") == "precious"


def test_only_copy_false_gets_the_fallback(app, altered_image, monkeypatch, caplog):
    """Otherwise, an engine that cannot attach is an error, which names that key."""
    for name, value in altered_image("rm -r /opt/straybit/straybit_faults/attach").items():
        monkeypatch.setenv(name, value)
    app.web["environment"]["STORE_URL"] = "redis://store"
    app.up()
    before = app.starts()

    with pytest.raises(EngineError, match="Cannot attach to the copy: .* write `copy: false`"):
        with start_target(Compose(app.file)):
            pass
    assert app.starts() == before

    app.description["copy"] = False
    app.write()
    with start_target(Compose(app.file, traffic=app.await_order)) as system:
        with system.trial(BitFlip("test:web", value="19.99")) as trial:
            trial.watch(0)
    assert "Falling back to creating the services again" in caplog.text
    assert trial.record.receipts
