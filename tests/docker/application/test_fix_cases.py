"""An application with data goes from red to green by the printed command alone.

Docker and the stores' own clients are the witnesses for the old data.
"""

import re
import shlex
import shutil
from pathlib import Path

import pika
import pytest
from drafting import run_suite
from small_applications import POLICY, SERVE, python
from sqlite_notes import HEALTHY, add_note, notes

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900), pytest.mark.usefixtures("tries_fixes")]

ORDERS = f"""
import os, pika
def answer(request):
    with pika.BlockingConnection(pika.URLParameters(os.environ["BROKER"])) as connection:
        return connection.channel().queue_declare("orders", durable=True).method.message_count
{SERVE}"""
PLACE_ORDERS = """
channel.confirm_delivery()
for body in ("apple", "birch", "cedar"):
    channel.basic_publish("", "orders", body, pika.BasicProperties(delivery_mode=2))
"""
LIST_ORDERS = """
while body := channel.basic_get("orders")[2]:
    print(body.decode())
"""
OPEN_CHANNEL = """
import os, pika
channel = pika.BlockingConnection(pika.URLParameters(os.environ["BROKER"])).channel()
channel.queue_declare("orders", durable=True)
"""


def fail(project, tests):
    """Draft a suite, and return its output and the command that it offers."""
    project.init()
    before = project.compose_file.read_bytes()
    output, verdicts = run_suite(project, project.folder / "report", "-k", tests, has_data=False)
    print(output)
    assert {verdict.split()[0] for verdict in verdicts.values()} == {"failed"}
    assert project.compose_file.read_bytes() == before
    assert "Tried on a copy: your " in output
    [command] = re.findall(r"^ +(git apply .*)$", output, re.MULTILINE)
    return output, f"sh -c {shlex.quote(command)}"


def check_green(project, tests):
    output, verdicts = run_suite(project, project.folder / "report", "-k", tests, has_data=False)
    assert {verdict.split()[0] for verdict in verdicts.values()} == {"passed"}, output


def replace_all(project):
    project.run("docker compose down")
    project.run("docker compose up --wait")


def test_redis_without_appendonly_keeps_its_keys(project):
    """One is in no snapshot yet, and the password is in the line that changes."""
    password = "larch-7Qx2"
    command = f"redis-server --dir /data --requirepass {password}"
    health = {"test": "redis-cli ping", "interval": "1s"}
    server = {"image": "redis:7-alpine", "command": command, "volumes": ["data:/data"]}
    project.write({"db": {**server, "healthcheck": health, **POLICY}}, volumes={"data": {}})
    project.run("docker compose up --wait")
    client = f"docker compose exec -T -e REDISCLI_AUTH={password} db redis-cli"
    for request in ("mset a apple b birch", "save", "set c cedar"):
        project.run(f"{client} {request}")

    output, command = fail(project, "killed_node")
    reports = [path for path in (project.folder / "report").rglob("*") if path.is_file()]
    assert password not in output
    assert not [path for path in reports if password.encode() in path.read_bytes()]
    project.run(command)

    project.run("docker compose kill")
    project.run("docker compose up --wait")
    assert project.run(f"{client} mget a b c").split() == ["apple", "birch", "cedar"]
    check_green(project, "killed_node")


def test_rabbitmq_without_a_host_name_keeps_its_waiting_messages(project):
    """Its data is under the generated name of its first container."""
    broker = {
        "image": "straybit-store:rabbitmq",
        "environment": {"RABBITMQ_DEFAULT_USER": "orders", "RABBITMQ_DEFAULT_PASS": "rowan-2Wp8"},
        "volumes": ["broker:/var/lib/rabbitmq"],
        "healthcheck": {
            "test": ["CMD", "bash", "-c", "</dev/tcp/127.0.0.1/5672"],
            "interval": "1s",
            "retries": 300,
        },
    }
    shutil.copytree(Path(pika.__file__).parent, project.folder / "lib" / "pika")
    variables = {"BROKER": "amqp://orders:rowan-2Wp8@broker?socket_timeout=3", "PYTHONPATH": "/opt"}
    web = python(ORDERS, environment=variables, volumes=["./lib:/opt:ro"], healthcheck=HEALTHY)
    project.write({"broker": broker | POLICY, "web": web | POLICY}, volumes={"broker": {}})
    project.run("docker compose up --wait")

    def in_web(source):
        script = shlex.quote(OPEN_CHANNEL + source)
        return project.run(f"docker compose exec -T web python -W ignore -c {script}").split()

    in_web(PLACE_ORDERS)
    _, command = fail(project, "down_and_up")
    project.run(command)

    replace_all(project)
    assert in_web(LIST_ORDERS) == ["apple", "birch", "cedar"]
    check_green(project, "down_and_up")


def test_two_services_that_drop_their_privileges_keep_their_sqlite(project):
    """One depends on the other, and both can still write afterwards."""
    services = {"web": notes("/srv/data", depends_on=["auth"]), "auth": notes("/srv/data")}
    project.write(services)
    project.run("docker compose up --wait")
    assert [add_note(project, service) for service in services] == [1, 1]

    _, command = fail(project, "down_and_up")
    project.run(command)

    replace_all(project)
    assert [add_note(project, service) for service in services] == [2, 2]
    check_green(project, "down_and_up")


def test_a_pending_update_is_not_applied_unasked(project):
    """The script would give it to the service that gets a volume."""
    project.write({"web": notes("/srv/data")})
    project.run("docker compose up --wait")
    assert add_note(project, "web") == 1
    project.write({"web": notes("/srv/data", working_dir="/srv")})
    container = project.run("docker compose ps --quiet")

    _, command = fail(project, "down_and_up")
    refusal = project.run(command, exit_codes=[1])

    assert "your pending update, which gives web another `working_dir`" in refusal
    assert project.run("docker compose ps --quiet") == container
    project.run("env GO_AHEAD=yes sh straybit-fix/apply.sh")
    assert add_note(project, "web") == 2
