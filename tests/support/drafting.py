"""Draft the suite of a known store, and run it."""

import fcntl
import json
import re
import shlex
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[2]
STORES = ROOT / "tests" / "stores"
PASSWORD = "tulip-7Hq2"

MD5 = "test_md5_rejects_a_changed_upload"
KILL = "test_a_killed_node_comes_back"
ROLL = "test_a_rolling_restart_loses_nothing"
CUT = "test_a_partition_heals"
FAILOVER = "test_a_failover_loses_nothing"
COORDINATOR = "test_an_outage_of_the_coordinator_loses_nothing"
COPY = "test_a_node_catches_up_from_a_full_copy"
DOWN = "test_the_data_survives_down_and_up"
ROT = "test_bit_rot_reaches_no_client"
POWER = "test_a_power_failure_loses_nothing"
STORM = "test_a_storm_does_no_harm"
WRITE = "test_a_changed_write_is_not_stored"

# On a copy of an application with callers, these take the place of POWER and DOWN.
REBOOT = "test_a_reboot_after_a_power_failure_loses_nothing"
WHOLE_DOWN = "test_the_application_survives_down_and_up"


def write_certificates(folder):
    import trustme  # `make test` imports this module, and does not install that

    folder.mkdir()
    authority = trustme.CA()
    authority.cert_pem.write_to_path(folder / "ca.pem")
    for name in ("server", "client"):
        certificate = authority.issue_cert("localhost", "127.0.0.1", "0.0.0.0", "server.dc1.consul")
        certificate.private_key_and_cert_chain_pem.write_to_path(folder / f"{name}.pem")


def prepare(project, store):
    """Provide what a store's compose file needs, and return its text."""
    if store == "garage":
        example = ROOT / "examples" / "garage"
        for name in ("Dockerfile", "admin.py"):
            shutil.copy(example / name, project.folder)
        services, _, _ = (example / "compose.yaml").read_text().partition("x-straybit:")
        return services.replace("us-east-1", "garage")  # the region of its manual
    if store == "etcd-tls":
        write_certificates(project.folder / "tls")
    return with_images(compose_file_of(store).read_text())


def compose_file_of(store):
    """Return the file with this name in any store's folder."""
    (file,) = STORES.glob(f"*/{store}.yaml")
    return file


def with_images(text):
    """Make the images that a compose file names, and return its text."""
    script = ROOT / ".ci" / "store-image"
    for image in re.findall(r"straybit-store:(\w+)", text):
        with script.open() as lock:  # the engine refuses the same image from two workers at once
            fcntl.flock(lock, fcntl.LOCK_EX)
            subprocess.run([script, image], check=True)
    return text


def draft_suite(project, store, *, is_running, in_place=False):
    """The only edits are Garage's keys."""
    text = prepare(project, store)
    project.compose_file.write_text(text)
    if is_running:
        project.start(text)
    output = project.init(in_place=in_place)
    assert "COMMAND" not in output
    assert PASSWORD not in output + project.description.read_text()
    if store == "garage":
        project.edit("KEY", re.search(r"&key (\w+)", text)[1])
        project.edit("SECRET", re.search(r"&secret (\w+)", text)[1])


def run_suite(project, report, *options, command="pytest chaos-tests", has_data=True):
    """Return the output, and each test's status with the outcome and reason of its last trial."""
    shutil.rmtree(report, ignore_errors=True)
    arguments = shlex.join([f"--straybit-report={report}", *options])
    output = project.run(f"{command} {arguments}", exit_codes=[0, 1])
    (report / "terminal.txt").write_text(output)
    assert not (has_data and "no data was checked" in output), output
    assert PASSWORD not in output

    result = json.loads((report / "result.json").read_text())
    verdicts = {}
    for test in result["tests"]:
        verdict = test["status"]
        if test["trials"]:
            trial = result["trials"][test["trials"][-1]]
            verdict += f" {trial['outcome']} {trial['why']}"
        verdicts[test["id"].partition("::")[2]] = verdict
    return output, verdicts


def assert_verdicts(verdicts, patterns, output):
    assert verdicts.keys() == patterns.keys(), output
    for name, pattern in patterns.items():
        assert re.match(pattern, verdicts[name]), f"{name}: {verdicts[name]}\n{output}"
