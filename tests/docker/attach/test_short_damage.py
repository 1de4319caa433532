"""A cluster's state is also read while the test's own code runs."""

import subprocess

import pytest

from straybit import BitFlip, Compose
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]


def test_a_wrong_value_counts_although_it_is_overwritten_inside_the_block(app, until):
    """The `state` command keeps what it has printed, so the test can wait for a look."""
    app.description["state"] = {"store": "redis-cli get price | tee -a /tmp/printed"}
    app.up()
    with start_target(Compose(app.file)) as system:
        app.await_order()
        with system.trial(BitFlip("web:store", value="19.99")) as trial:
            subprocess.run(app.order, check=True)
            until(lambda: "99.99" in app.shell("store", "cat /tmp/printed"))
            assert app.answers()
            trial.expect_outcome("SILENT")
    assert "99.99" in trial.record.why
