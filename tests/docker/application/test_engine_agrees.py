"""The reboot starts what an engine starts that was really killed."""

import io
import re
import shutil
import subprocess
import tarfile
from contextlib import contextmanager
from pathlib import Path
from tempfile import mkdtemp

import pytest
from small_applications import HELLO, WEB, python

from straybit import Reboot, TrialFailed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

POLICIES = ("no", "always", "unless-stopped", "on-failure", "on-failure:3")
FINISHED = "finished"
# All its processes end with the first one of their namespace, and /run is gone, as after a crash.
ENGINE = """
mount -t tmpfs run /run
exec dockerd --host "unix://$0/docker.sock" --data-root "$0/data" --pidfile /run/docker.pid \\
    --storage-driver vfs --bridge none --iptables=false --ip6tables=false
"""


def name_of(policy):
    return "with-" + policy.replace(":", "-")


def image_with_sleep():
    """Return the files of an image that has only that program."""
    program = shutil.which("sleep")
    libraries = re.findall(r"/\S+", subprocess.check_output(["ldd", program], text=True))
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", dereference=True) as archive:
        archive.add(program, "sleep")
        for library in libraries:
            archive.add(library)
    return packed.getvalue()


@pytest.fixture
def private_engine(until):
    """A context manager that runs an engine of its own, always on the same data, and kills it."""
    folder = Path(mkdtemp(prefix="engine-"))  # the path of a socket must be short

    def docker(*words, check=True, **options):
        command = ["docker", f"--host=unix://{folder}/docker.sock", *words]
        return subprocess.run(command, capture_output=True, check=check, **options)

    @contextmanager
    def running():
        namespaces = ["--pid", "--net", "--mount-proc", "--fork", "--kill-child"]
        command = ["unshare", *namespaces, "sh", "-ec", ENGINE, str(folder)]
        with (folder / "log").open("a") as log, subprocess.Popen(command, stderr=log) as machine:
            try:
                until(lambda: machine.poll() or not docker("ps", check=False).returncode, 60)
                assert machine.poll() is None, (folder / "log").read_text()
                yield docker
            finally:
                machine.kill()
        until(lambda: docker("ps", check=False).returncode)

    yield running
    shutil.rmtree(folder)


def test_the_same_policies_come_back(private_engine, start):
    """A job that has finished does not run again in either."""
    with private_engine() as docker:
        docker("import", "-", "sleep", input=image_with_sleep())
        run = ["run", "--detach", "--network=none"]
        for policy in POLICIES:
            docker(
                *run, f"--name={name_of(policy)}", f"--restart={policy}", "sleep", "/sleep", "999"
            )
        docker(*run, f"--name={FINISHED}", "--restart=on-failure", "sleep", "/sleep", "0")
        docker("wait", FINISHED)
        job_start = docker("inspect", "--format={{.State.StartedAt}}", FINISHED).stdout
    with private_engine() as docker:
        by_engine = set(docker("ps", "--format={{.Names}}", text=True).stdout.split())
        assert docker("inspect", "--format={{.State.StartedAt}}", FINISHED).stdout == job_start

    services = {name_of(policy): python(HELLO, restart=policy) for policy in POLICIES}
    callers = dict.fromkeys(services, WEB)
    services[FINISHED] = python("", restart="on-failure")
    cluster = start(services, {"callers": callers})
    copy = cluster._site.system.backend.services.copy
    job_start = copy.inspect(copy.by_name()[FINISHED].id).state.started_at
    with pytest.raises(TrialFailed, match="with-no has no `restart` policy"):
        cluster.trial(Reboot()).play()

    assert {name for name, one in copy.by_name().items() if one.state == "running"} == by_engine
    assert by_engine == set(map(name_of, POLICIES[1:]))
    assert copy.inspect(copy.by_name()[FINISHED].id).state.started_at == job_start
