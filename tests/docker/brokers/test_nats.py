"""Other settings and faults of NATS JetStream. init/test_known_stores.py runs its whole draft."""

import re

import pytest
from drafting import (
    KILL,
    POWER,
    STORM,
    WRITE,
    assert_verdicts,
    draft_suite,
    prepare,
    run_suite,
    with_images,
    write_certificates,
)

from straybit.report.write import load_result

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1500)]

INTACT = "passed (MASKED|DETECTED)"
LOST = "failed (SILENT|NOTICED) .*(missing in the cop|lacked acknowledged)"


EMPTY_DISK_TEST = """\
from straybit import EmptyDisk


def test_empty(cluster):
    with cluster.trial(EmptyDisk("nats-1")) as trial:
        trial.watch(1)
"""


def test_a_killed_leader_loses_no_message(project, tmp_path):
    """The draft needs no edit. The report has sends and deliveries, and names each copy."""
    draft_suite(project, "nats", is_running=False)

    output, verdicts = run_suite(project, tmp_path / "report", "-k", KILL)

    assert_verdicts(verdicts, {KILL: INTACT}, output)
    assert "reached a consumer, and are in the copies of nats-1, nats-2, nats-3" in output
    assert re.search(r"order: held in [\d,]+ messages", output)
    page = (tmp_path / "report" / "report.html").read_text()
    assert "<b>sends</b> through nats-1" in page
    assert "<b>deliveries</b> from nats" in page


def test_a_stream_in_memory_is_told_from_one_in_files(project, tmp_path):
    """All servers are killed. examples/brokers/nats_loss.py shows the same without straybit."""
    draft_suite(project, "nats", is_running=False)
    project.tests.write_text(project.tests.read_text().replace("Kill(node)", 'Kill("nats")'))
    output, verdicts = run_suite(project, tmp_path / "file", "-k", KILL)
    assert_verdicts(verdicts, {KILL: INTACT}, output)

    project.edit("storage: file", "storage: memory")
    output, verdicts = run_suite(project, tmp_path / "memory", "-k", KILL)

    assert_verdicts(verdicts, {KILL: LOST}, output)
    assert "set `storage: file`" in output


def test_a_single_server_that_always_syncs_survives_a_power_failure(project, tmp_path):
    """Its token is in its file."""
    content = (
        'jetstream {store_dir: /data, sync_interval: always}\nauthorization {token: "t-7Hq2x"}'
    )
    server = {
        "image": "straybit-store:nats",
        "command": "nats-server -c /nats.conf",
        "configs": [{"source": "nats", "target": "/nats.conf"}],
    }
    project.write({"bus": server}, configs={"nats": {"content": content}})
    project.init()

    output, verdicts = run_suite(project, tmp_path / "report", "-k", POWER)

    assert_verdicts(verdicts, {POWER: INTACT}, output)


def test_tls_between_the_servers_stops_a_changed_write(project, tmp_path):
    """That is the remedy which the drafted suite names."""
    write_certificates(project.folder / "tls")
    pair = "cert_file: /tls/server.pem, key_file: /tls/server.pem"
    settings = f"cluster {{tls {{{pair}, ca_file: /tls/ca.pem, insecure: true}}}}"
    (project.folder / "tls" / "nats.conf").write_text(settings)
    text = prepare(project, "nats").replace("--jetstream", "-c /tls/nats.conf --jetstream")
    project.compose_file.write_text(text.replace("  dns:", "  volumes: [./tls:/tls:ro]\n  dns:"))
    project.init()

    output, verdicts = run_suite(project, tmp_path / "report", "-k", WRITE)

    assert_verdicts(verdicts, {WRITE: INTACT}, output)


def test_a_server_that_has_lost_its_disk_gets_the_stream_again(project, tmp_path):
    """`init` drafts no test of this."""
    draft_suite(project, "nats", is_running=False)
    project.tests.write_text(EMPTY_DISK_TEST)

    output, verdicts = run_suite(project, tmp_path / "report", "--straybit-budgets=recovered=20s")

    assert_verdicts(verdicts, {"test_empty": INTACT}, output)


def test_a_server_without_jetstream_is_refused_by_name(project):
    """It promises to keep no message."""
    project.write({"bus": {"image": "straybit-store:nats", "command": "nats-server"}})
    project.init()
    assert "JetStream" in project.description.read_text()


def test_a_storm_finds_the_copies_that_differ_in_version_2_9(project, tmp_path):
    """A leader that was cut off keeps messages that were never committed."""
    old = prepare(project, "nats").replace("store:nats", "store:nats29")
    project.compose_file.write_text(with_images(old))
    project.init()

    output, _ = run_suite(project, tmp_path / "report", "-k", STORM, "--straybit-storm=10m")

    (test,) = load_result(tmp_path / "report").tests
    assert re.search("missing in the cop|had two values", test.reason), output
