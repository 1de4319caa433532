"""An application that keeps writing is copied without a pause, as a crash could have left it."""

import json
import time
from pathlib import Path

import pytest
from outside import docker

from straybit.backends.clock import LIVE

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

COPY = {"x-straybit": {"copy": True}}
IMAGE = "python:3.12-slim"
EXEC = "docker compose exec -T app"
IN_ORIGINAL = "grep -q -e -copy- -e /files /proc/self/mountinfo ||"
"""In a copy, the writer does not run, so the files stay as the seed has them."""

WRITER = """
import itertools, os, sys, time
for number in itertools.count(1):
    for place in sys.argv[2:]:
        is_log = "log" in os.path.basename(place)
        file = os.open(place, os.O_WRONLY | os.O_CREAT | (os.O_APPEND if is_log else 0))
        os.write(file, b"%9d\\n" % number)
        os.close(file)
    time.sleep(float(sys.argv[1]))
"""


def start_writers(project, *writers):
    """Each writes a number to its places in turn: at the end of a log, and else over the last."""
    (project.folder / "writer.py").write_text(WRITER)
    lines = [f"{IN_ORIGINAL} python /writer.py {writer} &" for writer in writers]
    app = {
        "image": IMAGE,
        "init": True,
        "command": ["sh", "-c", "\n".join([*lines, "exec sleep 600"])],
        "volumes": ["first:/first", "second:/second", "./writer.py:/writer.py:ro"],
    }
    project.write({"app": app}, volumes={"first": {}, "second": {}}, **COPY)
    project.run("docker compose up --detach")
    for writer in writers:
        project.run(f"{EXEC} sh -c 'until [ -s {writer.split()[-1]} ]; do sleep 0.1; done'")


def read_numbers(project, place):
    return list(map(int, project.run(f"{EXEC} cat {place}").split()))


def assert_one_moment(project, places):
    """No place is ahead of the one before it, or more than one turn behind the first."""
    contents = [read_numbers(project, place) for place in places.split()]
    for place, numbers in zip(places.split(), contents, strict=True):
        if "log" in place:
            assert numbers == list(range(1, len(numbers) + 1))
    last = [numbers[-1] for numbers in contents]
    assert last == sorted(last, reverse=True)
    assert last[0] - last[-1] <= 1


def list_pauses(project, since):
    filters = ["--filter=event=pause", f"--filter=label=com.docker.compose.project={project.name}"]
    return docker("events", f"--since={since}", f"--until={time.time()}", *filters)


@pytest.mark.parametrize(
    ("rest_s", "places"),
    [
        (0.002, "/first/log /second/log /first/head /second/other.log"),
        (1, "/first/log /srv/log /second/head /srv/other.log"),
        (0.002, "/srv/log"),
    ],
    ids=["volumes", "volumes and layer", "layer"],
)
def test_logs_and_a_file_that_is_overwritten_are_of_one_moment(project, copy_of, rest_s, places):
    """Beside them, disposable files never rest, such as the counters of a JVM."""
    start_writers(project, f"{rest_s} {places}", "0.01 /tmp/counters /var/log/app.log")
    with copy_of():
        assert_one_moment(project, places)
        assert read_numbers(project, "/var/log/app.log")


def test_many_files_and_a_busy_log_are_all_there(project, copy_of):
    """Each pass over them takes longer than the log rests."""
    start_writers(project, "0.01 /first/log /first/head")
    files = "for n in $(seq 100); do mkdir $n; seq 1000 | split -l1 -a3 - $n/; done"
    project.run(f"{EXEC} sh -c 'mkdir /first/files; cd /first/files; {files}'")
    digest = f"{EXEC} sh -c 'grep -r . /first/files | sort | tee /dev/shm/all | sha1sum; wc -l </dev/shm/all'"
    expected, old_lines = project.run(digest), len(read_numbers(project, "/first/log"))
    assert expected.endswith("\n100000\n")
    began = time.time()

    with copy_of():
        assert project.run(digest) == expected
        assert len(read_numbers(project, "/first/log")) >= old_lines
        assert_one_moment(project, "/first/log /first/head")
    assert not list_pauses(project, began)


SCRAPE_ITSELF = """
global: {scrape_interval: 1s}
scrape_configs: [{job_name: itself, static_configs: [{targets: ["localhost:9090"]}]}]
"""
QUERY = "curl -fgs localhost:9090/api/v1/query?query=scrape_duration_seconds[1h]"


def read_samples(project):
    reply = json.loads(project.run(f"{EXEC} {QUERY}", exit_codes=[0, 7, 22]) or "{}")
    return [sample for one in reply.get("data", {}).get("result", ()) for sample in one["values"]]


def test_a_prometheus_that_scrapes_each_second_keeps_its_samples(project, copy_of):
    """Its write-ahead log grows with each scrape."""
    recipe = Path(__file__).with_name("prometheus.Dockerfile")
    docker("build", "--tag=straybit-prometheus", f"--file={recipe}", project.folder)
    (project.folder / "prometheus.yml").write_text(SCRAPE_ITSELF)
    mounts = ["data:/prometheus", "./prometheus.yml:/etc/prometheus/prometheus.yml:ro"]
    app = {"image": "straybit-prometheus", "volumes": mounts}
    project.write({"app": app}, volumes={"data": {}}, **COPY)
    project.run("docker compose up --detach")
    assert LIVE.wait_until(lambda: len(read_samples(project)) >= 5, 60)
    old, began = read_samples(project), time.time()

    with copy_of() as host:
        assert not host.describe_gaps()
        assert LIVE.wait_until(lambda: read_samples(project), 60)
        assert read_samples(project)[: len(old)] == old
    assert not list_pauses(project, began)
