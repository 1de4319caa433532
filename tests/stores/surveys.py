"""Real surveys with the settings that no recorded history has.

A store's `surveys.yaml` is a compose file of single servers. Each entry of its `x-surveys` has the
settings of a driver. To record them into `surveys.json`:

    PYTHONPATH=tests/support .ci/engine .venv/bin/python -m tests.stores.surveys STORE...
"""

import os
import subprocess
import sys
from contextlib import closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec
from drafting import STORES, with_images, write_certificates
from ruamel.yaml import YAML

from straybit.chaos.history.survey import StoreSurvey
from straybit.drivers.contract.checks import retry
from straybit.stores.broker import BrokerDriver
from straybit.stores.catalog import driver_for, facts_for
from straybit.stores.driver import FollowerError
from straybit.stores.node import StoreNode
from straybit.stores.survey import survey_store
from straybit.targets.compose.description.stores import parse_store
from straybit.targets.compose.store_drivers.driven_survey import with_files

from ._live.containers import Container, NoAnswer

PROJECT = f"straybit-surveys-{os.getpid()}"
START_S = 240


def read_surveys(kind):
    """Return those that are recorded."""
    return msgspec.json.decode(
        (STORES / kind / "surveys.json").read_bytes(), type=list[StoreSurvey]
    )


def record(kind):
    text = with_images((STORES / kind / "surveys.yaml").read_text())
    model = YAML(typ="safe").load(text)
    files = [config["content"] for config in model.get("configs", {}).values()]
    with _running(text):
        surveys = [
            _survey(name, parse_store(name, {"kind": kind, "nodes": name, **values}), files)
            for name, values in model["x-surveys"].items()
        ]
    content = msgspec.json.format(msgspec.json.encode(surveys))
    (STORES / kind / "surveys.json").write_bytes(content + b"\n")


@contextmanager
def _running(text):
    with TemporaryDirectory() as folder:
        Path(folder, "compose.yaml").write_text(text)
        write_certificates(Path(folder, "tls"))
        compose = ["docker", "compose", f"--project-name={PROJECT}"]
        run = partial(subprocess.run, cwd=folder, check=True)
        try:
            run([*compose, "up", "--detach"])
            yield
        finally:
            run([*compose, "logs", "--tail=10"])
            run([*compose, "down", "--volumes", "--timeout=0"])


def _survey(name, settings, files):
    container = Container(PROJECT, settings.nodes[0])
    host = container.address()

    def execute(command, _timeout_s):
        try:
            return container.run("sh", "-c", command).decode()
        except NoAnswer as error:
            raise OSError(error) from None

    node = StoreNode(
        container.service,
        settings,
        lambda: (host, settings.port_of(container.service)),
        address_of=lambda port: (host, port),
        execute=execute,
    )
    node.run.nodes.append(node)

    def lend(_name):
        return closing(driver_for(settings.kind)(node, 20))

    def write():
        container.address()  # fails at once if it has exited
        with lend(name) as driver:
            driver.require_login()
            if isinstance(driver, BrokerDriver):
                node.run.topics.ensure(driver)
            else:
                with suppress(FollowerError):
                    driver.put("key", b"value")

    retry(write, (OSError,), START_S)
    survey = survey_store(name, [node], lend)
    completed = with_files(survey.nodes[node.name], facts_for(settings.kind), files)
    return msgspec.structs.replace(survey, nodes={node.name: completed})


if __name__ == "__main__":
    for store in sys.argv[1:]:
        record(store)
